// One WebSocket. It parses frames on OkHttp's thread, which overlaps with the engine's writes to the store.
package dev.chatcells.shell

import dev.chatcells.core.parseFrames
import kotlinx.coroutines.Job
import okhttp3.HttpUrl
import okhttp3.HttpUrl.Companion.toHttpUrlOrNull
import okhttp3.OkHttpClient
import okhttp3.Request
import okhttp3.Response
import okhttp3.WebSocket
import okhttp3.WebSocketListener

private const val NORMAL_CLOSURE = 1000

/** [post] blocks while the engine is busy, so that TCP slows the server down. */
internal class Socket(private val post: (Input) -> Unit) : WebSocketListener() {
    private var webSocket: WebSocket? = null

    @Volatile private var isOpen = false

    @Volatile private var isDropped = false

    /** Completes when nothing is left to transmit. */
    val ended = Job()

    fun open(http: OkHttpClient, url: HttpUrl) {
        webSocket = http.newWebSocket(Request.Builder().url(url).header("Sec-WebSocket-Protocol", "chat.v1.json").build(), this)
    }

    /** A failure arrives as [onFailure]. */
    fun send(text: String) {
        webSocket?.send(text)
    }

    /** The session hears nothing more of this socket. */
    fun drop() {
        isDropped = true
        if (isOpen) webSocket?.close(NORMAL_CLOSURE, null) else webSocket?.cancel()
    }

    override fun onOpen(webSocket: WebSocket, response: Response) {
        isOpen = true
        report { opened() }
    }

    override fun onMessage(webSocket: WebSocket, text: String) {
        val frames = parseFrames(text)
        report { received(frames) }
    }

    override fun onClosing(webSocket: WebSocket, code: Int, reason: String) {
        ended.complete()
        report { closed(code, "the connection was closed with code $code") }
    }

    override fun onFailure(webSocket: WebSocket, t: Throwable, response: Response?) {
        ended.complete()
        report { closed(null, "no connection: $t") }
    }

    private fun report(input: Input) = post { if (!isDropped) input() }
}

internal fun httpUrl(url: String): HttpUrl? = url.replaceFirst(Regex("^ws"), "http").toHttpUrlOrNull()

/** The WebSocket endpoint for a base URL. A URL whose path has no final slash is the endpoint itself. */
internal fun endpoint(address: String): String {
    val url = requireNotNull(httpUrl(address)) { "each URL must start with http://, https://, ws:// or wss://, and name a host" }
    val endpoint = if (url.encodedPath.endsWith("/")) url.newBuilder().addPathSegments("v1/ws").build() else url
    return endpoint.toString().replaceFirst("http", "ws")
}

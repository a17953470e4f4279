// The OkHttp client for WebSockets and uploads.
package dev.chatcells.shell

import okhttp3.OkHttpClient
import java.net.InetAddress
import java.net.Socket
import java.util.concurrent.TimeUnit
import javax.net.SocketFactory

/** Derives it from the application's client, if there is one. Building a client loads the trust store, so a start does not wait for it. */
internal class Http(private val shared: OkHttpClient?) {
    private val built = lazy {
        val base = shared ?: OkHttpClient()
        base.newBuilder()
            // A redirect could lead the token to another host.
            .followRedirects(false)
            .socketFactory(NoDelay(base.socketFactory))
            .webSocketCloseTimeout(CLOSE_TIME_MAX_MS, TimeUnit.MILLISECONDS)
            .build()
    }

    val client: OkHttpClient by built

    /** Idle threads would keep a JVM alive for a minute. */
    fun close() {
        if (shared != null || !built.isInitialized()) return
        client.dispatcher.executorService.shutdown()
        client.connectionPool.evictAll()
    }
}

/** Nagle's algorithm would hold back an acknowledgement behind the previous one, while the server waits for it with a full window. */
private class NoDelay(private val inner: SocketFactory) : SocketFactory() {
    override fun createSocket() = inner.createSocket().noDelay()

    override fun createSocket(host: String, port: Int) = inner.createSocket(host, port).noDelay()

    override fun createSocket(host: InetAddress, port: Int) = inner.createSocket(host, port).noDelay()

    override fun createSocket(host: String, port: Int, from: InetAddress, fromPort: Int) =
        inner.createSocket(host, port, from, fromPort).noDelay()

    override fun createSocket(host: InetAddress, port: Int, from: InetAddress, fromPort: Int) =
        inner.createSocket(host, port, from, fromPort).noDelay()

    private fun Socket.noDelay() = apply { tcpNoDelay = true }
}

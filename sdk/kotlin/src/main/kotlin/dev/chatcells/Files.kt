// Attachments. A command yields a signed path, and the bytes travel over HTTP to the server that the session uses.
package dev.chatcells

import dev.chatcells.core.Answer
import dev.chatcells.core.badRequest
import dev.chatcells.core.command
import dev.chatcells.core.json
import dev.chatcells.core.target
import dev.chatcells.shell.httpUrl
import kotlinx.coroutines.delay
import kotlinx.coroutines.suspendCancellableCoroutine
import kotlinx.serialization.Serializable
import okhttp3.Call
import okhttp3.Callback
import okhttp3.HttpUrl
import okhttp3.Request
import okhttp3.RequestBody
import okhttp3.Response
import java.io.IOException
import java.util.concurrent.TimeUnit

/** The pauses between the attempts of an upload. Together they outlast a failover. */
private val RETRY_PAUSES_MS = listOf(250L, 1000L, 2000L, 4000L, 8000L)

/** The server answers an upload once its file store has the bytes. */
private const val TRANSFER_PAUSE_MAX_S = 60L
private const val REPLY_LEN_MAX = 65_536L

@Serializable
private class Stored(val type: String, val sha256: String)

@Serializable
private class Problem(val name: String = "http", val detail: String? = null)

/**
 * Uploads a file, which needs a connection. Pass its ID to [send] within 24 hours, or [release] it.
 *
 * @param name 1 to 255 bytes without control characters or slashes.
 * @param content Must know its length and be repeatable, as `file.asRequestBody()` and `bytes.toRequestBody()` are.
 */
public suspend fun ChatClient.upload(conv: String, name: String, content: RequestBody): UploadedFile {
    val size = content.contentLength()
    if (size <= 0 || content.isOneShot()) throw badRequest("the content must be repeatable and have a known length of at least 1 byte")
    val reserved = query<Answer.Reserved>(command("upload", "to" to target(conv), "name" to name, "size" to size))
    try {
        val stored = transfer(reserved.url, content)
        return UploadedFile(reserved.file, reserved.conv, name, size, stored.type, stored.sha256)
    } catch (error: Exception) {
        engine.postLater { if (!outbox.isFull) outbox.add(RELEASES, releaseCommand(reserved.conv, reserved.file)) }
        throw error
    }
}

/** Gives up an upload that no message is going to use, which frees its slot. The client tells the server when it can. */
public suspend fun ChatClient.release(file: UploadedFile) {
    engine.change { outbox.add(RELEASES, releaseCommand(file.conv, file.id)) }
}

/** Returns a URL from which any HTTP client can fetch the file. */
public suspend fun ChatClient.download(conv: String, file: String): Download =
    query<Download>(command("download", "conv" to idOf(conv), "file" to file)).run { copy(url = absolute(url).toString()) }

private const val RELEASES = "@releases"

private fun releaseCommand(conv: String, file: String) = command("release", "conv" to conv, "file" to file)

/** The server accepts the same bytes again, so an attempt with an unknown outcome can be repeated. */
private suspend fun ChatClient.transfer(path: String, content: RequestBody): Stored {
    for (pause in RETRY_PAUSES_MS) {
        try {
            return put(path, content)
        } catch (error: RefusedException) {
            if (!error.isTemporary) throw error
        }
        delay(pause)
        // Waits for a connection, which may lead to another server.
        ping()
    }
    return put(path, content)
}

private suspend fun ChatClient.put(path: String, content: RequestBody): Stored {
    val http = engine.http.client.newBuilder().readTimeout(
        TRANSFER_PAUSE_MAX_S,
        TimeUnit.SECONDS,
    ).writeTimeout(TRANSFER_PAUSE_MAX_S, TimeUnit.SECONDS)
    val (status, text) = try {
        http.build().newCall(Request.Builder().url(absolute(path)).put(content).build()).await()
    } catch (error: IOException) {
        throw RefusedException(503, "unavailable", true, "failed to upload the file: $error")
    }
    if (status == 200) return decodeOrNull<Stored>(text) ?: throw ChatException("the response to an upload is not the server's")
    // A proxy can answer with anything.
    val problem = decodeOrNull<Problem>(text) ?: Problem()
    throw RefusedException(status, problem.name, status == 429 || status >= 500, problem.detail ?: "the upload failed with status $status")
}

private inline fun <reified T> decodeOrNull(text: String): T? = runCatching { json.decodeFromString<T>(text) }.getOrNull()

private suspend fun Call.await(): Pair<Int, String> = suspendCancellableCoroutine { continuation ->
    continuation.invokeOnCancellation { cancel() }
    enqueue(
        object : Callback {
            override fun onFailure(call: Call, e: IOException) = continuation.resumeWith(Result.failure(e))

            override fun onResponse(call: Call, response: Response) =
                continuation.resumeWith(runCatching { response.use { it.code to it.peekBody(REPLY_LEN_MAX).string() } })
        },
    )
}

/** Keeps a proxy's path prefix: the endpoint `wss://host/chat/v1/ws` has its files below `https://host/chat/`. */
private suspend fun ChatClient.absolute(path: String): HttpUrl =
    httpUrl(engine.read { url })?.resolve("..$path") ?: throw ChatException("the server returned an invalid path for a file")

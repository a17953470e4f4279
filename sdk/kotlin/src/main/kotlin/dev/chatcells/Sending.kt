// New messages, and what the user signals while reading and writing.
package dev.chatcells

import dev.chatcells.core.checkSignal
import dev.chatcells.core.command
import dev.chatcells.core.notFound
import dev.chatcells.core.string
import dev.chatcells.core.target
import dev.chatcells.core.tooLarge
import dev.chatcells.core.type
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonPrimitive

private const val FILES_MAX = 10

/**
 * Puts a message into the outbox, and returns when it is durable there. [ChatClient.messages] shows what becomes of it.
 *
 * @param body Any JSON value of at most 65,536 bytes and 32 levels.
 * @param re The `cseq` of the message that this one replies to.
 * @param files The IDs of at most 10 [uploads][upload]. Recipients learn them from the body, by convention as `"files":[{"id","name"}]`.
 */
public suspend fun ChatClient.send(conv: String, body: JsonElement, re: Long? = null, files: List<String> = emptyList()): Message =
    engine.change { view.pending(outbox.add(conv, sendCommand(conv, body, re, files))) }

public suspend fun ChatClient.send(conv: String, text: String, re: Long? = null): Message = send(conv, JsonPrimitive(text), re)

/** Like [send], but returns when the server has stored the message. If the server refuses it, the message is discarded. */
public suspend fun ChatClient.sendAndWait(conv: String, body: JsonElement, re: Long? = null, files: List<String> = emptyList()): Message {
    val (write, answer) = write(conv, sendCommand(conv, body, re, files))
    return Message(answer.conv ?: conv, answer.cseq ?: 0, user, answer.ts, write.mid, body, re = re)
}

public suspend fun ChatClient.sendAndWait(conv: String, text: String, re: Long? = null): Message = sendAndWait(
    conv,
    JsonPrimitive(text),
    re,
)

/** Sends a failed message again, under a new `mid`. */
public suspend fun ChatClient.retry(mid: String): Message = engine.change {
    val write = outbox[mid]?.takeIf { it.error != null } ?: throw notFound("no failed message has this mid")
    outbox.remove(write)
    view.pending(outbox.add(write.to, write.command))
}

/** Drops a failed message. */
public suspend fun ChatClient.discard(mid: String): Unit = engine.change {
    outbox.remove(outbox[mid]?.takeIf { it.error != null } ?: throw notFound("no failed message has this mid"))
}

/** Marks the messages up to [upto] as read, and clears [Conversation.marked]. The counts change at once, also offline. */
public suspend fun ChatClient.markRead(conv: String, upto: Long) {
    val id = idOf(conv)
    engine.change {
        val chat = archive[id]
        val read = chat?.summary?.run { maxOf(read, minOf(upto, head)) } ?: upto
        val queue = outbox.all.filter { it.to == id }
        val isMarked = chat?.summary?.marked == true || queue.any { "marked" in it.command }
        if (read == chat?.summary?.read && !isMarked) return@change
        val superseded = queue.filter { it.command.type == "read" && !sender.isInFlight(it) }
        superseded.forEach(outbox::remove)
        val highest = superseded.fold(read) { highest, write -> maxOf(highest, write.command.string("upto")?.toLong() ?: 0) }
        outbox.add(id, command("read", "conv" to id, "upto" to highest))
        if (chat != null) replica.markRead(chat, read)
    }
}

/** Call it on every key. The other members are notified at most every three seconds. */
public fun ChatClient.typing(conv: String): Unit = engine.postLater { type(archive.resolve(conv)) }

/**
 * Sends up to 1,024 bytes of JSON to the connected members and viewers, as an [Update.Signal]. It is neither stored nor confirmed, and the
 * server drops what exceeds five a second.
 *
 * @return false if it was not sent, because the client is offline or does not know the direct conversation.
 */
public suspend fun ChatClient.signal(conv: String, data: JsonElement): Boolean {
    checkSignal(data)
    return engine.read { signal(archive.resolve(conv), data) }
}

/** Replaces the users of [ChatClient.presence], at most 200. */
public suspend fun ChatClient.watch(users: List<String>): Unit = engine.change { presences.watch(users) }

private fun sendCommand(conv: String, body: JsonElement, re: Long?, files: List<String>) = when {
    files.size > FILES_MAX -> throw tooLarge("a message has at most $FILES_MAX files")
    else -> command("send", "to" to target(conv), "body" to body, "re" to re, "files" to files.ifEmpty { null })
}

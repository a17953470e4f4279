// How a suspending call becomes a query or a write of the outbox, and waits for its result.
package dev.chatcells

import dev.chatcells.core.Answer
import dev.chatcells.core.CALL_TIME_MAX_MS
import dev.chatcells.core.Session
import dev.chatcells.core.Write
import dev.chatcells.core.isUserName
import dev.chatcells.core.notFound
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeoutOrNull
import kotlinx.serialization.json.JsonObject

internal suspend inline fun <reified T : Any> ChatClient.query(command: JsonObject): T = query<T, T>(command) { it }

/** [apply] runs on the session before any later event does. */
internal suspend inline fun <reified A : Any, T> ChatClient.query(command: JsonObject, crossinline apply: Session.(A) -> T): T =
    ask(command) { answer ->
        if (answer is A) {
            Result.success(
                apply(answer),
            )
        } else {
            Result.failure(ChatException("the server's response does not match the request"))
        }
    }

internal suspend fun <T> ChatClient.ask(command: JsonObject, apply: Session.(Any) -> Result<T>): T {
    val result = CompletableDeferred<Result<T>>()
    engine.change {
        queries.add(command) { answer -> context.reply({ result.complete(it) }, answer.fold({ apply(it) }, { Result.failure(it) })) }
    }
    return result.await().getOrThrow()
}

/** Puts a write into the outbox, and waits for the server. After a timeout or a cancellation, the write stays there. */
internal suspend fun ChatClient.write(queue: String, command: JsonObject): Pair<Write, Answer.Ok> {
    val result = CompletableDeferred<Result<Answer.Ok>>()
    val write = withContext(NonCancellable) { engine.change { outbox.add(queue, command) { result.complete(it) } } }
    try {
        val outcome = withTimeoutOrNull(CALL_TIME_MAX_MS) { result.await() } ?: throw TimedOutException(isQueued = true)
        // The caller gets the error, so a refused message need not stay in the outbox.
        if (outcome.isFailure) engine.read { outbox[write.mid]?.takeIf { it.error != null }?.let(outbox::remove) }
        return write to outcome.getOrThrow()
    } finally {
        if (!result.isCompleted) engine.postLater { outbox.abandon(write.mid) }
    }
}

/** The protocol cannot ask for a conversation by its user, so this loads the list until it has that conversation. */
internal suspend fun ChatClient.idOf(conv: String): String {
    while (isUserName(conv)) {
        val (id, isComplete) = engine.read { archive.resolve(conv) to context.meta.run { cursor != null && next == null } }
        if (id != conv) return id
        // The answer to the first message can precede the event that names its conversation.
        engine.read { outbox.all.firstOrNull { it.to == conv && it.stored != null }?.stored?.conv }?.let { return it }
        if (isComplete) throw notFound("there is no conversation with $conv yet")
        fetchConversations()
    }
    return conv
}

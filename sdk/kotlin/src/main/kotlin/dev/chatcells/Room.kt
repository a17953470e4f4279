// Viewing an open room without being a member.
package dev.chatcells

import dev.chatcells.core.Answer
import dev.chatcells.core.TIMELINE_LEN_MAX
import dev.chatcells.core.command
import dev.chatcells.core.notFound
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.catch
import kotlinx.coroutines.flow.emitAll
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.transformWhile
import kotlinx.coroutines.withContext

private const val PAGE_LEN = 50

/** A viewed room at one moment. [name] and [viewers] are from when the view started on the latest connection. */
public data class Room(val id: String, val state: State, val name: String?, val viewers: Long, val messages: List<Message>) {
    public enum class State {
        /** The messages are missing or can be outdated. */
        CONNECTING,
        LIVE,

        /** The server has ended the view, because the room is no longer open or the user was removed. It has no messages. */
        CLOSED,
    }
}

/**
 * Views an open room while the flow is collected, across reconnects. A client views at most 16 rooms, and stores nothing of them.
 *
 * The flow completes after [Room.State.CLOSED], or when the client closes. It throws a [RefusedException] if the user may not view the room.
 */
public fun ChatClient.viewRoom(conv: String): Flow<Room> = flow {
    val view = withContext(NonCancellable) { engine.change { rooms.open(conv) } }
    try {
        emitAll(observe { rooms.show(view) })
    } finally {
        engine.postLater { rooms.close(view) }
    }
}.catch { if (it !is StoppedException) throw it }.transformWhile { room ->
    emit(room)
    room.state != Room.State.CLOSED
}

/** Adds up to 50 earlier messages to a room that is being viewed, which holds at most 10,000. Returns whether more can be loaded. */
public suspend fun ChatClient.loadOlderInRoom(conv: String): Boolean {
    val view = engine.read { rooms[conv] } ?: throw notFound("the client does not view this room")
    val before = engine.read { view.timeline.messages.firstOrNull()?.cseq } ?: 0
    if (before <= 1) return false
    return query(command("hist", "conv" to conv, "before" to before, "limit" to PAGE_LEN)) { page: Answer.Page ->
        view.extend(page.msgs)
        page.more && view.timeline.messages.size < TIMELINE_LEN_MAX
    }
}

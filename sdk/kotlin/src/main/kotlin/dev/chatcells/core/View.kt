// What the application sees: the stored conversations together with the outbox.
package dev.chatcells.core

import dev.chatcells.Conversation
import dev.chatcells.Message
import dev.chatcells.MessageState

/** The first screens of a list. A start reads only these from the store. */
private const val SHOWN_FIRST = 30

internal class View(private val context: Context, private val archive: Archive, private val outbox: Outbox, private val streams: Streams) {
    var shownMax = SHOWN_FIRST

    fun conversations(limit: Int = shownMax): List<Conversation> =
        archive.order.ids.mapNotNull { id -> archive[id]?.takeIf { it.isPlaced }?.let(::summary) }.take(limit).toList()

    fun summary(chat: Chat): Conversation =
        chat.summary.run { if (last.any { it.streaming }) copy(last = last.map(streams::show)) else this }

    fun messages(name: String): List<Message> {
        val id = archive.resolve(name)
        val chat = archive[id]
        val visible = chat?.let(archive::timeline)?.messages.orEmpty().filter { !it.hidden }
        val stored = visible.map { withState(streams.show(it), chat?.summary) }
        return stored + outbox.all.filter { it.isMessage && outbox.queueOf(it) == id }.map(::pending)
    }

    fun pending(write: Write): Message = write.toMessage(write.stored?.conv ?: outbox.queueOf(write), context.user)

    private fun withState(message: Message, summary: Conversation?): Message = when {
        summary == null || message.from != context.user -> message
        message.cseq <= summary.peer.read -> message.copy(state = MessageState.READ)
        message.cseq <= summary.peer.delivered -> message.copy(state = MessageState.DELIVERED)
        else -> message
    }
}

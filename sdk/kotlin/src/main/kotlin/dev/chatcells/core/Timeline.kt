// A conversation's newest messages: ascending, and without gaps.
package dev.chatcells.core

import dev.chatcells.Message
import kotlinx.serialization.json.JsonNull

internal const val TIMELINE_LEN_MAX = 10_000

/** Beyond so many reactions, a message has only the total of each key. */
private const val REACTIONS_LISTED_MAX = 256

internal class Timeline(initial: List<Message>) {
    private var list = ArrayDeque(initial)

    val messages: List<Message> get() = list

    operator fun get(cseq: Long): Message? = indexOf(cseq)?.let(list::get)

    /** Adds messages in ascending order. Where they leave a gap, only what follows the gap stays. */
    fun merge(page: List<Message>) {
        for (message in page) {
            val index = message.cseq - (list.firstOrNull()?.cseq ?: message.cseq)
            when {
                index > list.size -> list = ArrayDeque(listOf(message))
                index == list.size.toLong() -> list.addLast(message)
                // A replay can be older than a page that came before it.
                index >= 0 && message.rev >= list[index.toInt()].rev && !list[index.toInt()].hidden -> list[index.toInt()] = message
            }
            if (list.size > TIMELINE_LEN_MAX) list.removeFirst()
        }
        for (message in page.asReversed()) if (message.cseq == list.first().cseq - 1 && list.size < TIMELINE_LEN_MAX) list.addFirst(message)
    }

    fun clear() = list.clear()

    fun amend(change: Event.Amendment) {
        val index = indexOf(change.cseq) ?: return
        list[index] = list[index].amended(change)
    }

    fun hide(isHidden: (Message) -> Boolean) {
        for (index in list.indices) if (isHidden(list[index])) list[index] = list[index].asHidden()
    }

    private fun indexOf(cseq: Long): Int? = list.firstOrNull()?.let { cseq - it.cseq }?.takeIf { it in 0 until list.size }?.toInt()
}

internal fun Message.asHidden(): Message = if (hidden) this else asDeleted().copy(hidden = true)

/** A `react` event can be a repeat, which only a complete list of the users reveals. Without one, only the server knows the totals. */
internal val Message.listsEveryReaction: Boolean get() = counts == null && reactions.values.sumOf { it.size } < REACTIONS_LISTED_MAX

private fun Message.asDeleted() =
    copy(body = JsonNull, deleted = true, reactions = emptyMap(), counts = null, streaming = false, streamed = false, meta = JsonNull)

private fun Message.amended(change: Event.Amendment): Message = when (change) {
    is Event.Hide -> asHidden()
    // A replayed message can already have this revision, with the annotation of an earlier one.
    is Event.Edit -> if (deleted || change.rev < rev) this else edited(change)
    is Event.Delete -> asDeleted().copy(rev = maxOf(rev, change.rev))
    is Event.React -> if (deleted || !listsEveryReaction) this else reacted(change)
    is Event.Annotate -> if (deleted) this else copy(meta = change.meta)
}

private fun Message.edited(change: Event.Edit) =
    copy(
        rev = change.rev,
        body = if (change.rev > rev || streaming) change.body else body,
        streaming = false,
        streamed = streaming || (streamed && change.rev == rev),
        meta = JsonNull,
    )

private fun Message.reacted(change: Event.React): Message {
    val before = reactions[change.key].orEmpty()
    val users = if (change.on) (before + change.user).distinct() else before - change.user
    return copy(reactions = if (users.isEmpty()) reactions - change.key else reactions + (change.key to users))
}

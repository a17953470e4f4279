// A conversation's newest messages: ascending, and without gaps.
package dev.chatcells.core

import dev.chatcells.Message
import kotlinx.serialization.json.JsonNull

internal const val TIMELINE_LEN_MAX = 10_000

internal class Timeline(initial: List<Message>) {
    private var list = ArrayDeque(initial)

    val messages: List<Message> get() = list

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
        val index = change.cseq - (list.firstOrNull()?.cseq ?: return)
        if (index in 0 until list.size) list[index.toInt()] = list[index.toInt()].amended(change)
    }

    fun hide(isHidden: (Message) -> Boolean) {
        for (index in list.indices) if (isHidden(list[index])) list[index] = list[index].asHidden()
    }
}

internal fun Message.asHidden(): Message =
    if (hidden) this else copy(body = JsonNull, deleted = true, hidden = true, reactions = emptyMap())

private fun Message.amended(change: Event.Amendment): Message = when (change) {
    is Event.Hide -> asHidden()
    is Event.Edit -> if (deleted || change.rev <= rev) this else copy(rev = change.rev, body = change.body)
    is Event.Delete -> copy(rev = maxOf(rev, change.rev), body = JsonNull, deleted = true, reactions = emptyMap())
    is Event.React -> if (deleted) this else reacted(change)
}

private fun Message.reacted(change: Event.React): Message {
    val before = reactions[change.key].orEmpty()
    val users = if (change.on) (before + change.user).distinct() else before - change.user
    return copy(reactions = if (users.isEmpty()) reactions - change.key else reactions + (change.key to users))
}

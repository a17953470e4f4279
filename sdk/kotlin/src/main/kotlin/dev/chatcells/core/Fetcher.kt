// What the client fetches by itself: unknown conversations, missing messages, summaries and the unread total.
package dev.chatcells.core

import dev.chatcells.ConversationPage
import kotlinx.serialization.json.JsonObject

/** Leaves room for the application's commands. */
private const val FETCHES_MAX = 6
private const val PAGE_LEN = 50

/** A client that is more events behind in a large group or a room starts again with the newest page. */
internal const val CATCH_UP_EVENTS_MAX = 500
private const val TOTAL = "@total"

internal class Fetcher(
    private val context: Context,
    private val archive: Archive,
    private val replica: Replica,
    private val mailbox: Mailbox,
    private val queries: Queries,
) {
    /** One fetch at a time for each conversation. */
    private val running = HashSet<String>()

    fun reset() {
        running.clear()
        queries.dropOwn()
    }

    fun step() {
        for (id in archive.due.toList()) {
            if (running.size >= FETCHES_MAX) break
            if (id in running) continue
            val chat = archive[id]
            when {
                chat == null -> lookUp(id)
                chat.needsMessages -> pull(chat)
                chat.staleness > 0 -> refresh(chat)
                chat.outdated.isNotEmpty() -> reload(chat, chat.outdated.first())
                else -> archive.due -= id
            }
        }
    }

    private fun lookUp(id: String) = fetch<ConversationPage>(id, command("convs", "conv" to id)) { page ->
        val summary = page?.conversations?.find { it.id == id }
        // Only the events from before a restart are unknown, and most events are messages.
        val isActive = !mailbox.hasDeferred(id)
        if (summary != null) mailbox.adopt(summary)?.takeIf { isActive && !it.isPlaced }?.let(mailbox::place)
        if (archive[id] != null) return@fetch
        mailbox.forget(id)
        archive.due -= id
    }

    private fun refresh(chat: Chat) {
        val staleness = chat.staleness
        fetch<ConversationPage>(chat.id, command("convs", "conv" to chat.id)) { page ->
            if (archive[chat.id] !== chat || chat.staleness != staleness) return@fetch
            chat.staleness = 0
            page?.conversations?.find { it.id == chat.id }?.let { replica.replaceSummary(chat, it) }
            archive.changed(chat)
        }
    }

    /** A page is never older than the events before it, so one answer covers any number of them. */
    private fun reload(chat: Chat, cseq: Long) {
        fetch<Answer.Page>(chat.id, command("hist", "conv" to chat.id, "before" to cseq + 1, "limit" to 1)) { page ->
            if (archive[chat.id] !== chat) return@fetch
            chat.outdated -= cseq
            replica.merge(chat, page?.msgs.orEmpty().filter { archive.timeline(chat)[it.cseq] != null })
        }
    }

    private fun pull(chat: Chat) {
        val (head, announced) = chat.summary.head to chat.announced
        val since = chat.pulled.takeIf { it > 0 && !chat.isBehind && announced - it <= CATCH_UP_EVENTS_MAX }
        // Otherwise the summary has already counted the messages.
        val hasNews = announced > chat.pulled || head > chat.newest
        val position = if (since == null) "before" to head + 1 else "since" to since
        fetch<Answer.Page>(chat.id, command("hist", "conv" to chat.id, position, "limit" to PAGE_LEN)) { page ->
            if (archive[chat.id] !== chat) return@fetch
            val messages = page?.msgs.orEmpty()
            // The events that were skipped can have changed any earlier message.
            if (since == null && announced > chat.pulled) archive.editTimeline(chat).clear()
            val oldest = archive.timeline(chat).messages.firstOrNull()?.cseq ?: (chat.newest + 1)
            replica.merge(chat, if (since == null) messages else messages.filter { it.cseq >= oldest })
            val continues = since != null && page != null && page.more && page.eseq > since
            chat.pulled = maxOf(chat.pulled, if (continues) page.eseq else maxOf(announced, page?.eseq ?: 0))
            if (continues) chat.announced = maxOf(chat.announced, chat.pulled + 1)
            if (since == null) chat.isBehind = page != null && chat.summary.head > maxOf(head, lastCseq(chat))
            if (!continues && hasNews) replica.recount(chat) else archive.changed(chat)
        }
    }

    private fun lastCseq(chat: Chat) = archive.timeline(chat).messages.lastOrNull()?.cseq ?: 0

    /** Call it only when the client is live, because the total includes the events that a replay has yet to bring. */
    fun recount() {
        if (!mailbox.isTotalStale || !mailbox.isTotalComparable || running.isNotEmpty() || archive.due.isNotEmpty()) return
        mailbox.isTotalStale = false
        if (context.meta.next == null) return
        fetch<ConversationPage>(TOTAL, command("convs", "limit" to 1)) { page -> page?.let { mailbox.recounted(it.unread) } }
    }

    /** [onAnswer] gets null after a final refusal, which means that the user is no longer a member. That arrives as an event. */
    private inline fun <reified T> fetch(subject: String, command: JsonObject, crossinline onAnswer: (T?) -> Unit) {
        running += subject
        queries.addOwn(command) { result ->
            running -= subject
            // A conversation that needs more goes last.
            if (archive.due.remove(subject)) archive.due += subject
            onAnswer(result.getOrNull() as? T)
        }
    }
}

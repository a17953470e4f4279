// Applies snapshots, events and pages of the conversation list.
package dev.chatcells.core

import dev.chatcells.Conversation
import dev.chatcells.ConversationPage
import dev.chatcells.Update

/** The events that wait for conversations that are not stored. Beyond that, the conversation's newest page replaces them. */
private const val DEFERRED_MAX = 1000

internal class Mailbox(
    private val context: Context,
    private val archive: Archive,
    private val outbox: Outbox,
    private val replica: Replica,
) {
    /** The answer that brings a conversation may have been computed before these events. */
    private val deferred = ArrayDeque<Event.Within>()
    private val overflowed = HashSet<String>()

    /** The server's unread total must be fetched, because it has changed in conversations that are not stored. */
    var isTotalStale = false

    /** Replaces everything, because any stored message may have been edited or deleted since. */
    fun snapshot(snapshot: Frame.Snapshot) {
        archive.order.ids.toList().mapNotNull(archive::get).forEach(archive::remove)
        archive.due.clear()
        deferred.clear()
        overflowed.clear()
        replica.forgetIncoming()
        outbox.settle { true }
        context.meta = context.meta.copy(visibleTo = snapshot.show)
        extendList(ConversationPage(snapshot.convs, snapshot.next, snapshot.unread))
    }

    /** Adds the next page of the list. Events keep the conversations current that are already stored. */
    fun extendList(page: ConversationPage) {
        for (summary in page.conversations) {
            val chat = adopt(summary)?.takeUnless { it.isPlaced } ?: continue
            chat.isPlaced = true
            archive.order.moveToEnd(chat.id)
            archive.changed(chat)
        }
        context.meta = context.meta.copy(next = page.next)
        recounted(page.unread)
    }

    /** The server's total is comparable with the local counts only if the server has every read watermark. */
    val isTotalComparable: Boolean get() = outbox.all.none { it.command.type == "read" }

    fun recounted(total: Long) {
        if (!isTotalComparable) isTotalStale = true
        archive.save()
        context.meta = context.meta.run { copy(unreadElsewhere = if (next == null) 0 else maxOf(0, total - unreadStored)) }
    }

    /** Stores a conversation that the server has returned, unless it is stored. Null means that the user has left it since. */
    fun adopt(summary: Conversation): Chat? {
        archive[summary.id]?.let { return it }
        context.meta = context.meta.run { copy(unreadElsewhere = maxOf(0, unreadElsewhere - archive.shareOf(summary))) }
        val chat = replica.introduce(summary)
        val events = deferred.filter { it.conv == chat.id }
        if (overflowed.remove(chat.id)) {
            archive.editTimeline(chat).clear()
            chat.isBehind = true
            chat.staleness++
            archive.changed(chat)
        }
        forget(chat.id)
        // The summary has counted these messages, but the application has not heard of them.
        events.firstNotNullOfOrNull { (it as? Event.Posted)?.message }?.let { chat.newest = minOf(chat.newest, it.cseq - 1) }
        events.forEach(::apply)
        chat.newest = maxOf(chat.newest, summary.head)
        return archive[chat.id]
    }

    /** Drops the events that wait for this conversation. */
    fun forget(conv: String) {
        deferred.removeAll { it.conv == conv }
        overflowed -= conv
    }

    fun hasDeferred(conv: String) = deferred.any { it.conv == conv }

    fun place(chat: Chat) {
        chat.isPlaced = true
        archive.order.moveToFront(chat.id)
        archive.changed(chat)
    }

    fun apply(event: Event) {
        when (event) {
            is Event.Within -> within(event)
            is Event.Show -> context.meta = context.meta.copy(visibleTo = event.presence)
            is Event.Block -> blocked(event)
            Event.Unknown -> Unit
        }
    }

    private fun blocked(event: Event.Block) {
        context.notify(Update.Blocked(event.user, event.on))
        for (chat in archive.directsWith(event.user)) {
            if (chat.staleness > 0) chat.staleness++
            archive.update(chat) { copy(blocked = event.on) }
        }
    }

    private fun within(event: Event.Within) {
        if (event is Event.Pin || event is Event.Head) context.notify(Update.PinsChanged(event.conv))
        val chat = archive[event.conv] ?: return unknown(event)
        if (chat.staleness > 0 && event !is Event.Posted && event !is Event.Head) chat.staleness++
        when (event) {
            is Event.Posted -> posted(chat, event)
            is Event.Head -> head(chat, event)
            is Event.Watermark -> watermark(chat, event)
            is Event.Membership -> membership(chat, event)
            is Event.Amendment -> amended(chat, event)
            is Event.Clear -> cleared(chat, event.upto)
            is Event.State -> state(chat, event.summary)
            is Event.Rename -> archive.update(chat) { copy(name = event.name) }
            is Event.Timer -> archive.update(chat) { copy(ttlMs = event.ttlMs) }
            is Event.Settings -> archive.update(chat) {
                copy(muteUntil = event.muteUntil, archived = event.archived, marked = event.marked, notify = event.notify)
            }
            // The page that brought the conversation is newer than this event.
            is Event.Joined -> place(chat)
            is Event.Pin -> Unit
        }
    }

    private fun unknown(event: Event.Within) {
        if (event is Event.Joined) {
            // What came before belongs to an earlier membership.
            forget(event.conv)
            return place(replica.introduce(event.summary))
        }
        deferred.addLast(event)
        if (deferred.size > DEFERRED_MAX) overflowed += deferred.removeFirst().conv
        archive.due += event.conv
        isTotalStale = true
    }

    private fun posted(chat: Chat, event: Event.Posted) {
        val cseq = event.message.cseq
        if (cseq > chat.summary.head + 1) {
            // The messages in between have passed the retention period, or came while the group was large.
            chat.isBehind = true
            replica.advanceHead(chat, cseq)
        }
        // A summary can be past a change of this message, which only a page then has.
        val isCovered = cseq <= chat.newest && archive.timeline(chat).messages.lastOrNull()?.cseq != cseq - 1
        if (isCovered) {
            outbox.takeIf {
                event.message.from == context.user
            }?.arrived(event.message)
        } else {
            replica.merge(chat, listOf(event.message))
        }
        if (cseq >= chat.summary.head) place(chat)
    }

    private fun head(chat: Chat, event: Event.Head) {
        val isInline = event.msgs != null && event.since != null && !chat.needsMessages && chat.pulled >= maxOf(1, event.since)
        if (event.cseq > chat.summary.head || !chat.isPlaced) place(chat)
        if (isInline) {
            replica.merge(chat, event.msgs.filter { it.cseq > chat.newest })
            chat.pulled = maxOf(chat.pulled, event.eseq)
        }
        chat.announced = maxOf(chat.announced, event.eseq)
        replica.advanceHead(chat, event.cseq)
    }

    private fun state(chat: Chat, summary: Conversation) {
        replica.replaceSummary(chat, summary)
        if (summary.eseq > 0) head(chat, Event.Head(chat.id, summary.head, summary.eseq))
    }

    private fun watermark(chat: Chat, event: Event.Watermark) {
        val isOwn = event.user == context.user
        val peer = chat.summary.peer
        when {
            isOwn -> if (event.k == "read") replica.markRead(chat, event.upto)
            event.k == "read" -> archive.update(chat) { copy(peer = peer.copy(read = maxOf(peer.read, event.upto))) }
            else -> archive.update(chat) { copy(peer = peer.copy(delivered = maxOf(peer.delivered, event.upto))) }
        }
    }

    private fun membership(chat: Chat, event: Event.Membership) {
        val endsMembership = event.op == "remove" || event.op == "leave"
        if (event.user != context.user) {
            // The summary may already include this change, so the count cannot be derived from it.
            if (endsMembership || event.op == "add") chat.staleness++
            archive.changed(chat)
        } else if (endsMembership) {
            archive.remove(chat)
            outbox.settle { it.conv == chat.id }
            // A page that is on its way can still list the conversation.
            unknown(event)
        } else if (event.op == "add" || event.op == "role") {
            archive.update(chat) { copy(role = event.role) }
        }
    }

    private fun amended(chat: Chat, event: Event.Amendment) {
        if (event is Event.React && archive.timeline(chat)[event.cseq]?.listsEveryReaction == false) chat.outdated += event.cseq
        archive.editTimeline(chat).amend(event)
        if (event is Event.Delete || event is Event.Hide) context.notify(Update.PinsChanged(chat.id))
        if (event !is Event.React && event !is Event.Annotate && event.cseq > chat.summary.read) replica.recount(chat)
    }

    private fun cleared(chat: Chat, upto: Long) {
        chat.cleared = maxOf(chat.cleared, upto)
        archive.editTimeline(chat).hide { it.cseq <= upto }
        context.notify(Update.PinsChanged(chat.id))
        replica.recount(chat)
    }
}

// Brings summaries and messages into the archive, and keeps the watermarks and unread counts that follow from them.
package dev.chatcells.core

import dev.chatcells.Conversation
import dev.chatcells.Message
import dev.chatcells.Update

/** The messages that are reported as incoming after an absence. */
private const val INCOMING_MAX = 100

internal class Replica(private val context: Context, private val archive: Archive, private val outbox: Outbox) {
    private val incoming = ArrayDeque<Message>()

    fun introduce(summary: Conversation): Chat {
        val chat = Chat(summary, newest = summary.head, counted = summary.head, pulled = summary.eseq, announced = summary.eseq)
        chat.isBehind = (summary.last.lastOrNull()?.cseq ?: 0) < summary.head
        archive.add(chat)
        merge(chat, summary.last)
        return chat
    }

    /** Applies the server's summary, which can be ahead of the events or behind this device's own watermark. */
    fun replaceSummary(chat: Chat, summary: Conversation) {
        val before = chat.summary
        chat.summary = summary.copy(
            head = before.head,
            read = maxOf(before.read, summary.read),
            peer = Conversation.Peer(maxOf(before.peer.read, summary.peer.read), maxOf(before.peer.delivered, summary.peer.delivered)),
            last = before.last,
        )
        chat.counted = summary.head
        val later = unreadAfter(chat, maxOf(summary.head, chat.summary.read))
        archive.update(chat) {
            val count = minOf(unread + later.size, maxOf(0, maxOf(head, summary.head) - read))
            copy(unread = count, mentions = minOf(count, mentions + later.count(::mentionsUser)))
        }
        chat.counted = maxOf(summary.head, before.head)
    }

    /** Adds new or changed messages, in ascending order. */
    fun merge(chat: Chat, messages: List<Message>) {
        archive.editTimeline(chat).merge(messages.map { if (it.cseq <= chat.cleared || isExpired(it)) it.asHidden() else it })
        for (message in messages) {
            if (message.from == context.user) outbox.arrived(message)
            if (message.cseq > chat.newest) count(chat, message)
        }
        if (outbox.all.isNotEmpty()) outbox.settle { it.conv == chat.id && (it.cseq ?: 0) <= chat.newest }
    }

    /** The conversation has messages up to [cseq]. They count as unread until they are fetched. */
    fun advanceHead(chat: Chat, cseq: Long) {
        val added = maxOf(0, cseq - maxOf(chat.counted, chat.summary.read))
        chat.counted = maxOf(chat.counted, cseq)
        archive.update(chat) { copy(head = maxOf(head, cseq), unread = unread + added) }
    }

    fun markRead(chat: Chat, upto: Long) {
        archive.update(chat) { copy(read = maxOf(read, upto)) }
        recount(chat)
    }

    /** Counts the unread messages if they are all here, and otherwise asks the server. */
    fun recount(chat: Chat) {
        val seen = maxOf(chat.summary.read, chat.cleared)
        val head = chat.summary.head
        val messages = archive.timeline(chat).messages
        if (seen >= head || (messages.isNotEmpty() && messages.first().cseq <= seen + 1 && messages.last().cseq >= head)) {
            val unread = unreadAfter(chat, seen)
            chat.counted = head
            archive.update(chat) { copy(unread = unread.size.toLong(), mentions = unread.count(::mentionsUser).toLong()) }
        } else {
            chat.staleness++
            archive.update(chat) { copy(unread = minOf(unread, head - seen), mentions = minOf(mentions, head - seen)) }
        }
    }

    /** No event announces that a message has expired or that a mute has ended. */
    fun expire() {
        val now = context.serverTime
        for (chat in archive.alarms.filterValues { it <= now }.keys.mapNotNull(archive::get)) {
            archive.changed(chat)
            if (chat.expiry > now) continue
            archive.editTimeline(chat).hide(::isExpired)
            recount(chat)
        }
    }

    /** Call it only when the client is live, because a later event of a replay can read or delete a message. */
    fun reportIncoming() {
        val unread = incoming.mapNotNull { received ->
            archive[received.conv]?.takeIf { received.cseq > it.summary.read }?.let { archive.timeline(it)[received.cseq] }
        }
        val (streaming, complete) = unread.filter { !it.deleted }.partition { it.streaming }
        complete.forEach { context.notify(Update.Incoming(it)) }
        incoming.clear()
        incoming += streaming
    }

    fun forgetIncoming() = incoming.clear()

    fun isExpired(message: Message) = message.exp != null && message.exp <= context.serverTime

    private fun count(chat: Chat, message: Message) {
        val cseq = message.cseq
        val isUnread = cseq > chat.summary.read && cseq > chat.cleared && !message.deleted && !isExpired(message)
        val added = if (isUnread && cseq > chat.counted) 1 else 0
        chat.newest = cseq
        chat.counted = maxOf(chat.counted, cseq)
        chat.summary = chat.summary.run {
            // Whoever sends has read everything before, and no event says so.
            val isAnswer = otherUser == message.from && !message.system
            val mentioned = if (added > 0 && mentionsUser(message)) 1 else 0
            val peer = if (isAnswer) peer.copy(read = maxOf(peer.read, cseq)) else peer
            copy(head = maxOf(head, cseq), unread = unread + added, mentions = mentions + mentioned, peer = peer)
        }
        if (message.from == context.user && !message.system) {
            markRead(chat, cseq)
        } else if (isUnread) {
            incoming.addLast(message)
            if (incoming.size > INCOMING_MAX) incoming.removeFirst()
        }
    }

    private fun unreadAfter(chat: Chat, cseq: Long) = archive.timeline(chat).messages.takeLastWhile {
        it.cseq > cseq
    }.filter { !it.deleted }

    private fun mentionsUser(message: Message) = context.user in message.mentions
}

// Finds the confirmed messages that a restore has lost, and returns them to the outbox: to be sent again, or as failed.
//
// docs/reference/protocol.md has the rule, under "Messages that a restore lost". A restore loses the end of a conversation, so each is
// checked from its newest suspect back to the first that has survived. Its writes wait meanwhile, which keeps their order.
package dev.chatcells.core

import dev.chatcells.RefusedException
import kotlinx.serialization.json.JsonObject
import kotlin.math.abs

internal const val LOST = "the message was lost in a restore"

/** A device that was not live for longer may have missed a deletion or an erasure, of which the restore has left no trace. */
internal const val ABSENCE_MAX_MS = 15 * 60 * 1000L

/** An event that is so late may have been lost together with its message. */
internal const val EVENT_DELAY_MAX_MS = 60_000L

/** Conversations that are checked at a time. One that is refused for now does not count, because its cell may be down for long. */
private const val CHECKS_MAX = 4

/** No message has this number, so the server never stores a reply to it. */
private const val NO_MESSAGE = (1L shl 53) - 1

internal class Recovery(private val context: Context, private val outbox: Outbox, private val queries: Queries) {
    private val copies = outbox.copies
    private val checking = HashSet<String>()

    /** By the calendar, which also advances while the device sleeps. A restart forgets it. */
    private var liveAt = 0L

    /** A frame has arrived on a live connection. */
    fun heard() {
        liveAt = context.clock.unix
    }

    /** The client has disconnected while the cluster serves, so it misses deletions from now on. */
    fun left() {
        liveAt = 0
    }

    /** A snapshot replaces events that this device has not seen. The pending checks are void. */
    fun snapshot(ep: String) {
        if (ep == copies.ep || abs(context.clock.unix - liveAt) > ABSENCE_MAX_MS) copies.doubt { true }
        copies.ep = ep
        checking.clear()
    }

    /** Starts what is due. Call it only when the client is live. */
    fun step() {
        val overdue = context.clock.unix - EVENT_DELAY_MAX_MS
        copies.filter { it.isAwaited && it.at <= overdue && it.ep == copies.ep }.forEach { copies.update(it.mid) { copy(ep = "") } }
        for ((conv, suspects) in copies.suspects.sortedBy { it.cseq }.groupBy { it.conv }) {
            if (conv in checking || checking.size >= CHECKS_MAX + queries.retrying) continue
            val newest = suspects.lastOrNull { !it.isLost }
            if (newest == null) requeue(suspects) else probe(newest)
        }
    }

    /** Asks whether the server knows the `mid`, with a send that it cannot store. */
    private fun probe(suspect: Copy) {
        checking += suspect.conv
        queries.addOwn(command("send", "to" to target(suspect.conv), "mid" to suspect.mid, "body" to 0, "re" to NO_MESSAGE)) { result ->
            if (result.isFailure && (result.exceptionOrNull() as? RefusedException)?.code != 409) return@addOwn checkReply(suspect)
            checking -= suspect.conv
            val survivors = copies.suspects.filter { it.conv == suspect.conv && it.ep == suspect.ep && it.cseq <= suspect.cseq }
            // Only an erased message matches every body.
            survivors.forEach(if (result.isSuccess) copies::drop else ::confirm)
        }
    }

    private fun confirm(survivor: Copy) = copies.update(survivor.mid) {
        copy(ep = copies.ep, isAwaited = false, isDoubtful = isDoubtful || isAwaited)
    }

    /** A message that is younger than its reply has taken the number of a lost one. */
    private fun checkReply(lost: Copy) {
        val re = lost.command.string("re")?.toLong() ?: return endCheck(lost, isIntact = true)
        queries.addOwn(command("hist", "conv" to lost.conv, "before" to re + 1, "limit" to 1)) { result ->
            val messages = (result.getOrNull() as? Answer.Page)?.msgs.orEmpty()
            endCheck(lost, isIntact = messages.any { it.cseq == re && it.ts <= lost.ts && !it.deleted })
        }
    }

    private fun endCheck(lost: Copy, isIntact: Boolean) {
        checking -= lost.conv
        copies.update(lost.mid) {
            if (isIntact) copy(isLost = true) else copy(isLost = true, isDoubtful = true, frame = JsonObject(command - "re"))
        }
    }

    private fun requeue(lost: List<Copy>) {
        var isExposed = false
        val writes = lost.map {
            isExposed = isExposed || it.followsRemoval
            Write(it.mid, it.to, it.at, it.frame, error = if (isExposed || it.isDoubtful || it.isAwaited) LOST else null, exp = it.exp)
        }
        lost.forEach(copies::drop)
        outbox.prepend(writes)
    }
}

// Which writes of the outbox go out, in which order, and when again.
//
// Each conversation is one queue. Messages are pipelined, and each names the unanswered one before it as `after`. A change has no such
// field, so it travels alone.
package dev.chatcells.core

import dev.chatcells.ChatException

/** Servers recognize a `mid` for 35 days, and clocks differ. */
internal const val RESEND_AGE_MAX_MS = 30L * 24 * 60 * 60 * 1000

/** Half of the usual limit of commands in flight, so that queries have room. */
private const val WRITES_IN_FLIGHT_MAX = 32

internal class Sender(private val context: Context, private val outbox: Outbox, private val archive: Archive) {
    /** A queue after a temporary refusal. It starts again from its first write, once nothing of it is in flight. */
    private class Pause(var until: Long = 0, var tries: Int = 0, var isDraining: Boolean = true)

    private val clock = context.clock
    private val inFlight = HashSet<String>()
    private val pauses = HashMap<String, Pause>()

    /** The deletions that an earlier attempt, or an earlier run, may have made. */
    private val attempted = outbox.all.filter { it.command.type == "del" }.mapTo(HashSet()) { it.mid }

    val deadline: Long get() = pauses.values.map { it.until }.filter { it > clock.elapsed }.minOrNull() ?: NEVER

    fun isInFlight(write: Write) = write.mid in inFlight

    /** The pauses stay, because a new connection does not shorten what the server asked for. */
    fun connectionLost() = inFlight.clear()

    fun send(link: Link) {
        outbox.all.filter { it.isOpen && !isInFlight(it) && clock.unix - it.ts > RESEND_AGE_MAX_MS }.forEach {
            if (it.isOpen) outbox.fail(it, ChatException("older than 30 days; it may have arrived"))
        }
        val queues = outbox.all.filter { it.isOpen }.groupBy(outbox.queueOf)
        pauses.keys.retainAll(queues.keys)
        // Lost messages go first.
        val checked = outbox.copies.suspects.flatMapTo(HashSet()) { listOf(it.conv, it.to) }
        for ((name, queue) in queues) if (name !in checked && mayRun(pauses[name], queue)) sendQueue(link, queue)
    }

    private fun mayRun(pause: Pause?, queue: List<Write>): Boolean {
        if (pause == null) return true
        if (pause.until > clock.elapsed || (pause.isDraining && queue.any(::isInFlight))) return false
        pause.isDraining = false
        return true
    }

    private fun sendQueue(link: Link, queue: List<Write>) {
        val batch = if (queue[0].isMessage) queue.takeWhile { it.isMessage } else queue.take(1)
        for ((index, write) in batch.withIndex()) {
            if (isInFlight(write)) continue
            if (link.room <= 0 || inFlight.size >= WRITES_IN_FLIGHT_MAX) return
            val after = batch.getOrNull(index - 1)?.mid
            val isRepeat = write.command.type == "del" && !attempted.add(write.mid)
            inFlight += write.mid
            link.ask(write.command.with("mid" to write.mid, "after" to after)) { answered(write, it, after, isRepeat) }
        }
    }

    private fun answered(write: Write, answer: Any, after: String?, isRepeat: Boolean) {
        inFlight -= write.mid
        if (outbox[write.mid] == null) return
        when {
            answer is Answer.Ok && write.isMessage == (answer.cseq != null) -> accepted(write, answer)
            answer !is Answer.Error -> pause(write, clock::backoff)
            // The change already has its effect.
            answer.code == 404 && (isRepeat || write.command.type == "leave") -> accepted(write, Answer.Ok())
            !answer.isRetried(write.command, context.meta.features) -> outbox.fail(write, answer.toException())
            // The outcome of its predecessor decides how long to wait.
            answer.name == "out_of_order" && after != null -> pause(write) { 0 }
            else -> pause(write) { answer.pause(clock, it) }
        }
        if (outbox[write.mid] == null) attempted -= write.mid
    }

    private fun accepted(write: Write, answer: Answer.Ok) {
        pauses[outbox.queueOf(write)]?.tries = 0
        val newest = answer.conv?.let(archive::get)?.newest
        // A group that is not stored may be one that the user has left, and then no event follows.
        val awaitsEvent = answer.cseq != null && (if (newest == null) isUserName(write.to) else answer.cseq > newest)
        outbox.succeed(write, answer, awaitsEvent)
    }

    private fun pause(write: Write, delay: (tries: Int) -> Long) {
        val pause = pauses.getOrPut(outbox.queueOf(write)) { Pause(isDraining = false) }
        // A pipeline that is refused as a whole counts as one failure.
        if (!pause.isDraining) pause.tries++
        pause.isDraining = true
        pause.until = maxOf(pause.until, clock.elapsed + delay(pause.tries))
    }
}

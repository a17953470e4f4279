// One connection after its welcome: commands in flight, acknowledgements, and whether the server is still there.
package dev.chatcells.core

import kotlinx.serialization.json.JsonObject

/** A server that owes an answer and is silent for so long gets a ping. */
private const val QUIET_MS = 1000L
private const val PONG_TIME_MAX_MS = 3000L

/** The server answers each command within 10 s, plus 5 s for its hook. */
private const val ANSWER_TIME_MAX_MS = 30_000L

/** An acknowledgement waits so long for more events, unless an eighth of the server's window is waiting. */
private const val ACK_DELAY_MS = 200L
private const val ACK_BATCH_LEN = 64

internal class Link(private val context: Context, welcome: Frame.Welcome, useq: Long) {
    private class Pending(val since: Long, val onAnswer: (Any) -> Unit)

    private val clock = context.clock
    private val heartbeatMs = welcome.heartbeatMs.coerceIn(100, 300_000)
    private val inflightMax = maxOf(1, welcome.limits.inflight)
    private val pending = LinkedHashMap<Long, Pending>()
    private var lastId = 0L
    private var heardAt = clock.elapsed
    private var spokeAt = clock.elapsed
    private var pingedAt: Long? = null
    private var acked = useq
    private var ackAt = NEVER

    val epoch = welcome.ep

    /** The last event of this connection. The server refuses an acknowledgement beyond it. */
    var received = useq

    /** When the server wants the client to have left. */
    var leaveAt = NEVER
    var hasInline = false

    /** False in the background. */
    var isAcking = true

    val room: Int get() = inflightMax - pending.size

    val isDead: Boolean get() = deadAt() <= clock.elapsed

    val deadline: Long get() = minOf(pingAt(), deadAt(), spokeAt + heartbeatMs, ackAt, leaveAt)

    fun say(frame: JsonObject) {
        spokeAt = clock.elapsed
        context.outputs += Output.Transmit(frame.toString())
    }

    fun ask(command: JsonObject, onAnswer: (Any) -> Unit) {
        lastId = (lastId + 1) and 0xffff_ffffL
        pending[lastId] = Pending(clock.elapsed, onAnswer)
        say(command.with("id" to lastId))
    }

    fun answered(id: Long, answer: Any) {
        pending.remove(id)?.onAnswer?.invoke(answer)
    }

    fun heard() {
        heardAt = clock.elapsed
        pingedAt = null
    }

    /** A snapshot counts as acknowledged. */
    fun startAt(useq: Long) {
        received = useq
        acked = useq
    }

    /** Any frame proves that the server is there, so the answer needs no handling. */
    fun ping() {
        if (pingedAt != null) return
        pingedAt = clock.elapsed
        ask(command("ping")) {}
    }

    /** Sends the acknowledgement, heartbeat and ping that are due. */
    fun step() {
        val now = clock.elapsed
        if (received > acked && isAcking) ackAt = minOf(ackAt, now + ACK_DELAY_MS)
        if (ackAt <= now || received - acked >= ACK_BATCH_LEN) ack()
        if (pingAt() <= now) ping()
        if (spokeAt + heartbeatMs <= now) say(objectOf())
    }

    fun ack() {
        if (!isAcking) return
        if (received > acked) say(command("ack", "u" to received))
        acked = received
        ackAt = NEVER
    }

    private fun pingAt(): Long {
        if (pingedAt != null) return NEVER
        val silentAt = heardAt + 2 * heartbeatMs
        val oldest = pending.values.firstOrNull() ?: return silentAt
        return minOf(silentAt, maxOf(heardAt, oldest.since) + QUIET_MS)
    }

    private fun deadAt(): Long =
        minOf(pingedAt?.plus(PONG_TIME_MAX_MS) ?: NEVER, pending.values.firstOrNull()?.since?.plus(ANSWER_TIME_MAX_MS) ?: NEVER)
}

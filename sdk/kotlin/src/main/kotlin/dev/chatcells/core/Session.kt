// One device's session over all its connections, without sockets, threads or a clock of its own.
package dev.chatcells.core

import dev.chatcells.ChatException
import dev.chatcells.Connection
import dev.chatcells.StopReason
import dev.chatcells.StoppedException
import dev.chatcells.Update
import kotlinx.serialization.json.JsonElement

/** From the start of an attempt to `welcome`. After that, another server may be faster. */
private const val OPEN_TIME_MAX_MS = 10_000L
internal const val TOKEN_TIME_MAX_MS = 30_000L

/** No token provider or server can make the client spin. */
private const val ATTEMPT_INTERVAL_MIN_MS = 100L
private const val GOAWAY_MAX_MS = 3_600_000L

/** Alarms follow the calendar, which can jump. */
private const val SLEEP_MAX_MS = 60_000L

/** Only a revocation or an erasure has this text. Any other invalid token must not cost the outbox. */
private const val REVOKED = "the token was revoked"

/** The shell reports what happened, calls [step], saves the [Context]'s writes, and performs its outputs. */
internal class Session(val context: Context, private val access: Access) {
    private enum class Phase { WAITING, TOKEN, CONNECTING, HELLO, SNAPSHOT, REPLAY, LIVE, STOPPED }

    val archive = Archive(context)
    val outbox = Outbox(context) { archive.resolve(it.to) }
    val sender = Sender(context, outbox, archive)
    val queries = Queries(context)
    val replica = Replica(context, archive, outbox)
    val mailbox = Mailbox(context, archive, outbox, replica)
    val presences = Presences(context.clock)
    private val streams = Streams()
    val rooms = Rooms(context, streams)
    val view = View(context, archive, outbox, streams)
    private val fetcher = Fetcher(context, archive, replica, mailbox, queries)
    private val recovery = Recovery(context, outbox, queries)
    private val clock = context.clock
    private val dialer = Dialer(access, clock)
    private var phase = Phase.WAITING
    private var until = 0L
    private var nextAttemptMin = 0L
    private var link: Link? = null
    private var cursor = context.meta.cursor
    private var mayResume = true

    /** The [cursor] when the app went to the background. */
    private var heldCursor: Cursor? = null

    /** A resume acknowledges its cursor. */
    private val resumeFrom: Cursor? get() = (if (isBackground) heldCursor else cursor)?.takeIf { mayResume }

    /** What the latest `hello` named. */
    private var offered: Cursor? = null

    var isBackground = false
        private set

    var connection: Connection = Connection.Connecting
        private set

    /** The endpoint of the latest attempt. */
    var url = access.urls[0]
        private set

    val isReplaying: Boolean get() = phase == Phase.REPLAY

    fun checkRunning() {
        (connection as? Connection.Stopped)?.let { throw StoppedException(it.reason, it.message) }
    }

    fun tokenProvided(token: String) {
        if (phase != Phase.TOKEN) return
        dialer.provided(token)
        connect()
    }

    fun tokenFailed(why: String) {
        if (phase == Phase.TOKEN) reconnect("failed to get a token: $why")
    }

    fun opened() {
        if (phase != Phase.CONNECTING) return
        phase = Phase.HELLO
        offered = resumeFrom
        val resume = offered?.let { objectOf("ep" to it.ep, "useq" to it.useq) }
        val hello = command(
            "hello",
            "v" to 1,
            "dev" to (access.device ?: context.meta.device),
            "tok" to dialer.present(),
            "resume" to resume,
        )
        context.outputs += Output.Transmit(hello.toString())
    }

    fun received(frames: List<Frame>) {
        link?.heard()
        // A frame can end the connection, and the rest is then void.
        for (frame in frames) if (phase in Phase.HELLO..Phase.LIVE) handle(frame)
        if (phase == Phase.LIVE) recovery.heard()
    }

    /** The connection has ended, or could not be established. */
    fun closed(code: Int?, why: String) {
        if (phase !in Phase.CONNECTING..Phase.LIVE) return
        when (val verdict = dialer.closed(code)) {
            is Verdict.Stop -> stop(verdict.reason, verdict.message)
            is Verdict.Retry -> {
                if (verdict.dropsCursor) mayResume = false
                reconnect(why, if (phase == Phase.LIVE && code == 4001) 0 else verdict.delayMs)
            }
        }
    }

    fun wake() {
        if (phase == Phase.WAITING) until = nextAttemptMin
        link?.ping()
    }

    fun setBackground(on: Boolean) {
        if (!isBackground) heldCursor = cursor
        link?.ack()
        link?.isAcking = !on
        isBackground = on
        if (!on) wake()
    }

    fun type(conv: String) {
        if (phase == Phase.LIVE && archive[conv] != null) link?.let { presences.type(conv, it) }
    }

    fun signal(conv: String, data: JsonElement): Boolean {
        checkRunning()
        val link = link?.takeIf { phase == Phase.LIVE && !isUserName(conv) } ?: return false
        link.say(command("signal", "conv" to conv, "data" to data).also(::checkCommand))
        return true
    }

    /** Only a sign-out overrides an earlier reason. */
    fun stop(reason: StopReason, message: String) {
        val earlier = (connection as? Connection.Stopped)?.reason
        if (earlier != null && (earlier.isSignedOut || !reason.isSignedOut)) return
        if (!reason.isSignedOut) link?.ack()
        disconnect()
        phase = Phase.STOPPED
        connection = Connection.Stopped(reason, message)
        queries.failAll(StoppedException(reason, message))
        outbox.releaseWaiters(StoppedException(reason, message))
    }

    /** Does what is due, and returns the [Clock.elapsed] at which the next step is. */
    fun step(): Long {
        replica.expire()
        outbox.expire()
        queries.expire()
        presences.expire()
        rooms.expire()
        streams.dropEnded { conv, cseq ->
            listOfNotNull(archive[conv]?.let(archive::timeline)?.get(cseq), rooms[conv]?.timeline?.get(cseq))
        }
        link?.let(::serve)
        if (isBackground && phase != Phase.STOPPED) rest()
        if (link == null && until <= clock.elapsed) timeOut()
        archive.save()
        outbox.save()
        context.meta = context.meta.copy(cursor = cursor)
        context.save()
        val own = link?.deadline ?: if (phase == Phase.STOPPED) NEVER else until
        val alarmAt = minOf(archive.alarms.values.minOrNull() ?: NEVER, rooms.expiry, outbox.expiry)
        val alarm = if (alarmAt == NEVER) NEVER else clock.elapsed + minOf(alarmAt - context.serverTime, SLEEP_MAX_MS)
        return minOf(own, alarm, queries.deadline, sender.deadline, presences.deadline, rooms.deadline)
    }

    /** In the background, the client is connected only while it has something to send. */
    private fun rest() {
        val isResting = phase == Phase.WAITING && until == NEVER
        if (outbox.all.any { it.isOpen } || !queries.isEmpty) {
            if (isResting) wake()
        } else if (!isResting) {
            disconnect()
            recovery.left()
            phase = Phase.WAITING
            until = NEVER
            connection = Connection.Waiting(NEVER, "the app is in the background")
        }
    }

    private fun timeOut() {
        when (phase) {
            Phase.WAITING -> attempt()
            Phase.TOKEN -> tokenFailed("the provider timed out")
            Phase.CONNECTING, Phase.HELLO -> reconnect("the connection attempt timed out")
            else -> Unit
        }
    }

    private fun serve(link: Link) {
        // A server that sends every client away before `live` must not be called again at once.
        if (link.leaveAt <= clock.elapsed) return reconnect("the server asked for a reconnect", if (phase == Phase.LIVE) 0 else null)
        if (link.isDead) return reconnect("the server stopped responding")
        if (phase == Phase.LIVE) {
            replica.reportIncoming()
            recovery.step()
            sender.send(link)
        }
        if (phase >= Phase.REPLAY) {
            fetcher.step()
            if (phase == Phase.LIVE) fetcher.recount()
            queries.send(link)
            presences.send(link)
            rooms.send(link)
        }
        link.step()
    }

    private fun attempt() {
        connection = Connection.Connecting
        nextAttemptMin = clock.elapsed + ATTEMPT_INTERVAL_MIN_MS
        if (dialer.hasToken) return connect()
        phase = Phase.TOKEN
        until = clock.elapsed + TOKEN_TIME_MAX_MS
        context.outputs += Output.FetchToken
    }

    private fun connect() {
        phase = Phase.CONNECTING
        until = clock.elapsed + OPEN_TIME_MAX_MS
        url = dialer.nextUrl()
        context.outputs += Output.Connect(url)
    }

    private fun reconnect(why: String, delayMs: Long? = null) {
        disconnect()
        phase = Phase.WAITING
        until = maxOf(clock.elapsed + (delayMs ?: dialer.delay()), nextAttemptMin)
        connection = Connection.Waiting(clock.unix + until - clock.elapsed, why)
    }

    private fun disconnect() {
        context.outputs += Output.Disconnect
        link = null
        sender.connectionLost()
        queries.connectionLost()
        presences.connectionLost()
        rooms.connectionLost()
    }

    private fun handle(frame: Frame) {
        when (frame) {
            is Frame.Numbered -> event(frame)
            is Frame.Response -> response(frame)
            is Frame.Welcome -> welcome(frame)
            is Frame.Snapshot -> snapshot(frame)
            is Frame.Live -> live(frame)
            is Frame.GoAway -> goAway(frame)
            is Frame.Typing -> if (frame.from != context.user) presences.started(frame.conv, frame.from)
            is Frame.Signal -> context.notify(Update.Signal(frame.conv, frame.from, frame.data))
            is Frame.Delta -> streams.add(frame)
            is Frame.Viewed -> rooms[frame.conv]?.viewed(frame)
            is Frame.Unviewed -> rooms[frame.conv]?.unviewed()
            Frame.Invalid -> reconnect("the server sent an invalid frame")
            Frame.Ignored -> Unit
        }
    }

    private fun welcome(welcome: Frame.Welcome) {
        val resumed = offered?.takeIf { it.ep == welcome.ep }
        if (phase != Phase.HELLO || (welcome.resumed && resumed == null)) return reconnect("the server's welcome does not match the hello")
        if (welcome.user != context.user) return stop(StopReason.TOKEN, "the token is for ${welcome.user}, not for ${context.user}")
        dialer.welcomed(welcome.rt)
        context.meta = context.meta.copy(features = welcome.features, aheadMs = clock.unix - welcome.now)
        link = Link(context, welcome, resumed?.useq ?: 0).also { it.isAcking = !isBackground }
        // No event reports an expiry, or the end of a mute, in a conversation that is not stored.
        mailbox.isTotalStale = welcome.resumed
        phase = if (welcome.resumed) Phase.REPLAY else Phase.SNAPSHOT
    }

    private fun snapshot(snapshot: Frame.Snapshot) {
        val link = link?.takeIf { phase == Phase.SNAPSHOT } ?: return reconnect("the server sent an unexpected snapshot")
        if (cursor.let { it != null && it.ep != link.epoch }) {
            queries.failAll(ChatException("the history was restored from a backup"))
            outbox.failNumbered()
            rooms.restart()
            streams.clear()
        }
        fetcher.reset()
        recovery.snapshot(link.epoch)
        mailbox.snapshot(snapshot)
        cursor = Cursor(link.epoch, snapshot.at)
        heldCursor = cursor
        mayResume = true
        link.startAt(snapshot.at)
        phase = Phase.REPLAY
    }

    private fun event(frame: Frame.Numbered) {
        val link = link?.takeIf { phase >= Phase.REPLAY } ?: return reconnect("the server sent an event before the snapshot")
        if (frame.first > link.received + 1) return reconnect("an event is missing")
        if (frame.last <= link.received) return
        link.received = frame.last
        // A resume in the background repeats what has arrived there.
        if (frame.last <= (cursor?.useq ?: 0)) return
        val event = frame.event
        outbox.observe(event)
        mailbox.apply(event)
        cursor = Cursor(link.epoch, frame.last)
        if (event is Event.Posted) presences.finished(event.conv, event.message.from)
        if (event is Event.Head && !link.hasInline && link.room > 0) {
            link.hasInline = true
            // After a refusal, the client keeps fetching the messages.
            link.ask(command("inline")) {}
        }
    }

    private fun live(frame: Frame.Live) {
        if (phase < Phase.REPLAY || (link?.received ?: 0) < frame.u) return reconnect("the server ended the replay before its last event")
        phase = Phase.LIVE
        connection = Connection.Live
        dialer.live()
    }

    private fun goAway(frame: Frame.GoAway) {
        link?.leaveAt = clock.elapsed + frame.afterMs.coerceIn(0, GOAWAY_MAX_MS)
        frame.url?.let(dialer::hint)
    }

    private fun response(frame: Frame.Response) {
        val answer = frame.content
        if (answer is Answer.Presences) presences.reported(answer.users)
        if (answer is Answer.Error) {
            if (answer.name == "banned") return stop(StopReason.BANNED, answer.msg)
            if (answer.code == 401 && answer.msg.startsWith(REVOKED)) return stop(StopReason.REVOKED, answer.msg)
            if (answer.code == 401) dialer.refused(answer.msg)
        }
        if (frame.id != null) link?.answered(frame.id, answer)
    }
}

// One viewed room: turns the view on for each connection, loads the newest page, follows `viewed` frames, and repairs their gaps.
package dev.chatcells.core

import dev.chatcells.Message
import dev.chatcells.Room
import kotlinx.serialization.json.JsonObject

private const val PAGE_LEN = 50

internal class RoomView(private val context: Context, val conv: String) {
    /** The event up to which the timeline is current, or null before the first page. */
    private var pulled: Long? = null

    /** The latest event that the server has named on this connection. */
    private var announced = 0L

    /** One request at a time. */
    private var isAsking = false
    private var isLive = false
    private var isClosed = false
    private var tries = 0

    val timeline = Timeline(emptyList())
    var collectors = 0

    /** Whether the server has this view on this connection. */
    var isOn = false
        private set
    var name: String? = null
        private set
    var viewers = 0L
        private set
    var refusal: Answer.Error? = null
        private set
    var retryAt = 0L
        private set
    var expiry = NEVER
        private set

    val isWanted: Boolean get() = collectors > 0 && !isClosed && refusal == null
    val isOver: Boolean get() = !isWanted && !isOn && !isAsking

    val state: Room.State
        get() = when {
            isClosed -> Room.State.CLOSED
            isLive -> Room.State.LIVE
            else -> Room.State.CONNECTING
        }

    fun send(link: Link) {
        if (isAsking || retryAt > context.clock.elapsed) return
        val since = pulled
        when {
            !isWanted -> if (isOn) ask<Answer.Ok>(link, command("view", "conv" to conv, "on" to false)) { isOn = false }
            !isOn -> ask<Answer.Ok>(link, command("view", "conv" to conv, "on" to true), ::started)
            since == null || announced - since > CATCH_UP_EVENTS_MAX -> loadNewest(link)
            announced > since -> repair(link, since)
            else -> isLive = true
        }
    }

    fun viewed(frame: Frame.Viewed) {
        announced = maxOf(announced, frame.eseq)
        // A page that is on its way could undo this frame, so the next page brings it.
        val current = pulled?.takeUnless { isAsking } ?: return
        if (frame.since <= current && frame.eseq > current) advance(frame.msgs, frame.eseq)
    }

    fun unviewed() {
        isClosed = true
        isOn = false
        restart()
    }

    /** Adds a page of earlier messages. */
    fun extend(messages: List<Message>) {
        if (timeline.messages.isNotEmpty()) merge(messages.filter { it.cseq < timeline.messages.first().cseq })
    }

    fun expire() {
        val now = context.serverTime
        if (expiry > now) return
        timeline.hide { (it.exp ?: NEVER) <= now }
        expiry = timeline.messages.filter { !it.hidden }.minOfOrNull { it.exp ?: NEVER } ?: NEVER
    }

    fun connectionLost() {
        isOn = false
        isAsking = false
        isLive = false
        announced = 0
    }

    fun restart() {
        pulled = null
        timeline.clear()
    }

    private fun started(answer: Answer.Ok) {
        isOn = !isClosed
        name = answer.name
        viewers = answer.viewers
        announced = maxOf(announced, answer.eseq)
    }

    /** The page has no event number. It is at least as new as the event that was known when it was requested. */
    private fun loadNewest(link: Link) {
        val eseq = announced
        ask<Answer.Page>(link, command("hist", "conv" to conv, "limit" to PAGE_LEN)) { page ->
            // The events that were skipped can have changed any earlier message.
            timeline.clear()
            advance(page.msgs, eseq)
        }
    }

    private fun repair(link: Link, since: Long) {
        val target = announced
        ask<Answer.Page>(link, command("hist", "conv" to conv, "since" to since, "limit" to PAGE_LEN)) { page ->
            advance(page.msgs, if (page.more && page.eseq > since) page.eseq else maxOf(page.eseq, target))
        }
    }

    private fun advance(messages: List<Message>, eseq: Long) {
        val oldest = timeline.messages.firstOrNull()?.cseq ?: 0
        merge(messages.filter { it.cseq >= oldest })
        pulled = eseq
    }

    private fun merge(messages: List<Message>) {
        if (isClosed) return
        timeline.merge(messages.sortedBy { it.cseq })
        expiry = minOf(expiry, messages.minOfOrNull { it.exp ?: NEVER } ?: NEVER)
    }

    private inline fun <reified T> ask(link: Link, command: JsonObject, crossinline onAnswer: (T) -> Unit) {
        isAsking = true
        link.ask(command) { answer ->
            isAsking = false
            if (answer is T) onAnswer(answer.also { tries = 0 }) else failed(command, answer as? Answer.Error)
        }
    }

    private fun failed(command: JsonObject, error: Answer.Error?) {
        val clock = context.clock
        when {
            error == null -> retryAt = clock.elapsed + clock.backoff(++tries)
            error.isRetried(command, context.meta.features) -> retryAt = clock.elapsed + error.pause(clock, ++tries)
            isWanted -> refusal = error
            else -> isOn = false
        }
    }
}

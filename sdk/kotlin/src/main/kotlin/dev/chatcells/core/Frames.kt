// The frames that a server sends (docs/reference/protocol.md).
package dev.chatcells.core

import dev.chatcells.Audience
import dev.chatcells.Conversation
import dev.chatcells.ConversationPage
import dev.chatcells.Download
import dev.chatcells.Member
import dev.chatcells.Message
import dev.chatcells.Notice
import dev.chatcells.Presence
import dev.chatcells.Profile
import dev.chatcells.Receipt
import dev.chatcells.RefusedException
import dev.chatcells.SearchPage
import kotlinx.serialization.SerialName
import kotlinx.serialization.Serializable
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonNull

internal sealed interface Frame {
    @Serializable
    class Welcome(
        val user: String,
        val rt: String,
        val ep: String,
        val resumed: Boolean,
        @SerialName("hb_ms") val heartbeatMs: Long,
        val limits: Limits,
        val now: Long,
        val features: List<String> = emptyList(),
    ) : Frame

    @Serializable class Limits(val inflight: Int)

    @Serializable
    class Snapshot(
        val at: Long,
        val convs: List<Conversation>,
        val next: String? = null,
        val unread: Long = 0,
        val show: Audience = Audience.EVERYBODY,
    ) : Frame

    /** The event covers the numbers from [first] to [last]. */
    class Numbered(val first: Long, val last: Long, val event: Event) : Frame

    @Serializable class Live(val u: Long) : Frame

    @Serializable class GoAway(@SerialName("after_ms") val afterMs: Long, val url: String? = null) : Frame

    @Serializable class Typing(val conv: String, val from: String) : Frame

    @Serializable class Signal(val conv: String, val from: String, val data: JsonElement = JsonNull) : Frame

    /** A piece of a streaming message's text, which starts [at] this number of UTF-8 bytes. */
    @Serializable class Delta(val conv: String, val cseq: Long, val at: Long, val text: String) : Frame

    /** The messages of a viewed room that the events after [since], up to [eseq], have added or changed. */
    @Serializable class Viewed(val conv: String, val since: Long, val eseq: Long, val msgs: List<Message> = emptyList()) : Frame

    @Serializable class Unviewed(val conv: String) : Frame

    /** [content] is one of the classes in [Answer], or a public page. An error or a presence can come without [id]. */
    class Response(val id: Long?, val content: Any) : Frame

    /** A heartbeat, or a frame of a later version. */
    data object Ignored : Frame

    data object Invalid : Frame
}

internal object Answer {
    /** Only the answer to `view` has the last three fields. */
    @Serializable
    class Ok(
        val conv: String? = null,
        val cseq: Long? = null,
        val ts: Long = 0,
        val eseq: Long = 0,
        val viewers: Long = 0,
        val name: String? = null,
    )

    @Serializable
    class Error(
        val code: Int,
        val name: String,
        val temp: Boolean = false,
        @SerialName("retry_ms") val retryMs: Long? = null,
        val msg: String = "",
    ) {
        fun toException() = RefusedException(code, name, temp, msg.ifEmpty { name })
    }

    @Serializable
    class Page(
        val msgs: List<Message>,
        val notices: List<Notice> = emptyList(),
        val more: Boolean = false,
        @SerialName("more_before") val moreBefore: Boolean = false,
        @SerialName("more_after") val moreAfter: Boolean = false,
        val eseq: Long = 0,
    )

    @Serializable class Members(val members: List<Member>, val next: String? = null)

    @Serializable class Receipts(val receipts: List<Receipt>, val next: String? = null)

    @Serializable class Blocks(val users: List<String>, val next: String? = null)

    @Serializable class Pins(val pins: List<Long>)

    @Serializable class Profiles(val profiles: List<Profile>)

    @Serializable class Presences(val users: List<Presence>)

    @Serializable class Reserved(val conv: String, val file: String, val url: String)

    @Serializable class Pong(val now: Long)
}

@Serializable
private class Envelope(val t: String? = null, val id: Long? = null, val u: Long = 0, val n: Long = 1, val k: String? = null)

/** Parses one WebSocket message. The parser's error is not kept, because it quotes the frame, which can hold a token or a message. */
internal fun parseFrames(text: String): List<Frame> = text.split('\n').filter { it.isNotBlank() }.map { line ->
    try {
        parseFrame(line)
    } catch (_: IllegalArgumentException) {
        Frame.Invalid
    }
}

private fun parseFrame(line: String): Frame {
    val envelope = json.decodeFromString(Envelope.serializer(), line)
    return when (envelope.t) {
        "ev" -> {
            require(envelope.n in 1..envelope.u)
            Frame.Numbered(envelope.u - envelope.n + 1, envelope.u, parseEvent(requireNotNull(envelope.k), line))
        }
        "welcome" -> json.decodeFromString<Frame.Welcome>(line)
        "snap" -> json.decodeFromString<Frame.Snapshot>(line)
        "live" -> json.decodeFromString<Frame.Live>(line)
        "goaway" -> json.decodeFromString<Frame.GoAway>(line)
        "typing" -> json.decodeFromString<Frame.Typing>(line)
        "signal" -> json.decodeFromString<Frame.Signal>(line)
        "delta" -> json.decodeFromString<Frame.Delta>(line)
        "viewed" -> json.decodeFromString<Frame.Viewed>(line)
        "unviewed" -> json.decodeFromString<Frame.Unviewed>(line)
        "err" -> Frame.Response(envelope.id, json.decodeFromString<Answer.Error>(line))
        "pres" -> Frame.Response(envelope.id, json.decodeFromString<Answer.Presences>(line))
        else -> parseAnswer(envelope.t, line)?.let { Frame.Response(requireNotNull(envelope.id), it) } ?: Frame.Ignored
    }
}

private fun parseAnswer(type: String?, line: String): Any? = when (type) {
    "ok" -> json.decodeFromString<Answer.Ok>(line)
    "page" -> json.decodeFromString<Answer.Page>(line)
    "convs" -> json.decodeFromString<ConversationPage>(line)
    "found" -> json.decodeFromString<SearchPage>(line)
    "members" -> json.decodeFromString<Answer.Members>(line)
    "receipts" -> json.decodeFromString<Answer.Receipts>(line)
    "blocks" -> json.decodeFromString<Answer.Blocks>(line)
    "pins" -> json.decodeFromString<Answer.Pins>(line)
    "profiles" -> json.decodeFromString<Answer.Profiles>(line)
    "upload" -> json.decodeFromString<Answer.Reserved>(line)
    "file" -> json.decodeFromString<Download>(line)
    "pong" -> json.decodeFromString<Answer.Pong>(line)
    else -> null
}

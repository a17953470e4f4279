// Messages, and the pages in which the server returns them.
package dev.chatcells

import dev.chatcells.core.Verbatim
import kotlinx.serialization.SerialName
import kotlinx.serialization.Serializable
import kotlinx.serialization.Transient
import kotlinx.serialization.json.JsonArray
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonNull
import kotlinx.serialization.json.JsonObject
import kotlinx.serialization.json.JsonPrimitive

/** A message at one moment. Times are the server's, in Unix milliseconds. */
@Serializable
public data class Message(
    /** The conversation's ID, or `user:NAME` until the server has created the direct conversation. */
    val conv: String,
    /** The place in the conversation, from 1 without gaps. It is 0 until the server has stored the message. */
    val cseq: Long,
    val from: String,
    val ts: Long,
    /** The sender's ID of the message. Absent on messages that are older than 35 days. */
    val mid: String? = null,
    /** Any JSON value. [JsonNull] if the message is [deleted]. */
    @Serializable(with = Verbatim::class) val body: JsonElement = JsonNull,
    /** Starts at 0, and grows with each edit and with the deletion. */
    val rev: Int = 0,
    val deleted: Boolean = false,
    /** Hidden, cleared or expired. [ChatClient.messages] omits such a message. */
    val hidden: Boolean = false,
    /** The `cseq` of the message that this one replies to. */
    val re: Long? = null,
    /** The number of replies. Only [history] and [search] report it. */
    val replies: Int = 0,
    /** Each reaction, with its users. It lists at most 256 in all, so show the numbers of [reactionCounts]. */
    @SerialName("reacts") val reactions: Map<String, List<String>> = emptyMap(),
    internal val counts: Map<String, Long>? = null,
    /** When the message expires. */
    val exp: Long? = null,
    /** The application's backend posted it. */
    val system: Boolean = false,
    /** The backend is still writing it. In the client's flows, [text] is what has arrived so far. */
    val streaming: Boolean = false,
    /** This revision is the final body of a stream. Do not label it as edited. */
    val streamed: Boolean = false,
    /** The backend's annotation, such as a link preview. An edit removes it. */
    @Serializable(with = Verbatim::class) val meta: JsonElement = JsonNull,
    @Transient val state: MessageState = MessageState.SENT,
    /** Why the message is [MessageState.FAILED]. */
    @Transient val error: String? = null,
    /** A placeholder for a message that the server has lost. It is [deleted] and [system], [from] is no user, and [ts] is approximate. */
    val lost: Boolean = false,
) {
    /** The stored form. A conversation's newest messages are written again with each new one, so each is encoded only once. */
    @Transient internal var encoded: String? = null

    /** The body if it is a string, or else its string field `text`. */
    val text: String?
        get() = ((body as? JsonObject)?.get("text") ?: body).asString()

    /** The number of users for each reaction. */
    val reactionCounts: Map<String, Long>
        get() = counts ?: reactions.mapValues { it.value.size.toLong() }

    /** The first 64 strings of the body's field `mentions`, as the server counts them. */
    val mentions: List<String>
        get() = ((body as? JsonObject)?.get("mentions") as? JsonArray)?.mapNotNull { it.asString() }?.take(MENTIONS_MAX) ?: emptyList()
}

private const val MENTIONS_MAX = 64

private fun JsonElement.asString(): String? = (this as? JsonPrimitive)?.takeIf { it.isString }?.content

/** How far the user's own message has got. Other users' messages are [SENT]. Only direct conversations report [DELIVERED] and [READ]. */
public enum class MessageState { SENDING, SENT, DELIVERED, READ, FAILED }

/** A change of a group's members or name, or of a timer. [kind] is `member`, `rename`, `timer`, or a kind of a later release. */
@Serializable
public data class Notice(
    @SerialName("k") val kind: String,
    /** The `cseq` of the message that it follows. */
    val after: Long,
    val ts: Long = 0,
    val by: String? = null,
    val user: String? = null,
    val op: String? = null,
    val role: Role? = null,
    val name: String? = null,
    @SerialName("ttl_ms") val ttlMs: Long? = null,
)

/** A part of a conversation's history, in ascending order. Later changes do not update it. */
public data class HistoryPage(val messages: List<Message>, val notices: List<Notice>, val more: Boolean)

/** Where a [HistoryPage] lies. Only [Around] includes its `cseq`. */
public sealed class HistoryPosition(internal val field: Pair<String, Long?>) {
    public data object Newest : HistoryPosition("before" to null)

    public data class Before(val cseq: Long) : HistoryPosition("before" to cseq)

    public data class After(val cseq: Long) : HistoryPosition("after" to cseq)

    public data class Around(val cseq: Long) : HistoryPosition("around" to cseq)
}

/** Newest first within each conversation. [next] is the cursor of the next page, and null on the last. */
@Serializable
public data class SearchPage(
    @SerialName("msgs") val messages: List<Message>,
    val next: String? = null,
    /** This page has skipped old history that cannot be read, so matches may be missing. Other pages need not have the flag. */
    val incomplete: Boolean = false,
)

/** A thread's replies, oldest first. With [incomplete], some may be missing, because old history cannot be read. */
public class Replies internal constructor(private val messages: List<Message>, public val incomplete: Boolean) : AbstractList<Message>() {
    override val size: Int get() = messages.size

    override fun get(index: Int): Message = messages[index]
}

/** A file that the server has. [type] is the media type that the server detected. */
public data class UploadedFile(val id: String, val conv: String, val name: String, val size: Long, val type: String, val sha256: String)

/** Anyone who has [url] can read the file until [exp]. */
@Serializable
public data class Download(
    @SerialName("file") val id: String,
    val name: String,
    val size: Long,
    val type: String,
    val url: String,
    val exp: Long,
) {
    override fun toString(): String = "Download(id=$id, name=$name, size=$size, type=$type, exp=$exp)"
}

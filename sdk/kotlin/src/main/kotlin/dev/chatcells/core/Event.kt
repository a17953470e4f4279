// The mailbox events of the protocol.
package dev.chatcells.core

import dev.chatcells.Audience
import dev.chatcells.Conversation
import dev.chatcells.Message
import dev.chatcells.Notify
import dev.chatcells.Role
import kotlinx.serialization.SerialName
import kotlinx.serialization.Serializable
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonNull

internal sealed interface Event {
    /** An event of one conversation. */
    sealed interface Within : Event {
        val conv: String
    }

    /** A change of one message. */
    sealed interface Amendment : Within {
        val cseq: Long
    }

    class Posted(val message: Message, override val conv: String = message.conv) : Within

    class Joined(val summary: Conversation, override val conv: String = summary.id) : Within

    class State(val summary: Conversation, override val conv: String = summary.id) : Within

    @Serializable class Watermark(val k: String, override val conv: String, val user: String, val upto: Long) : Within

    @Serializable class Membership(override val conv: String, val user: String, val op: String, val role: Role = Role.MEMBER) : Within

    @Serializable class Edit(override val conv: String, override val cseq: Long, val rev: Int, val body: JsonElement) : Amendment

    @Serializable class Delete(override val conv: String, override val cseq: Long, val rev: Int) : Amendment

    @Serializable class Hide(override val conv: String, override val cseq: Long) : Amendment

    @Serializable
    class React(override val conv: String, override val cseq: Long, val user: String, val key: String, val on: Boolean) : Amendment

    @Serializable class Annotate(override val conv: String, override val cseq: Long, val meta: JsonElement = JsonNull) : Amendment

    @Serializable class Pin(override val conv: String) : Within

    @Serializable class Rename(override val conv: String, val name: String) : Within

    @Serializable class Clear(override val conv: String, val upto: Long) : Within

    @Serializable class Timer(override val conv: String, @SerialName("ttl_ms") val ttlMs: Long) : Within

    @Serializable
    class Settings(
        override val conv: String,
        @SerialName("mute_until") val muteUntil: Long = 0,
        val archived: Boolean = false,
        val marked: Boolean = false,
        val notify: Notify = Notify.ALL,
    ) : Within

    /** A large group has messages up to [cseq] and events up to [eseq]. After `inline`, [msgs] are all events after [since]. */
    @Serializable
    class Head(override val conv: String, val cseq: Long, val eseq: Long, val since: Long? = null, val msgs: List<Message>? = null) : Within

    @Serializable class Block(val user: String, val on: Boolean) : Event

    @Serializable class Show(val presence: Audience = Audience.NOBODY) : Event

    /** A kind of a later version, which is acknowledged and skipped. */
    data object Unknown : Event
}

internal fun parseEvent(kind: String, line: String): Event = when (kind) {
    // The line is also a valid stored form of the message.
    "msg" -> Event.Posted(json.decodeFromString(Message.serializer(), line).apply { encoded = line })
    "conv" -> Event.Joined(json.decodeFromString(line))
    "state" -> Event.State(json.decodeFromString(line))
    "read", "dlvd" -> json.decodeFromString<Event.Watermark>(line)
    "member" -> json.decodeFromString<Event.Membership>(line)
    "edit" -> json.decodeFromString<Event.Edit>(line)
    "del" -> json.decodeFromString<Event.Delete>(line)
    "hide" -> json.decodeFromString<Event.Hide>(line)
    "react" -> json.decodeFromString<Event.React>(line)
    "meta" -> json.decodeFromString<Event.Annotate>(line)
    "pin" -> json.decodeFromString<Event.Pin>(line)
    "rename" -> json.decodeFromString<Event.Rename>(line)
    "clear" -> json.decodeFromString<Event.Clear>(line)
    "timer" -> json.decodeFromString<Event.Timer>(line)
    "set" -> json.decodeFromString<Event.Settings>(line)
    "head" -> json.decodeFromString<Event.Head>(line)
    "block" -> json.decodeFromString<Event.Block>(line)
    "show" -> json.decodeFromString<Event.Show>(line)
    else -> Event.Unknown
}

// What the client reports about itself: the connection, updates and errors.
package dev.chatcells

import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonObject

public sealed interface Connection {
    public data object Connecting : Connection

    /** The client has every event that it missed. */
    public data object Live : Connection

    /** The next attempt starts at [retryAt], in Unix milliseconds. It is [Long.MAX_VALUE] during [ChatClient.setBackground]. */
    public data class Waiting(val retryAt: Long, val why: String) : Connection

    /** The client does not connect again. Close it, and open another. */
    public data class Stopped(val reason: StopReason, val message: String) : Connection
}

public enum class StopReason(
    /** Whether the client has removed the user's data from the store. */
    public val isSignedOut: Boolean = false,
) {
    CLOSED,

    /** The same device has connected elsewhere. */
    REPLACED,

    /** The server refused a fresh token, or the token is for another user. */
    TOKEN,
    PROTOCOL,

    /** The store failed, so nothing can be sent or acknowledged safely. */
    STORE,

    /** An unexpected exception, from this library or from a [dev.chatcells.store.Store]. */
    INTERNAL,
    SIGNED_OUT(isSignedOut = true),
    REVOKED(isSignedOut = true),
    BANNED(isSignedOut = true),
}

/** Something that the state does not show. Later releases add kinds, so a `when` needs an `else`. */
public interface Update {
    /** Another user's message that is still unread: what a notification shows. A streamed one is reported when it is complete. */
    public data class Incoming(val message: Message) : Update

    /** The result of [pins] may have changed. */
    public data class PinsChanged(val conv: String) : Update

    /** The user has blocked or unblocked [user], on any device. */
    public data class Blocked(val user: String, val on: Boolean) : Update

    /** A [signal] in a conversation of the user, or in a room that the client views. */
    public data class Signal(val conv: String, val from: String, val data: JsonElement) : Update

    /** A change has failed that no call is waiting for, such as one from before a restart. */
    public data class Refused(val change: PendingChange, val error: ChatException) : Update
}

/** A write in the outbox that is not a message. [command] is its frame in the protocol. */
public data class PendingChange(val mid: String, val command: JsonObject)

public open class ChatException(message: String, cause: Throwable? = null) : Exception(message, cause)

/** The server has refused a command, or would refuse it. [code] and [reason] are as in the protocol: 404 and `not_found`. */
public class RefusedException(
    public val code: Int,
    public val reason: String,
    /** The same command may succeed later. */
    public val isTemporary: Boolean,
    message: String,
) : ChatException(message)

/** The server has not answered in time. If [isQueued], the write stays in the outbox and must not be repeated. */
public class TimedOutException(public val isQueued: Boolean) :
    ChatException(if (isQueued) "the server has not answered yet; the write stays in the outbox" else "the request timed out")

/** The client has stopped. A write that had entered the outbox stays there, unless the user [is signed out][StopReason.isSignedOut]. */
public class StoppedException(public val reason: StopReason, message: String, cause: Throwable? = null) : ChatException(message, cause)

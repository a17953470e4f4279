// Conversations and their users.
package dev.chatcells

import dev.chatcells.core.Verbatim
import kotlinx.serialization.SerialName
import kotlinx.serialization.Serializable
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonNull

/** What a list row, a header and a composer need. The protocol reference explains each field. */
@Serializable
public data class Conversation(
    @SerialName("conv") val id: String,
    val kind: Kind,
    /** The `cseq` of the newest message. */
    val head: Long,
    /** The `cseq` up to which the user has read. */
    val read: Long,
    val unread: Long = 0,
    /** The unread messages that mention the user. */
    val mentions: Long = 0,
    /** The other user of the direct conversation that `user:NAME` names. */
    val with: String? = null,
    /** The other user of a direct conversation that has a [key]. Only its [id] names it. */
    val other: String? = null,
    val name: String? = null,
    val members: Int? = null,
    val peer: Peer = Peer(),
    val blocked: Boolean = false,
    @SerialName("mute_until") val muteUntil: Long = 0,
    val archived: Boolean = false,
    val marked: Boolean = false,
    val notify: Notify = Notify.ALL,
    val role: Role? = null,
    val frozen: Boolean = false,
    val silenced: Boolean = false,
    /** The lifetime of new messages, or 0. */
    @SerialName("ttl_ms") val ttlMs: Long = 0,
    val key: String? = null,
    val tags: List<String> = emptyList(),
    @Serializable(with = Verbatim::class) val data: JsonElement = JsonNull,
    val rules: Rules = Rules(),
    /** The newest messages, oldest first. In [ChatClient.conversations], it has at most one, for a preview. */
    val last: List<Message> = emptyList(),
    internal val eseq: Long = 0,
) {
    /** The other user of any direct conversation. */
    val otherUser: String? get() = with ?: other

    /** Whether to offer a composer. The server can still refuse a message. */
    val canSend: Boolean
        get() = !frozen && !silenced && (kind == Kind.DIRECT || rules.send == Rules.Who.MEMBER || role == Role.ADMIN || role == Role.OWNER)

    @Serializable
    public enum class Kind {
        @SerialName("direct")
        DIRECT,

        @SerialName("group")
        GROUP,
    }

    /** The watermarks of the other user of a direct conversation. */
    @Serializable
    public data class Peer(val read: Long = 0, @SerialName("dlvd") val delivered: Long = 0)
}

/** What the application's backend allows in a conversation. A direct one has only [slowMs] and the rules after it. */
@Serializable
public data class Rules(
    val send: Who = Who.MEMBER,
    val add: Who = Who.ADMIN,
    val leave: Boolean = true,
    /** Who may list members and receipts. */
    val members: Who = Who.MEMBER,
    val history: GroupHistory = GroupHistory.JOIN,
    val join: Join = Join.INVITED,
    /** The least time between two messages of a [Role.MEMBER]. The outbox waits for it. */
    @SerialName("slow_ms") val slowMs: Long = 0,
    val edit: Boolean = true,
    /** Whether anybody, admins included, may delete a message for all members. */
    val delete: Boolean = true,
    val timer: Boolean = true,
    /** The conversation's retention. 0 is the cluster's. */
    @SerialName("keep_days") val keepDays: Int = 0,
) {
    /** The lowest role that has a permission. */
    @Serializable
    public enum class Who {
        @SerialName("member")
        MEMBER,

        @SerialName("admin")
        ADMIN,

        @SerialName("nobody")
        NOBODY,
    }

    @Serializable
    public enum class Join {
        @SerialName("invited")
        INVITED,

        @SerialName("open")
        OPEN,
    }
}

/** [next] is the cursor of the next page, and null on the last. [unread] covers all matches that are not muted. */
@Serializable
public data class ConversationPage(
    @SerialName("convs") val conversations: List<Conversation>,
    val next: String? = null,
    val unread: Long = 0,
)

@Serializable
public enum class Role {
    @SerialName("member")
    MEMBER,

    @SerialName("admin")
    ADMIN,

    @SerialName("owner")
    OWNER,
}

/** The messages that cause a push notification. */
@Serializable
public enum class Notify {
    @SerialName("all")
    ALL,

    @SerialName("mentions")
    MENTIONS,

    @SerialName("none")
    NONE,
}

/** Who sees the user's presence. */
@Serializable
public enum class Audience {
    @SerialName("everybody")
    EVERYBODY,

    @SerialName("contacts")
    CONTACTS,

    @SerialName("nobody")
    NOBODY,
}

/** Whether a group's members see the messages since they joined, or all. */
@Serializable
public enum class GroupHistory {
    @SerialName("join")
    JOIN,

    @SerialName("all")
    ALL,
}

public enum class ReportReason { SPAM, ABUSE, OTHER }

@Serializable
public data class Member(val user: String, val role: Role = Role.MEMBER)

/** A member who has read up to [read]. */
@Serializable
public data class Receipt(val user: String, val read: Long)

/** [seen] is when the user was last connected, in Unix milliseconds. */
@Serializable
public data class Presence(val user: String, @SerialName("on") val online: Boolean, val seen: Long? = null)

/** What the application's backend has published about a user. [rev] is 0 until it has. */
@Serializable
public data class Profile(
    val user: String,
    val rev: Long,
    val name: String? = null,
    val avatar: String? = null,
    val data: JsonElement = JsonNull,
)

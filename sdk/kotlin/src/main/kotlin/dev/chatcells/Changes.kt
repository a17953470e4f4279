// The writes other than messages.
//
// Each goes through the outbox, in order with the conversation's messages, and returns when the server has applied it. It throws a
// RefusedException if the server refuses it. After 30 s, or if the caller is cancelled, it stays in the outbox and outlasts a restart.
package dev.chatcells

import dev.chatcells.core.command
import dev.chatcells.core.userName
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonPrimitive
import java.util.UUID

/** The queue of the changes that belong to no conversation. */
private const val OWN = "@own"

public suspend fun ChatClient.edit(conv: String, cseq: Long, body: JsonElement): Unit = change(conv, "edit", "cseq" to cseq, "body" to body)

public suspend fun ChatClient.edit(conv: String, cseq: Long, text: String): Unit = edit(conv, cseq, JsonPrimitive(text))

/** Deletes a message for all members. */
public suspend fun ChatClient.delete(conv: String, cseq: Long): Unit = change(conv, "del", "cseq" to cseq)

/** Deletes a message for this user only. */
public suspend fun ChatClient.hide(conv: String, cseq: Long): Unit = change(conv, "hide", "cseq" to cseq)

/** Hides all messages up to and including [upto]. */
public suspend fun ChatClient.clear(conv: String, upto: Long): Unit = change(conv, "clear", "upto" to upto)

public suspend fun ChatClient.react(conv: String, cseq: Long, key: String, on: Boolean): Unit =
    change(conv, "react", "cseq" to cseq, "key" to key, "on" to on)

public suspend fun ChatClient.pin(conv: String, cseq: Long, on: Boolean): Unit = change(conv, "pin", "cseq" to cseq, "on" to on)

/** Reports a message to the application's moderators, who get a copy of it. [comment] has at most 1,000 characters. */
public suspend fun ChatClient.report(conv: String, cseq: Long, reason: ReportReason, comment: String? = null): Unit =
    change(conv, "report", "cseq" to cseq, "reason" to reason, "comment" to comment)

/** New messages expire after 5 s to 365 days, or never with 0. If this fails, so do the messages that are queued behind it. */
public suspend fun ChatClient.setTimer(conv: String, ttlMs: Long): Unit = change(conv, "timer", "ttl_ms" to ttlMs)

/** Mutes the conversation until this time in Unix milliseconds. 0 unmutes it. */
public suspend fun ChatClient.mute(conv: String, until: Long): Unit = change(conv, "set", "mute_until" to until)

public suspend fun ChatClient.setArchived(conv: String, on: Boolean): Unit = change(conv, "set", "archived" to on)

/** Sets [Conversation.marked] until the next [markRead]. */
public suspend fun ChatClient.markUnread(conv: String): Unit = change(conv, "set", "marked" to true)

public suspend fun ChatClient.setNotify(conv: String, notify: Notify): Unit = change(conv, "set", "notify" to notify)

/** Reads all conversations, or those with [tag]. */
public suspend fun ChatClient.markAllRead(tag: String? = null) {
    write(OWN, command("read", "all" to true, "tag" to tag))
}

public suspend fun ChatClient.block(user: String, on: Boolean) {
    write(userName(user), command(if (on) "block" else "unblock", "user" to user))
}

public suspend fun ChatClient.showPresence(to: Audience) {
    write(OWN, command("show", "presence" to to))
}

/** Returns the new group's ID. It has a queue of its own, because it waits for the cells of its members. */
public suspend fun ChatClient.makeGroup(name: String, users: List<String>, history: GroupHistory = GroupHistory.JOIN): String =
    write("$OWN/${UUID.randomUUID()}", command("mk", "name" to name, "users" to users, "history" to history)).second.conv
        ?: throw ChatException("the server's response does not name the group")

public suspend fun ChatClient.addMembers(conv: String, users: List<String>): Unit = change(conv, "add", "users" to users)

/** If this fails, so do the messages that are queued behind it. */
public suspend fun ChatClient.removeMembers(conv: String, users: List<String>): Unit = change(conv, "remove", "users" to users)

/** Makes the user a member of an open room. */
public suspend fun ChatClient.join(conv: String): Unit = change(conv, "join")

public suspend fun ChatClient.leave(conv: String): Unit = change(conv, "leave")

/** [Role.OWNER] transfers the group to [user], and the caller becomes an admin. */
public suspend fun ChatClient.changeRole(
    conv: String,
    user: String,
    role: Role,
): Unit = change(conv, "role", "user" to user, "role" to role)

public suspend fun ChatClient.rename(conv: String, name: String): Unit = change(conv, "rename", "name" to name)

private suspend fun ChatClient.change(conv: String, type: String, vararg fields: Pair<String, Any?>) {
    val id = idOf(conv)
    write(id, command(type, "conv" to id, *fields))
}

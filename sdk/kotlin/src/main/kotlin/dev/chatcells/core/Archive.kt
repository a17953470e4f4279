// The conversations that this device has. Each is read from the store when it is first needed.
package dev.chatcells.core

import dev.chatcells.Conversation
import dev.chatcells.Message
import kotlinx.serialization.Serializable

private const val DUE_KEY = "due"
private const val ALARMS_KEY = "alarms"
private const val USER_PREFIX = "user:"
private const val KEYED_PREFIX = "keyed/"

/** What a conversation shows offline after a restart. */
private const val STORED_MESSAGES_MAX = 50

/** The timelines in memory. The least recently used one falls back to its stored messages. */
private const val TIMELINES_MAX = 64

internal fun isUserName(name: String) = name.startsWith(USER_PREFIX)

internal fun userName(user: String) = USER_PREFIX + user

/** The `to` of a `send` or an `upload`. */
internal fun target(name: String) = if (isUserName(name)) objectOf("user" to name.removePrefix(USER_PREFIX)) else objectOf("conv" to name)

/** A stored conversation. Call [Archive.changed] after a change. */
@Serializable
internal class Chat(
    var summary: Conversation,
    /** The newest `cseq` that was received or skipped. Later messages are new. */
    var newest: Long,
    /** The messages up to this `cseq` are included in the unread counts. */
    var counted: Long,
    /** In a large group, the event up to which the timeline is current, and the latest event that the server has announced. */
    var pulled: Long,
    var announced: Long,
    var cleared: Long = 0,
    /** Messages up to the head are missing. */
    var isBehind: Boolean = false,
    /** Not 0 while the summary must be fetched. It grows with each event that an answer on its way could predate. */
    var staleness: Int = 0,
    /** False for a conversation that was fetched apart from the list, until a page or a message gives it a place. */
    var isPlaced: Boolean = false,
    /** Its part of the unread total, and when the first of its messages expires. */
    var share: Long = 0,
    var expiry: Long = NEVER,
    /** The messages whose reactions must be fetched. */
    var outdated: Set<Long> = emptySet(),
) {
    val id: String get() = summary.id
    val needsMessages: Boolean get() = isBehind || announced > pulled
}

internal class Archive(private val context: Context) {
    private val chats = HashMap<String, Chat?>()
    private val directs = HashMap<String, String?>()
    private val timelines = LinkedHashMap<String, Timeline>(16, 0.75f, true)
    private val changedChats = HashSet<Chat>()
    private val changedTimelines = HashSet<String>()
    val order = Order(context)

    /** The conversations that need something from the server, including those that are not stored yet. */
    val due: MutableSet<String> = context.read<List<String>>(DUE_KEY).orEmpty().toMutableSet()
    private var savedDue = due.toSet()

    /** When a message expires or a mute ends next, in the server's time. */
    val alarms: MutableMap<String, Long> = context.read<Map<String, Long>>(ALARMS_KEY).orEmpty().toMutableMap()
    private var savedAlarms = alarms.toMap()

    operator fun get(id: String): Chat? {
        if (!chats.containsKey(id)) chats[id] = context.read<Chat>("c/$id")
        return chats[id]
    }

    /** The ID for `user:NAME` if that conversation is stored, and otherwise the name itself. */
    fun resolve(name: String): String {
        if (!isUserName(name)) return name
        if (!directs.containsKey(name)) directs[name] = context.readText(name)
        return directs[name] ?: name
    }

    /** The stored direct conversations with this user, with a key or without. */
    fun directsWith(user: String): List<Chat> = (keyedWith(user) + resolve(userName(user))).mapNotNull(::get)

    fun timeline(chat: Chat): Timeline = timelines.getOrPut(chat.id) {
        val lines = context.readText("m/${chat.id}")?.split('\n').orEmpty().filter { it.isNotEmpty() }
        Timeline(lines.map { line -> decodeStored<Message>(line).apply { encoded = line } })
    }

    fun editTimeline(chat: Chat): Timeline {
        changed(chat)
        changedTimelines += chat.id
        return timeline(chat)
    }

    fun changed(chat: Chat) {
        changedChats += chat
        if (chat.needsMessages || chat.staleness > 0 || chat.outdated.isNotEmpty()) due += chat.id
    }

    inline fun update(chat: Chat, change: Conversation.() -> Conversation) {
        chat.summary = chat.summary.change()
        changed(chat)
    }

    fun add(chat: Chat) {
        chats[chat.id] = chat
        timelines[chat.id] = Timeline(emptyList())
        order.moveToEnd(chat.id)
        nameDirect(chat, chat.id)
        editTimeline(chat)
    }

    fun remove(chat: Chat) {
        context.meta = context.meta.run { copy(unreadStored = unreadStored - chat.share) }
        chats[chat.id] = null
        changedChats -= chat
        for (ids in listOf(timelines.keys, changedTimelines, due, alarms.keys)) ids -= chat.id
        order.remove(chat.id)
        nameDirect(chat, null)
        context.writeText("c/${chat.id}", null)
        context.writeText("m/${chat.id}", null)
    }

    /** The unread messages that a conversation adds to the total. */
    fun shareOf(summary: Conversation): Long = if (summary.muteUntil > context.serverTime) 0 else summary.unread

    /** Derives previews, totals and alarms, once for any number of events, and writes what has changed. */
    fun save() {
        changedChats.forEach(::saveChat)
        changedChats.clear()
        changedTimelines.clear()
        while (timelines.size > TIMELINES_MAX) timelines.remove(timelines.keys.first())
        order.save()
        if (due != savedDue) context.write(DUE_KEY, due.toSet().also { savedDue = it })
        if (alarms != savedAlarms) context.write(ALARMS_KEY, alarms.toMap().also { savedAlarms = it })
    }

    private fun saveChat(chat: Chat) {
        if (chat.id in changedTimelines) saveTimeline(chat)
        val share = shareOf(chat.summary)
        context.meta = context.meta.run { copy(unreadStored = unreadStored + share - chat.share) }
        chat.share = share
        val alarm = minOf(chat.expiry, chat.summary.muteUntil.takeIf { share < chat.summary.unread } ?: NEVER)
        if (alarm == NEVER) alarms -= chat.id else alarms[chat.id] = alarm
        context.write("c/${chat.id}", chat)
    }

    private fun saveTimeline(chat: Chat) {
        val messages = timeline(chat).messages
        chat.summary = chat.summary.copy(last = listOfNotNull(messages.lastOrNull { !it.hidden }))
        chat.expiry = messages.minOfOrNull { it.exp?.takeUnless { _ -> it.hidden } ?: NEVER } ?: NEVER
        val text = messages.takeLast(STORED_MESSAGES_MAX).joinToString("\n") { message ->
            message.encoded ?: json.encodeToString(message).also { message.encoded = it }
        }
        context.writeText("m/${chat.id}", text)
    }

    private fun keyedWith(user: String) = context.read<List<String>>(KEYED_PREFIX + user).orEmpty()

    private fun nameDirect(chat: Chat, id: String?) {
        chat.summary.other?.let { user ->
            val ids = keyedWith(user) - chat.id + listOfNotNull(id)
            context.writeText(KEYED_PREFIX + user, if (ids.isEmpty()) null else json.encodeToString(ids))
        }
        val name = userName(chat.summary.with ?: return)
        directs[name] = id
        context.writeText(name, id)
    }
}

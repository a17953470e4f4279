// The calls that only a server can answer. Each request is retried for up to 30 s.
package dev.chatcells

import dev.chatcells.core.Answer
import dev.chatcells.core.TIMELINE_LEN_MAX
import dev.chatcells.core.command
import dev.chatcells.core.notFound
import dev.chatcells.core.objectOf

private const val PAGE_LEN = 50
private const val PAGE_LEN_MAX = 100
private const val PROFILES_MAX = 50

/** More items than the largest group has members. */
private const val LISTING_LEN_MAX = 20_000

/** Adds up to 50 to [ChatClient.conversations], from the store or else from the server. Returns whether there are more. */
public suspend fun ChatClient.loadConversations(): Boolean {
    val wanted = engine.change { view.conversations().size + PAGE_LEN }
    if (engine.change { view.also { it.shownMax = maxOf(it.shownMax, wanted) }.conversations().size < wanted }) fetchConversations()
    return engine.read { context.meta.next != null || view.conversations(view.shownMax + 1).size > view.shownMax }
}

internal suspend fun ChatClient.fetchConversations() {
    if (engine.read { context.meta.cursor == null }) return ready()
    val next = engine.read { context.meta.next } ?: return
    // A snapshot can come in between, with a list of its own.
    query(command("convs", "cursor" to next, "limit" to PAGE_LEN_MAX)) { page: ConversationPage ->
        if (context.meta.next == next) mailbox.extendList(page)
    }
}

/** Stores a conversation, however old, so that [ChatClient.conversation] and [ChatClient.messages] have it. */
public suspend fun ChatClient.loadConversation(conv: String): Conversation {
    val id = idOf(conv)
    return engine.read { archive[id]?.summary }
        ?: query(command("convs", "conv" to id)) { page: ConversationPage ->
            page.conversations.find { it.id == id }?.let(mailbox::adopt)?.summary
        }
        ?: throw notFound("the conversation does not exist, or the user is not a member")
}

/** Fetches one page of the conversations that match all filters. Later changes do not update it. */
public suspend fun ChatClient.findConversations(
    tag: String? = null,
    onlyUnread: Boolean = false,
    archived: Boolean? = null,
    kind: Conversation.Kind? = null,
    cursor: String? = null,
    limit: Int? = null,
): ConversationPage = query(
    command("convs", "tag" to tag, "unread" to onlyUnread, "archived" to archived, "kind" to kind, "cursor" to cursor, "limit" to limit),
)

/** Adds up to 50 earlier messages to [ChatClient.messages], which holds at most 10,000. Returns whether more can be loaded. */
public suspend fun ChatClient.loadOlder(conv: String): Boolean {
    val id = loadConversation(conv).id
    val before = engine.read { archive[id]?.let { archive.timeline(it).messages.firstOrNull()?.cseq ?: (it.summary.head + 1) } } ?: 0
    if (before <= 1) return false
    return query(command("hist", "conv" to id, "before" to before, "limit" to PAGE_LEN)) { page: Answer.Page ->
        val chat = archive[id] ?: return@query false
        replica.merge(chat, page.msgs)
        page.more && archive.timeline(chat).messages.size < TIMELINE_LEN_MAX
    }
}

/** Fetches up to 100 messages from anywhere in a conversation, without adding them to [ChatClient.messages]. */
public suspend fun ChatClient.history(conv: String, at: HistoryPosition = HistoryPosition.Newest, limit: Int = PAGE_LEN): HistoryPage =
    query(command("hist", "conv" to idOf(conv), at.field, "limit" to limit)) { page: Answer.Page ->
        val messages = page.msgs.filter { !it.hidden && !replica.isExpired(it) }
        HistoryPage(messages, page.notices, page.more || page.moreBefore || page.moreAfter)
    }

/** Fetches one page of the messages that match all filters. One of [text], [from], [mentions] and [re] is required. */
public suspend fun ChatClient.search(
    text: String? = null,
    conv: String? = null,
    from: String? = null,
    mentions: String? = null,
    re: Long? = null,
    cursor: String? = null,
    limit: Int? = null,
): SearchPage {
    val filters = arrayOf("conv" to conv?.let { idOf(it) }, "q" to text, "from" to from, "mentions" to mentions, "re" to re)
    return skipEmptyPages(cursor) { query(command("search", *filters, "cursor" to it, "limit" to limit)) }
}

/** The server can return empty pages before the last one. */
internal suspend fun skipEmptyPages(cursor: String?, fetch: suspend (cursor: String?) -> SearchPage): SearchPage {
    var page = fetch(cursor)
    while (page.messages.isEmpty() && page.next != null) {
        val following = fetch(page.next)
        page = following.copy(incomplete = page.incomplete || following.incomplete)
    }
    return page
}

/** The replies to a message, oldest first. */
public suspend fun ChatClient.thread(conv: String, cseq: Long): Replies =
    collectReplies { search(conv = conv, re = cseq, cursor = it, limit = PAGE_LEN_MAX) }

internal suspend fun collectReplies(fetch: suspend (cursor: String?) -> SearchPage): Replies {
    var incomplete = false
    val messages = allPages { cursor ->
        val page = fetch(cursor)
        incomplete = incomplete || page.incomplete
        page.messages to page.next
    }
    return Replies(messages.asReversed(), incomplete)
}

public suspend fun ChatClient.members(conv: String): List<Member> =
    allPages { query<Answer.Members>(command("members", "conv" to idOf(conv), "cursor" to it)).run { members to next } }

/** The members who have read the message. */
public suspend fun ChatClient.receipts(conv: String, cseq: Long): List<Receipt> =
    allPages { query<Answer.Receipts>(command("receipts", "conv" to idOf(conv), "cseq" to cseq, "cursor" to it)).run { receipts to next } }

public suspend fun ChatClient.blockedUsers(): List<String> =
    allPages { query<Answer.Blocks>(command("blocks", "cursor" to it)).run { users to next } }

/** The `cseq` of each pinned message, ascending. */
public suspend fun ChatClient.pins(conv: String): List<Long> = query<Answer.Pins>(command("pins", "conv" to idOf(conv))).pins

/** One profile for each user, in the same order. */
public suspend fun ChatClient.profiles(users: List<String>): List<Profile> =
    users.chunked(PROFILES_MAX).flatMap { query<Answer.Profiles>(command("profiles", "users" to it)).profiles }

/** Makes a round trip, and returns the server's time in Unix milliseconds. */
public suspend fun ChatClient.ping(): Long = query<Answer.Pong>(command("ping")).now

/** Minutes of the day in the IANA [timeZone], such as `Europe/Berlin`, or else in UTC. The period can span midnight. */
public data class QuietHours(val from: Int, val to: Int, val timeZone: String? = null)

/**
 * Registers this device with a push provider, such as `fcm`.
 *
 * @param includesText Only with it does the provider learn the messages' text.
 * @param app Selects one of the cluster's `apps`, each of which has its own providers.
 */
public suspend fun ChatClient.registerPush(
    provider: String,
    token: String,
    includesText: Boolean = false,
    quiet: QuietHours? = null,
    app: String? = null,
) {
    val hours = quiet?.let { objectOf("from" to it.from, "to" to it.to) }
    val options = arrayOf("text" to includesText, "quiet" to hours, "tz" to quiet?.timeZone, "app" to app)
    query<Answer.Ok>(command("push.reg", "provider" to provider, "token" to token, *options))
}

public suspend fun ChatClient.unregisterPush() {
    query<Answer.Ok>(command("push.unreg"))
}

private inline fun <T> allPages(fetch: (cursor: String?) -> Pair<List<T>, String?>): List<T> {
    val all = ArrayList<T>()
    var cursor: String? = null
    do {
        val (items, next) = fetch(cursor)
        all += items
        cursor = next
        if (all.size > LISTING_LEN_MAX) throw ChatException("the result has more than $LISTING_LEN_MAX items")
    } while (cursor != null)
    return all
}

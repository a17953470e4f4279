// Who is online and who is typing. None of it is stored or replayed.
package dev.chatcells.core

import dev.chatcells.Presence

private const val WATCHED_MAX = 200

/** A client repeats `typing` at this interval, and a receiver clears the indicator after a slightly longer time. */
private const val TYPING_INTERVAL_MS = 3000L
private const val TYPING_SHOWN_MS = 5000L

internal class Presences(private val clock: Clock) {
    private var watched = emptyList<String>()
    private var watchAt = NEVER
    private var watchTries = 0
    private val typedAt = HashMap<String, Long>()

    /** Until when each pair of a conversation and a user is typing. */
    private val typists = LinkedHashMap<Pair<String, String>, Long>()

    var known = emptyMap<String, Presence>()
        private set

    val deadline: Long get() = minOf(typists.values.minOrNull() ?: NEVER, if (watchAt > clock.elapsed) watchAt else NEVER)

    fun watch(users: List<String>) {
        if (users.size > WATCHED_MAX) throw tooLarge("at most $WATCHED_MAX users can be watched")
        users.forEach(::checkUser)
        watched = users.toList()
        known = known.filterKeys { it in watched }
        watchAt = 0
    }

    fun reported(users: List<Presence>) {
        known = known + users.filter { it.user in watched }.associateBy { it.user }
    }

    fun started(conv: String, user: String) {
        typists[conv to user] = clock.elapsed + TYPING_SHOWN_MS
    }

    fun finished(conv: String, user: String) {
        if (typists.isNotEmpty()) typists.remove(conv to user)
    }

    fun typists(conv: String): List<String> = typists.keys.filter { it.first == conv }.map { it.second }

    fun type(conv: String, link: Link) {
        typedAt.values.removeAll { it + TYPING_INTERVAL_MS <= clock.elapsed }
        if (conv in typedAt) return
        typedAt[conv] = clock.elapsed
        link.say(command("typing", "conv" to conv))
    }

    fun expire() {
        typists.values.removeAll { it <= clock.elapsed }
    }

    fun send(link: Link) {
        if (watchAt > clock.elapsed || link.room <= 0) return
        watchAt = NEVER
        // The arguments were checked, so only a temporary refusal is possible. The users' presence stays unknown meanwhile.
        link.ask(command("watch", "users" to watched)) { answer ->
            if (answer is Answer.Error) watchAt = minOf(watchAt, clock.elapsed + answer.pause(clock, ++watchTries)) else watchTries = 0
        }
    }

    /** A new connection watches no users. */
    fun connectionLost() {
        known = emptyMap()
        typists.clear()
        watchAt = if (watched.isEmpty()) NEVER else 0
    }
}

internal fun checkUser(user: String) {
    val isValid = user.toByteArray().size in 1..128 && user.none { it.isISOControl() }
    if (!isValid) throw badRequest("a user ID has 1 to 128 bytes and no control characters")
}

// Commands outside the outbox. Each is repeated over any number of connections, until it has an answer or its time is up.
package dev.chatcells.core

import dev.chatcells.ChatException
import dev.chatcells.TimedOutException
import kotlinx.serialization.json.JsonObject

private const val QUERIES_MAX = 1000

/** No pause is longer than that of the daily quota. */
private const val PAUSE_MAX_MS = 86_400_000L

/** How long a call waits for the server. */
internal const val CALL_TIME_MAX_MS = 30_000L

internal class Queries(private val context: Context) {
    private class Query(val command: JsonObject, val until: Long, val onResult: (Result<Any>) -> Unit) {
        var dueAt = 0L
        var tries = 0
        var isInFlight = false
    }

    private val clock = context.clock
    private val queries = LinkedHashSet<Query>()

    val deadline: Long
        get() = queries.minOfOrNull { if (it.dueAt > clock.elapsed) minOf(it.dueAt, it.until) else it.until } ?: NEVER

    val isEmpty: Boolean get() = queries.isEmpty()

    /** How many were refused for now. */
    val retrying: Int get() = queries.count { it.tries > 0 }

    /** Adds a query of the application. */
    fun add(command: JsonObject, onResult: (Result<Any>) -> Unit) {
        checkCommand(command)
        if (queries.size >= QUERIES_MAX) throw ChatException("$QUERIES_MAX requests are already waiting")
        queries += Query(command, clock.elapsed + CALL_TIME_MAX_MS, onResult)
    }

    /** Adds a query of the client itself, which has no timeout. */
    fun addOwn(command: JsonObject, onResult: (Result<Any>) -> Unit) {
        queries += Query(command, NEVER, onResult)
    }

    fun send(link: Link) {
        for (query in queries) {
            if (link.room <= 0) return
            if (query.isInFlight || query.dueAt > clock.elapsed) continue
            query.isInFlight = true
            link.ask(query.command) { answered(query, it) }
        }
    }

    fun connectionLost() = queries.forEach { it.isInFlight = false }

    fun expire() = queries.filter { it.until <= clock.elapsed }.forEach { end(it, Result.failure(TimedOutException(isQueued = false))) }

    fun dropOwn() {
        queries.removeAll { it.until == NEVER }
    }

    fun failAll(error: ChatException) {
        dropOwn()
        queries.toList().forEach { end(it, Result.failure(error)) }
    }

    private fun answered(query: Query, answer: Any) {
        if (answer !is Answer.Error) return end(query, Result.success(answer))
        query.dueAt = clock.elapsed + answer.pause(clock, ++query.tries)
        query.isInFlight = false
        if (!answer.isRetried(query.command, context.meta.features) || query.dueAt >= query.until) {
            end(query, Result.failure(answer.toException()))
        }
    }

    private fun end(query: Query, result: Result<Any>) {
        if (queries.remove(query)) query.onResult(result)
    }
}

internal fun Answer.Error.pause(clock: Clock, tries: Int): Long = maxOf(clock.backoff(tries), minOf(retryMs ?: 0, PAUSE_MAX_MS))

/** A feature can stay unavailable until an administrator finalizes an upgrade, so waiting for it would block the queue. */
internal fun Answer.Error.isRetried(command: JsonObject, features: List<String>): Boolean {
    val isDisabled = name == "unavailable" && retryMs == null && featureOf(command).let { it != null && it !in features }
    return temp && !isDisabled
}

private fun featureOf(command: JsonObject): String? = when (val type = command.type) {
    "pins", "rename", "clear", "profiles", "search" -> type
    "pin" -> "pins"
    "report" -> "reports"
    "upload", "download" -> "files"
    "blocks", "release" -> "views"
    "join", "view" -> "apps"
    "role" -> "rename".takeIf { command.string("role") == "owner" }
    else -> "views".takeIf { "all" in command || "marked" in command || "notify" in command }
}

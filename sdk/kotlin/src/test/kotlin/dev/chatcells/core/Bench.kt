// A session with a clock and a server that the test controls.
package dev.chatcells.core

import dev.chatcells.store.MemoryStore
import dev.chatcells.store.Store
import kotlinx.serialization.json.JsonObject
import kotlinx.serialization.json.jsonObject
import kotlin.random.Random

internal const val START = 1_790_000_000_000

internal class Bench(val store: Store = MemoryStore(), startsAt: Long = START, urls: List<String> = listOf("wss://chat.test/v1/ws")) {
    private val clock = object : Clock {
        private val source = Random(startsAt)
        override var elapsed = 0L
        override val unix get() = startsAt + elapsed

        override fun random() = source.nextLong()
    }

    var reads = 0
    val session = Session(Context(clock, "alice") { store.read(it).also { reads++ } }, Access(urls, isTokenFixed = false, device = null))
    val outputs = ArrayList<Output>()
    private val sent = ArrayList<JsonObject>()
    private var useq = session.context.meta.cursor?.useq ?: 0

    fun step() {
        session.step()
        store.write(session.context.writes)
        session.context.writes.clear()
        outputs += session.context.outputs
        sent += session.context.outputs.filterIsInstance<Output.Transmit>().map { json.parseToJsonElement(it.text).jsonObject }
        session.context.outputs.clear()
    }

    fun pass(ms: Long) {
        clock.elapsed += ms
        step()
    }

    fun say(vararg frames: JsonObject) {
        session.received(parseFrames(frames.joinToString("\n")))
        step()
    }

    /** Connects, and resumes unless [snapshot] has the conversations. */
    fun live(snapshot: List<JsonObject>? = null, next: String? = null, ep: String = "k1") = apply {
        replaying(snapshot, next, ep)
        endReplay()
    }

    fun endReplay() = say(command("live", "u" to useq))

    fun replaying(snapshot: List<JsonObject>? = null, next: String? = null, ep: String = "k1") = apply {
        step()
        session.tokenProvided("token")
        session.opened()
        val fixed = arrayOf("user" to "alice", "rt" to "rt", "hb_ms" to 25_000, "limits" to objectOf("inflight" to 64))
        say(command("welcome", *fixed, "ep" to ep, "resumed" to (snapshot == null), "now" to clock.unix, "features" to listOf("views")))
        if (snapshot != null) say(command("snap", "at" to useq, "convs" to snapshot, "next" to next))
    }

    fun event(kind: String, fields: JsonObject) = fields.with("t" to "ev", "u" to ++useq, "k" to kind)

    /** Takes the commands of this type that have gone out. */
    fun take(type: String) = sent.filter { it.type == type }.also(sent::removeAll)

    fun answer(command: JsonObject, answer: JsonObject) = say(answer.with("id" to command["id"]))

    fun summary(conv: String) = checkNotNull(session.archive[conv]).summary

    fun texts(conv: String) = session.view.messages(conv).map { it.text }
}

internal fun message(conv: String, cseq: Long, body: String = "m$cseq") =
    objectOf("conv" to conv, "cseq" to cseq, "from" to "bob", "ts" to START, "body" to body)

/** A group whose messages up to [head] are unread, with the last of them. */
internal fun group(conv: String, head: Long) =
    objectOf("conv" to conv, "kind" to "group", "head" to head, "read" to 0, "unread" to head, "last" to listOf(message(conv, head)))

internal fun convs(vararg list: JsonObject) = command("convs", "convs" to list.toList())

/** Fills a store as a user with so many conversations, of 15 messages each, would. */
internal fun fill(store: Store, count: Int) = with(Bench(store).live(emptyList())) {
    for (ids in List(count) { "g$it" }.chunked(30)) {
        val events = ids.flatMap { id ->
            listOf(event("conv", group(id, 1))) + (2L..15).map { event("msg", message(id, it, "x".repeat(100))) }
        }
        say(*events.toTypedArray())
    }
}

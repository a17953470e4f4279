// The races, limits and long waits that a real cluster does not produce on demand.
package dev.chatcells.core

import dev.chatcells.ChatException
import dev.chatcells.RefusedException
import dev.chatcells.Update
import dev.chatcells.store.MemoryStore
import kotlinx.serialization.json.JsonArray
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonPrimitive
import kotlin.test.Test
import kotlin.test.assertEquals
import kotlin.test.assertFailsWith
import kotlin.test.assertNull

class SessionTest {
    private fun Bench.queue(body: JsonElement) = session.outbox.add("g", command("send", "to" to target("g"), "body" to body))

    private fun Bench.updates() = outputs.filterIsInstance<Output.Notify>().map { it.update }

    @Test
    fun `a start reads as many keys with 3,000 conversations as with 30`() {
        val reads = listOf(30, 3000).map { count ->
            val bench = Bench(MemoryStore().also { fill(it, count) }).apply { step() }
            assertEquals(List(30) { "g${count - 1 - it}" }, bench.session.view.conversations().map { it.id })
            assertEquals(15L * count, bench.session.context.meta.unreadStored)
            bench.reads
        }
        assertEquals(reads[0], reads[1])
    }

    @Test
    fun `an old conversation moves to the top, and is listed once`() {
        val bench = Bench(MemoryStore().also { fill(it, 300) }).live()
        bench.say(bench.event("msg", message("g0", 16)))
        assertEquals(listOf("g0") + (299 downTo 1).map { "g$it" }, Bench(bench.store).session.view.conversations(1000).map { it.id })
    }

    @Test
    fun `events are applied to a conversation whose summary predates them`() = with(Bench().live(emptyList(), next = "more")) {
        say(event("msg", message("g", 5)))
        val lookUp = take("convs").single()
        say(event("msg", message("g", 6)), event("del", objectOf("conv" to "g", "cseq" to 5, "rev" to 1)))
        answer(lookUp, convs(group("g", 5)))
        assertEquals(listOf(null, "m6"), texts("g"))
        assertEquals(listOf(6L), updates().filterIsInstance<Update.Incoming>().map { it.message.cseq })
    }

    @Test
    fun `an unknown conversation is still fetched after a restart`() {
        val before = Bench().live(emptyList(), next = "more").apply { say(event("msg", message("g", 5))) }
        with(Bench(before.store).live()) {
            answer(take("convs").single(), convs(group("g", 5)))
            assertEquals(listOf("g"), session.view.conversations().map { it.id })
        }
    }

    @Test
    fun `the unread total is fetched after the replay, whose events it includes`() {
        with(Bench(Bench().live(listOf(group("g", 1)), next = "more").store).replaying()) {
            assertEquals(emptyList(), take("convs"))
            say(event("msg", message("g", 2)))
            endReplay()
            answer(take("convs").single(), convs().with("unread" to 7))
            assertEquals(2L to 5L, session.context.meta.run { unreadStored to unreadElsewhere })
        }
    }

    @Test
    fun `a page that predates the user's departure does not bring the group back`() = with(Bench().live(listOf(group("g", 1)))) {
        say(event("member", objectOf("conv" to "g", "user" to "alice", "op" to "leave")))
        assertNull(session.mailbox.adopt(json.decodeFromString(group("g", 1).toString())))
    }

    @Test
    fun `a count that cannot be derived is fetched, and includes a message that overtakes it`() = with(
        Bench().live(listOf(group("g", 9))),
    ) {
        say(event("del", objectOf("conv" to "g", "cseq" to 2, "rev" to 1)))
        val refresh = take("convs").single()
        say(event("msg", message("g", 10)))
        answer(refresh, convs(group("g", 9).with("unread" to 8)))
        assertEquals(9, summary("g").unread)
    }

    @Test
    fun `a message that expires while the client is closed leaves the store at the next start`() {
        val before = Bench().live(listOf(group("g", 1))).apply { say(event("msg", message("g", 2, "secret").with("exp" to START + 5000))) }
        with(Bench(before.store, startsAt = START + 5000).apply { step() }) {
            assertEquals(listOf("m1"), texts("g"))
            assertEquals(1L to "m1", summary("g").run { unread to last.single().text })
            assertEquals(false, store.read("m/g")?.decodeToString()?.contains("secret"))
        }
    }

    @Test
    fun `a conversation counts again when its mute ends`() = with(Bench().live(listOf(group("g", 3).with("mute_until" to START + 1000)))) {
        assertEquals(0, session.context.meta.unreadStored)
        pass(1000)
        assertEquals(3, session.context.meta.unreadStored)
    }

    @Test
    fun `a message that is older than 30 days fails instead of risking a duplicate`() {
        val before = Bench().apply { queue(JsonPrimitive("old")) }.apply { step() }
        with(Bench(before.store, startsAt = START + 31L * 86_400_000).live(emptyList())) {
            assertEquals(emptyList(), take("send"))
            assertEquals("older than 30 days; it may have arrived", session.view.messages("g").single().error)
        }
    }

    @Test
    fun `a queued deletion is dropped in a new epoch`() {
        val before = Bench().live(listOf(group("g", 1)))
        before.session.outbox.add("g", command("del", "conv" to "g", "cseq" to 1))
        before.step()
        with(Bench(before.store).live(listOf(group("g", 1)), ep = "k2")) {
            assertEquals(emptyList(), take("del"))
            assertEquals(listOf("del"), updates().filterIsInstance<Update.Refused>().map { it.change.command.type })
        }
    }

    @Test
    fun `a goaway cannot lead from TLS to plain text`() = with(Bench().live(emptyList())) {
        say(command("goaway", "after_ms" to 0, "url" to "ws://other.test/v1/ws"))
        pass(100)
        assertEquals(List(2) { "wss://chat.test/v1/ws" }, outputs.filterIsInstance<Output.Connect>().map { it.url })
    }

    @Test
    fun `a body that the server would refuse does not enter the outbox`() = with(Bench()) {
        fun nested(depth: Int) = (1..depth).fold<Int, JsonElement>(JsonPrimitive(1)) { inner, _ -> JsonArray(listOf(inner)) }
        val bodies = listOf(JsonPrimitive("x".repeat(65_535)), nested(33), JsonPrimitive(Double.NaN), JsonPrimitive("\ud83d"))
        assertEquals(listOf(413, 400, 400, 400), bodies.map { assertFailsWith<RefusedException> { queue(it) }.code })
        listOf(JsonPrimitive("x".repeat(65_534)), nested(32)).forEach { queue(it) }
        assertEquals(2, session.outbox.all.size)
    }

    @Test
    fun `a full outbox refuses the next message`() = with(Bench()) {
        repeat(OUTBOX_LEN_MAX) { queue(JsonPrimitive(it)) }
        assertEquals("the outbox is full: it holds 1000 writes", assertFailsWith<ChatException> { queue(JsonPrimitive(0)) }.message)
    }
}

// Confirmed messages that a restore has lost. sdk/conformance has the cases that need no clock, and no view of the store.
package dev.chatcells.core

import kotlin.test.Test
import kotlin.test.assertEquals

class RecoveryTest {
    private fun Bench.queue(body: String) = session.outbox.add("g", command("send", "to" to target("g"), "body" to body)).also { step() }

    /** A live client whose messages are confirmed from number 2 on, and have had their events. */
    private fun sender(bodies: List<String>, exp: Long? = null) = Bench().live(listOf(group("g", 1))).apply {
        for ((index, body) in bodies.withIndex()) {
            val mid = queue(body).mid
            answer(take("send").single(), command("ok", "conv" to "g", "cseq" to index + 2, "ts" to START))
            say(event("msg", message("g", index + 2L, body).with("from" to "alice", "mid" to mid, "exp" to exp)))
        }
    }

    /** Answers the probes as a server without any message would. Returns the bodies of the sends that follow. */
    private fun Bench.deny(): List<String?> {
        val sends = take("send")
        val probe = sends.find { "re" in it } ?: return sends.map { it.string("body") }
        answer(probe, command("err", "code" to 404, "name" to "not_found"))
        return deny()
    }

    private fun Bench.restore(awayMs: Long = 30_000, ep: String = "k2"): List<String?> {
        session.closed(null, "lost")
        pass(awayMs)
        return live(listOf(group("g", 1)), ep = ep).deny()
    }

    private fun Bench.failed() = session.outbox.all.filter { it.error == LOST }.map { it.command.string("body") }

    private fun Bench.storedCopies() = Bench(store).session.outbox.copies.filter { true }.map { it.command.string("body") }

    @Test
    fun `lost messages go before those that were written meanwhile`() = with(sender(listOf("one", "two"))) {
        session.closed(null, "lost")
        queue("three")
        assertEquals(listOf("one", "two", "three"), restore())
        assertEquals(listOf("m1", "one", "two", "three"), Bench(store).texts("g"))
    }

    @Test
    fun `after a long absence a lost message fails, and stays so through a restart`() = with(sender(listOf("one"))) {
        assertEquals(emptyList(), restore(ABSENCE_MAX_MS + 1))
        assertEquals(listOf("one"), Bench(store).failed())
    }

    @Test
    fun `a snapshot may hide a deletion, so a lost message fails after one`() = with(sender(listOf("one"))) {
        restore(ep = "k1")
        assertEquals(emptyList(), restore())
        assertEquals(listOf("one"), failed())
    }

    @Test
    fun `a failed message has the text of its last edit, and no copy has deleted text`() = with(sender(listOf("one", "two"))) {
        say(event("edit", objectOf("conv" to "g", "cseq" to 2, "rev" to 1, "body" to "uno")))
        say(event("del", objectOf("conv" to "g", "cseq" to 3, "rev" to 1)))
        assertEquals(listOf("uno"), storedCopies())
        restore()
        assertEquals(listOf("uno"), failed())
    }

    @Test
    fun `a timer removes the copy, and also the failed message`() {
        val (kept, lost) = List(2) { sender(listOf("one"), exp = START + 40_000) }
        lost.restore()
        assertEquals(listOf("one"), lost.failed())
        listOf(kept, lost).forEach { it.pass(40_000) }
        assertEquals(emptyList(), kept.storedCopies() + lost.failed())
    }

    @Test
    fun `a message that was lost before its event fails without a new epoch`() = with(sender(emptyList())) {
        queue("one")
        answer(take("send").single(), command("ok", "conv" to "g", "cseq" to 2, "ts" to START))
        repeat(3) {
            say(objectOf())
            pass(EVENT_DELAY_MAX_MS / 3)
        }
        assertEquals(emptyList(), deny())
        assertEquals(listOf("one"), failed())
    }

    @Test
    fun `the copies are limited in number, size and age`() {
        val many = sender(List(COPIES_LEN_MAX + 2) { "$it" })
        assertEquals(List(COPIES_LEN_MAX) { "${it + 2}" }.toSet(), many.storedCopies().toSet())
        assertEquals(COPIES_SIZE_MAX / 65_536, sender(List(66) { "x".repeat(65_000) }).storedCopies().size)
        many.pass(RESEND_AGE_MAX_MS)
        assertEquals(emptyList(), many.storedCopies())
    }
}

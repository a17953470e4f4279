// The lost, repeated and overtaken frames of rooms, streams and annotations, which a real cluster does not produce on demand.
package dev.chatcells.core

import dev.chatcells.Room
import kotlinx.serialization.json.JsonNull
import kotlinx.serialization.json.JsonObject
import kotlin.test.Test
import kotlin.test.assertEquals

class LiveContentTest {
    private fun page(vararg messages: JsonObject) = command("page", "msgs" to messages.toList())

    private fun viewed(since: Long, eseq: Long, vararg messages: JsonObject) =
        command("viewed", "conv" to "r", "since" to since, "eseq" to eseq, "msgs" to messages.toList())

    private fun delta(at: Int, text: String, cseq: Long = 2) = command("delta", "conv" to "g", "cseq" to cseq, "at" to at, "text" to text)

    private fun Bench.placeholder(cseq: Long = 2) = event("msg", message("g", cseq, "…").with("streaming" to true))

    private fun Bench.shown(view: RoomView) = session.rooms.show(view).run { state to messages.map { it.text } }

    /** Views the room `r`, which has one message and ten events. */
    private fun Bench.viewing(): RoomView = session.rooms.open("r").also {
        step()
        answer(take("view").single(), command("ok", "eseq" to 10))
        answer(take("hist").single(), page(message("r", 1)))
    }

    @Test
    fun `a gap in a room is repaired page by page, and later frames follow on`() = with(Bench().live(emptyList())) {
        val view = viewing()
        say(viewed(12, 13, message("r", 3)))
        val first = take("hist").single()
        assertEquals("10", first.string("since"))
        say(viewed(13, 14, message("r", 4)))
        answer(first, page(message("r", 1, "edited").with("rev" to 1), message("r", 2)).with("eseq" to 12, "more" to true))
        val second = take("hist").single()
        assertEquals("12", second.string("since"))
        answer(second, page(message("r", 3), message("r", 4)).with("eseq" to 14))
        say(viewed(11, 12, message("r", 2, "outdated")), viewed(13, 15, message("r", 5)))
        assertEquals(Room.State.LIVE to listOf("edited", "m2", "m3", "m4", "m5"), shown(view))
        assertEquals(emptyList(), take("hist"))
    }

    @Test
    fun `a room is viewed again after a reconnect, from where it was`() = with(Bench().live(emptyList())) {
        val view = viewing()
        session.closed(4000, "idle")
        assertEquals(Room.State.CONNECTING to listOf("m1"), shown(view))
        pass(1000)
        live()
        answer(take("view").single(), command("ok", "eseq" to 11))
        answer(take("hist").single { it.string("since") == "10" }, page(message("r", 2)).with("eseq" to 11))
        assertEquals(Room.State.LIVE to listOf("m1", "m2"), shown(view))
    }

    @Test
    fun `a viewer who is far behind starts again with the newest page`() = with(Bench().live(emptyList())) {
        val view = viewing()
        say(viewed(9000, 9001, message("r", 900)))
        answer(take("hist").single { "since" !in it }, page(message("r", 899), message("r", 900)))
        assertEquals(Room.State.LIVE to listOf("m899", "m900"), shown(view))
    }

    @Test
    fun `a view lasts until its last collector leaves, and the next waits for its end`() = with(Bench().live(emptyList())) {
        val view = viewing()
        session.rooms.close(session.rooms.open("r"))
        step()
        assertEquals(emptyList(), take("view"))
        session.rooms.close(view)
        session.rooms.open("r")
        step()
        answer(take("view").single { it.string("on") == "false" }, command("ok"))
        assertEquals(listOf("true"), take("view").map { it.string("on") })
    }

    @Test
    fun `a viewed message disappears when it expires`() = with(Bench().live(emptyList())) {
        val view = viewing()
        say(viewed(10, 11, message("r", 2).with("exp" to START + 5000)))
        assertEquals(5000, session.step())
        pass(5000)
        assertEquals(Room.State.LIVE to listOf("m1"), shown(view))
    }

    @Test
    fun `deltas can be early, overlap, repeat, leave a gap, and be late`() = with(Bench().live(listOf(group("g", 1)))) {
        say(delta(0, "é1"), placeholder(), delta(2, "12"), delta(0, "é"), delta(9, "gap"), delta(4, "3"))
        assertEquals(listOf("m1", "é123"), texts("g"))
        say(delta(0, "other"))
        assertEquals(listOf("m1", "other"), texts("g"))
        say(event("edit", objectOf("conv" to "g", "cseq" to 2, "rev" to 1, "body" to "final")), delta(0, "late"))
        assertEquals(listOf("m1", "final"), texts("g"))
    }

    @Test
    fun `streams that have ended leave room for the others`() = with(Bench().live(listOf(group("g", 1)))) {
        say(placeholder(), delta(0, "slow"))
        for (cseq in 3L..3 + STREAMS_MAX) {
            say(placeholder(cseq), delta(0, "x", cseq), event("edit", objectOf("conv" to "g", "cseq" to cseq, "rev" to 1, "body" to "x")))
        }
        assertEquals("slow", texts("g")[1])
    }

    @Test
    fun `a replayed edit removes the annotation of the revision before it`() = with(Bench().live(listOf(group("g", 1)))) {
        say(event("msg", message("g", 2, "new").with("rev" to 1)), event("meta", objectOf("conv" to "g", "cseq" to 2, "meta" to "old")))
        say(event("edit", objectOf("conv" to "g", "cseq" to 2, "rev" to 1, "body" to "new")))
        assertEquals(JsonNull, session.view.messages("g").last().meta)
    }
}

// Viewing and joining open rooms, and signals, against a real cluster.
package dev.chatcells

import dev.chatcells.core.objectOf
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.stateIn
import kotlinx.serialization.json.JsonPrimitive
import kotlin.test.Test
import kotlin.test.assertEquals
import kotlin.test.assertFailsWith
import kotlin.test.assertFalse
import kotlin.test.assertTrue

class RoomsTest {
    private suspend fun Flow<Room>.shows(vararg texts: String?) = becomes(Room.State.LIVE to texts.toList()) { room ->
        room.state to room.messages.map { it.text }
    }

    @Test
    fun `a viewer follows messages, changes and streams without being a member`() = withUsers {
        val (host, guest) = live() to live()
        val conv = Backend.room(host.user)
        host.sendAndWait(conv, "one")
        val room = guest.viewRoom(conv).stateIn(this)
        room.shows("one")
        assertEquals("Lobby" to 1L, room.value.run { name to viewers })
        host.sendAndWait(conv, "two")
        host.edit(conv, 1, "first")
        room.shows("first", "two")
        host.delete(conv, 2)
        Backend.send(host.user, conv, "", stream = true)
        Backend.call("POST", "/conversations/$conv/messages/3/deltas", "at" to 0, "text" to "thr")
        room.shows("first", null, "thr")
        Backend.call("PATCH", "/conversations/$conv/messages/3", "body" to "three")
        room.shows("first", null, "three")
        assertEquals(emptyList(), guest.conversations.first())
    }

    @Test
    fun `a viewer loads earlier messages, and the view ends when the room closes`() = withUsers {
        val (host, guest) = newName() to live()
        val conv = Backend.room(host)
        val texts = Array(60) { "m$it" }.onEach { Backend.send(host, conv, it) }
        val room = guest.viewRoom(conv).stateIn(this)
        room.shows(*texts.copyOfRange(10, 60))
        assertFalse(guest.loadOlderInRoom(conv))
        room.shows(*texts)
        Backend.call("PATCH", "/conversations/$conv", "rules" to objectOf("join" to "invited"))
        room.becomes(Room.State.CLOSED) { it.state }
        assertEquals(404, assertFailsWith<RefusedException> { guest.viewRoom(conv).shows() }.code)
    }

    @Test
    fun `a client views 16 rooms at once, and any number in turn`() = withUsers {
        val guest = live()
        val rooms = List(17) { Backend.room(newName()) }
        for (conv in rooms + rooms[0] + rooms[0]) guest.viewRoom(conv).shows()
        for (conv in rooms.take(16)) guest.viewRoom(conv).stateIn(this).shows()
        assertEquals(413, assertFailsWith<RefusedException> { guest.viewRoom(rooms[16]).shows() }.code)
    }

    @Test
    fun `a user joins an open room, unless an admin has removed them`() = withUsers {
        val (host, guest) = live() to live()
        val conv = Backend.room(host.user)
        host.sendAndWait(conv, "welcome")
        guest.join(conv)
        guest.sendAndWait(conv, "hello")
        guest.messages(conv).becomes(listOf("welcome", "hello")) { list -> list.map { it.text } }
        assertEquals(Rules(history = GroupHistory.ALL, join = Rules.Join.OPEN), guest.conversation(conv).first()?.rules)
        host.removeMembers(conv, listOf(guest.user))
        assertEquals(403, assertFailsWith<RefusedException> { guest.join(conv) }.code)
        assertEquals(403, assertFailsWith<RefusedException> { guest.viewRoom(conv).shows() }.code)
    }

    @Test
    fun `a signal reaches members and viewers`() = withUsers {
        val (host, member, guest) = List(3) { live() }
        val conv = Backend.room(host.user)
        member.join(conv)
        member.conversation(conv).becomes(conv) { it?.id }
        guest.viewRoom(conv).stateIn(this).shows()
        val received = listOf(member, guest).map { collected<Update.Signal>(it) }
        val data = objectOf("applause" to 3)
        assertTrue(host.signal(conv, data))
        received.forEach { it.becomes(listOf(Update.Signal(conv, host.user, data))) }
        assertEquals(413, assertFailsWith<RefusedException> { host.signal(conv, JsonPrimitive("x".repeat(1023))) }.code)
        assertFalse(host.signal("user:stranger", data))
    }
}

// The commands and flows that the conformance suite does not reach, against a real cluster.
package dev.chatcells

import dev.chatcells.core.objectOf
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.async
import kotlinx.coroutines.flow.filterIsInstance
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.withTimeout
import kotlinx.serialization.json.Json
import okhttp3.RequestBody.Companion.toRequestBody
import java.net.URI
import kotlin.test.Test
import kotlin.test.assertEquals
import kotlin.test.assertFailsWith
import kotlin.test.assertFalse

class CommandsTest {
    @Test
    fun `a message is announced, counted, delivered and read`() = withUsers {
        val (alice, bob) = live() to live()
        val incoming = async(start = CoroutineStart.UNDISPATCHED) {
            withTimeout(20_000) { bob.updates.filterIsInstance<Update.Incoming>().first() }
        }
        alice.send(bob.address, objectOf("text" to "hello", "mentions" to listOf(bob.user)))
        assertEquals("hello", incoming.await().message.text)
        bob.conversations.becomes(listOf(listOf(1L, 1L, "hello"))) { list -> list.map { listOf(it.unread, it.mentions, it.last[0].text) } }
        bob.unread.becomes(1)
        alice.messages(bob.address).becomes(listOf(MessageState.DELIVERED)) { list -> list.map { it.state } }
        bob.markRead(alice.address, 1)
        assertEquals(0, bob.unread.first())
        alice.messages(bob.address).becomes(listOf(MessageState.READ)) { list -> list.map { it.state } }
    }

    @Test
    fun `a body keeps its numbers`() = withUsers {
        val (alice, bob) = live() to live()
        val body = Json.parseToJsonElement("""{"huge":1e999,"exact":0.12345678901234567890123}""")
        alice.sendAndWait(bob.address, body)
        alice.react(bob.address, 1, "👍", on = true)
        bob.messages(alice.address).becomes(listOf(body to mapOf("👍" to listOf(alice.user)))) { list ->
            list.map { it.body to it.reactions }
        }
    }

    @Test
    fun `settings reach the user's other device`() = withUsers {
        val phone = live()
        val laptop = live(phone.user)
        val conv = phone.sendAndWait("user:bob", "hello").conv
        phone.mute(conv, Long.MAX_VALUE)
        phone.setArchived(conv, true)
        phone.setNotify(conv, Notify.NONE)
        phone.markUnread(conv)
        phone.setTimer(conv, 60_000)
        phone.block("bob", on = true)
        phone.showPresence(Audience.CONTACTS)
        laptop.visibleTo.becomes(Audience.CONTACTS)
        laptop.conversation("user:bob").becomes(listOf(Long.MAX_VALUE, true, Notify.NONE, true, 60_000L, true)) {
            it?.run { listOf(muteUntil, archived, notify, marked, ttlMs, blocked) }
        }
        assertEquals(listOf("bob"), laptop.blockedUsers())
        assertEquals(listOf(conv), laptop.findConversations(archived = true, kind = Conversation.Kind.DIRECT).conversations.map { it.id })
        laptop.markAllRead()
        phone.conversation(conv).becomes(false) { it?.marked }
    }

    @Test
    fun `a refused message stays until it is retried`() = withUsers {
        val (alice, bob) = live() to live()
        bob.block(alice.user, on = true)
        assertEquals("blocked", assertFailsWith<RefusedException> { alice.sendAndWait(bob.address, "discarded") }.reason)
        val mid = checkNotNull(alice.send(bob.address, "hello").mid)
        alice.flush()
        assertEquals(listOf(mid to MessageState.FAILED), alice.failed.first().map { it.mid to it.state })
        bob.block(alice.user, on = false)
        alice.retry(mid)
        bob.messages(alice.address).becomes(listOf("hello")) { list -> list.map { it.text } }
        assertEquals(emptyList(), alice.failed.first())
    }

    @Test
    fun `a group's history is searched, paged and cleared`() = withUsers {
        val (alice, bob) = live() to live()
        val group = alice.makeGroup("Crew", listOf(bob.user))
        for (number in 1..70) alice.send(group, "message $number", re = 1L.takeIf { number in 2..3 })
        alice.rename(group, "Team")
        alice.report(group, 1, ReportReason.OTHER)
        val laptop = live(bob.user)
        while (laptop.loadOlder(group)) continue
        assertEquals((1L..70).toList(), laptop.messages(group).first().map { it.cseq })
        assertEquals(listOf(70L), bob.search("message 70").messages.map { it.cseq })
        assertEquals(listOf(2L, 3L), bob.thread(group, 1).map { it.cseq })
        assertEquals(listOf(4L, 5L), bob.history(group, HistoryPosition.After(3), limit = 2).messages.map { it.cseq })
        assertEquals(listOf("Team"), bob.history(group).notices.map { it.name })
        bob.markRead(group, 10)
        bob.clear(group, 68)
        bob.hide(group, 70)
        laptop.messages(group).becomes(listOf(69L)) { list -> list.map { it.cseq } }
        laptop.unread.becomes(1)
        assertEquals(Receipt(bob.user, 10), alice.receipts(group, 5).single { it.user == bob.user })
        bob.leave(group)
        laptop.conversations.becomes(emptyList())
        alice.conversation(group).becomes(1) { it?.members }
    }

    @Test
    fun `a large group's messages and edits arrive`() = withUsers {
        val (alice, bob) = live() to live()
        val group = alice.makeGroup("Crowd", listOf(bob.user) + List(200) { "first-$it" })
        alice.sendAndWait(group, "small")
        alice.addMembers(group, List(100) { "second-$it" })
        for (text in listOf("large", "inline")) {
            alice.sendAndWait(group, text)
            bob.messages(group).becomes(text) { it.lastOrNull()?.text }
        }
        alice.edit(group, 1, "edited")
        bob.messages(group).becomes(listOf("edited", "large", "inline")) { list -> list.map { it.text } }
        bob.conversation(group).becomes(302 to 3L) { it?.members to it?.unread }
        assertEquals(302, bob.members(group).size)
    }

    @Test
    fun `a new device pages through the list, and counts what it has not loaded`() = withUsers {
        val (alice, bob) = live() to newName()
        val groups = List(40) { alice.makeGroup("Group $it", listOf(bob)).also { group -> alice.sendAndWait(group, "hello") } }
        val phone = live(bob)
        assertEquals(20 to 40L, phone.conversations.first().size to phone.unread.first())
        alice.sendAndWait(groups[0], "again")
        phone.conversations.becomes(groups[0] to 2L) { it[0].id to it[0].unread }
        phone.unread.becomes(41)
        assertFalse(phone.loadConversations())
        assertEquals(listOf(groups[0]) + groups.drop(1).asReversed(), phone.conversations.first().map { it.id })
        assertEquals(41, phone.unread.first())
    }

    @Test
    fun `a file is uploaded, attached and downloaded, or released`() = withUsers {
        val (alice, bob) = live() to live()
        val file = alice.upload(bob.address, "plan.txt", "Meet at noon".toRequestBody())
        val spare = alice.upload(bob.address, "spare.txt", "Never sent".toRequestBody())
        val conv = alice.sendAndWait(bob.address, objectOf("text" to "The plan"), files = listOf(file.id)).conv
        assertEquals("Meet at noon", URI(bob.download(conv, file.id).url).toURL().readText())
        alice.release(spare)
        alice.flush()
        assertEquals(404, assertFailsWith<RefusedException> { alice.download(conv, spare.id) }.code)
    }

    @Test
    fun `presence and typing reach the other user`() = withUsers {
        val (alice, bob) = live() to live()
        alice.sendAndWait(bob.address, "hello")
        bob.messages(alice.address).becomes(1) { it.size }
        alice.watch(listOf(bob.user))
        alice.presence.becomes(true) { it[bob.user]?.online }
        bob.typing(alice.address)
        alice.typists(bob.address).becomes(listOf(bob.user))
    }

    @Test
    fun `profiles are fetched beyond the limit of one command`() = withUsers {
        val users = List(60) { "person-$it" }
        assertEquals(users, live().profiles(users).map { it.user })
    }

    @Test
    fun `a registered device is notified while it is closed`() = withUsers {
        val (alice, bob) = live() to live()
        bob.registerPush("webhook", "phone of ${bob.user}", includesText = true)
        bob.close()
        alice.sendAndWait(bob.address, "wake up")
        LocalCluster.pushes.becomes(1) { pushes -> pushes.count { "phone of ${bob.user}" in it && "wake up" in it } }
    }
}

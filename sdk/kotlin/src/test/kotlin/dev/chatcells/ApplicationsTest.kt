// Keyed direct conversations, rules, streams, annotations, reports and push apps, against a real cluster.
package dev.chatcells

import dev.chatcells.core.objectOf
import dev.chatcells.core.string
import dev.chatcells.store.MemoryStore
import kotlinx.coroutines.flow.first
import kotlinx.serialization.json.JsonNull
import kotlinx.serialization.json.jsonArray
import kotlinx.serialization.json.jsonObject
import kotlin.test.Test
import kotlin.test.assertEquals
import kotlin.test.assertFailsWith
import kotlin.test.assertTrue

class ApplicationsTest {
    private fun direct(one: ChatClient, other: ChatClient, key: String) =
        checkNotNull(Backend.call("POST", "/directs", "users" to listOf(one.user, other.user), "key" to key).string("conv"))

    @Test
    fun `keyed direct conversations are separate, and a block covers all of them after a restart`() = withUsers {
        val store = MemoryStore()
        val (buyer, seller) = live() to live(store = store)
        val (bike, lamp) = direct(buyer, seller, "bike") to direct(buyer, seller, "lamp")
        for (conv in listOf(bike, lamp, seller.address)) buyer.sendAndWait(conv, "to $conv")
        seller.conversations.becomes(setOf("bike" to buyer.user, "lamp" to buyer.user, null to null)) { list ->
            list.map { it.key to it.other }.toSet()
        }
        assertEquals(listOf("to ${seller.address}"), seller.messages(buyer.address).first().map { it.text })
        seller.sendAndWait(bike, "still for sale")
        buyer.messages(bike).becomes(listOf(MessageState.READ, MessageState.SENT)) { list -> list.map { it.state } }
        seller.close()
        val restarted = live(seller.user, store)
        for (on in listOf(true, false)) {
            restarted.block(buyer.user, on)
            restarted.conversations.becomes(List(3) { buyer.user to on }) { list -> list.map { it.otherUser to it.blocked } }
        }
    }

    @Test
    fun `rules reach the members, and the outbox waits for the slow mode`() = withUsers {
        val (owner, member) = live() to live()
        val conv = Backend.group(owner.user, listOf(member.user), objectOf("send" to "admin", "leave" to false, "add" to "nobody"))
        val rules = Rules(send = Rules.Who.ADMIN, add = Rules.Who.NOBODY, leave = false)
        member.conversation(conv).becomes(rules to false) { it?.run { this.rules to canSend } }
        owner.conversation(conv).becomes(true) { it?.canSend }
        assertEquals(403, assertFailsWith<RefusedException> { member.sendAndWait(conv, "hello") }.code)
        assertEquals(403, assertFailsWith<RefusedException> { member.leave(conv) }.code)
        Backend.call("PATCH", "/conversations/$conv", "rules" to objectOf("send" to "member", "slow_ms" to 1000))
        member.conversation(conv).becomes(rules.copy(send = Rules.Who.MEMBER, slowMs = 1000) to true) { it?.run { this.rules to canSend } }
        for (text in listOf("one", "two")) member.send(conv, text)
        owner.messages(conv).becomes(listOf("one", "two")) { list -> list.map { it.text } }
        assertTrue(owner.messages(conv).first().let { (one, two) -> two.ts - one.ts >= 1000 })
    }

    @Test
    fun `a stream grows, reaches a late device, and is announced when it is complete`() = withUsers {
        val alice = live()
        val incoming = collected<Update.Incoming>(alice)
        val conv = Backend.send("assistant", alice.address, objectOf("text" to "…", "model" to "m"), stream = true).string("conv")
        val message = "/conversations/$conv/messages/1"
        Backend.call("POST", "$message/deltas", "at" to 0, "text" to "Grüß ")
        alice.messages("user:assistant").becomes(listOf(objectOf("text" to "Grüß ", "model" to "m") to true)) { list ->
            list.map { it.body to it.streaming }
        }
        val late = live(alice.user)
        Backend.call("POST", "$message/deltas", "at" to 7, "text" to "dich")
        for (device in listOf(alice, late)) device.conversations.becomes("Grüß dich") { it.firstOrNull()?.last?.firstOrNull()?.text }
        Backend.call("PATCH", message, "body" to "Grüß dich!")
        alice.messages("user:assistant").becomes(listOf("Grüß dich!" to false)) { list -> list.map { it.text to it.streaming } }
        incoming.becomes(listOf("Grüß dich!")) { list -> list.map { it.message.text } }
    }

    @Test
    fun `an annotation is no edit, and an edit removes it`() = withUsers {
        val (alice, bob) = live() to live()
        val conv = alice.sendAndWait(bob.address, "https://example.org").conv
        val preview = objectOf("title" to "Example")
        for (meta in listOf(preview, JsonNull, preview)) {
            Backend.call("PUT", "/conversations/$conv/messages/1/meta", "meta" to meta)
            bob.messages(conv).becomes(listOf(0 to meta)) { list -> list.map { it.rev to it.meta } }
        }
        alice.edit(conv, 1, "never mind")
        bob.messages(conv).becomes(listOf(1 to JsonNull)) { list -> list.map { it.rev to it.meta } }
    }

    @Test
    fun `reactions are still counted beyond those that a message lists`() = withUsers {
        val alice = live()
        val users = List(9) { newName() }
        val keys = List(30) { "k$it" }
        val conv = Backend.group(alice.user, users)
        alice.sendAndWait(conv, "vote")
        for (user in users) for (key in keys) Backend.call("PUT", "/conversations/$conv/messages/1/reactions/$key/$user")
        alice.messages(conv).becomes(keys.associateWith { 9L }) { it.single().reactionCounts }
        for ((on, count) in listOf(true to 10L, false to 9L)) {
            alice.react(conv, 1, "k0", on)
            alice.messages(conv).becomes(count) { it.single().reactionCounts["k0"] }
        }
    }

    @Test
    fun `a report has its comment`() = withUsers {
        val (alice, bob) = live() to live()
        val conv = alice.sendAndWait(bob.address, "pay me elsewhere").conv
        bob.report(conv, 1, ReportReason.SPAM, comment = "Asks for a transfer")
        val reports = Backend.call("GET", "/reports").getValue("reports").jsonArray.map { it.jsonObject }
        assertEquals(listOf("Asks for a transfer"), reports.filter { it.string("conv") == conv }.map { it.string("comment") })
    }

    @Test
    fun `a registration names its app and the time zone of its quiet hours`() = withUsers {
        val (alice, bob) = live() to live()
        val token = "phone of ${bob.user}"
        // It is now quiet in UTC, and not in Tokyo.
        val minute = (System.currentTimeMillis() / 60_000).toInt()
        val quiet = QuietHours((minute - 60) % 1440, (minute + 60) % 1440, "Asia/Tokyo")
        assertEquals(400, assertFailsWith<RefusedException> { bob.registerPush("webhook", token, app = "unknown") }.code)
        bob.registerPush("webhook", token, quiet = quiet, app = "seller")
        bob.close()
        alice.sendAndWait(bob.address, "wake up")
        LocalCluster.pushes.becomes(listOf("/seller")) { pushes -> pushes.filter { token in it }.map { it.substringBefore(' ') } }
    }
}

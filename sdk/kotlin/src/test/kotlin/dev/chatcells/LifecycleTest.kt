// Restarts, tokens, sign-out and a failing store, against a real cluster.
package dev.chatcells

import dev.chatcells.store.FileStore
import dev.chatcells.store.MemoryStore
import dev.chatcells.store.Store
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.launch
import kotlinx.coroutines.withTimeout
import org.junit.jupiter.api.io.TempDir
import java.io.File
import java.io.IOException
import java.util.concurrent.atomic.AtomicInteger
import kotlin.test.Test
import kotlin.test.assertEquals
import kotlin.test.assertFailsWith
import kotlin.test.assertFalse
import kotlin.test.assertTrue

class LifecycleTest {
    @TempDir lateinit var folder: File

    private fun storedText() = folder.walk().filter { it.isFile }.joinToString("") { it.readText() }

    @Test
    fun `the guide's example is the tested one, and runs`() {
        val example = File("src/test/kotlin/dev/chatcells/example/Hello.kt").readText().substringAfter("\n\n")
        assertTrue("```kotlin\n$example```" in File("../../docs/guides/client-kotlin.md").readText())
        val paths =
            listOf(File("target/classes").absolutePath, File("target/test-classes").absolutePath, File("target/classpath.txt").readText())
        val java = listOf("java", "-cp", paths.joinToString(File.pathSeparator), "dev.chatcells.example.HelloKt")
        val process = ProcessBuilder(java + LocalCluster.url + LocalCluster.run("token", "alice")).directory(folder).start()
        assertEquals("stored as message 1: Hello from Kotlin\n", process.inputReader().readText(), process.errorReader().readText())
        assertEquals(0, process.waitFor())
    }

    @Test
    fun `a restarted client reads and writes offline, and then catches up`() = withUsers {
        val (alice, bob) = live(store = FileStore(folder)) to live()
        bob.sendAndWait(alice.address, "before")
        alice.unread.becomes(1)
        alice.close()
        bob.sendAndWait(alice.address, "meanwhile")
        val offline = offline(alice.user, FileStore(folder))
        offline.send(bob.address, "offline")
        assertEquals(listOf(bob.user to 1L), offline.conversations.first().map { it.with to it.unread })
        assertEquals(listOf(MessageState.SENT, MessageState.SENDING), offline.messages(bob.address).first().map { it.state })
        offline.close()
        val online = live(alice.user, FileStore(folder))
        online.messages(bob.address).becomes(listOf(1L to "before", 2L to "meanwhile", 3L to "offline")) { list ->
            list.map {
                it.cseq to
                    it.text
            }
        }
    }

    @Test
    fun `a provider that fails is asked again, and no token is stored or reported`() = withUsers {
        val user = newName()
        val token = LocalCluster.url.let { LocalCluster.run("token", user) }
        val calls = AtomicInteger()
        val alice = open(user, FileStore(folder), Tokens.from { if (calls.incrementAndGet() < 3) throw IOException(token) else token })
        alice.connection.becomes("failed to get a token: the provider threw java.io.IOException") { (it as? Connection.Waiting)?.why }
        alice.sendAndWait("user:bob", "hello")
        alice.close()
        assertEquals(3, calls.get())
        assertFalse(token.substringAfterLast('.') in storedText())
    }

    @Test
    fun `another user cannot open the store`() = withUsers {
        offline("alice", FileStore(folder)).apply { send("user:bob", "private") }.close()
        assertFailsWith<IllegalArgumentException> { offline("carol", FileStore(folder)) }
        assertEquals(1, offline("alice", FileStore(folder)).countUnsent())
    }

    @Test
    fun `signing out leaves nothing, and ends the flows`() = withUsers {
        val alice = live(store = FileStore(folder))
        alice.sendAndWait("user:bob", "private")
        assertTrue(alice.signOut())
        assertEquals("", storedText())
        assertEquals(emptyList(), alice.conversations.toList())
    }

    @Test
    fun `signing out loses unsent messages only on request`() = withUsers {
        val alice = offline("alice", FileStore(folder))
        alice.send("user:bob", "unsent")
        assertFailsWith<ChatException> { alice.signOut() }
        assertEquals(1, alice.countUnsent())
        assertFalse(alice.signOut(discardUnsent = true))
        assertEquals("", storedText())
    }

    @Test
    fun `a replaced client can still be read, until it is closed`() = withUsers {
        val user = newName()
        val (first, second) = List(2) { open(user, device = "phone").apply { ready() } }
        first.connection.becomes(StopReason.REPLACED) { (it as? Connection.Stopped)?.reason }
        val seen = Channel<Long>(Channel.UNLIMITED)
        val collector = launch { first.unread.collect(seen::send) }
        assertEquals(0, seen.receive())
        first.close()
        withTimeout(20_000) { collector.join() }
        assertEquals(Connection.Live, second.connection.value)
    }

    @Test
    fun `a revocation removes the user's data`() = withUsers {
        val alice = live(store = FileStore(folder))
        alice.sendAndWait("user:bob", "private")
        LocalCluster.run("users", "revoke", alice.user)
        alice.connection.becomes(StopReason.REVOKED) { (it as? Connection.Stopped)?.reason }
        assertEquals("", storedText())
    }

    @Test
    fun `a message that the store refuses is not sent, and the client stops`() = withUsers {
        val memory = MemoryStore()
        val full = object : Store by memory {
            override fun write(changes: Map<String, ByteArray?>) = if ("outbox" in
                changes
            ) {
                throw IOException("full")
            } else {
                memory.write(changes)
            }
        }
        val alice = live(store = full)
        assertEquals(StopReason.STORE, assertFailsWith<StoppedException> { alice.send("user:bob", "lost") }.reason)
        assertEquals(1, live(alice.user).sendAndWait("user:bob", "first").cseq)
    }
}

// The file store under crashes and damage.
package dev.chatcells.store

import org.junit.jupiter.api.io.TempDir
import java.io.File
import java.io.IOException
import kotlin.test.Test
import kotlin.test.assertEquals
import kotlin.test.assertFailsWith
import kotlin.test.assertTrue

class FileStoreTest {
    @TempDir lateinit var root: File
    private val folder get() = root.resolve("store")
    private var copies = 0

    private fun Store.put(vararg changes: Pair<String, String?>) = write(changes.toMap().mapValues { it.value?.toByteArray() })

    private fun Store.values(vararg keys: String) = keys.map { read(it)?.decodeToString() }

    /** The folder as a crash would leave it now. */
    private fun crashed() = root.resolve("copy-${copies++}").also { folder.copyRecursively(it) }

    private val File.journal get() = resolve("journal")

    @Test
    fun `a write that is torn at any byte is dropped as a whole, and the store continues`() = FileStore(folder).use { store ->
        store.put("a" to "1", "b" to "1")
        val complete = folder.journal.length().toInt()
        store.put("a" to "2", "b" to null)
        val bytes = folder.journal.readBytes()
        for (cut in complete until bytes.size) {
            // A file system can also record the new length before the data.
            for (torn in listOf(bytes.copyOf(cut), bytes.copyOf(cut).copyOf(bytes.size))) {
                val copy = crashed().apply { journal.writeBytes(torn) }
                FileStore(copy).use { recovered ->
                    recovered.put("c" to "3")
                    val again = root.resolve("copy-${copies++}").also { copy.copyRecursively(it) }
                    assertEquals(listOf("1", "1", "3"), FileStore(again).use { it.values("a", "b", "c") })
                }
            }
        }
    }

    @Test
    fun `a checkpoint that tears its files loses nothing`() {
        FileStore(folder).use { it.put("a" to "old", "b" to "old") }
        val copy = FileStore(folder).use {
            it.put("a" to "new", "b" to null)
            crashed()
        }
        copy.resolve("values").listFiles().orEmpty().forEach { it.writeText("torn") }
        repeat(2) { assertEquals(listOf("new", null), FileStore(copy).use { it.values("a", "b") }) }
    }

    @Test
    fun `a clear that was interrupted is completed`() {
        FileStore(folder).use { it.put("a" to "private") }
        folder.journal.writeBytes(Batch(emptyMap(), clears = true).toRecord())
        FileStore(folder).use { store ->
            assertEquals(listOf(null), store.values("a"))
            assertEquals(emptyList(), folder.resolve("values").list()?.toList())
        }
    }

    @Test
    fun `damage before a later write is reported`() = FileStore(folder).use { store ->
        store.put("a" to "1")
        val first = folder.journal.length().toInt()
        store.put("b" to "2")
        for (at in 0 until first) {
            val copy = crashed().apply { journal.writeBytes(journal.readBytes().also { it[at]++ }) }
            assertFailsWith<IOException> { FileStore(copy) }
        }
    }

    @Test
    fun `a damaged value is reported`() {
        FileStore(folder).use { it.put("a" to "value") }
        folder.resolve("values").listFiles().orEmpty().single().run { writeBytes(readBytes().also { it[it.lastIndex]++ }) }
        FileStore(folder).use { assertFailsWith<IOException> { it.read("a") } }
    }

    @Test
    fun `the journal stays short`() = FileStore(folder).use { store ->
        repeat(6) { store.put("a" to "$it".repeat(1 shl 20)) }
        assertTrue(folder.journal.length() < 4 shl 20)
        assertEquals('5', FileStore(crashed()).use { it.values("a")[0]?.last() })
    }

    @Test
    fun `a folder serves one store at a time`() {
        FileStore(folder).use { assertFailsWith<IOException> { FileStore(folder) } }
        FileStore(folder).close()
    }
}

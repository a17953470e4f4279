// Old history that the server cannot read, or has lost.
package dev.chatcells.core

import dev.chatcells.SearchPage
import dev.chatcells.collectReplies
import dev.chatcells.skipEmptyPages
import kotlinx.coroutines.runBlocking
import kotlin.test.Test
import kotlin.test.assertEquals

class UnreadableHistoryTest {
    private val pages = mapOf(
        null to objectOf("msgs" to emptyList<Any>(), "next" to "b", "incomplete" to true),
        "b" to objectOf("msgs" to listOf(message("g", 9)), "next" to "c"),
        "c" to objectOf("msgs" to listOf(message("g", 3))),
    )

    private fun page(cursor: String?) = json.decodeFromString<SearchPage>(pages.getValue(cursor).toString())

    @Test
    fun `a search is incomplete if an empty page that it skipped is`() = runBlocking {
        val results = listOf(null, "c").map { start -> skipEmptyPages(start) { page(it) } }
        assertEquals(listOf(9L to true, 3L to false), results.map { it.messages.single().cseq to it.incomplete })
    }

    @Test
    fun `a thread is incomplete if any of its pages is`() = runBlocking {
        val replies = collectReplies { page(it) }
        assertEquals(listOf(3L, 9L) to true, replies.map { it.cseq } to replies.incomplete)
    }

    @Test
    fun `a lost message stays one through a restart`() {
        val lost = message("g", 1).with("from" to "(lost)", "deleted" to true, "system" to true, "lost" to true)
        val store = Bench().live(listOf(group("g", 2).with("last" to listOf(lost, message("g", 2))))).store
        assertEquals(listOf(true, false), Bench(store).apply { step() }.session.view.messages("g").map { it.lost })
    }
}

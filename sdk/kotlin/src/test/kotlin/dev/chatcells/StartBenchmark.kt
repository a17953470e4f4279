// Times the start to a usable list, with 30 and with 3,000 stored conversations. The guide has the command.
package dev.chatcells

import dev.chatcells.core.fill
import dev.chatcells.store.FileStore
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.flow.first
import java.io.File
import java.nio.file.Files
import kotlin.time.measureTime

private const val ROUNDS = 11

/** Without arguments, it fills the stores and prints the medians. With a folder, it is one new process that starts from it. */
suspend fun main(args: Array<String>) {
    if (args.isNotEmpty()) return println(start(File(args[0])))
    val root = Files.createTempDirectory("chatcells-start-").toFile()
    val folders = listOf(30, 3000).map { count -> root.resolve("$count").also { folder -> FileStore(folder).use { fill(it, count) } } }
    val cold = List(ROUNDS) { folders.map(::startInNewProcess) }
    val warm = List(20 * ROUNDS) { folders.map { start(it) } }
    for ((index, folder) in folders.withIndex()) {
        val (first, later) = listOf(cold, warm).map { rounds -> rounds.map { it[index] }.sorted()[rounds.size / 2] / 1000.0 }
        println("${folder.name} conversations: $first ms in a new process, $later ms in a warm one")
    }
    root.deleteRecursively()
}

/** Microseconds from opening the store to the first list and its unread total. */
private suspend fun start(folder: File): Long {
    val chat: ChatClient
    val time = measureTime {
        chat = ChatClient.open(listOf("http://127.0.0.1/"), "alice", Tokens.from { awaitCancellation() }, FileStore(folder))
        check(chat.conversations.first().size == 30 && chat.unread.first() > 0)
    }
    chat.close()
    return time.inWholeMicroseconds
}

private fun startInNewProcess(folder: File): Long {
    val command = listOf("java", "-cp", System.getProperty("java.class.path"), "dev.chatcells.StartBenchmarkKt", folder.path)
    return ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start().inputReader().readText().trim().toLong()
}

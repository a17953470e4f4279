// The example of docs/guides/client-kotlin.md.
package dev.chatcells.example

import dev.chatcells.ChatClient
import dev.chatcells.Tokens
import dev.chatcells.sendAndWait
import dev.chatcells.store.FileStore
import kotlinx.coroutines.flow.first
import java.io.File

suspend fun main(args: Array<String>) {
    val (url, token) = args
    val chat = ChatClient.open(listOf(url), "alice", Tokens.fixed(token), FileStore(File("chat-alice")))
    try {
        val sent = chat.sendAndWait("user:bob", "Hello from Kotlin")
        val messages = chat.messages("user:bob").first { it.isNotEmpty() }
        println("stored as message ${sent.cseq}: ${messages.last().text}")
    } finally {
        chat.close()
    }
}

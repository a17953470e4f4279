// One real cluster for all tests, from the binary that CHATCTL names.
package dev.chatcells

import com.sun.net.httpserver.HttpServer
import dev.chatcells.store.MemoryStore
import dev.chatcells.store.Store
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.firstOrNull
import kotlinx.coroutines.flow.update
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeoutOrNull
import kotlinx.serialization.json.Json
import kotlinx.serialization.json.jsonArray
import kotlinx.serialization.json.jsonObject
import kotlinx.serialization.json.jsonPrimitive
import java.net.InetSocketAddress
import java.nio.file.Files
import java.util.UUID
import java.util.concurrent.TimeUnit
import kotlin.concurrent.thread
import kotlin.test.assertEquals
import kotlin.time.Duration.Companion.seconds
import kotlin.time.TimeSource

private val WAIT_MAX = 20.seconds

object LocalCluster {
    private val chatctl = checkNotNull(System.getenv("CHATCTL")) { "CHATCTL must be the path of the chatctl binary" }
    private val folder = Files.createTempDirectory("chatcells-kotlin-").toFile()
    private val data = folder.resolve("data").path
    private val log = folder.resolve("up.log")

    /** The path and the body of each push notification, which the cluster sends to a webhook. */
    val pushes = MutableStateFlow(emptyList<String>())
    private val webhook = HttpServer.create(InetSocketAddress("127.0.0.1", 0), 0, "/", { exchange ->
        val body = exchange.requestBody.reader().readText()
        pushes.update { it + "${exchange.requestURI.path} $body" }
        exchange.sendResponseHeaders(204, -1)
        exchange.close()
    }).apply { start() }
    private val push = folder.resolve("push.json").apply {
        fun provider(
            path: String,
        ) = """"webhook":{"url":"http://127.0.0.1:${webhook.address.port}/$path","secret":"${UUID.randomUUID()}"}"""
        writeText("""{${provider("")},"apps":{"seller":{${provider("seller")}}}}""")
    }
    private val process = ProcessBuilder(chatctl, "up", "--replicas", "1", "--listen", "127.0.0.1:0", "--push", push.path, "--data", data)
        .redirectErrorStream(true).redirectOutput(log).start()

    init {
        val stop = thread(start = false) {
            process.destroy()
            process.waitFor(10, TimeUnit.SECONDS)
            folder.deleteRecursively()
        }
        Runtime.getRuntime().addShutdownHook(stop)
    }

    val url: String by lazy {
        val deadline = TimeSource.Monotonic.markNow() + WAIT_MAX
        generateSequence { runCatching(::address) }.first { result ->
            check(process.isAlive && deadline.hasNotPassedNow()) { "the cluster did not start: ${log.readText()}" }
            result.isSuccess
        }.getOrThrow()
    }

    /** The server API, once the cluster is ready. */
    val api: String by lazy { url.let { replica("api") } }

    fun run(vararg arguments: String): String {
        val process = ProcessBuilder(chatctl, *arguments, "--data", data).redirectErrorStream(true).start()
        val output = process.inputReader().readText().trim()
        check(process.waitFor() == 0) { output }
        return output
    }

    private fun address() = "http://${replica("client")}/"

    private fun replica(field: String): String {
        val cell = Json.parseToJsonElement(run("status", "-o", "json")).jsonObject.getValue("cells").jsonArray[0].jsonObject
        check(cell.getValue("ranges").jsonArray.isNotEmpty())
        return cell.getValue("replicas").jsonArray[0].jsonObject.getValue(field).jsonPrimitive.content
    }
}

/** Opens clients, and closes them after the test. */
class Users(scope: CoroutineScope) : CoroutineScope by scope {
    val opened = ArrayList<ChatClient>()

    suspend fun open(user: String = newName(), store: Store = MemoryStore(), tokens: Tokens? = null, device: String? = null) =
        ChatClient.open(listOf(LocalCluster.url), user, tokens ?: Tokens.from { LocalCluster.run("token", user) }, store, device).also {
            opened +=
                it
        }

    suspend fun live(user: String = newName(), store: Store = MemoryStore()) = open(user, store).apply { ready() }

    /** The client's updates of one kind, from now on. */
    inline fun <reified T : Update> collected(client: ChatClient): Flow<List<T>> = MutableStateFlow(emptyList<T>()).also { all ->
        launch(start = CoroutineStart.UNDISPATCHED) { client.updates.collect { one -> if (one is T) all.update { it + one } } }
    }

    /** A client that never gets a token, and so never connects. */
    suspend fun offline(user: String, store: Store) = open(user, store, Tokens.from { error("offline") })
}

fun newName() = "user-${UUID.randomUUID()}"

val ChatClient.address get() = "user:$user"

fun withUsers(test: suspend Users.() -> Unit): Unit = runBlocking {
    val users = Users(this)
    try {
        users.test()
    } finally {
        users.opened.forEach { it.close() }
        coroutineContext.cancelChildren()
    }
}

/** Waits until the flow's state has this property. */
suspend fun <T, P> Flow<T>.becomes(expected: P, property: (T) -> P) {
    var last: Any? = "no value"
    withTimeoutOrNull(WAIT_MAX) { firstOrNull { property(it).also { value -> last = value } == expected } }
    assertEquals(expected, last)
}

suspend fun <T> Flow<T>.becomes(expected: T) = becomes(expected) { it }

// The application's backend, which calls the server API of the local cluster.
package dev.chatcells

import dev.chatcells.core.objectOf
import dev.chatcells.core.string
import dev.chatcells.core.target
import kotlinx.serialization.json.Json
import kotlinx.serialization.json.JsonObject
import kotlinx.serialization.json.jsonObject
import java.net.URI
import java.net.http.HttpClient
import java.net.http.HttpRequest
import java.net.http.HttpResponse

/** A new key takes up to 5 s to reach the server. */
private const val TRIES_MAX = 100
private const val PAUSE_MS = 100L

internal object Backend {
    private val url = LocalCluster.api
    private val key = LocalCluster.run("keys", "create", "tests")
    private val http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()

    fun call(method: String, path: String, vararg fields: Pair<String, Any?>): JsonObject {
        val body = if (fields.isEmpty()) "" else objectOf(*fields).toString()
        val request = HttpRequest.newBuilder(URI("$url/v1$path")).header("Authorization", "Bearer $key")
            .method(method, HttpRequest.BodyPublishers.ofString(body)).build()
        repeat(TRIES_MAX) {
            val response = http.send(request, HttpResponse.BodyHandlers.ofString())
            if (response.statusCode() == 200) return Json.parseToJsonElement(response.body()).jsonObject
            check(response.statusCode() in listOf(401, 429)) { "$method $path: ${response.body()}" }
            Thread.sleep(PAUSE_MS)
        }
        error("$method $path was refused $TRIES_MAX times")
    }

    fun group(owner: String, users: List<String>, rules: JsonObject? = null): String =
        checkNotNull(call("POST", "/groups", "name" to "Lobby", "owner" to owner, "users" to users, "rules" to rules).string("conv"))

    fun room(owner: String) = group(owner, listOf(owner), objectOf("join" to "open", "history" to "all"))

    fun send(from: String, conv: String, body: Any, stream: Boolean? = null) =
        call("POST", "/messages", "from" to from, "to" to target(conv), "body" to body, "stream" to stream)
}

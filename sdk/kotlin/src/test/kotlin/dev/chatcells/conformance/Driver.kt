// The driver of the Kotlin client for the suite in sdk/conformance, whose README describes the protocol.
package dev.chatcells.conformance

import dev.chatcells.Audience
import dev.chatcells.ChatClient
import dev.chatcells.Connection
import dev.chatcells.RefusedException
import dev.chatcells.ReportReason
import dev.chatcells.Role
import dev.chatcells.Tokens
import dev.chatcells.addMembers
import dev.chatcells.block
import dev.chatcells.changeRole
import dev.chatcells.clear
import dev.chatcells.core.objectOf
import dev.chatcells.delete
import dev.chatcells.edit
import dev.chatcells.hide
import dev.chatcells.leave
import dev.chatcells.makeGroup
import dev.chatcells.markRead
import dev.chatcells.members
import dev.chatcells.mute
import dev.chatcells.pin
import dev.chatcells.pins
import dev.chatcells.profiles
import dev.chatcells.react
import dev.chatcells.removeMembers
import dev.chatcells.rename
import dev.chatcells.report
import dev.chatcells.send
import dev.chatcells.sendAndWait
import dev.chatcells.setTimer
import dev.chatcells.showPresence
import dev.chatcells.store.FileStore
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.yield
import kotlinx.serialization.json.Json
import kotlinx.serialization.json.JsonArray
import kotlinx.serialization.json.JsonNull
import kotlinx.serialization.json.JsonObject
import kotlinx.serialization.json.jsonArray
import kotlinx.serialization.json.jsonObject
import kotlinx.serialization.json.jsonPrimitive
import java.io.File
import kotlin.system.exitProcess

@Volatile private var opened: ChatClient? = null

fun main(): Unit = runBlocking {
    val output = System.out.bufferedWriter()
    for (line in System.`in`.bufferedReader().lineSequence()) {
        val request = Json.parseToJsonElement(line).jsonObject
        launch(Dispatchers.Default) {
            val outcome = runCatching { handle(request) }.fold(
                { "ok" to (it.takeUnless { it == Unit } ?: JsonNull) },
                { "error" to objectOf("reason" to (it as? RefusedException)?.reason, "message" to it.toString()) },
            )
            output.append("${objectOf("id" to request["id"], outcome)}\n").flush()
        }
    }
    exitProcess(0)
}

private suspend fun handle(request: JsonObject): Any? = with(request) {
    val op = text("op")
    if (op == "open") return open(request)
    if (op == "close") return opened.also { opened = null }?.close()
    val chat = checkNotNull(opened) { "no client is open" }
    when (op) {
        "ready" -> chat.ready()
        // The posted change has no result, so this waits for it.
        "background" -> text("on").toBooleanStrict().let { on ->
            chat.setBackground(on)
            while (chat.engine.read { isBackground } != on) yield()
        }
        "stopped" -> (chat.connection.value as? Connection.Stopped)?.reason
        "queue" -> chat.send(text("conv"), getValue("body"), if ("re" in this) number("re") else null).mid
        "send" -> chat.sendAndWait(text("conv"), getValue("body")).run { objectOf("conv" to conv, "cseq" to cseq) }
        "messages" -> messages(chat, text("conv"))
        "failed" -> chat.failed.first().map { it.mid }
        "command" -> getValue("command").jsonObject.call(chat)
        else -> error("unknown op $op")
    }
}

private suspend fun open(request: JsonObject) = with(request) {
    val list = if (get("tokens") is JsonArray) texts("tokens") else null
    var asked = 0
    val tokens = if (list == null) Tokens.fixed(text("tokens")) else Tokens.from { list.getOrNull(asked++) ?: list.last() }
    opened = ChatClient.open(texts("urls"), text("user"), tokens, FileStore(File(text("folder"))))
}

private suspend fun messages(chat: ChatClient, conv: String) =
    chat.messages(conv).first().filter { it.cseq > 0 }.map { objectOf("cseq" to it.cseq, "from" to it.from, "body" to it.body) }

private suspend fun JsonObject.call(chat: ChatClient): Any = when (val type = text("t")) {
    "read" -> chat.markRead(text("conv"), number("upto"))
    "edit" -> chat.edit(text("conv"), number("cseq"), getValue("body"))
    "del" -> chat.delete(text("conv"), number("cseq"))
    "react" -> chat.react(text("conv"), number("cseq"), text("key"), text("on").toBooleanStrict())
    "pin" -> chat.pin(text("conv"), number("cseq"), text("on").toBooleanStrict())
    "hide" -> chat.hide(text("conv"), number("cseq"))
    "report" -> chat.report(text("conv"), number("cseq"), ReportReason.valueOf(text("reason").uppercase()))
    "clear" -> chat.clear(text("conv"), number("upto"))
    "timer" -> chat.setTimer(text("conv"), number("ttl_ms"))
    "set" -> chat.mute(text("conv"), number("mute_until"))
    "block", "unblock" -> chat.block(text("user"), type == "block")
    "show" -> chat.showPresence(Audience.valueOf(text("presence").uppercase()))
    "mk" -> chat.makeGroup(text("name"), texts("users"))
    "add" -> chat.addMembers(text("conv"), texts("users"))
    "remove" -> chat.removeMembers(text("conv"), texts("users"))
    "role" -> chat.changeRole(text("conv"), text("user"), Role.valueOf(text("role").uppercase()))
    "rename" -> chat.rename(text("conv"), text("name"))
    "leave" -> chat.leave(text("conv"))
    "members" -> chat.members(text("conv")).map { "${it.user}:${it.role.name.lowercase()}" }
    "pins" -> chat.pins(text("conv"))
    "profiles" -> chat.profiles(texts("users")).map { it.user }
    else -> error("unknown command $type")
}

private fun JsonObject.text(name: String) = getValue(name).jsonPrimitive.content

private fun JsonObject.number(name: String) = text(name).toLong()

private fun JsonObject.texts(name: String) = getValue(name).jsonArray.map { it.jsonPrimitive.content }

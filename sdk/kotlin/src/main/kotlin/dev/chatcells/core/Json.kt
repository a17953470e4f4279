// JSON as the protocol uses it: how commands are built, and the limits that the server puts on them.
package dev.chatcells.core

import dev.chatcells.RefusedException
import kotlinx.serialization.ExperimentalSerializationApi
import kotlinx.serialization.KSerializer
import kotlinx.serialization.encoding.Decoder
import kotlinx.serialization.encoding.Encoder
import kotlinx.serialization.json.Json
import kotlinx.serialization.json.JsonArray
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonNull
import kotlinx.serialization.json.JsonObject
import kotlinx.serialization.json.JsonPrimitive
import kotlinx.serialization.json.JsonUnquotedLiteral
import okio.utf8Size

private const val BODY_LEN_MAX = 65_536
private const val BODY_DEPTH_MAX = 32
private const val SIGNAL_LEN_MAX = 1024

/** A frame has 131,072 bytes. The rest is for the fields that are added when it is sent. */
private const val COMMAND_LEN_MAX = 130_000

private val LITERAL = Regex("""true|false|null|-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?""")

/** Later servers add fields and values. */
internal val json = Json {
    ignoreUnknownKeys = true
    coerceInputValues = true
}

/** Keeps numbers as they were written. The default serializer rounds them, and fails on a valid body such as `1e999`. */
internal object Verbatim : KSerializer<JsonElement> {
    override val descriptor = JsonElement.serializer().descriptor

    override fun deserialize(decoder: Decoder) = JsonElement.serializer().deserialize(decoder)

    @OptIn(ExperimentalSerializationApi::class)
    override fun serialize(encoder: Encoder, value: JsonElement) =
        JsonElement.serializer().serialize(encoder, if (value is JsonNull) value else JsonUnquotedLiteral(value.toString()))
}

/** Builds a frame, without the fields that are null. */
internal fun command(type: String, vararg fields: Pair<String, Any?>): JsonObject = objectOf("t" to type, *fields)

internal fun objectOf(vararg fields: Pair<String, Any?>): JsonObject =
    JsonObject(fields.mapNotNull { (name, value) -> value?.let { name to element(it) } }.toMap())

internal fun JsonObject.with(vararg fields: Pair<String, Any?>): JsonObject = JsonObject(this + objectOf(*fields))

internal fun JsonObject.string(name: String): String? = (this[name] as? JsonPrimitive)?.content

internal val JsonObject.type: String? get() = string("t")

private fun element(value: Any): JsonElement = when (value) {
    is JsonElement -> value
    is String -> JsonPrimitive(value)
    is Number -> JsonPrimitive(value)
    is Boolean -> JsonPrimitive(value)
    is Enum<*> -> JsonPrimitive(value.name.lowercase())
    is List<*> -> JsonArray(value.filterNotNull().map(::element))
    else -> error("${value::class} has no JSON form")
}

/** A stored command that the server cannot parse would get no answer, or cost every connection. */
internal fun checkCommand(command: JsonObject) {
    command["body"]?.let { body ->
        checkValue(body, BODY_DEPTH_MAX)
        if (body.toString().utf8Size() > BODY_LEN_MAX) throw tooLarge("the body exceeds $BODY_LEN_MAX bytes")
    }
    val text = command.toString()
    if (text.utf8Size() > COMMAND_LEN_MAX) throw tooLarge("the command exceeds $COMMAND_LEN_MAX bytes")
    if (!Charsets.UTF_8.newEncoder().canEncode(text)) throw badRequest("the text contains half of a surrogate pair")
}

/** The server does not answer a signal, so only this check can report a bad one. */
internal fun checkSignal(data: JsonElement) {
    checkCommand(objectOf("body" to data))
    if (data.toString().utf8Size() > SIGNAL_LEN_MAX) throw tooLarge("the signal exceeds $SIGNAL_LEN_MAX bytes")
}

private fun checkValue(value: JsonElement, depthLeft: Int) {
    val children = when (value) {
        is JsonObject -> value.values
        is JsonArray -> value
        is JsonPrimitive -> {
            if (!value.isString && !LITERAL.matches(value.content)) throw badRequest("the body contains a value that is not JSON")
            return
        }
    }
    if (depthLeft == 0) throw badRequest("the body has more than $BODY_DEPTH_MAX levels")
    children.forEach { checkValue(it, depthLeft - 1) }
}

internal fun badRequest(message: String) = RefusedException(400, "bad_request", false, message)

internal fun tooLarge(message: String) = RefusedException(413, "too_large", false, message)

internal fun notFound(message: String) = RefusedException(404, "not_found", false, message)

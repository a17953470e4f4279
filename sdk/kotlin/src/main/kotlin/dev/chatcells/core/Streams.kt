// The text of streaming messages, from their deltas. It is never stored, because the final edit replaces it.
package dev.chatcells.core

import dev.chatcells.Message
import kotlinx.serialization.json.JsonObject
import kotlinx.serialization.json.JsonPrimitive

/** Beyond so many, the stream that has been silent longest shows its placeholder until its final edit. */
internal const val STREAMS_MAX = 32

/** No body has more. */
private const val TEXT_LEN_MAX = 65_536

internal class Streams {
    /** UTF-8, by conversation and `cseq`. A delta can precede its message. */
    private val texts = LinkedHashMap<Pair<String, Long>, ByteArray>()

    fun add(delta: Frame.Delta) {
        val key = delta.conv to delta.cseq
        val known = texts[key] ?: ByteArray(0)
        val piece = delta.text.toByteArray()
        // After a gap, only a delta from the beginning or the final edit helps.
        if (delta.at !in 0..known.size || delta.at + piece.size > TEXT_LEN_MAX) return
        val at = delta.at.toInt()
        if (at + piece.size <= known.size && piece.indices.all { piece[it] == known[at + it] }) return
        texts.remove(key)
        texts[key] = known.copyOf(at) + piece
        if (texts.size > STREAMS_MAX) texts.remove(texts.keys.first())
    }

    /** The message with the text that has arrived in place of its placeholder's. */
    fun show(message: Message): Message {
        if (!message.streaming) return message
        val text = JsonPrimitive(String(texts[message.conv to message.cseq] ?: return message))
        return message.copy(body = (message.body as? JsonObject)?.with("text" to text) ?: text)
    }

    /** [copies] finds a message wherever the client has it. A member who also views the room has two copies. */
    fun dropEnded(copies: (conv: String, cseq: Long) -> List<Message>) {
        texts.keys.removeAll { (conv, cseq) -> copies(conv, cseq).let { found -> found.isNotEmpty() && found.none { it.streaming } } }
    }

    fun clear() = texts.clear()
}

// What all parts of the core share: time, the stored state, and the outputs that the shell performs.
package dev.chatcells.core

import dev.chatcells.Audience
import dev.chatcells.ChatException
import dev.chatcells.Update
import kotlinx.serialization.Serializable
import java.io.IOException
import java.util.UUID

private const val FORMAT = 1
private const val META_KEY = "meta"
private const val BACKOFF_FIRST_MS = 200L
private const val BACKOFF_MAX_MS = 30_000L
internal const val NEVER = Long.MAX_VALUE

internal interface Clock {
    /** Milliseconds that never decrease, for timeouts. They stand still during a step, so that nothing becomes due unnoticed. */
    val elapsed: Long
    val unix: Long

    fun random(): Long
}

internal fun Clock.below(bound: Long): Long = random().mod(bound)

/** Doubles with each try, with full jitter. */
internal fun Clock.backoff(tries: Int): Long = below(minOf(BACKOFF_MAX_MS, BACKOFF_FIRST_MS shl minOf(tries, 16)))

/** A UUID of version 7. */
internal fun Clock.uuid(): String = UUID(unix shl 16 or 0x7000 or below(0x1000), random() ushr 2 or Long.MIN_VALUE).toString()

internal sealed interface Output {
    data object FetchToken : Output

    class Connect(val url: String) : Output

    class Transmit(val text: String) : Output

    data object Disconnect : Output

    class Notify(val update: Update) : Output

    /** Gives a caller its result. If the store has failed, [deliver] gets that error instead. */
    class Reply(val deliver: (ChatException?) -> Unit) : Output
}

@Serializable
internal data class Cursor(val ep: String, val useq: Long)

/** All that a start must read besides the outbox and the top of the list. */
@Serializable
internal data class Meta(
    val format: Int,
    val user: String,
    val device: String,
    val cursor: Cursor? = null,
    /** Where the server's list of conversations continues, or null if all are stored. */
    val next: String? = null,
    val features: List<String> = emptyList(),
    val visibleTo: Audience = Audience.EVERYBODY,
    /** How far this device's clock is ahead of the server's. */
    val aheadMs: Long = 0,
    /** The unread messages of the stored conversations, and of the others. */
    val unreadStored: Long = 0,
    val unreadElsewhere: Long = 0,
)

/**
 * The core reads the store through [load], and collects its [writes] and [outputs].
 *
 * **Invariant:** the shell makes the writes durable, as one batch, before it performs any output. A message is therefore stored before it is
 * sent, and an event is stored together with the cursor before it is acknowledged.
 */
internal class Context(val clock: Clock, val user: String, private val load: (String) -> ByteArray?) {
    val writes = HashMap<String, ByteArray?>()
    val outputs = ArrayList<Output>()

    private var savedMeta = read<Meta>(META_KEY)
    var meta = savedMeta ?: Meta(FORMAT, user, device = clock.uuid())

    init {
        if (meta.format != FORMAT) throw IOException("the store has format ${meta.format}, which needs a later release of this library")
        require(meta.user == user) { "the store belongs to another user; give each user a store of their own" }
    }

    val serverTime: Long get() = clock.unix - meta.aheadMs

    fun readText(key: String): String? = (if (writes.containsKey(key)) writes[key] else load(key))?.let { String(it) }

    inline fun <reified T> read(key: String): T? = readText(key)?.let { decodeStored<T>(it) }

    fun writeText(key: String, text: String?) {
        writes[key] = text?.toByteArray()
    }

    inline fun <reified T> write(key: String, value: T) = writeText(key, json.encodeToString(value))

    fun notify(update: Update) {
        outputs += Output.Notify(update)
    }

    fun <T> reply(callback: (Result<T>) -> Unit, result: Result<T>) {
        outputs += Output.Reply { failure -> callback(if (failure == null) result else Result.failure(failure)) }
    }

    fun save() {
        if (meta != savedMeta) write(META_KEY, meta)
        savedMeta = meta
    }
}

/** The parser's error is not kept, because it quotes the user's messages. */
internal inline fun <reified T> decodeStored(text: String): T = try {
    json.decodeFromString<T>(text)
} catch (_: IllegalArgumentException) {
    throw IOException("the store returned a damaged value")
}

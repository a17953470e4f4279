// The writes that the server has not confirmed, as they are stored, and how each of them ends.
package dev.chatcells.core

import dev.chatcells.ChatException
import dev.chatcells.Message
import dev.chatcells.MessageState
import dev.chatcells.PendingChange
import dev.chatcells.Update
import kotlinx.serialization.Serializable
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonNull
import kotlinx.serialization.json.JsonObject
import kotlinx.serialization.json.jsonObject
import java.io.IOException

/** Failed messages included: some hours of writing without a network. */
internal const val OUTBOX_LEN_MAX = 1000
private const val ORDER_KEY = "outbox"

/** These changes decide who reads the messages behind them, and for how long. */
private val GUARDS = mapOf("timer" to "the change of the timer", "remove" to "the removal of a member")

@Serializable
internal class Write(
    val mid: String,
    /** Its queue: a conversation's ID, `user:NAME`, or a name that starts with `@`. */
    val to: String,
    val ts: Long,
    @Serializable(with = Verbatim::class) private val frame: JsonElement,
    /** Where the server stored the message, which stays here until its event arrives. */
    var stored: Answer.Ok? = null,
    /** Why the message failed. It stays here until the application retries or discards it. */
    var error: String? = null,
    /** It has failed because a restore lost it, and its timer ends then, by the server's clock. */
    val exp: Long? = null,
) {
    val command: JsonObject get() = frame.jsonObject
    val isMessage: Boolean get() = command.type == "send"
    val isOpen: Boolean get() = stored == null && error == null

    fun toChange() = PendingChange(mid, command)

    fun toMessage(conv: String, from: String) = Message(
        conv = conv,
        cseq = stored?.cseq ?: 0,
        from = from,
        ts = stored?.ts ?: ts,
        mid = mid,
        body = command["body"] ?: JsonNull,
        re = command.string("re")?.toLong(),
        state = if (isOpen) MessageState.SENDING else stored?.let { MessageState.SENT } ?: MessageState.FAILED,
        error = error,
    )
}

internal class Outbox(private val context: Context, val queueOf: (Write) -> String) {
    private val writes = LinkedHashMap<String, Write>()
    private val waiters = HashMap<String, (Result<Answer.Ok>) -> Unit>()
    private var isOrderChanged = false
    val copies = Copies(context)

    init {
        for (mid in context.read<List<String>>(ORDER_KEY).orEmpty()) {
            writes[mid] = context.read<Write>(key(mid)) ?: throw IOException("the store has lost a write of the outbox")
        }
    }

    val all: Collection<Write> get() = writes.values

    val isFull: Boolean get() = writes.size >= OUTBOX_LEN_MAX

    /** When the next lost message expires. */
    val expiry: Long get() = all.minOfOrNull { it.exp ?: NEVER } ?: NEVER

    operator fun get(mid: String): Write? = writes[mid]

    fun add(to: String, command: JsonObject, waiter: ((Result<Answer.Ok>) -> Unit)? = null): Write {
        checkCommand(command)
        if (isFull) throw ChatException("the outbox is full: it holds $OUTBOX_LEN_MAX writes")
        val write = Write(context.clock.uuid(), to, context.clock.unix, command)
        if (waiter != null) waiters[write.mid] = waiter
        writes[write.mid] = write
        isOrderChanged = true
        keep(write)
        copies.queued(command)
        return write
    }

    /** Puts messages that a restore has lost before all other writes, even if the outbox is full. */
    fun prepend(lost: List<Write>) {
        lost.forEach(::remove)
        val later = all.toList()
        writes.clear()
        (lost + later).associateByTo(writes) { it.mid }
        lost.forEach(::keep)
    }

    /** Keeps the copies current. It takes every event, also of a conversation that is not stored. */
    fun observe(event: Event) {
        val message = (event as? Event.Posted)?.message?.takeIf { it.from == context.user }
        val write = message?.mid?.let(::get)
        if (message != null && write != null) copies.add(write, Answer.Ok(message.conv, message.cseq, message.ts))
        copies.observe(event)
    }

    /** Forgets the copies and the lost messages whose time is up. */
    fun expire() {
        copies.expire()
        all.filter { (it.exp ?: NEVER) <= context.serverTime }.forEach(::remove)
    }

    /** The caller no longer waits, so a failure must be reported in another way. */
    fun abandon(mid: String) {
        waiters.remove(mid)
    }

    fun remove(write: Write) {
        writes.remove(write.mid)
        isOrderChanged = true
        context.writeText(key(write.mid), null)
    }

    /** The server has applied the write. A message that [awaitsEvent] stays, so that it does not vanish from the screen in between. */
    fun succeed(write: Write, answer: Answer.Ok, awaitsEvent: Boolean = false) {
        copies.add(write, answer)
        if (awaitsEvent) keep(write.apply { stored = answer }) else remove(write)
        finish(write, Result.success(answer))
    }

    /** The user's own message has arrived as an event, which can precede or replace its `ok`. */
    fun arrived(message: Message) {
        val write = writes[message.mid ?: return]
        if (write?.isMessage == true) succeed(write, Answer.Ok(message.conv, message.cseq, message.ts))
        copies.seen(message)
    }

    /** Drops the confirmed messages that no event is going to bring. */
    fun settle(isPast: (Answer.Ok) -> Boolean) = writes.values.filter { it.stored?.let(isPast) == true }.forEach(::remove)

    /** The messages behind a failed guard fail in the same batch, so that no restart can send them. */
    fun fail(write: Write, error: ChatException) {
        val guard = GUARDS[write.command.type]
        val behind = if (guard == null) emptyList() else all.dropWhile { it !== write }.filter { queueOf(it) == queueOf(write) }
        val isReported = finish(write, Result.failure(error))
        if (write.isMessage) keep(write.also { it.error = error.message }) else remove(write)
        if (!write.isMessage && !isReported) context.notify(Update.Refused(write.toChange(), error))
        behind.filter { it.isMessage && it.isOpen }.forEach { fail(it, ChatException("$guard failed: ${error.message}", error)) }
    }

    /** After a restore, a number can mean another message than the one that the user chose. */
    fun failNumbered() = all.filter { !it.isMessage && ("cseq" in it.command || "upto" in it.command) }.forEach {
        fail(it, ChatException("the history was restored from a backup"))
    }

    fun releaseWaiters(error: ChatException) {
        waiters.values.forEach { context.reply(it, Result.failure(error)) }
        waiters.clear()
    }

    fun save() {
        if (isOrderChanged) context.write(ORDER_KEY, writes.keys.toList())
        isOrderChanged = false
    }

    private fun finish(write: Write, result: Result<Answer.Ok>): Boolean {
        context.reply(waiters.remove(write.mid) ?: return false, result)
        return true
    }

    private fun keep(write: Write) = context.write(key(write.mid), write)

    private fun key(mid: String) = "o/$mid"
}

// Copies of the messages that this device has sent and the server has confirmed, because a restore can lose them there.
//
// A copy follows its message: it goes when that is deleted, hidden or expired, and becomes doubtful when a repeat could be wrong.
package dev.chatcells.core

import dev.chatcells.Message
import kotlinx.serialization.Serializable
import kotlinx.serialization.json.JsonElement
import kotlinx.serialization.json.JsonObject
import kotlinx.serialization.json.jsonObject

/** As many as the outbox holds. The oldest go first. */
internal const val COPIES_LEN_MAX = 1000

/** The characters of all sends: about 64 of the largest. */
internal const val COPIES_SIZE_MAX = 4 * 1024 * 1024
private const val REMOVALS_MAX = 1000
private const val SLOTS_KEY = "copies"
private const val REMOVALS_KEY = "removals"

@Serializable
internal data class Copy(
    /** Its key in the store, which cannot list keys. */
    val slot: Int,
    val mid: String,
    val to: String,
    @Serializable(with = Verbatim::class) val frame: JsonElement,
    val conv: String,
    val cseq: Long,
    /** By the server's clock, like [exp]. */
    val ts: Long,
    /** When it was confirmed, by this device's clock. */
    val at: Long,
    /** The epoch in which the server was last known to have it. In any other, the copy is *suspect*. */
    val ep: String,
    val size: Int,
    val exp: Long? = null,
    /** Its event has not arrived, so its timer is unknown, and its loss need not change the epoch. */
    val isAwaited: Boolean = false,
    /** It must not be sent again unless the user says so. */
    val isDoubtful: Boolean = false,
    /** A member was removed since the previous copy. If this message is lost, that member may be back. */
    val followsRemoval: Boolean = false,
    /** The server has said that it does not have it. */
    val isLost: Boolean = false,
) {
    val command: JsonObject get() = frame.jsonObject

    fun edited(body: JsonElement?): Copy = command.with("body" to body).let {
        copy(frame = it, size = it.toString().length, isDoubtful = true)
    }
}

internal class Copies(private val context: Context) {
    /** The epoch of the cursor. */
    var ep = context.meta.cursor?.ep.orEmpty()
    private var slots = context.read<Int>(SLOTS_KEY) ?: 0

    /** Oldest first. */
    private val copies = (0..<slots).mapNotNull { context.read<Copy>(key(it)) }.sortedBy { it.at }.associateByTo(LinkedHashMap()) { it.mid }

    /** The conversations whose next copy follows a removal. */
    private var removals = context.read<List<String>>(REMOVALS_KEY).orEmpty()
        set(value) {
            field = value
            context.write(REMOVALS_KEY, value)
        }

    val suspects: List<Copy> get() = filter { it.ep != ep }

    fun filter(isWanted: (Copy) -> Boolean): List<Copy> = copies.values.filter(isWanted)

    /** The server has confirmed this write. */
    fun add(write: Write, answer: Answer.Ok) {
        if (!write.isMessage || write.stored != null || write.mid in copies) return
        val conv = answer.conv ?: return
        val cseq = answer.cseq ?: return
        val followsRemoval = conv in removals
        if (followsRemoval) removals = removals - conv
        val taken = copies.values.mapTo(HashSet()) { it.slot }
        val slot = (0..slots).first { it !in taken }
        if (slot == slots) context.write(SLOTS_KEY, ++slots)
        val size = write.command.toString().length
        val copy = Copy(slot, write.mid, write.to, write.command, conv, cseq, answer.ts, context.clock.unix, ep, size)
        put(copy.copy(isAwaited = true, followsRemoval = followsRemoval))
        trim()
    }

    /** Changes a copy, unless it is gone by now. */
    fun update(mid: String, change: Copy.() -> Copy) {
        val before = copies[mid] ?: return
        before.change().takeIf { it != before }?.let(::put)
    }

    fun doubt(isAffected: (Copy) -> Boolean) = filter(isAffected).forEach { update(it.mid) { copy(isDoubtful = true) } }

    fun drop(copy: Copy) {
        if (copies.remove(copy.mid) != null) context.writeText(key(copy.slot), null)
    }

    /** One of the user's messages has come with a page or a summary. */
    fun seen(message: Message) {
        follow(message)
        update(message.mid ?: return) { copy(isAwaited = false, isDoubtful = isDoubtful || isAwaited) }
    }

    fun observe(event: Event) {
        when (event) {
            is Event.Posted -> if (event.message.from == context.user) posted(event.message)
            is Event.Edit -> changed(event.conv, event.cseq..event.cseq, event.body)
            is Event.Delete -> changed(event.conv, event.cseq..event.cseq)
            is Event.Hide -> changed(event.conv, event.cseq..event.cseq)
            is Event.Clear -> changed(event.conv, 1..event.upto)
            is Event.Membership -> membership(event)
            // A large group has no event for a deletion.
            is Event.Head -> filter { it.conv == event.conv }.forEach {
                update(it.mid) { copy(isDoubtful = true, isAwaited = isAwaited && cseq > event.cseq) }
            }
            else -> Unit
        }
    }

    /** The user's own change counts from now on, because a restore can come before its event. */
    fun queued(command: JsonObject) {
        val conv = command.string("conv") ?: return
        val cseq = (command.string("cseq") ?: command.string("upto"))?.toLong() ?: return
        when (command.type) {
            "edit", "del", "hide" -> changed(conv, cseq..cseq, command["body"])
            "clear" -> changed(conv, 1..cseq)
        }
    }

    fun expire() = filter { (it.exp ?: NEVER) <= context.serverTime || context.clock.unix - it.at >= RESEND_AGE_MAX_MS }.forEach(::drop)

    /** Only its event shows that a message is unchanged, because every later change follows it in the mailbox. */
    private fun posted(message: Message) {
        follow(message)
        update(message.mid ?: return) { copy(isAwaited = false) }
    }

    private fun follow(message: Message) {
        val own = copies[message.mid ?: return] ?: return
        if (message.deleted) return drop(own)
        if (message.rev > 0) update(own.mid) { edited(message.body) }
        if (message.exp != null) update(own.mid) { copy(exp = message.exp, isDoubtful = true) }
    }

    /** Without a [body], the messages are gone. */
    private fun changed(conv: String, numbers: LongRange, body: JsonElement? = null) {
        for (hit in filter { it.conv == conv && it.cseq in numbers }) {
            when {
                // The number of a suspect can be another message's by now.
                hit.ep != ep -> update(hit.mid) { copy(isDoubtful = true) }
                body != null -> update(hit.mid) { edited(body) }
                else -> drop(hit)
            }
        }
    }

    private fun membership(event: Event.Membership) {
        if (event.op == "remove") removals = (removals - event.conv + event.conv).takeLast(REMOVALS_MAX)
        // A former member gets no event for a deletion.
        if (event.user == context.user && (event.op == "remove" || event.op == "leave")) doubt { it.conv == event.conv }
    }

    /** Suspects go last, because they may be all that is left of their messages. */
    private fun trim() {
        while (copies.size > COPIES_LEN_MAX || copies.values.sumOf { it.size } > COPIES_SIZE_MAX) {
            drop(copies.values.find { it.ep == ep } ?: copies.values.first())
        }
    }

    private fun put(copy: Copy) {
        copies[copy.mid] = copy
        context.write(key(copy.slot), copy)
    }

    private fun key(slot: Int) = "k/$slot"
}

// The order of the stored conversations, most recently active first.
package dev.chatcells.core

private const val RECENT_KEY = "order/recent"
private const val OLDER_KEY = "order/older"

/** The recent part keeps this many IDs when it has grown to twice as many. */
private const val RECENT_LEN = 64

/** It has two parts, so that a start and a new message read and write only the short one. An ID in both counts as recent. */
internal class Order(private val context: Context) {
    private var recent = context.read<List<String>>(RECENT_KEY).orEmpty().toMutableList()
    private val older: MutableSet<String> by lazy { context.read<List<String>>(OLDER_KEY).orEmpty().toMutableSet() }
    private var isRecentChanged = false
    private var isOlderChanged = false

    val ids: Sequence<String>
        get() = sequence {
            yieldAll(recent)
            yieldAll(older.asSequence().filter { it !in recent })
        }

    fun moveToFront(id: String) {
        if (recent.firstOrNull() == id) return
        recent.remove(id)
        recent.add(0, id)
        isRecentChanged = true
        if (recent.size < 2 * RECENT_LEN) return
        val spilled = recent.drop(RECENT_LEN) + older
        recent = recent.take(RECENT_LEN).toMutableList()
        older.clear()
        older += spilled
        isOlderChanged = true
    }

    fun moveToEnd(id: String) {
        remove(id)
        if (older.isEmpty() && recent.size < RECENT_LEN) recent += id else older += id
    }

    fun remove(id: String) {
        recent.remove(id)
        older.remove(id)
        isRecentChanged = true
        isOlderChanged = true
    }

    fun save() {
        if (isRecentChanged) context.write<List<String>>(RECENT_KEY, recent)
        if (isOlderChanged) context.write(OLDER_KEY, older.toList())
        isRecentChanged = false
        isOlderChanged = false
    }
}

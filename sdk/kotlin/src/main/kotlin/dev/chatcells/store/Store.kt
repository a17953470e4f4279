// The interface to the device's storage.
package dev.chatcells.store

import java.io.Closeable
import java.io.IOException

/**
 * A key-value store for one user on one device. It never receives a token.
 *
 * The client makes one call at a time, on a background thread, so a call may block. After a failure, the client stops.
 */
public interface Store : Closeable {
    @Throws(IOException::class)
    public fun read(key: String): ByteArray?

    /** Applies all changes or none, and returns when they would survive a power loss. Null removes a key. */
    @Throws(IOException::class)
    public fun write(changes: Map<String, ByteArray?>)

    /** Removes all keys or none. */
    @Throws(IOException::class)
    public fun clear()
}

/** Loses the outbox when the process exits. It is meant for tests and short-lived programs. */
public class MemoryStore : Store {
    private val values = HashMap<String, ByteArray>()

    override fun read(key: String): ByteArray? = values[key]

    override fun write(changes: Map<String, ByteArray?>) {
        for ((key, value) in changes) if (value == null) values.remove(key) else values[key] = value
    }

    override fun clear(): Unit = values.clear()

    override fun close(): Unit = Unit
}

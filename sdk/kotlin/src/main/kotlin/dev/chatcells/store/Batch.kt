// The bytes of the file store. Numbers are big-endian.
//
//   record: length of the payload (4), CRC-32 of the length (4), CRC-32 of the payload (4), payload
//   batch:  version (1), whether it first removes all keys (1), then for each change:
//           length of the key (4), key in UTF-8, length of the value or -1 (4), value
package dev.chatcells.store

import okio.Buffer
import java.io.IOException
import java.nio.ByteBuffer
import java.util.zip.CRC32

private const val VERSION = 1
private const val HEADER_LEN = 12

/** One atomic write. */
internal class Batch(val changes: Map<String, ByteArray?>, val clears: Boolean = false) {
    fun toRecord(): ByteArray {
        val out = Buffer().write(ByteArray(HEADER_LEN)).writeByte(VERSION).writeByte(if (clears) 1 else 0)
        for ((key, value) in changes) {
            val name = key.toByteArray()
            out.writeInt(name.size).write(name).writeInt(value?.size ?: -1)
            if (value != null) out.write(value)
        }
        val record = out.readByteArray()
        val length = record.size - HEADER_LEN
        ByteBuffer.wrap(record).putInt(length).putInt(checksum(record, 0, 4)).putInt(checksum(record, HEADER_LEN, length))
        return record
    }

    companion object {
        /** The end of the record that starts here, or null if no intact one does. */
        fun endOf(bytes: ByteArray, start: Int): Int? {
            if (bytes.size - start < HEADER_LEN) return null
            val header = ByteBuffer.wrap(bytes, start, HEADER_LEN)
            val length = header.getInt()
            if (length !in 2..bytes.size - start - HEADER_LEN || header.getInt() != checksum(bytes, start, 4)) return null
            return (start + HEADER_LEN + length).takeIf { header.getInt() == checksum(bytes, start + HEADER_LEN, length) }
        }

        /** Reads a record that [endOf] has checked. */
        fun read(bytes: ByteArray, start: Int, end: Int): Batch {
            val input = ByteBuffer.wrap(bytes, start + HEADER_LEN, end - start - HEADER_LEN)
            val version = input.get().toInt()
            if (version != VERSION) throw IOException("the store has format $version, which needs a later release of this library")
            val clears = input.get().toInt() == 1
            val changes = HashMap<String, ByteArray?>()
            while (input.hasRemaining()) {
                val key = String(ByteArray(input.getInt()).also(input::get))
                changes[key] = input.getInt().takeIf { it >= 0 }?.let { ByteArray(it).also(input::get) }
            }
            return Batch(changes, clears)
        }
    }
}

private fun checksum(bytes: ByteArray, start: Int, length: Int): Int = CRC32().apply { update(bytes, start, length) }.value.toInt()

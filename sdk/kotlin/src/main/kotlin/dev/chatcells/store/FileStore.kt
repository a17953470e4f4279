// A durable store that needs only files.
package dev.chatcells.store

import okio.ByteString.Companion.encodeUtf8
import java.io.File
import java.io.FileOutputStream
import java.io.IOException
import java.io.RandomAccessFile
import java.nio.channels.FileChannel
import java.nio.file.FileSystems
import java.nio.file.Files
import java.nio.file.attribute.PosixFilePermissions
import java.util.Collections

/** Opening reads the whole journal, and a checkpoint syncs one file for each key in it. This size keeps both short. */
private const val JOURNAL_BYTES_MAX = 4 shl 20
private const val JOURNAL_KEYS_MAX = 256

/**
 * Keeps one user's data in a folder, which only one store can use at a time. The constructor does I/O.
 *
 * A write appends one checksummed record to a journal. A checkpoint copies the journal's values into one file per key, and only then
 * empties the journal, so a crash at any point loses no completed write. Opening reads only the journal, however large the store is.
 */
public class FileStore
@Throws(IOException::class)
constructor(folder: File) : Store {
    private val folder = folder.canonicalFile
    private val values = File(this.folder, "values")
    private val journal: RandomAccessFile
    private var journalLength = 0L

    /** The journal's content, which overrides the files. */
    private val recent = HashMap<String, ByteArray?>()
    private var areFilesVoid = false

    init {
        // Closing a second descriptor of the journal would release this process's lock, so none may be opened.
        if (!inUse.add(this.folder)) throw IOException("another store is using $folder")
        journal = closeOnFailure({ inUse.remove(this.folder) }, ::openJournal)
        closeOnFailure(::release, ::recover)
    }

    override fun read(key: String): ByteArray? {
        if (areFilesVoid || recent.containsKey(key)) return recent[key]
        val file = fileOf(key)
        if (!file.exists()) return null
        val bytes = file.readBytes()
        val end = Batch.endOf(bytes, 0) ?: throw IOException("$file is damaged")
        return Batch.read(bytes, 0, end).changes[key]
    }

    override fun write(changes: Map<String, ByteArray?>) {
        append(Batch(changes))
        if (journalLength > JOURNAL_BYTES_MAX || recent.size > JOURNAL_KEYS_MAX) checkpoint()
    }

    override fun clear() {
        append(Batch(emptyMap(), clears = true))
        checkpoint()
    }

    /** Empties the journal first, which shortens the next start and erases the old versions of changed messages. */
    override fun close() {
        if (!journal.channel.isOpen) return
        try {
            if (journalLength > 0) checkpoint()
        } finally {
            release()
        }
    }

    private fun openJournal(): RandomAccessFile {
        if (!values.isDirectory) {
            Files.createDirectories(values.toPath())
            if (isPosix) Files.setPosixFilePermissions(folder.toPath(), PosixFilePermissions.fromString("rwx------"))
            folder.parentFile?.let(::syncFolder)
        }
        return RandomAccessFile(File(folder, "journal"), "rw")
    }

    private fun recover() {
        journal.channel.tryLock() ?: throw IOException("another process is using $folder")
        syncFolder(folder)
        val bytes = ByteArray(journal.length().toInt()).also(journal::readFully)
        var start = 0
        while (true) {
            val end = Batch.endOf(bytes, start) ?: break
            remember(Batch.read(bytes, start, end))
            start = end
        }
        // Only the last write can be torn. Damage before an intact record is not a crash, and skipping it would lose data.
        if ((start + 1 until bytes.size).any { Batch.endOf(bytes, it) != null }) throw IOException("the journal in $folder is damaged")
        // A process that was killed may not have synced its last record, on which the client is about to rely.
        if (bytes.isNotEmpty()) truncate(start.toLong())
        if (areFilesVoid) checkpoint()
    }

    private fun append(batch: Batch) {
        val record = batch.toRecord()
        journal.seek(journalLength)
        journal.write(record)
        journal.fd.sync()
        journalLength += record.size
        remember(batch)
    }

    private fun remember(batch: Batch) {
        if (batch.clears) {
            recent.clear()
            areFilesVoid = true
        }
        recent.putAll(batch.changes)
    }

    private fun checkpoint() {
        if (areFilesVoid) (values.listFiles() ?: throw IOException("failed to list $values")).forEach { Files.delete(it.toPath()) }
        for ((key, value) in recent) {
            if (value == null) Files.deleteIfExists(fileOf(key).toPath()) else writeFile(key, value)
        }
        syncFolder(values)
        truncate(0)
        recent.clear()
        areFilesVoid = false
    }

    private fun writeFile(key: String, value: ByteArray) = FileOutputStream(fileOf(key)).use {
        it.write(Batch(mapOf(key to value)).toRecord())
        it.fd.sync()
    }

    private fun truncate(length: Long) {
        journal.setLength(length)
        journal.fd.sync()
        journalLength = length
    }

    private fun fileOf(key: String) = File(values, key.encodeUtf8().sha256().hex())

    private fun release() {
        try {
            journal.close()
        } finally {
            inUse.remove(folder)
        }
    }
}

private val inUse: MutableSet<File> = Collections.synchronizedSet(HashSet())

/** Windows can neither sync a folder nor set these permissions. */
private val isPosix = "posix" in FileSystems.getDefault().supportedFileAttributeViews()

private fun syncFolder(folder: File) {
    if (isPosix) FileChannel.open(folder.toPath()).use { it.force(true) }
}

internal inline fun <T> closeOnFailure(close: () -> Unit, block: () -> T): T = try {
    block()
} catch (error: Exception) {
    close()
    throw error
}

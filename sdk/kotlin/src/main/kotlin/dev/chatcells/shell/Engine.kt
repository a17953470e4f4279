// The one coroutine that owns the session and the store. It feeds the session, saves its writes, and only then performs its outputs.
package dev.chatcells.shell

import dev.chatcells.ChatException
import dev.chatcells.Connection
import dev.chatcells.StopReason
import dev.chatcells.StoppedException
import dev.chatcells.Update
import dev.chatcells.core.Clock
import dev.chatcells.core.Output
import dev.chatcells.core.Session
import dev.chatcells.core.TOKEN_TIME_MAX_MS
import dev.chatcells.store.Store
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.ExperimentalCoroutinesApi
import kotlinx.coroutines.Job
import kotlinx.coroutines.SupervisorJob
import kotlinx.coroutines.async
import kotlinx.coroutines.cancel
import kotlinx.coroutines.channels.BufferOverflow
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.channels.ClosedSendChannelException
import kotlinx.coroutines.channels.trySendBlocking
import kotlinx.coroutines.flow.MutableSharedFlow
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.job
import kotlinx.coroutines.launch
import kotlinx.coroutines.selects.onTimeout
import kotlinx.coroutines.selects.select
import kotlinx.coroutines.withTimeout
import kotlinx.coroutines.withTimeoutOrNull
import java.io.IOException
import java.security.SecureRandom

/** One write to the store covers up to so many inputs: the server's window, in case each event comes alone. */
private const val INPUTS_MAX = 512

/** During a replay, a write to the store waits so long for the rest of the window, so that one sync covers it. */
private const val REPLAY_LINGER_MS = 3L
private const val UPDATES_MAX = 1024
private const val CLOSED = "the client was closed"

/** How long `close` waits for the last acknowledgement to leave. */
internal const val CLOSE_TIME_MAX_MS = 1000L

internal typealias Input = Session.() -> Unit

internal class SystemClock : Clock {
    private val origin = System.nanoTime()
    private val source = SecureRandom()
    override var elapsed = 0L
    override val unix get() = System.currentTimeMillis()

    override fun random() = source.nextLong()

    fun tick(): Long = ((System.nanoTime() - origin) / 1_000_000).also { elapsed = it }
}

internal class Engine(
    private val session: Session,
    private val clock: SystemClock,
    private val store: Store,
    val http: Http,
    private val provideToken: suspend () -> String,
) {
    private val scope = CoroutineScope(SupervisorJob() + Dispatchers.IO)
    private val inputs = Channel<Input>(INPUTS_MAX)
    private val closing: Input = { stop(StopReason.CLOSED, CLOSED) }
    private val context = session.context
    private var socket: Socket? = null
    private var tokenRequest: Job? = null

    /** Once it is set, the session's memory no longer matches the store, and every call fails with it. */
    @Volatile private var failure: StoppedException? = null

    val connection = MutableStateFlow<Connection>(Connection.Connecting)
    val updates = MutableSharedFlow<Update>(extraBufferCapacity = UPDATES_MAX, onBufferOverflow = BufferOverflow.DROP_OLDEST)

    /** Grows whenever the state may have changed. */
    val revision = MutableStateFlow(0L)
    private var isChanged = false

    private val running = scope.async { store.use { run() } }

    /** Runs [block] on the session, and returns when its writes are durable. */
    suspend fun <T> change(block: Session.() -> T): T = read {
        isChanged = true
        checkRunning()
        block()
    }

    /** The same for a block that changes nothing. It also works after the session has stopped. */
    suspend fun <T> read(block: Session.() -> T): T {
        val result = CompletableDeferred<Result<T>>()
        val input: Input = {
            var outcome = Result.failure<T>(failure ?: closed())
            try {
                if (failure == null) outcome = Result.success(block())
            } catch (error: ChatException) {
                outcome = Result.failure(error)
            } finally {
                context.reply({ result.complete(it) }, outcome)
            }
        }
        try {
            inputs.send(input)
        } catch (_: ClosedSendChannelException) {
            throw failure ?: closed()
        }
        return result.await().getOrThrow()
    }

    /** For inputs that need no result. They are void once the engine has closed. */
    fun post(input: Input) {
        inputs.trySendBlocking {
            isChanged = true
            if (failure == null) input()
        }
    }

    fun postLater(input: Input) {
        scope.launch { post(input) }
    }

    suspend fun close() {
        inputs.close()
        try {
            running.await()
        } finally {
            withTimeoutOrNull(CLOSE_TIME_MAX_MS) { socket?.ended?.join() }
            scope.cancel()
            http.close()
        }
    }

    private suspend fun run() {
        var deadline = 0L
        var isOpen = true
        while (isOpen) {
            val batch = ArrayList<Input>()
            var next = receive(deadline - clock.tick())
            while (next != null) {
                batch += next
                isOpen = next !== closing
                next = if (isOpen && batch.size < INPUTS_MAX) receive(if (session.isReplaying) REPLAY_LINGER_MS else 0) else null
            }
            isChanged = clock.tick() >= deadline || !isOpen
            deadline = turn(batch)
        }
    }

    /** Null after the timeout. */
    @OptIn(ExperimentalCoroutinesApi::class)
    private suspend fun receive(timeoutMs: Long): Input? = select {
        inputs.onReceiveCatching { it.getOrNull() ?: closing }
        onTimeout(timeoutMs) { null }
    }

    private fun turn(batch: List<Input>): Long {
        var deadline = Long.MAX_VALUE
        for (input in batch) guarded { session.input() }
        if (failure == null) guarded { deadline = session.step().also { save() } }
        val outputs = context.outputs.toList()
        context.outputs.clear()
        val state = failure?.let { Connection.Stopped(it.reason, it.message.orEmpty()) } ?: session.connection
        if (isChanged || state != connection.value) revision.value++
        connection.value = state
        outputs.forEach(::perform)
        return deadline
    }

    private fun save() {
        val stopped = session.connection as? Connection.Stopped
        if (stopped?.reason?.isSignedOut == true) {
            store.clear()
            failure = StoppedException(stopped.reason, stopped.message)
        } else if (context.writes.isNotEmpty()) {
            isChanged = true
            store.write(HashMap(context.writes))
        }
        context.writes.clear()
    }

    /** An exception here would end the engine unnoticed, so it stops the client instead. */
    private inline fun guarded(block: () -> Unit) {
        try {
            block()
        } catch (error: Exception) {
            val (reason, what) = if (error is IOException) StopReason.STORE to "the store" else StopReason.INTERNAL to "the client"
            failure = StoppedException(reason, "$what failed: $error", error)
            session.stop(reason, "$what failed: $error")
        }
    }

    private fun perform(output: Output) {
        when (output) {
            is Output.Reply -> output.deliver(failure)
            Output.Disconnect -> socket?.drop()
            is Output.Transmit -> if (failure == null) socket?.send(output.text)
            is Output.Notify -> if (failure == null) updates.tryEmit(output.update)
            is Output.Connect -> if (failure == null) connect(output.url)
            Output.FetchToken -> if (failure == null) fetchToken()
        }
    }

    private fun connect(url: String) {
        val parsed = httpUrl(url) ?: return postLater { closed(null, "the server suggested an invalid URL") }
        socket = Socket(::post).also { it.open(http.client, parsed) }
    }

    private fun fetchToken() {
        tokenRequest?.cancel()
        tokenRequest = scope.launch {
            val result = runCatching { withTimeout(TOKEN_TIME_MAX_MS) { provideToken() } }
            // Builds it here, where it delays no read of the stored state.
            if (result.isSuccess) http.client
            if (!coroutineContext.job.isActive) return@launch
            // The provider's message can contain a token, and applications log the connection's state.
            val why = result.exceptionOrNull()?.let { "the provider threw ${it.javaClass.name}" } ?: "the provider returned an empty string"
            post { result.getOrNull()?.takeIf { it.isNotBlank() }?.let(::tokenProvided) ?: tokenFailed(why) }
        }
    }

    private fun closed() = StoppedException(StopReason.CLOSED, CLOSED)
}

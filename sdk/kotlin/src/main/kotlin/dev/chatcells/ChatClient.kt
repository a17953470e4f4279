// The application's handle: its state as flows, and its lifecycle. The commands are extension functions in the neighboring files.
package dev.chatcells

import dev.chatcells.core.Access
import dev.chatcells.core.CALL_TIME_MAX_MS
import dev.chatcells.core.Context
import dev.chatcells.core.Session
import dev.chatcells.core.checkUser
import dev.chatcells.core.command
import dev.chatcells.core.type
import dev.chatcells.shell.Engine
import dev.chatcells.shell.Http
import dev.chatcells.shell.SystemClock
import dev.chatcells.shell.endpoint
import dev.chatcells.store.Store
import dev.chatcells.store.closeOnFailure
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.SharedFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asSharedFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.flow.catch
import kotlinx.coroutines.flow.distinctUntilChanged
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.map
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeoutOrNull
import okhttp3.OkHttpClient

/** How long [ChatClient.signOut] waits for the removal of the push registration. */
private const val SIGN_OUT_TIME_MAX_MS = 3000L
private val DEVICE = Regex("[A-Za-z0-9._-]{1,64}")

/** Where the client gets its JWT. */
public class Tokens private constructor(internal val isFixed: Boolean, internal val provide: suspend () -> String) {
    public companion object {
        /** The client calls [provider] whenever it needs a new token, and again after a growing pause if that throws. */
        public fun from(provider: suspend () -> String): Tokens = Tokens(isFixed = false, provider)

        /** The client stops when the server no longer accepts [token]. */
        public fun fixed(token: String): Tokens {
            require(token.isNotBlank()) { "the token is empty" }
            return Tokens(isFixed = true) { token }
        }
    }
}

/**
 * One user's chat on this device. It connects, resumes and sends its outbox by itself, and any thread can use it.
 *
 * Wherever `conv` is wanted, `user:NAME` names the direct conversation with that user. Each [Flow] emits the stored state first, also
 * offline, and then the latest state after each change. It completes when the client closes, signs out or loses its store.
 */
public class ChatClient private constructor(public val user: String, internal val engine: Engine) {
    @Volatile private var isBackground = false

    public val connection: StateFlow<Connection> = engine.connection.asStateFlow()

    /** Updates from now on. A collector that falls 1,024 behind misses the oldest. */
    public val updates: SharedFlow<Update> = engine.updates.asSharedFlow()

    /** The most recently active conversations: 30 at first, and more after [loadConversations]. */
    public val conversations: Flow<List<Conversation>> = observe { view.conversations() }

    /** The unread messages of all conversations that are not muted. */
    public val unread: Flow<Long> = observe { context.meta.run { unreadStored + unreadElsewhere } }

    /** The failed messages of all conversations. Each stays until [retry] or [discard]. */
    public val failed: Flow<List<Message>> = observe { outbox.all.filter { it.error != null }.map(view::pending) }

    /** The changes that the server has not confirmed, oldest first. */
    public val pendingChanges: Flow<List<PendingChange>> = observe { outbox.all.filter { !it.isMessage }.map { it.toChange() } }

    /** The users of [watch] whose presence is known. */
    public val presence: Flow<Map<String, Presence>> = observe { presences.known }

    public val visibleTo: Flow<Audience> = observe { context.meta.visibleTo }

    /** The cluster's optional commands, as of the latest connection. */
    public val features: Flow<List<String>> = observe { context.meta.features }

    /** Null while the conversation is not stored: see [loadConversation]. */
    public fun conversation(conv: String): Flow<Conversation?> = observe { archive[archive.resolve(conv)]?.let(view::summary) }

    /** The newest messages in ascending order, followed by those in the outbox. [loadOlder] adds earlier ones. */
    public fun messages(conv: String): Flow<List<Message>> = observe { view.messages(conv) }

    /** The other users who are typing. */
    public fun typists(conv: String): Flow<List<String>> = observe { presences.typists(archive.resolve(conv)) }

    /** Waits up to 30 s until the connection is live. */
    public suspend fun ready() {
        val state = withTimeoutOrNull(CALL_TIME_MAX_MS) { connection.first { it is Connection.Live || it is Connection.Stopped } }
        if (state is Connection.Stopped) throw StoppedException(state.reason, state.message)
        if (state == null) throw TimedOutException(isQueued = false)
    }

    /** Waits up to 30 s until the server has answered every write that is in the outbox now. [failed] has the refused messages. */
    public suspend fun flush() {
        val mids = engine.read { outbox.all.filter { it.isOpen }.map { it.mid } }
        withTimeoutOrNull(CALL_TIME_MAX_MS) {
            engine.revision.first { engine.read { mids.none { outbox[it]?.isOpen == true }.also { if (!it) checkRunning() } } }
        } ?: throw TimedOutException(isQueued = true)
    }

    /** Reconnects without further delay, or checks the connection. Call it when the network changes. */
    public fun wake(): Unit = engine.postLater { wake() }

    /**
     * Call it whenever the app leaves or enters the foreground. In the background, the client acknowledges no events, so the server sends
     * this device its push notifications. It is connected only while it has writes or requests to send.
     */
    public fun setBackground(on: Boolean) {
        isBackground = on
        // Posts can overtake each other, so each applies the latest value.
        engine.postLater { setBackground(this@ChatClient.isBackground) }
    }

    /** The writes that [signOut] would remove: pending changes, and messages that are unsent or failed. */
    public suspend fun countUnsent(): Int = engine.read { countUnsent() }

    /**
     * Removes the push registration, empties the store, and closes the client. It also works offline.
     *
     * @return false if the server has not confirmed that the push registration is gone. Invalidate the token with its provider then.
     * @throws ChatException if writes would be lost and [discardUnsent] is false. The store is then unchanged.
     */
    public suspend fun signOut(discardUnsent: Boolean = false): Boolean {
        val check: Session.() -> Unit = {
            if (!discardUnsent && countUnsent() > 0) throw ChatException("not signed out: ${countUnsent()} unsent writes would be lost")
        }
        var isPushRemoved = false
        try {
            engine.read(check)
            isPushRemoved = tryUnregisterPush()
            engine.read {
                check()
                stop(StopReason.SIGNED_OUT, "the user has signed out")
            }
        } catch (error: StoppedException) {
            if (!error.reason.isSignedOut) throw error
        }
        close()
        return isPushRemoved
    }

    /** Disconnects and closes the store. Unsent writes stay there for the next client; call [flush] first to send them now. */
    public suspend fun close(): Unit = withContext(NonCancellable + Dispatchers.IO) { engine.close() }

    private suspend fun tryUnregisterPush(): Boolean = try {
        withTimeoutOrNull(SIGN_OUT_TIME_MAX_MS) { query<Any>(command("push.unreg")) } != null
    } catch (_: ChatException) {
        false
    }

    private fun Session.countUnsent() = outbox.all.count { it.stored == null && it.command.type != "read" && it.command.type != "release" }

    internal fun <T> observe(read: Session.() -> T): Flow<T> =
        engine.revision.map { engine.read(read) }.distinctUntilChanged().catch { if (it !is StoppedException) throw it }

    public companion object {
        /**
         * Loads the stored state, and connects in the background. The client closes [store], even if this call fails.
         *
         * @param urls Base URLs such as `https://example.org/chat/`, which are tried in turn.
         * @param user Whose chat it is. The client refuses a store or a token of any other user.
         * @param device Distinguishes the user's devices. By default it is generated and stored.
         * @param http The application's own client, for its proxy, certificates and threads.
         */
        public suspend fun open(
            urls: List<String>,
            user: String,
            tokens: Tokens,
            store: Store,
            device: String? = null,
            http: OkHttpClient? = null,
        ): ChatClient = withContext(NonCancellable) {
            withContext(Dispatchers.IO) {
                closeOnFailure(store::close) {
                    require(urls.isNotEmpty()) { "at least one URL is required" }
                    require(device == null || DEVICE.matches(device)) { "a device ID must match $DEVICE" }
                    checkUser(user)
                    val clock = SystemClock()
                    val session = Session(Context(clock, user, store::read), Access(urls.map(::endpoint), tokens.isFixed, device))
                    ChatClient(user, Engine(session, clock, store, Http(http), tokens.provide))
                }
            }
        }
    }
}

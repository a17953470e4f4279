// Where to connect next, with which token, and what a close code means for that.
package dev.chatcells.core

import dev.chatcells.StopReason

/** The shortest delay when a server asks the client to come back later (41xx). */
private const val LATER_MS = 1000L

/** A token that has waited longer for a connection may be refused although the provider has a better one. */
private const val TOKEN_FRESH_MS = 300_000L

internal sealed interface Verdict {
    class Retry(val delayMs: Long, val dropsCursor: Boolean = false) : Verdict

    class Stop(val reason: StopReason, val message: String) : Verdict
}

/** [urls] are WebSocket endpoints. [isTokenFixed] means that asking for another token yields the same one. */
internal class Access(val urls: List<String>, val isTokenFixed: Boolean, val device: String?)

internal class Dialer(private val access: Access, private val clock: Clock) {
    /** Clients with the same list spread across it. */
    private var index = clock.below(access.urls.size.toLong()).toInt()
    private var hint: String? = null
    private var failures = 0
    private var freshUntil = 0L
    private var isPresentedFresh = false
    private var refusal: String? = null

    /** The resume token, or the application's. It is never stored. */
    private var token: String? = null

    val hasToken: Boolean get() = token != null

    /** A hint serves one attempt, and must not give up the TLS that the configured servers have. */
    fun hint(url: String) {
        if (url.startsWith("wss://") || (url.startsWith("ws://") && access.urls.all { it.startsWith("ws://") })) hint = url
    }

    fun nextUrl(): String {
        hint?.let { return it.also { hint = null } }
        index = (index + 1) % access.urls.size
        return access.urls[index]
    }

    fun provided(token: String) {
        this.token = token
        freshUntil = clock.elapsed + TOKEN_FRESH_MS
    }

    fun present(): String? {
        isPresentedFresh = clock.elapsed < freshUntil
        refusal = null
        return token
    }

    fun welcomed(resumeToken: String) {
        token = resumeToken
        freshUntil = 0
        isPresentedFresh = false
    }

    /** The server's objection to the token. The close code follows. */
    fun refused(why: String) {
        refusal = why
        token = null
    }

    fun live() {
        failures = 0
    }

    /** The delay doubles three times in a round through the addresses, so that dead entries of a long list cost little. */
    fun delay(): Long = clock.backoff(failures++ * 3 / maxOf(3, access.urls.size))

    fun closed(code: Int?): Verdict {
        val refusal = refusal
        this.refusal = null
        val isFinal = refusal != null && isPresentedFresh
        return when (code) {
            4105 -> Verdict.Stop(StopReason.REPLACED, "this device is connected elsewhere")
            in 4100..4199 -> Verdict.Retry(LATER_MS + delay())
            in 4200..4299 -> {
                token = null
                if (isFinal && access.isTokenFixed) Verdict.Stop(StopReason.TOKEN, refusal) else Verdict.Retry(delay())
            }
            in 4300..4399 -> Verdict.Retry(delay(), dropsCursor = true)
            // The client says hello at once, so the network was slow.
            4401 -> Verdict.Retry(delay())
            in 4400..4499 -> when {
                refusal == null -> Verdict.Stop(StopReason.PROTOCOL, "the server closed the connection with code $code")
                isFinal -> Verdict.Stop(StopReason.TOKEN, refusal)
                else -> Verdict.Retry(delay())
            }
            else -> Verdict.Retry(delay())
        }
    }
}

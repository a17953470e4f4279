// The open rooms that the application views. Nothing of them is stored.
package dev.chatcells.core

import dev.chatcells.Room

internal class Rooms(private val context: Context, private val streams: Streams) {
    /** A view that is no longer wanted stays until the server has ended it, so a room can be here twice. */
    private val views = ArrayList<RoomView>()

    val deadline: Long get() = views.map { it.retryAt }.filter { it > context.clock.elapsed }.minOrNull() ?: NEVER

    /** When a message expires next, in the server's time. */
    val expiry: Long get() = views.minOfOrNull { it.expiry } ?: NEVER

    /** The view that the server's frames are for. */
    operator fun get(conv: String): RoomView? = views.find { it.conv == conv }

    /** All collectors of a room share one view. Each calls [close] at its end. */
    fun open(conv: String): RoomView {
        checkCommand(command("view", "conv" to conv))
        val view = views.find { it.conv == conv && it.isWanted } ?: RoomView(context, conv).also(views::add)
        view.collectors++
        return view
    }

    fun close(view: RoomView) {
        view.collectors--
    }

    fun show(view: RoomView): Room {
        view.refusal?.let { throw it.toException() }
        val messages = view.timeline.messages.filter { !it.hidden }.map(streams::show)
        return Room(view.conv, view.state, view.name, view.viewers, messages)
    }

    fun expire() {
        views.removeAll { it.isOver }
        views.forEach { it.expire() }
    }

    /** A new view waits for those that are ending, which can be of the same room, or hold the connection's last place. */
    fun send(link: Link) {
        val isAnyEnding = views.any { !it.isWanted }
        for (view in views) if (link.room > 0 && (view.isOn || !isAnyEnding)) view.send(link)
    }

    fun connectionLost() = views.forEach { it.connectionLost() }

    /** After a restore, the same numbers can mean other messages. */
    fun restart() = views.forEach { it.restart() }
}

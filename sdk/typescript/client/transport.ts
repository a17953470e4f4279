/** The way to a server: a WebSocket, or what is in `fallback.ts` where none comes through. */
import type { ClientOptions } from "./types.ts";

export interface Channel {
  /** One frame. The first is the `hello`. */
  send(text: string): void;
  /** Nothing is said about it any more. */
  close(): void;
}

export interface Events {
  opened(): void;
  /** One or more frames, one a line. */
  text(text: string): void;
  closed(code?: number): void;
}

export type Connect = (url: string, events: Events) => Channel;

type Fallback = typeof import("./fallback.ts");

const SUBPROTOCOL = "chat.v1.json";
/** A server that restarts refuses a first attempt. */
const SOCKET_ATTEMPTS_MAX = 2;

/** `user` is whose chat this is, as far as that is known. */
export function transport(options: ClientOptions, user: () => string | undefined): Connect {
  const { transport: kind = "auto", webSocket = globalThis.WebSocket } = options;
  if (kind === "stream") return loaded(({ stream }) => stream);
  if (kind === "poll") return loaded(({ polls }) => polls(user));
  if (!webSocket) throw new Error("no WebSocket: pass one, or a transport");
  const socket = webSocketTransport(webSocket as typeof WebSocket);
  if (kind === "websocket") return socket;

  /** Since the last one over which a word came. */
  let attempts = 0;
  const others = loaded(({ fallback }) => fallback(socket, user, (isBetter) => (attempts = isBetter ? SOCKET_ATTEMPTS_MAX : 0)));
  return (url, events) => {
    if (attempts >= SOCKET_ATTEMPTS_MAX) {
      attempts = 0;
      return others(url, events);
    }
    attempts++;
    const text = (text: string) => {
      attempts = 0;
      events.text(text);
    };
    const channel = socket(url, { ...events, text });
    const close = () => {
      // It took too long.
      if (attempts) attempts = SOCKET_ATTEMPTS_MAX;
      channel.close();
    };
    return { ...channel, close };
  };
}

/** Most clients never need another way than a WebSocket, so it is loaded by those who do. */
function loaded(choose: (fallback: Fallback) => Connect): Connect {
  let connect: Connect | undefined;
  return (url, events) => {
    let channel: Channel | undefined;
    let isOurs = true;
    // Some browsers never load again what they once failed to load.
    const isOffline = globalThis.navigator?.onLine === false;
    (isOffline ? Promise.reject() : import("./fallback.ts")).then(
      (fallback) => {
        connect ??= choose(fallback);
        if (isOurs) channel = connect(url, events);
      },
      () => isOurs && events.closed(),
    );
    return {
      send: (text) => channel!.send(text),
      close() {
        isOurs = false;
        channel?.close();
      },
    };
  };
}

function webSocketTransport(constructor: typeof WebSocket): Connect {
  return (url, events) => {
    const socket = new constructor(url, SUBPROTOCOL);
    let isOurs = true;
    socket.onopen = () => {
      socket.onerror = null;
      if (isOurs) events.opened();
    };
    socket.onmessage = ({ data }) => isOurs && events.text(String(data));
    const closed = (code?: number) => {
      if (isOurs) events.closed(code);
      isOurs = false;
    };
    socket.onclose = ({ code }) => closed(code);
    // In Node.js no close follows when there was no connection. Later on it does, and only it has the code.
    socket.onerror = () => closed();
    return {
      send: (text) => socket.send(text),
      close() {
        isOurs = false;
        socket.close();
      },
    };
  };
}

/** The WebSocket endpoint for a base URL such as `https://example.org/chat/`. An address that names an endpoint stays as it is. */
export function endpoint(address: string): string {
  // React Native's `URL` has no setters, and parses the parts only of HTTP addresses.
  return new URL(address.replace(/^http/, "ws")).href.replace(/^[^?#]*\/(?![^?#])/, "$&v1/ws");
}

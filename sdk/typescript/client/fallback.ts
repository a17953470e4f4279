/** Where no WebSocket comes through: a stream of events, or polls where a proxy holds that back. The one that works is kept. */
import { polls, stream } from "./http.ts";
import type { Channel, Connect } from "./transport.ts";

export { polls, stream };

/** From the request to the first event. Past it, another way may be quicker. */
const STREAM_TIME_MAX_MS = 5000;
/** How often a WebSocket is tried beside what works. */
const PROBE_EVERY_MS = 3_600_000;
/** What a server says to who begins without a `hello`: it hears, and is heard. */
const NO_HELLO = 4401;

/** `prefer` says whether the next attempt, too, is to come here and not to be one over a WebSocket. */
export function fallback(socket: Connect, user: () => string | undefined, prefer: (isBetter: boolean) => void): Connect {
  let isHeldBack = false;
  return (url, events) => {
    const isStream = !isHeldBack;
    let isGood = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    let probe: Channel | undefined;

    const end = (isAnswered: boolean) => {
      clearTimeout(timer);
      probe?.close();
      if (isGood) return;
      // Where nothing answers at all, it is not a proxy that is in the way.
      isHeldBack = isStream && isAnswered;
      prefer(isHeldBack);
    };
    /** Perhaps the server was away when the last one failed, or this device is somewhere else now. */
    const tryWebSocket = () => {
      timer = setTimeout(tryWebSocket, PROBE_EVERY_MS);
      probe = socket(url, {
        opened: () => probe!.send("{}"),
        text() {},
        closed(code) {
          if (code !== NO_HELLO) return;
          isHeldBack = false;
          prefer(false);
          events.text('{"t":"goaway","after_ms":0}');
        },
      });
    };

    const channel = (isStream ? stream : polls(user))(url, {
      opened: events.opened,
      text(text) {
        if (!isGood) {
          isGood = true;
          prefer(true);
          clearTimeout(timer);
          tryWebSocket();
        }
        events.text(text);
      },
      closed(code) {
        end(code !== undefined);
        events.closed(code);
      },
    });
    const close = () => {
      end(true);
      channel.close();
    };
    if (isStream) timer = setTimeout(() => (close(), events.closed()), STREAM_TIME_MAX_MS);
    return { send: (text) => channel.send(text), close };
  };
}

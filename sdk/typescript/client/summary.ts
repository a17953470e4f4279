/** The server's summary of a conversation, as the archive keeps it. Each one replaces all of these fields: an absent field is not set. */
import type { Kept } from "./archive.ts";
import type { WireConversation } from "./frames.ts";

/** No event announces that an unread message has expired, so its count is fetched this often during a message's lifetime … */
const RECOUNTS_PER_LIFETIME = 60;
/** … but no more often than the shortest lifetime. */
const RECOUNT_PAUSE_MIN_MS = 5000;

type Summary = Omit<Kept, "id" | "kind" | "with" | "other" | "head" | "read" | "told" | "theirs" | "eseq" | "ts">;

/** Values that equal those of `before` stay the same objects. */
export function summaryOf(wire: WireConversation, unix: number, before?: Kept): Summary {
  const ms = wire.ttl_ms ?? 0;
  return {
    name: wire.name ?? undefined,
    members: wire.members ?? undefined,
    data: reuse(before?.data, wire.data),
    key: wire.key ?? undefined,
    tags: reuse(before?.tags, wire.tags ?? undefined),
    rules: reuse(before?.rules, wire.rules ?? undefined),
    role: wire.role ?? undefined,
    frozen: wire.frozen || undefined,
    silenced: wire.silenced || undefined,
    timer: before?.timer?.ms === ms ? before.timer : { ms },
    counted: { upto: wire.head, unread: wire.unread ?? wire.head - wire.read, mentions: wire.mentions ?? 0, until: recountAt(wire, unix) },
    ...settingsOf(wire),
  };
}

/** The part of a summary that a `set` event repeats. */
export function settingsOf({ mute_until, archived, marked, notify }: Pick<WireConversation, "mute_until" | "archived" | "marked" | "notify">): Summary {
  return { mutedUntil: mute_until ?? 0, archived: !!archived, marked: marked || undefined, notify: notify && notify !== "all" ? notify : undefined };
}

function recountAt({ unread, read, head, ttl_ms, last }: WireConversation, unix: number): number | undefined {
  const first = last?.[0];
  const lifetime = first?.exp ? first.exp - first.ts : ttl_ms;
  if (!lifetime || !unread || (first?.cseq ?? head + 1) <= read + 1) return undefined;
  return unix + Math.max(RECOUNT_PAUSE_MIN_MS, lifetime / RECOUNTS_PER_LIFETIME);
}

function reuse<T>(before: T, now: T): T {
  return JSON.stringify(before) === JSON.stringify(now) ? before : now;
}

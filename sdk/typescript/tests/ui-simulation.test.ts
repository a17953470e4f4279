/** Seeded random sequences of typing, edits, switches, outages and restarts. `SEED=7 npm test -- ui-simulation` repeats one, and `RUNS=500` makes more. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { bodyMentions } from "../client/index.ts";
import { defined, textOf } from "../ui/index.ts";
import { randomFrom } from "./model.ts";
import { NAMES, Rig } from "./ui-rig.ts";
import { Screen } from "./ui-screen.ts";

const { SEED, RUNS = "20" } = process.env;
const SEEDS = SEED ? [Number(SEED)] : Array.from({ length: Number(RUNS) }, (_, seed) => seed);
const STEPS = 120;
/** The first message of each group is Alice's, and has a thread in "a". */
const PLACES = [["a", undefined], ["a", 1], ["b", undefined]] as const;

/** A word of a text, with the user whom it mentions. */
type Word = readonly [text: string, user?: string];

interface Written {
  readonly text: string;
  readonly mentions: readonly string[];
}

function written(words: readonly Word[]): Written {
  return { text: words.map(([text]) => `${text} `).join(""), mentions: [...new Set(words.flatMap(([, user]) => user ?? []))] };
}

async function write(t: TestContext, seed: number): Promise<void> {
  const [rig, random] = [new Rig(t), randomFrom(seed)];
  const pick = <T>(all: readonly T[]): T => defined(all[Math.floor(random() * all.length)]);
  const expected = new Map(["a", "b"].map((conv) => [conv, [{ text: rig.post(conv, "alice", "first").body, mentions: [] as readonly string[], re: undefined as number | undefined }]]));
  const drafts = PLACES.map(([conv, thread]) => ({ conv, thread, words: [] as Word[], replyTo: undefined as number | undefined, edit: undefined as Word[] | undefined }));
  await rig.start();
  let open = pick(drafts);
  for (let step = 0; step < STEPS; step++) {
    const [dice, draft, words] = [random(), rig.show(rig.models.draft(open.conv, open.thread)), open.edit ?? open.words];
    const at = Math.floor(random() * (words.length + 1));
    const caret = written(words.slice(0, at)).text.length;
    assert.deepEqual([draft.state.text, draft.state.mode], [written(words).text, open.edit ? "edit" : open.replyTo ? "reply" : "new"]);
    if (dice < 0.2) {
      words.splice(at, 0, [`w${step}`]);
      draft.setText(written(words).text, caret + `w${step} `.length);
    } else if (dice < 0.45) {
      const [user, name] = pick(Object.entries(NAMES));
      words.splice(at, 0, [`@${name}`, user]);
      draft.mention({ user, name }, caret);
    } else if (dice < 0.55) {
      words.splice(at, 1);
      draft.setText(written(words).text, caret);
    } else if (dice < 0.6) {
      draft.reply(1);
      Object.assign(open, { replyTo: 1, edit: undefined });
    } else if (dice < 0.65 && !drafts.some(({ conv, edit }) => edit && conv === open.conv)) {
      draft.edit(rig.models.changes.message(open.conv, defined(rig.chat.messages(open.conv)[0])));
      draft.setText("");
      open.edit = [];
    } else if (dice < 0.8 && words.length > 0) {
      const [{ text, mentions }, all] = [written(words), defined(expected.get(open.conv))];
      all[open.edit ? 0 : all.length] = { text: text.trim(), mentions, re: open.edit ? undefined : (open.replyTo ?? open.thread) };
      Object.assign(open, open.edit ? { edit: undefined } : { words: [], replyTo: undefined });
      await Promise.all([draft.send(), open.words.length === 0 && draft.send()]);
    } else if (dice < 0.92) open = pick(drafts);
    else if (dice < 0.96) await rig.setOnline(random() < 0.5);
    else await rig.start();
  }
  await rig.setOnline(true);
  await rig.chat.flush();
  for (const [conv, all] of expected) assert.deepEqual(rig.groups.get(conv)?.map(({ body, re }) => ({ text: textOf(body), mentions: bodyMentions(body), re })), all);
  await rig.stop();
}

async function read(t: TestContext, seed: number): Promise<void> {
  const [rig, random] = [new Rig(t), randomFrom(seed)];
  const post = (count: number): unknown => Array.from({ length: Math.ceil(random() * count) }, () => rig.post("a", "ann", "text"));
  post(600);
  await rig.start();
  const seen = new Set<number>();
  let [screen, isOnline] = [new Screen(rig, "a"), true];
  for (let step = 0; step < STEPS; step++) {
    const dice = random();
    if (dice < 0.1 && isOnline) post(40);
    else if (dice < 0.15) void screen.window.jumpTo(Math.ceil(random() * defined(rig.groups.get("a")).length));
    else if (dice < 0.2) void screen.window.toFirstUnread();
    else if (dice < 0.22) isOnline = await rig.setOnline(!isOnline).then(() => !isOnline);
    else if (dice < 0.24) screen = new Screen(await rig.start(), "a");
    await sleep(1);
    screen.draw(0);
    screen.draw(Math.round(random() * 24) - 8);
    for (const cseq of screen.seen) seen.add(cseq);
    const cseqs = screen.window.state.rows.flatMap((row) => (row.kind === "message" ? defined(row.message.cseq) : []));
    assert.deepEqual(cseqs, cseqs.map((_, index) => defined(cseqs[0]) + index), "the rows have a gap");
    for (let cseq = rig.chat.conversation("a")?.read ?? 0; cseq > 0; cseq--) assert.ok(seen.has(cseq), `${cseq} is read, but was never shown`);
  }
  await rig.stop();
}

for (const [title, run] of Object.entries({ "what is written arrives once, in its place, and mentions whom it meant": write, "only what was on the screen is marked as read": read })) {
  test(title, async (t) => {
    for (const seed of SEEDS) await run(t, seed).catch((cause: Error) => Promise.reject(new Error(`SEED=${seed}: ${cause.message}`, { cause })));
  });
}

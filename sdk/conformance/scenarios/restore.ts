/** Confirmed messages that a restore has lost: each is sent again, or fails, unless it was deleted. */
import assert from "node:assert/strict";
import { PHONE_CLIENTS } from "../harness/driver.ts";
import { DIRECT, direct, type Frame, message, posted, refusal, stored, TS, welcome } from "../harness/frames.ts";
import { type Stage, scenario } from "../harness/scenario.ts";
import type { Peer } from "../harness/server.ts";

const RESTORED = { at: 4, why: "epoch", ep: "k4" };
const CHANGE = { t: "ev", conv: DIRECT, ts: TS, rev: 1 };

function isProbe({ re }: Frame): boolean {
  return re === Number.MAX_SAFE_INTEGER;
}

/** Sends a message, and confirms it as number `cseq`, with the event `u`. Resolves to its `mid`. */
async function confirm({ client }: Stage, peer: Peer, u: number, cseq: number, fields: Frame = {}): Promise<string> {
  await client.queue(DIRECT, `m${cseq}`, fields.re);
  const send = await peer.next("send");
  peer.say(stored(send, cseq), posted(u, cseq, send.body, { from: "alice", mid: send.mid, ...fields }));
  await peer.expectAck(u);
  return send.mid;
}

/** From now on, the server answers probes, and knows only these messages. */
function keepOnly({ server }: Stage, ...kept: string[]): void {
  server.answers.send = (send) => (isProbe(send) ? refusal(send, kept.includes(send.mid) ? "mid_reuse" : "not_found") : undefined);
}

async function restore({ server }: Stage, before: Peer): Promise<Peer> {
  before.drop();
  return (await server.accept()).snapshot(RESTORED);
}

/** Expects these sends, and then a new message, so that no other can have gone out. */
async function expectResent({ client }: Stage, peer: Peer, mids: readonly string[]): Promise<Frame[]> {
  await client.queue(DIRECT, "new");
  const sends: Frame[] = [];
  while (sends.at(-1)?.body !== "new") sends.push(await peer.next("send"));
  assert.deepEqual(sends.slice(0, -1).map(({ mid }) => mid), mids);
  return sends;
}

scenario("the messages that a restore has lost are sent again, in order and before new ones", async (stage) => {
  const first = await stage.live();
  const [kept, second, third] = [await confirm(stage, first, 11, 1), await confirm(stage, first, 12, 2), await confirm(stage, first, 13, 3)];
  keepOnly(stage, kept);
  const sends = await expectResent(stage, await restore(stage, first), [second, third]);
  assert.deepEqual(sends.map(({ body, after }) => [body, after]), [["m2", undefined], ["m3", second], ["new", third]]);
  await stage.client.expectFailed([]);
});

scenario("a message that was sent again survives a second restore", async (stage) => {
  const first = await stage.live();
  const mid = await confirm(stage, first, 11, 1);
  keepOnly(stage);
  const second = await restore(stage, first);
  second.say(stored(await second.next("send"), 1), posted(5, 1, "m1", { from: "alice", mid }));
  await second.expectAck(5);
  second.drop();
  await expectResent(stage, (await stage.server.accept()).snapshot({ ...RESTORED, ep: "k5" }), [mid]);
});

scenario("a lost message stays away if it was deleted, and fails if it was edited or has a timer", async (stage) => {
  const first = await stage.live();
  for (const cseq of [1, 2, 3]) await confirm(stage, first, 10 + cseq, cseq);
  const [edited, timed] = [await confirm(stage, first, 14, 4), await confirm(stage, first, 15, 5, { exp: Date.now() + 3_600_000 })];
  const plain = await confirm(stage, first, 16, 6);
  first.say({ ...CHANGE, u: 17, k: "clear", upto: 1 }, { ...CHANGE, u: 18, k: "del", cseq: 2 }, { ...CHANGE, u: 19, k: "hide", cseq: 3 });
  first.say({ ...CHANGE, u: 20, k: "edit", cseq: 4, body: "better" });
  await first.expectAck(20);
  keepOnly(stage);
  await expectResent(stage, await restore(stage, first), [plain]);
  await stage.client.expectFailed([edited, timed]);
});

scenario("a lost message stays away if its deletion had no answer", async (stage) => {
  const first = await stage.live();
  await confirm(stage, first, 11, 1);
  stage.client.command({ t: "del", conv: DIRECT, cseq: 1 }).catch(() => {});
  await first.next("del");
  stage.server.answers.del = (del) => refusal(del, "not_found");
  keepOnly(stage);
  await expectResent(stage, await restore(stage, first), []);
  await stage.client.expectFailed([]);
});

scenario("a lost reply is sent again only if its number still means the same message", async (stage) => {
  const first = await stage.live({ convs: [direct(message(1, "kept"), message(2, "lost"))] });
  const [intact, orphan] = [await confirm(stage, first, 11, 3, { re: 1 }), await confirm(stage, first, 12, 4, { re: 2 })];
  const history = [message(1, "kept"), message(2, "written after the restore", { ts: TS + 1 })];
  stage.server.answers.hist = ({ before }) => ({ t: "page", conv: DIRECT, msgs: history.slice(before - 2, before - 1), more: false });
  keepOnly(stage);
  const [again] = await expectResent(stage, await restore(stage, first), [intact]);
  assert.equal(again?.re, 1);
  await stage.client.expectFailed([orphan]);
});

scenario("a lost message fails if the removal of a member before it may be lost too", async (stage) => {
  const first = await stage.live();
  const before = await confirm(stage, first, 11, 1);
  first.say({ t: "ev", u: 12, k: "member", conv: DIRECT, user: "carol", op: "remove", by: "alice", ts: TS });
  const later = [await confirm(stage, first, 13, 2), await confirm(stage, first, 14, 3)];
  keepOnly(stage);
  await expectResent(stage, await restore(stage, first), [before]);
  await stage.client.expectFailed(later);
});

scenario("a lost message fails if the server refuses it", async (stage) => {
  const first = await stage.live();
  const mid = await confirm(stage, first, 11, 1);
  keepOnly(stage);
  const second = await restore(stage, first);
  second.say(refusal(await second.next("send"), "not_found"));
  await stage.client.expectFailed([mid]);
});

scenario("a client that was not running at the restore sends nothing again, and fails what is lost", async (stage) => {
  const first = await stage.live();
  const [kept, lost] = [await confirm(stage, first, 11, 1), await confirm(stage, first, 12, 2)];
  await stage.client.kill();
  keepOnly(stage, kept);
  await stage.open();
  await expectResent(stage, (await stage.server.accept()).snapshot(RESTORED), []);
  await stage.client.expectFailed([lost]);
});

scenario("a client that was in the background may have missed a deletion, so it fails what is lost", async (stage) => {
  const first = await stage.live();
  const lost = await confirm(stage, first, 11, 1);
  await stage.client.setBackground(true);
  await first.expectClosed();
  keepOnly(stage);
  await stage.client.setBackground(false);
  await expectResent(stage, (await stage.server.accept()).snapshot(RESTORED), []);
  await stage.client.expectFailed([lost]);
}, PHONE_CLIENTS);

scenario("a restart before the restore does not keep a message from being sent again", async (stage) => {
  const mid = await confirm(stage, await stage.live(), 11, 1);
  await stage.client.kill();
  await stage.open();
  const second = (await stage.server.accept()).resume(11);
  await stage.client.ready();
  keepOnly(stage);
  await expectResent(stage, await restore(stage, second), [mid]);
});

scenario("the recovery of lost messages continues after a crash in each of its steps", async (stage) => {
  const crash = async (): Promise<Peer> => {
    await stage.client.kill();
    await stage.open();
    const peer = await stage.server.accept();
    peer.say(welcome({ resumed: true, ep: "k4", head: 5 }), { t: "live", u: 5 });
    return peer;
  };
  const first = await stage.live();
  const mids = [await confirm(stage, first, 11, 1), await confirm(stage, first, 12, 2)];
  const checking = await restore(stage, first);
  assert.ok(isProbe(await checking.next("send")));
  checking.say({ t: "ev", u: 5, k: "hologram" });
  await checking.expectAck(5);
  keepOnly(stage);
  assert.equal((await (await crash()).next("send")).mid, mids[0]);
  await expectResent(stage, await crash(), mids);
});

scenario("a probe is repeated after a temporary error, and an erased message stays away", async (stage) => {
  const first = await stage.live();
  await confirm(stage, first, 11, 1);
  const second = await restore(stage, first);
  second.say(refusal(await second.next("send"), "unavailable"));
  second.say({ ...stored(await second.next("send"), 1), dup: true });
  await expectResent(stage, second, []);
  await stage.client.expectFailed([]);
});

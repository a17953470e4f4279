/** Changes keep their order, among each other and among messages: against a real server, whose refusals are made up. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type ChatClient, openClient } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { address, name, skip, token } from "./cluster.ts";
import { until } from "./until.ts";

/** A client whose first command of this kind is refused for now, without reaching the server. */
async function opened(t: TestContext, user: string, refused?: string): Promise<ChatClient> {
  class Refusing extends WebSocket {
    override send(text: string): void {
      const lines = text.split("\n").filter((line) => {
        const { t, id } = JSON.parse(line);
        if (!refused || t !== refused) return true;
        refused = undefined;
        const data = JSON.stringify({ t: "err", id, code: 503, name: "unavailable", temp: true, retry_ms: 300 });
        setTimeout(() => this.dispatchEvent(new MessageEvent("message", { data })));
        return false;
      });
      if (lines.length) super.send(lines.join("\n"));
    }
  }
  const urls = [`ws://${await address()}`];
  const chat = await openClient({ token: () => token(user), urls, store: memoryStore(), transport: "websocket", webSocket: Refusing });
  t.after(() => chat.close());
  await until(chat, "it is connected", () => chat.connection.state === "live");
  return chat;
}

test("who is removed gets nothing of what was written afterwards", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([opened(t, alice, "remove"), opened(t, bob)]);
  const group = await a.makeGroup("team", [bob]);
  const got: unknown[] = [];
  b.listen((change) => void (change.kind === "incoming" && got.push(change.message.body)));
  await Promise.all([a.removeMembers(group, [bob]), a.send(group, "secret"), a.addMembers(group, [bob]), a.send(group, "welcome")]);
  await until(b, "bob is welcomed", () => b.messages(group).at(-1)?.body === "welcome");
  assert.ok(!got.includes("secret"), `${got}`);
});

test("a timer counts for the messages after it, and for no other", { skip }, async (t) => {
  const [a, to] = [await opened(t, name("alice"), "timer"), `user:${name("bob")}`];
  await a.send(to, "first");
  // More than a connection has under way at once.
  const many = (body: string) => Array.from({ length: 50 }, () => a.send(to, body));
  await Promise.all([a.setTimer(to, 3_600_000), ...many("ends"), a.setTimer(to, 0), ...many("stays")]);
  await until(a, "all are sent", () => a.messages(to).at(-1)?.cseq === 101);
  assert.deepEqual(a.messages(to).filter(({ body, exp }) => (body === "ends") !== !!exp), []);
});

test("leaving waits for the changes before it", { skip }, async (t) => {
  const [alice, bob, carol] = [name("alice"), name("bob"), name("carol")];
  const [a, b] = await Promise.all([opened(t, alice, "remove"), opened(t, bob)]);
  const group = await a.makeGroup("team", [bob, carol]);
  await Promise.all([a.removeMembers(group, [carol]), a.leave(group)]);
  assert.deepEqual((await b.members(group)).map(({ user }) => user), [bob]);
});

test("of two edits the later one counts", { skip }, async (t) => {
  const [a, to] = [await opened(t, name("alice"), "edit"), `user:${name("bob")}`];
  await a.send(to, "first");
  await until(a, "it is sent", () => !!a.messages(to)[0]?.cseq);
  await Promise.all([a.edit(to, 1, "second"), a.edit(to, 1, "third")]);
  // Events come in their order.
  await a.react(to, 1, "👍", true);
  await until(a, "the reaction is there", () => !!a.messages(to)[0]?.reactions["👍"]);
  assert.equal(a.messages(to)[0]?.body, "third");
});

test("a large group has the timer that one has set, ahead of its state", { skip }, async (t) => {
  const a = await opened(t, name("alice"));
  const group = await a.makeGroup("crowd", Array.from({ length: 256 }, (_, number) => name(`u${number}`)));
  await a.setTimer(group, 60_000);
  assert.equal(a.conversation(group)?.timer?.ms, 60_000);
});

test("a reaction, a block and a timer whose answers were lost do not undo another device's later changes", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const other = await opened(t, alice);
  const { conv } = await other.sendAndWait(`user:${bob}`, "first");
  let reconnect: (() => void) | undefined;
  /** Loses the answer to the next change, by giving it an `id` that the client does not know. */
  class Lossy extends WebSocket {
    override send(text: string): void {
      const frame = JSON.parse(text);
      const isLost = ["react", "block", "timer"].includes(frame.t) && !reconnect;
      if (isLost) reconnect = () => this.close();
      super.send(isLost ? JSON.stringify({ ...frame, id: 2 ** 31 }) : text);
    }
  }
  const a = await openClient({ token: () => token(alice), urls: [`ws://${await address()}`], transport: "websocket", webSocket: Lossy });
  t.after(() => a.close());
  await until(a, "it has the chat", () => a.messages(conv).length === 1);
  const changes: [(chat: ChatClient, on: boolean) => Promise<void>, (chat: ChatClient) => unknown][] = [
    [(chat, on) => chat.react(conv, 1, "👍", on), (chat) => chat.messages(conv)[0]?.reactions["👍"]],
    [(chat, on) => chat.block(bob, on), (chat) => chat.conversation(conv)?.blocked],
    [(chat, on) => chat.setTimer(conv, on ? 60_000 : 0), (chat) => chat.conversation(conv)?.timer?.ms],
  ];
  for (const [change, isOn] of changes) {
    reconnect = undefined;
    const retried = change(a, true);
    await until(other, "it is made", () => !!isOn(other));
    await change(other, false);
    (reconnect as (() => void) | undefined)?.();
    await retried;
  }
  // Events come in their order.
  await a.send(conv, "last");
  for (const chat of [a, other]) await until(chat, "all has arrived", () => chat.messages(conv)[1]?.cseq === 2);
  assert.deepEqual([a, other].flatMap((chat) => changes.filter(([, isOn]) => isOn(chat))), []);
});

/** The built package under React Native's own polyfills, against a real cluster. */
import { network } from "./platform";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, jest, test } from "@jest/globals";
import { bodyFiles, type ChatClient, openClient } from "chatcells";
import { conversationOfPush, fileFromUri, keepRegistered, type Preview, sqliteStore } from "chatcells/react-native";
import { modelsOf } from "chatcells/ui";
import { AppState } from "react-native";
import { address, folder, name, open, token, until } from "./cluster";
import { openDatabase } from "./database";

afterEach(() => {
  network.isOffline = false;
  jest.restoreAllMocks();
});

const BYTES = Uint8Array.from({ length: 70_000 }, (_, at) => at % 256);

async function downloaded(chat: ChatClient, conv: string, id: string | undefined): Promise<Buffer> {
  return Buffer.from(await (await fetch((await chat.download(conv, id ?? "")).url)).arrayBuffer());
}

test("the globals are React Native's", () => {
  expect(() => new Blob([BYTES])).toThrow("not supported");
  expect(Reflect.set(new URL("http://example.org/"), "pathname", "/a")).toBe(false);
  expect([globalThis.crypto, navigator.product, "_socketId" in WebSocket.prototype || "_registerEvents" in WebSocket.prototype]).toEqual([undefined, "ReactNative", true]);
});

test.each(["websocket", "poll"] as const)("openClient sends, searches and uploads by %s", async (transport) => {
  const chat = await openClient({ urls: [`http://${await address()}`], token: await token(name("alice")), transport });
  try {
    const { conv, mid } = await chat.sendAndWait(`user:${name("bob")}`, "a needle");
    expect(mid).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
    const ending = new AbortController();
    expect((await chat.search({ conv, q: "needle", signal: ending.signal })).messages).toMatchObject([{ cseq: 1 }]);
    ending.abort();
    await expect(chat.search({ conv, q: "needle", signal: ending.signal })).rejects.toMatchObject({ name: "AbortError" });
    const { id } = await chat.upload(conv, BYTES.subarray(5), { name: "a.bin" });
    expect((await downloaded(chat, conv, id)).equals(BYTES.subarray(5))).toBe(true);
    const { body } = await chat.sendAndWait(conv, { files: [{ id: new Blob(["native"]), name: "b.txt" }] });
    expect(String(await downloaded(chat, conv, bodyFiles(body)[0]?.id))).toBe("native");
  } finally {
    await chat.close();
  }
});

test("messages and a file from a URI that were written offline go out after a restart", async () => {
  const [alice, bob] = [name("alice"), name("bob")];
  const conv = `user:${bob}`;
  jest.spyOn(console, "warn").mockImplementation(() => {});
  const first = await open(alice);
  await first.sendAndWait(conv, "online \u0000 😀");
  await until(first, "it is listed", () => first.messages(conv)[0]?.cseq === 1);
  await first.close();

  network.isOffline = true;
  const previews: Preview[] = [];
  const second = await open(alice, { onPreview: (preview) => previews.push(preview) });
  expect(previews).toMatchObject([{ user: alice, conversations: [{ with: bob, last: { body: { text: "online \u0000 😀" } } }] }]);
  expect(second.messages(conv)).toMatchObject([{ body: "online \u0000 😀" }]);
  const path = join(folder, "picked.bin");
  writeFileSync(path, BYTES);
  await expect(fileFromUri(`file://${path}`, "a.bin", 1000)).rejects.toThrow("size is 70000, but files.sizeMax is 1000");
  await expect(fileFromUri(`http://${await address()}/`, "a.bin")).rejects.toThrow("uri must start with");
  await second.send(conv, { files: [{ id: await fileFromUri(`file://${path}`, "a.bin"), name: "a.bin" }, { id: new Blob(["native"]), name: "b.txt" }] });
  expect(await second.cancel(conv, (await second.send(conv, "withdrawn")).mid ?? "")).toBe(true);
  await second.close({ timeoutMs: 0 });
  writeFileSync(path, "");

  network.isOffline = false;
  const third = await open(alice);
  await until(third, "the file is sent", () => third.messages(conv)[1]?.cseq === 2);
  expect(third.messages(conv)).toHaveLength(2);
  expect(String(await downloaded(third, conv, bodyFiles(third.messages(conv)[1]?.body)[1]?.id))).toBe("native");
  expect((await downloaded(third, conv, bodyFiles(third.messages(conv)[1]?.body)[0]?.id)).equals(BYTES)).toBe(true);
});

test("the drafts and names that release 0.3.0 stored are kept", async () => {
  const alice = name("alice");
  const store = await sqliteStore(openDatabase(":memory:"));
  const stored = { "draft/user:bob": "half", "draft/user:bob 7": "in a thread", profiles: [["bob", "Bob", null]] };
  await store.write(Object.entries(stored).map(([key, value]) => [`${alice}/0/a/${key}`, value]));
  const models = modelsOf(await open(alice, { store, user: alice }));
  expect([models.draft("user:bob").state.text, models.draft("user:bob", 7).state.text, models.names.state.nameOf("bob")]).toEqual(["half", "in a thread", "Bob"]);
});

test.each(["foreground", "network"])("the client connects at once when the %s is back", async (cause) => {
  network.isOffline = true;
  const [subscribe, remove] = [jest.spyOn(AppState, "addEventListener"), jest.fn()];
  subscribe.mockClear();
  let networkChanged = (): void => {};
  const watchNetwork = (changed: () => void): { remove(): void } => {
    networkChanged = changed;
    return { remove };
  };
  const listener = (): ((status: string) => void) => subscribe.mock.calls[0]?.[1] as (status: string) => void;
  const wake = (): void => (cause === "network" ? networkChanged() : listener()("active"));
  const chat = await open(name("alice"), { watchNetwork, transport: "websocket" });
  // Each failure doubles the pause. Without the wake-ups, this would take minutes.
  const pauseMs = (): number => (chat.connection.state === "waiting" ? chat.connection.retryAt - Date.now() : 0);
  for (let round = 0; round < 200 && pauseMs() < 20_000; round++) await sleep(50).then(() => pauseMs() < 20_000 && wake());
  expect(pauseMs()).toBeGreaterThan(15_000);
  network.isOffline = false;
  wake();
  await chat.ready({ timeoutMs: 10_000 });
  await chat.close();
  expect(remove).toHaveBeenCalledTimes(1);
});

test("a registered device in the background gets a push that names its conversation", async () => {
  const [alice, bob] = [name("alice"), name("bob")];
  const subscribe = jest.spyOn(AppState, "addEventListener");
  const phone = await open(alice);
  const changeState = subscribe.mock.lastCall?.[1];
  const register = jest.spyOn(phone, "registerDevice");
  const onError = jest.fn();
  keepRegistered(phone, { provider: "webhook", token: alice }, onError);
  await phone.ready();
  await register.mock.results[0]?.value;
  changeState?.("background");
  const { conv } = await (await open(bob)).sendAndWait(`user:${alice}`, "wake up");
  let push: unknown;
  for (const end = Date.now() + 30_000; !push && Date.now() < end; await sleep(200)) {
    push = ((await (await fetch(process.env.CHATCELLS_PUSHES ?? "")).json()) as { token: string }[]).find((one) => one.token === alice);
  }
  expect([conversationOfPush(push, alice), conversationOfPush(push, bob), onError.mock.calls]).toEqual([conv, undefined, []]);
  changeState?.("active");
  await until(phone, "the message has arrived", () => phone.messages(conv)[0]?.body === "wake up");
});

test("a sign-out leaves no byte of the user in the database file", async () => {
  const alice = name("alice");
  const chat = await open(alice);
  await chat.sendAndWait(`user:${name("bob")}`, "private words");
  const found = (): string[] => [alice, "private words"].filter((text) => readFileSync(join(folder, alice)).includes(text));
  expect(found()).toHaveLength(2);
  await chat.signOut();
  expect(found()).toEqual([]);
});

/** The message window, search, the people picker and the list, without a browser. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ChatList, defined, findTerms, History, MessageSearch, MessageWindow, PeoplePicker, translator } from "../ui/index.ts";
import { eventually, Rig } from "./ui-rig.ts";
import { Screen } from "./ui-screen.ts";

function fill(rig: Rig, count: number): Rig {
  for (let number = 1; number <= count; number++) rig.post("a", "ann", `No. ${number}`, number === count ? { re: 2 } : {});
  return rig;
}

test("a window opens at the first of 400 unread messages, and marks only its screen as read", async (t) => {
  const rig = fill(new Rig(t), 420);
  rig.read.set("a", 20);
  await rig.start();
  const screen = new Screen(rig, "a");
  await eventually(() => screen.draw().first === 21);
  assert.equal(rig.chat.conversation("a")?.read, 37);
});

test("a window pages both ways from a hit, and leaves what it has skipped unread", async (t) => {
  const rig = await fill(new Rig(t), 900).start();
  const screen = new Screen(rig, "a");
  assert.equal(await screen.window.jumpTo(500), true);
  for (const [by, isThere] of [[-10, (first: number) => first < 350], [10, (first: number) => first > 880]] as const) await eventually(() => isThere(screen.draw(by).first ?? 500));
  assert.deepEqual([rig.chat.conversation("a")?.read, screen.window.state.hasSkipped], [0, true]);
});

test("a reply quotes a message that is not loaded", async (t) => {
  const rig = fill(new Rig(t), 200);
  rig.read.set("a", 200);
  const { models } = await rig.start();
  const window = rig.show(new MessageWindow(models, new History(models, "a")));
  await eventually(() => window.state.rows.some((row) => row.kind === "message" && row.quoted?.body === "No. 2"));
});

test("a page with more than 256 notices is completed", async (t) => {
  const rig = await fill(new Rig(t), 3).start();
  const notices = Array.from({ length: 400 }, (_, index) => ({ k: "member", op: "add", user: `u${index}`, conv: "a", after: index < 200 ? 1 : 2, eseq: index + 1 }));
  rig.override = ({ t, before = 4 }) => (t === "hist" ? { t: "page", msgs: rig.groups.get("a")?.slice(0, before - 1), notices: notices.filter(({ after }) => after < before - 1).slice(-256) } : undefined);
  await rig.chat.loadConversation("a");
  assert.equal(rig.chat.notices("a").length, 400);
});

test("a search follows next, orders by time, and drops what is deleted", async (t) => {
  const rig = new Rig(t);
  const hits = [rig.post("a", "ann", "old hut", { ts: 1 }), rig.post("b", "ann", "new hut", { ts: 3 }), rig.post("a", "ann", "HÜT", { ts: 2 })];
  await rig.start();
  rig.override = ({ t, cursor = "0" }) => (t === "search" ? { t: "found", msgs: [hits[Number(cursor)]], next: Number(cursor) < 2 ? String(Number(cursor) + 1) : null } : undefined);
  const search = rig.show(new MessageSearch(rig.models, "hut"));
  const texts = () => search.state.results.map(({ message }) => message.body);
  await eventually(() => !search.state.isSearching);
  assert.deepEqual([texts(), search.state.hasMore], [["new hut", "HÜT", "old hut"], false]);
  rig.event({ k: "del", conv: "b", cseq: 1, rev: 1 });
  await eventually(() => texts().length === 2);
});

test("a match is found by the server's folding", () => {
  const found = [["MAÇÃ", "maca"], ["İstanbul", "istanbul"], ["ısparta", "ISPARTA"], ["don’t", "don´t"], ["Łódź", "lodz"], ["ｶﾞｲﾄﾞ", "がいど"], ["in\u200bvis\u00adible", "invisible"], ["two\n  words", "two words"], ["שָׁלוֹם", "שלום"]];
  for (const [text = "", query = ""] of found) assert.deepEqual(findTerms(text, [query]), [[0, text.length]], text);
  for (const [text = "", query = ""] of [["がき", "かき"], ["한글", "하"], ["किताब", "कताब"]]) assert.deepEqual(findTerms(text, [query]), [], text);
});

test("the picker takes a name only if it means one person", async (t) => {
  const { models } = await new Rig(t).start();
  await Promise.all(["m1", "m2", "ann"].map((user) => models.names.profiles.load(user)));
  const picker = new PeoplePicker(models);
  picker.setQuery("Mia");
  assert.throws(() => picker.take(), { message: "Choose a person from the list, or clear the field." });
  picker.setQuery("ann");
  assert.deepEqual(picker.take(), ["ann"]);
});

test("the list loads page after page, and counts an archived mention that no page has reached", async (t) => {
  const rig = new Rig(t);
  const group = (conv: string, more = {}) => ({ conv, kind: "group", name: conv, head: 1, read: 1, ...more });
  rig.server.snapshot = { convs: [], next: "0" };
  rig.override = ({ t, cursor, archived }) => {
    if (t !== "convs") return undefined;
    if (archived) return { t: "convs", convs: [group("old", { archived: true, read: 0, unread: 1, mentions: 1 })], next: null };
    return { t: "convs", convs: [group(`g${cursor}`)], next: cursor === "2" ? null : String(Number(cursor) + 1) };
  };
  await rig.start();
  const list = rig.show(new ChatList(rig.models));
  await eventually(() => list.state.archivedMentions === 1);
  await eventually(() => list.loadMore() ?? list.state.isComplete);
  assert.deepEqual([list.state.chats.length, defined(list.state.archived[0]).id], [3, "old"]);
});

test("a translation can choose a plural form, and a value is never read as a template", () => {
  const t = translator({ "{count} files": ({ count }) => (count === 2 ? "zwei Dateien" : "{count} Dateien") });
  assert.deepEqual([t("{count} files", { count: 2 }), t("{count} files", { count: 5 }), t("{a} {b}", { a: "{b}", b: 1 }), t("constructor")], ["zwei Dateien", "5 Dateien", "{b} 1", "constructor"]);
});

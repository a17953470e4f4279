/** Drafts, albums and waiting changes, without a browser. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ChangeOutcome, causeOf, defined, describeFileFailure, describeUnsent, fileName, forAlbum, type OutgoingFile, QUEUED, textOfChange } from "../ui/index.ts";
import { eventually, Rig, refusal } from "./ui-rig.ts";

const MIA = { user: "m2", name: "Mia" };

function photo(name: string): OutgoingFile {
  return { id: new File([name], name), name, size: name.length, thumb: new Blob(["small"]) };
}

function bodies(rig: Rig): unknown[] {
  return defined(rig.groups.get("a")).map(({ body }) => body);
}

test("a reply, a mention and a file survive a restart, in their own chat and thread", async (t) => {
  const rig = new Rig(t);
  rig.post("a", "ann", "Question");
  await rig.start();
  const draft = rig.models.draft("a", 1);
  draft.setText("Hi @Mi");
  draft.mention(MIA, 6);
  draft.attach([photo("lake.jpg")]);
  rig.models.draft("a").reply(1);
  await eventually(() => !rig.models.isPreparingFiles);
  await rig.setOnline(false);
  await rig.start();
  const [thread, chat, other] = [rig.models.draft("a", 1), rig.models.draft("a"), rig.models.draft("b")].map((model) => rig.show(model));
  assert.deepEqual([chat?.state.mode, chat?.state.text, other?.state.mode], ["reply", "", "new"]);
  await thread?.send();
  const { body, re } = defined(rig.chat.messages("a").at(-1)) as { body: { text: string; mentions: string[]; files: { id: string }[] }; re: number };
  assert.deepEqual([body.text, body.mentions, re, await rig.chat.pendingFile(defined(body.files[0]).id)?.text()], ["Hi @Mia", ["m2"], 1, "lake.jpg"]);
});

test("of two namesakes, deleting the first mention leaves the second", async (t) => {
  const rig = await new Rig(t).start();
  const draft = rig.show(rig.models.draft("a"));
  draft.mention(MIA, draft.mention({ user: "m1", name: "Mia" }, 0));
  draft.setText("@Mia ", 0);
  await draft.send();
  await rig.chat.flush();
  assert.deepEqual(bodies(rig), [{ text: "@Mia", mentions: ["m2"] }]);
});

test("an edit keeps the mention of a renamed user, shows at once, and leaves what is typed next", async (t) => {
  const rig = new Rig(t);
  rig.post("a", "alice", { text: "Hello @Maria", mentions: ["m2"] });
  await rig.start();
  await rig.setOnline(false);
  const draft = rig.show(rig.models.draft("a"));
  draft.edit(defined(rig.chat.messages("a")[0]));
  draft.setText("Bye, @Maria");
  const sending = draft.send();
  draft.setText("next");
  await sending;
  const shown = rig.models.changes.message("a", defined(rig.chat.messages("a")[0]));
  assert.deepEqual([shown.body, shown.waiting?.length, draft.state.text], [{ text: "Bye, @Maria", mentions: ["m2"] }, 1, "next"]);
  draft.edit(shown);
  draft.setText("Bye");
  await draft.send();
  assert.equal(rig.chat.pendingChanges()[1]?.command["body"], "Bye");
});

test("waiting changes show at once, and those that are taken back never reach the server", async (t) => {
  const rig = new Rig(t);
  rig.post("a", "alice", "one");
  const { chat, models } = await rig.start();
  await rig.setOnline(false);
  await Promise.all([chat.react("a", 1, "👍", true, QUEUED), chat.mute("a", 99, QUEUED), chat.delete("a", 1, QUEUED)]);
  const shown = () => models.changes.conversation(defined(chat.conversation("a")));
  assert.deepEqual([shown().mutedUntil, shown().last?.deleted], [99, true]);
  assert.equal(await models.changes.takeBack(defined(chat.pendingChanges()[2])), true);
  assert.deepEqual([shown().last?.reactions, shown().last?.body], [{ "👍": ["alice"] }, "one"]);
  await rig.setOnline(true);
  await chat.flush();
  assert.deepEqual([rig.commands("react").length, rig.commands("del").length, models.changes.state.failed], [1, 0, []]);
});

test("a refused edit keeps its text over a restart, and can be retried", async (t) => {
  const rig = new Rig(t);
  rig.post("a", "alice", "one");
  await rig.start();
  rig.override = ({ t }) => (t === "edit" ? refusal(403, "denied", "the conversation is frozen") : undefined);
  await rig.chat.edit("a", 1, "two", QUEUED);
  await eventually(() => rig.models.changes.state.failed.length);
  await rig.start();
  const failed = defined(rig.models.changes.state.failed[0]);
  assert.deepEqual([textOfChange(failed), causeOf(failed.error)], ["two", "This chat is frozen."]);
  rig.override = () => undefined;
  await rig.models.changes.retry(failed);
  await rig.chat.flush();
  assert.deepEqual([bodies(rig), rig.models.changes.state.failed], [["two"], []]);
});

test("a group that is created twice during an outage exists once, and reports who was left out", async (t) => {
  const rig = await new Rig(t).start();
  const outcomes: ChangeOutcome[] = [];
  rig.models.changes.onOutcome((outcome) => outcomes.push(outcome));
  rig.override = ({ t }) => (t === "mk" ? { t: "ok", conv: "a" } : undefined);
  await rig.setOnline(false);
  for (const users of [["ann", "eve"], ["eve", "ann"]]) assert.equal(await rig.models.changes.createGroup("Crew", users), undefined);
  assert.deepEqual(outcomes, []);
  await rig.setOnline(true);
  await eventually(() => outcomes.length === 2);
  assert.deepEqual([rig.commands("mk").length, outcomes[1]], [1, { kind: "left-out", conv: "a", users: ["eve"] }]);
});

test("cancelling either message of six photos cancels both, and returns the caption", async (t) => {
  const rig = await new Rig(t).start();
  await rig.setOnline(false);
  const draft = rig.show(rig.models.draft("a"));
  for (const part of [0, 1]) {
    draft.setText("Album");
    draft.attach([..."123456"].map(photo));
    await draft.send();
    assert.equal(await draft.unsend(defined(rig.chat.messages("a")[part])), true);
    assert.deepEqual([rig.chat.messages("a"), draft.state.text], [[], "Album"]);
  }
});

test("if the first message of an album fails, so does the second, and both are discarded together", async (t) => {
  const rig = await new Rig(t).start();
  rig.override = ({ t }) => (t === "upload" ? refusal(403, "denied", "the conversation is frozen") : undefined);
  const draft = rig.models.draft("a");
  draft.attach([..."123456"].map(photo));
  await draft.send();
  await eventually(() => rig.chat.failed().length === 2);
  assert.equal(rig.commands("upload").length, 1);
  await forAlbum(rig.chat, "a", defined(rig.chat.messages("a")[1]), "discard");
  assert.deepEqual(rig.chat.failed(), []);
});

test("a file over the cluster's limit is refused when it is chosen, also offline, and its draft stays", async (t) => {
  const rig = await new Rig(t).start();
  rig.override = ({ t, size }) => (t === "upload" ? refusal(413, "too_large", `size is ${size}, but files.sizeMax is ${26 << 20} bytes`) : undefined);
  const draft = rig.show(rig.models.draft("a"));
  for (const isOnline of [true, false]) {
    await rig.setOnline(isOnline);
    draft.setText("Look");
    draft.attach([{ id: new Blob([new Uint8Array(30 << 20)]), name: "trip.mov" }]);
    await assert.rejects(draft.send(), { message: "Remove the file that cannot be sent." });
    const file = defined(draft.state.files[0]);
    assert.deepEqual([describeFileFailure(file), draft.state.text], ["Not sent: The video is 30 MB; the limit is 26 MB.", "Look"]);
    draft.remove(file);
  }
});

test("a developer's text never reaches a user, and a long name keeps its extension", () => {
  const causes = [{ code: 400, message: "`limit` must be at least 1" }, new TypeError("x is not a function"), { code: 403, message: "permissions.createGroups is off" }];
  assert.deepEqual(causes.map((error) => causeOf(error)), ["Something went wrong.", "Something went wrong.", "You are not allowed to do this."]);
  assert.equal(describeUnsent("the message named by `after` has not been stored yet"), "Not sent");
  assert.match(fileName(`${"a".repeat(300)}.pdf`), /^a{246}…aaaa\.pdf$/);
});

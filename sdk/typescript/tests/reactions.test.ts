/** An emoji with and without U+FE0F is one reaction. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hasReacted } from "../client/index.ts";
import { Bench, BOB, event, message } from "./bench.ts";

const [PLAIN, STYLED] = ["\u2764", "\u2764\uFE0F"];

for (const [stored, other] of [[PLAIN, STYLED], [STYLED, PLAIN]] as const) {
  test(`a reaction keeps the spelling ${encodeURIComponent(stored)}, and the other spelling removes it`, () => {
    const bench = new Bench();
    bench.live([message(1, "bob", "Hello", { reacts: { [stored]: ["bob"] } })]);
    const reactions = () => bench.state.view.messages(BOB)[0]?.reactions ?? {};
    const react = (u: number, user: string, on: boolean) => bench.say(event(u, "react", { cseq: 1, user, key: other, on }));
    react(11, "alice", true);
    react(12, "bob", true);
    assert.deepEqual(reactions(), { [stored]: ["bob", "alice"] });
    assert.equal(hasReacted({ reactions: reactions() }, "alice", other), true);
    react(13, "alice", false);
    react(14, "bob", false);
    assert.deepEqual(reactions(), {});
  });
}

test("a removal covers both spellings of an older message, and no other emoji", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "Hello", { reacts: { [PLAIN]: ["alice"], [STYLED]: ["bob", "alice"], "👍": ["alice"] } })]);
  bench.say(event(11, "react", { cseq: 1, user: "alice", key: PLAIN, on: false }));
  assert.deepEqual(bench.state.view.messages(BOB)[0]?.reactions, { [STYLED]: ["bob"], "👍": ["alice"] });
});

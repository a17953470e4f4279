/** While two people chat, a leader is killed and people move to another cell: nobody misses a word. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { as, field, message, open, texts } from "./browser.ts";
import { locate, move, name, otherThan, skip } from "../../../sdk/typescript/tests/cluster.ts";

const MESSAGES = 60;

/** Has an end of its own: the time follows at once, and "alice 6" at 00:48 would contain "alice 60". */
const text = (who: string, at: number) => `${who} ${at} of ${MESSAGES}`;

/** Kills the leader of the cell in which `user` lives. Another one takes over, and `up` starts the killed one again. */
async function killLeader(user: string): Promise<void> {
  const { leader, replicas } = (await locate(user)).home;
  process.kill(replicas.find((replica) => replica.name === leader)!.pid, "SIGKILL");
}

/** Moves an eighth of all people to the other cell, `user` among them. */
async function moveAway(user: string): Promise<void> {
  const { key, home } = await locate(user);
  const [to, eighth] = [await otherThan(home), key >> 61n];
  await move(eighth << 61n, (eighth + 1n) << 61n, to);
  assert.equal((await locate(user)).home.name, to.name);
}

test("every message comes exactly once and in order, whatever happens to the servers", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const { replicas } = (await locate(alice)).home;
  // Each at a replica of its own: one of three is about to die.
  const pages = await Promise.all([
    open(t, as(alice, bob), { at: replicas[0]!.client, isCutOff: true }),
    open(t, as(bob, alice), { at: replicas[1]!.client, isCutOff: true }),
  ]);
  const talk = async (page: Page, who: string) => {
    await field(page).focus();
    for (let at = 1; at <= MESSAGES; at++) {
      await page.keyboard.insertText(text(who, at));
      await page.keyboard.press("Enter");
    }
  };
  const faults = async () => {
    await pages[1]!.getByText(text("alice", 10)).first().waitFor();
    await killLeader(alice);
    await pages[1]!.getByText(text("alice", 30)).first().waitFor();
    await moveAway(alice);
  };
  await Promise.all([talk(pages[0]!, "alice"), talk(pages[1]!, "bob"), faults()]);

  const [first, second] = await Promise.all(
    pages.map(async (page) => {
      for (const who of ["alice", "bob"]) await message(page, text(who, MESSAGES)).waitFor();
      await page.locator(".icon-sending").first().waitFor({ state: "detached" });
      return texts(page);
    }),
  );
  assert.deepEqual(first, second, "both see the same");
  const numbered = (who: string) => Array.from({ length: MESSAGES }, (_, at) => text(who, at + 1));
  for (const who of ["alice", "bob"]) assert.deepEqual(first!.filter((said) => said.startsWith(who)), numbered(who));
});

/** The example of the documentation does what it says. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { openClient } from "../client/index.ts";
import { address, name, skip, token } from "./cluster.ts";
import { until } from "./until.ts";

test("the bot says back what people say to it", { skip, timeout: 60_000 }, async (t) => {
  const [alice, echo] = [name("alice"), name("echo")];
  const url = `ws://${await address()}`;
  const chat = await openClient({ urls: [url], token: () => token(alice) });
  t.after(() => chat.close());
  const messages = () => chat.messages(`user:${echo}`);
  await chat.send(`user:${echo}`, "Nothing to answer");
  await until(chat, "it is sent", () => !!messages()[0]?.cseq);
  await chat.delete(`user:${echo}`, 1);
  // Messages that end by themselves must not keep it running.
  await chat.setTimer(`user:${echo}`, 3_600_000);
  const bot = spawn(process.execPath, [fileURLToPath(new URL("bot.mjs", import.meta.url)), url, await token(echo)], { stdio: "inherit" });
  const ended = new Promise((resolve) => bot.once("exit", resolve));
  t.after(() => bot.kill("SIGKILL"));
  try {
    await chat.send(`user:${echo}`, "Is anybody there?");
    await until(chat, "an answer", () => messages().length === 3);
    assert.deepEqual([messages()[2]?.from, messages()[2]?.body, messages()[2]?.re], [echo, "Is anybody there?", 2]);
    // Questions come while its answers are on their way, and an answer makes all before it read.
    for (let n = 0; n < 40; n++) await chat.send(`user:${echo}`, `${n}`);
    await until(chat, "all answers", () => messages().filter(({ re }) => re).length === 41);
  } finally {
    bot.kill();
  }
  assert.equal(await ended, 0, "it ends when it is asked to");
});

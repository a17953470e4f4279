/** The example of the documentation does what it says. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { open } from "../client/index.ts";
import { address, name, skip, token } from "./cluster.ts";
import { until } from "./until.ts";

test("the bot says back what people say to it", { skip }, async () => {
  const [alice, echo] = [name("alice"), name("echo")];
  const url = `ws://${await address()}`;
  const bot = spawn(process.execPath, [fileURLToPath(new URL("bot.mjs", import.meta.url)), url, await token(echo)], { stdio: "inherit" });
  const ended = new Promise((resolve) => bot.once("exit", resolve));
  const chat = await open({ urls: [url], token: () => token(alice) });
  try {
    await chat.send(`user:${echo}`, "Is anybody there?");
    const messages = () => chat.messages(`user:${echo}`);
    await until(chat, "an answer", () => messages().length === 2);
    assert.deepEqual([messages()[1]?.from, messages()[1]?.body, messages()[1]?.re], [echo, "Is anybody there?", 1]);
    // Questions come while its answers are on their way, and an answer makes all before it read.
    for (let n = 0; n < 40; n++) await chat.send(`user:${echo}`, `${n}`);
    await until(chat, "all answers", () => messages().filter(({ re }) => re).length === 41);
  } finally {
    await chat.close();
    bot.kill();
  }
  assert.equal(await ended, 0, "it ends when it is asked to");
});

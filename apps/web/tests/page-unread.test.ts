/** What the page counts as unread. */
import { test } from "node:test";
import type { WebSocketRoute } from "playwright-core";
import { as, open } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

/** The shortest that a server takes. */
const TIMER_MS = 5_000;

test("what has ended unseen is not unread, however much it was", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const bot = await connect(t, bob);
  const conv = `user:${alice}`;
  await bot.send(conv, "stays");
  await until(bot, "it is sent", () => bot.conversation(conv)?.head === 1);
  await bot.setTimer(conv, TIMER_MS);
  // More than a device gets of a conversation that it does not know.
  await Promise.all(Array.from({ length: 20 }, () => bot.send(conv, "goes")));
  await until(bot, "all are sent", () => bot.conversation(conv)?.head === 21);
  await until(bot, "all have ended", () => bot.messages(conv).length === 1);
  const page = await open(t, as(alice));
  await page.getByRole("link", { name: bob }).getByText(/^1 unread/).waitFor();
});

test("in a large group one begins to read at the first new message, and the rest stays unread", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const bot = await connect(t, bob);
  const conv = await bot.makeGroup("crowd", [alice]);
  await bot.addMembers(conv, Array.from({ length: 256 }, (_, number) => `${bob}-${number}`));
  await bot.send(conv, "seen");
  const page = await open(t, as(alice));
  await page.getByRole("link", { name: "crowd" }).click();
  await page.getByRole("list", { name: "Messages" }).getByText("seen").waitFor();
  await page.getByRole("link", { name: "crowd" }).getByText(/unread/).waitFor({ state: "detached" });
  const url = page.url();
  await page.goto("about:blank");
  await Promise.all(Array.from({ length: 80 }, (_, number) => bot.send(conv, `new ${number}`)));
  await until(bot, "all are sent", () => bot.conversation(conv)?.head === 81);
  const other = await connect(t, alice);
  await until(other, "her home has all", () => other.conversation(conv)?.head === 81);
  await page.goto(url);
  await page.getByText("New messages").waitFor();
  await page.getByRole("link", { name: "crowd" }).getByText(/^\d+ unread/).waitFor();
});

for (const cause of ["a head that is far ahead", "a snapshot"]) {
  test(`who reads in a large group keeps their place after ${cause}`, { skip }, async (t) => {
    const [alice, bob] = [name("alice"), name("bob")];
    const bot = await connect(t, bob);
    const conv = await bot.makeGroup("crowd", [alice]);
    // Each is an event: the first head is further from the last message than the client catches up.
    for (const part of "abc") await bot.addMembers(conv, Array.from({ length: 256 }, (_, number) => `${bob}-${part}${number}`));
    await Promise.all(Array.from({ length: 200 }, (_, number) => bot.send(conv, `new ${number}.`)));
    const other = await connect(t, alice);
    await until(other, "her home has all", () => other.conversation(conv)?.head === 200);
    let socket!: WebSocketRoute;
    const neverResume = (near: WebSocketRoute) => {
      const far = (socket = near).connectToServer();
      near.onMessage((frames) => far.send(String(frames).replace('"resume":', '"unknown":')));
    };
    const page = await open(t, as(alice), { prepare: (context) => context.routeWebSocket(/\/v1\/ws/, neverResume) });
    const [link, messages] = [page.getByRole("link", { name: "crowd" }), page.getByRole("list", { name: "Messages" })];
    await link.click();
    await page.getByText("New messages").waitFor();
    await messages.getByText("new 1.").waitFor();

    if (cause === "a snapshot") await socket.close({ code: 1001 });
    await bot.send(conv, "one more");
    await link.getByText("one more").waitFor();
    await messages.getByText("new 1.").waitFor();
    await page.getByRole("button", { name: /Jump to newest message.*1\d\d/ }).waitFor();
  });
}

/** Mentions, emoji, the profile editor and the lines about a group's changes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defined } from "chatcells/ui";
import { as, field, message, open, write } from "./browser.ts";
import { backend, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { actByKeys, activate, arrowTo, checkScreen, DESKTOP, tabTo, WIDTHS } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

for (const [width, options] of WIDTHS) {
  test(`${width}: a member is mentioned, emoji are picked, and the group's changes are listed`, { skip }, async (t) => {
    const [server, alice, bob, bea, ben] = [await backend(), name("alice"), name("bob"), name("bea"), name("ben")];
    for (const [user, name] of [[bob, "Bob Builder"], [bea, "<b>Bea</b> Brown"], [ben, "Ben"]] as const) await server.setProfile(user, { name });
    const b = await connect(t, bob);
    const conv = await b.makeGroup("Team", [alice, bea]);
    await b.sendAndWait(conv, { text: `Ask @${alice}`, mentions: [alice], order: 4711 });
    const page = await open(t, `${as(alice)}#in=${conv}`, options);
    await page.locator(".message.mentioned .mention").getByText(`@${alice}`).waitFor();
    assert.equal(await page.getByText("4711").count(), 0);
    await b.addMembers(conv, [ben]);
    await b.rename(conv, "<i>Crew</i>");
    await page.getByText("Bob Builder added Ben").waitFor();
    await page.getByText("Bob Builder renamed the group to “<i>Crew</i>”").waitFor();

    await tabTo(field(page));
    await page.keyboard.type("me@b");
    assert.equal(await page.getByRole("listbox").isVisible(), false);
    await page.keyboard.type(" @b");
    await page.getByRole("option", { name: "<b>Bea</b> Brown" }).waitFor();
    await checkScreen(page, "mentions");
    await page.keyboard.press("Escape");
    await page.getByRole("listbox").waitFor({ state: "hidden" });
    await page.keyboard.type(" @bui");
    await page.keyboard.press("Enter");
    await activate(page.getByRole("button", { name: "Insert emoji" }));
    await checkScreen(page, "emoji");
    await tabTo(page.getByRole("textbox", { name: "Search emoji" }));
    await page.keyboard.type("rocket");
    await page.keyboard.press("Enter");
    await page.keyboard.press("Enter");
    await until(b, "it arrives", () => b.messages(conv).length === 2);
    assert.deepEqual(defined(b.messages(conv)[1]).body, { text: "me@b @b @Bob Builder 🚀", mentions: [bob] });

    await actByKeys(message(page, "Ask"), "More reactions");
    await tabTo(page.getByRole("group", { name: "Recent" }).getByRole("button", { name: "rocket" }));
    for (const key of ["ArrowDown", "ArrowRight", "Enter"]) await page.keyboard.press(key);
    await until(b, "the reaction arrives", () => defined(b.messages(conv)[0]).reactions["😃"] !== undefined);
    await page.reload();
    await page.getByText("Bob Builder added Ben").waitFor();
    await checkScreen(page, "group");
  });

  test(`${width}: the profile editor changes the name, and keeps the backend's data`, { skip }, async (t) => {
    const [server, alice] = [await backend(), name("alice")];
    await server.setProfile(alice, { name: "Al", data: { plan: "gold" } });
    const page = await open(t, as(alice), options);
    await page.getByRole("heading", { name: "Al", exact: true }).waitFor();
    await activate(page.getByRole("button", { name: "More" }));
    await arrowTo(page.getByRole("menuitem", { name: "Edit profile" }));
    await tabTo(page.getByLabel("Display name"));
    await page.keyboard.type("Alice <Liddell>");
    await checkScreen(page, "profile");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "Alice <Liddell>" }).waitFor();
    assert.deepEqual(await server.getProfile(alice), { user: alice, rev: 2, name: "Alice <Liddell>", data: { plan: "gold" } });
  });
}

test("a user who signs in with a token has no profile editor", { skip }, async (t) => {
  const [server, alice] = [await backend(), name("alice")];
  const page = await open(t, `/#token=${(await server.createToken(alice)).tok}`);
  await page.getByText("No chats yet").waitFor();
  await page.getByRole("button", { name: "More" }).click();
  await page.getByRole("menu").waitFor();
  assert.equal(await page.getByRole("menuitem", { name: "Edit profile" }).count(), 0);
});

test("a message that was refused after the user's removal can be read and discarded", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await connect(t, bob);
  const conv = await b.makeGroup("Team", [alice]);
  const page = await open(t, `${as(alice)}#in=${conv}`, {
    ...DESKTOP,
    prepare: (context) =>
      context.routeWebSocket(/\/v1\/ws/, (near) => {
        const far = near.connectToServer();
        near.onMessage(async (frames) => {
          if (String(frames).includes("Too late")) await b.removeMembers(conv, [alice]);
          far.send(frames);
        });
      }),
  });
  await page.getByRole("heading", { name: "Team" }).waitFor();
  await write(page, "Too late");
  await activate(page.getByRole("button", { name: "1 message was not sent" }));
  await page.getByRole("dialog").getByText("Too late").waitFor();
  await checkScreen(page, "unsent");
  await activate(page.getByRole("button", { name: "Discard all" }));
  await page.getByRole("button", { name: "1 message was not sent" }).waitFor({ state: "hidden" });
});

/** The hooks for rooms, signals and slow mode, in a real browser and in React's strict mode. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import type { Route } from "playwright-core";
import { open } from "../../../apps/web/tests/browser.ts";
import { address, backend, name, site, skip, token } from "./cluster.ts";
import { connect } from "./connect.ts";
import { until } from "./until.ts";

// Tests run from `node_modules/.cache/tests-…`.
const APP = fileURLToPath(new URL("../../../sdk/typescript/tests/room-app.tsx", import.meta.url));
const HTML = '<!doctype html><link rel="icon" href="data:,"><body><script type="module" src="/main.js"></script>';

test("a component views a room, joins it, signals and waits in slow mode", { skip }, async (t) => {
  const [a, b] = [name("alice"), name("bob")];
  const [bob, server, { outputFiles }] = await Promise.all([connect(t, b), backend(), build({ entryPoints: [APP], bundle: true, format: "esm", write: false })]);
  const { conv } = await server.createGroup({ name: "Lobby", owner: b, users: [], rules: { join: "open", history: "all", slow_ms: 600_000 } });
  const serve = (route: Route) => route.fulfill(route.request().url().endsWith("/main.js") ? { contentType: "text/javascript", body: outputFiles[0]?.text ?? "" } : { contentType: "text/html", body: HTML });
  const path = `/#server=http://${await address()}&token=${await token(a)}&conv=${conv}`;
  const page = await open(t, path, { at: site, prepare: (context) => context.route(`http://${site}/**`, serve) });
  await page.getByRole("heading", { name: "Lobby is live" }).waitFor();
  const stream = await server.openStream({ from: b, to: { conv } });
  await stream.write("Word by");
  await page.getByText("Word by…").waitFor();
  await stream.finish("Word by word");
  await page.getByText("Word by word", { exact: true }).waitFor();
  await server.sendSignal(conv, b, "applause");
  await page.getByText(`${b}: applause`).waitFor();

  const signals: unknown[] = [];
  bob.listen((update) => update.kind === "signal" && update.from === a && signals.push(update.data));
  await page.getByRole("button", { name: "Join" }).click();
  await page.getByRole("button", { name: "Wave" }).click();
  await until(bob, "the signal", () => signals.length > 0);
  assert.deepEqual(signals, ["wave"]);
  await page.getByRole("button", { name: "Send" }).dblclick();
  await page.getByText("Delayed: slow_down").waitFor();
  await server.updateConversation(conv, { rules: { slow_ms: 0 } });
  await page.getByText("Hello").nth(1).waitFor();
  await server.removeMembers(conv, [a]);
  await page.getByRole("heading", { name: "Lobby is ended" }).waitFor();
});

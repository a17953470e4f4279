/** The page outlives the replica that served it. This test has a cluster of its own, because it removes a cell. */
import { execFile } from "node:child_process";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { defined } from "chatcells/ui";
import { as, message, open, reached, write } from "./browser.ts";
import { skip } from "../../../sdk/typescript/tests/cluster.ts";
import { startCluster } from "../../../sdk/typescript/tests/local-cluster.mjs";
import { photo } from "./photo.ts";

const { CHATCTL: chatctl = "" } = process.env;

test("after a scale-in, the page continues on a remaining cell, also after a reload", { skip }, async (t) => {
  const cluster = await startCluster(chatctl, "{ cells: 2, replicas: 1 }");
  const ctl = async (...args: string[]) => (await promisify(execFile)(chatctl, [...args, "--data", cluster.data])).stdout;
  try {
    const { cells } = JSON.parse(await ctl("status", "-o", "json")) as { cells: { replicas: { client: string }[] }[] };
    const at = defined(defined(cells[1]).replicas[0]).client;
    const page = await open(t, as("alice", "bob"), { at, isCutOff: true });
    await write(page, "Before");
    await reached(page, "Sent");
    await page.evaluate(() => navigator.serviceWorker.ready);

    await ctl("scale", "1");
    while (await fetch(`http://${at}/icon.svg`).then(() => true, () => false)) await sleep(100);
    await write(page, "After");
    await message(page, "After").getByText("Sent", { exact: true }).waitFor({ state: "attached" });

    await page.reload();
    await page.locator("input[type=file]").setInputFiles(await photo(page, "lake.jpg", 300, 200));
    await write(page, "Reloaded");
    await message(page, "Reloaded").getByText("Sent", { exact: true }).waitFor({ state: "attached" });
    await page.locator(".photo.loaded").waitFor();
    await page.close();
  } finally {
    await cluster.stop();
  }
});

/**
 * How quickly the page is there, and how it bears a long conversation. Machines that run tests are busy, so what counts is the processor time of the
 * page and how much of it there is; the times that a clock shows are for `docs/reference/performance.md`, on a quiet machine and with MESSAGES=10000.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { as, field, message, open } from "./browser.ts";
import { address, name, skip, token } from "../../../sdk/typescript/tests/cluster.ts";

const MESSAGES = Number(process.env["MESSAGES"] ?? 1_000);
/** As many as a server takes from one connection. */
const IN_FLIGHT = 64;
/** Twice of what people notice: processors that others use as well take longer for the same. */
const TASK_CPU_MAX_MS = 100;
const OPENING_CPU_MAX_MS = 1_000;
/** Messages in the document, and what stands between them. */
const ROWS_MAX = 150;

/** `from` writes all of them to `to`, at the pace of the servers. */
async function fill(from: string, to: string): Promise<void> {
  const [server, tok] = await Promise.all([address(), token(from)]);
  const socket = new WebSocket(`ws://${server}/v1/ws`, "chat.v1.json");
  let sent = 0;
  let answered = 0;
  const say = (frame: object) => socket.send(JSON.stringify(frame));
  const next = () => say({ t: "send", id: ++sent, to: { user: to }, mid: randomUUID(), body: `No. ${sent} ${"words ".repeat((sent * 7) % 40)}` });
  await new Promise<void>((resolve, reject) => {
    socket.onopen = () => say({ t: "hello", v: 1, dev: "filler", tok });
    socket.onclose = ({ code }) => reject(new Error(`closed with ${code}`));
    socket.onmessage = ({ data }) => {
      for (const line of String(data).trim().split("\n")) {
        const { t } = JSON.parse(line);
        if (t === "err") reject(new Error(line));
        if (t === "live") for (let at = 0; at < IN_FLIGHT; at++) next();
        if (t === "ok" && ++answered === MESSAGES) resolve();
        if (t === "ok" && sent < MESSAGES) next();
      }
    };
  });
  socket.close();
}

interface TraceEvent {
  readonly name: string;
  readonly ph: string;
  readonly pid: number;
  readonly tid: number;
  readonly dur: number;
  /** Microseconds of processor time. */
  readonly tdur?: number;
  readonly args: { readonly name?: string };
}

/** The tasks of the page's main thread during `work`, in milliseconds: of the clock, and of a processor. */
async function tasksOf(page: Page, work: () => Promise<unknown>): Promise<{ clock: number; cpu: number }[]> {
  const browser = page.context().browser()!;
  await browser.startTracing(page, { categories: ["devtools.timeline", "disabled-by-default-devtools.timeline"] });
  await work();
  const { traceEvents } = JSON.parse(String(await browser.stopTracing())) as { traceEvents: TraceEvent[] };
  const main = traceEvents.filter(({ name, args }) => name === "thread_name" && args.name === "CrRendererMain");
  const isMain = (event: TraceEvent) => main.some(({ pid, tid }) => pid === event.pid && tid === event.tid);
  const tasks = traceEvents.filter((event) => event.name === "RunTask" && event.ph === "X" && event.tdur !== undefined && isMain(event));
  return tasks.map(({ dur, tdur }) => ({ clock: dur / 1_000, cpu: tdur! / 1_000 }));
}

/** Scrolls by so many pixels for each frame until this message is on the screen. Gives the most rows that there were. */
async function scroll(page: Page, by: number, until: string): Promise<number> {
  return page.evaluate(
    async ({ by, until }) => {
      const scroller = document.querySelector(".conversation .scroller")!;
      const list = scroller.querySelector(".messages")!;
      const edge = by < 0 ? ".message" : ".message:last-child";
      let rows = 0;
      while (!list.querySelector(`${edge} .text`)?.textContent?.startsWith(`${until} `)) {
        scroller.scrollTop += by;
        await new Promise(requestAnimationFrame);
        rows = Math.max(rows, list.childElementCount);
      }
      return rows;
    },
    { by, until },
  );
}

function most(values: readonly number[]): number {
  return Math.round(Math.max(...values));
}

test("a conversation of any length opens at once, and scrolls from end to end", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  await fill(alice, bob);

  const page = await open(t, as(alice));
  await page.getByRole("link", { name: bob }).waitFor();
  const opening = await tasksOf(page, async () => {
    await page.goto(page.url().replace(/#.*|$/, `#to=${bob}`));
    await page.reload();
    await field(page).waitFor();
    await message(page, `No. ${MESSAGES} `).waitFor();
  });
  const [paint] = await page.evaluate(() => performance.getEntriesByName("first-contentful-paint").map((entry) => Math.round(entry.startTime)));
  const cpu = Math.round(opening.reduce((sum, task) => sum + task.cpu, 0));
  t.diagnostic(`first paint with the conversation after ${paint} ms; ${cpu} ms of a processor`);
  assert.ok(cpu < OPENING_CPU_MAX_MS, `${cpu} ms`);

  for (const [way, by, until] of [["up", -1_500, 1], ["down", 1_500, MESSAGES]] as const) {
    let rows = 0;
    const tasks = await tasksOf(page, async () => (rows = await scroll(page, by, `No. ${until}`)));
    const longest = most(tasks.map((task) => task.cpu));
    t.diagnostic(`${way}: longest task ${longest} ms of a processor, ${most(tasks.map((task) => task.clock))} ms by the clock; at most ${rows} rows`);
    assert.ok(longest < TASK_CPU_MAX_MS, `${longest} ms`);
    assert.ok(rows < ROWS_MAX, `${rows} rows`);
  }
});

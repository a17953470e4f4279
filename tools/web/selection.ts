/** Reads `default-tests.txt`, the tests that run without LONG=1. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Scenario {
  readonly file: string;
  readonly title: string;
}

export function selected(suite: string): string[] {
  const lines = readFileSync(join(import.meta.dirname, "default-tests.txt"), "utf8").split("\n");
  return lines.filter((line) => line.startsWith(`${suite} `)).map((line) => line.slice(suite.length + 1));
}

/** For the suites whose entries are `FILE TITLE`. */
export function selectedScenarios(suite: string): Scenario[] {
  return selected(suite).map((entry) => ({ file: entry.slice(0, entry.indexOf(" ")), title: entry.slice(entry.indexOf(" ") + 1) }));
}

/** The `testNamePatterns` that select exactly these scenarios. */
export function patternsOf(scenarios: readonly Scenario[]): RegExp[] {
  return scenarios.map(({ title }) => new RegExp(`^${title.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}$`));
}

/** Without this check, a renamed test would leave the default tier unnoticed. */
export function assertAllRan(listed: readonly string[], ran: ReadonlySet<string>): void {
  const missing = listed.filter((name) => !ran.has(name));
  if (missing.length) throw new Error(`tools/web/default-tests.txt lists tests that did not run: ${missing.join("; ")}`);
}

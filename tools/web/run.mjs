// Runs every `*.test.ts` of the TypeScript SDK and the chat page, or those named, such as `outbox` or `page`. Ends with the numbers of tests.
// `--default` runs those in `default-tests.txt`.
//
// With `CHATCTL`, the path of that binary, also those that need a server: they share one local cluster, so one file runs after the other.
import { setMaxListeners } from "node:events";
import { mkdir, mkdtemp, readdir, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { finished } from "node:stream/promises";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { build } from "esbuild";
import { startCluster } from "../../sdk/typescript/tests/local-cluster.mjs";
import { assertAllRan, patternsOf, selected, selectedScenarios } from "./selection.ts";

const root = join(import.meta.dirname, "../..");
const FOLDERS = ["sdk/typescript/tests", "apps/web/tests"];
const isDefault = process.argv[2] === "--default";
const [units, scenarios] = [selected("typescript"), selectedScenarios("scenario-web")];
const wanted = isDefault ? [...units, ...scenarios.map(({ file }) => file)] : process.argv.slice(2);
const listed = await Promise.all(FOLDERS.map(async (folder) => (await readdir(join(root, folder))).map((name) => join(root, folder, name))));
const sources = listed.flat().filter((path) => path.endsWith(".test.ts") && (!wanted.length || wanted.some((one) => basename(path).startsWith(one))));
const { CHATCTL: chatctl } = process.env;
/** For one file: several times what the slowest takes. */
const FILE_TIME_MAX_MS = 90_000;

const stopping = new AbortController();
// Each file listens to it.
setMaxListeners(0, stopping.signal);
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => stopping.abort());
// Nobody reads any more.
process.stdout.on("error", () => stopping.abort());

/** Libraries are found from there. */
async function bundle() {
  const cache = join(root, "node_modules/.cache");
  await mkdir(cache, { recursive: true });
  const outdir = await mkdtemp(join(cache, "tests-"));
  await build({
    entryPoints: [...sources, join(root, "sdk/typescript/examples/bot.ts")],
    entryNames: "[name]",
    outdir,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    platform: "node",
    format: "esm",
    external: ["playwright-core", "axe-core", "esbuild"],
    sourcemap: "inline",
    logLevel: "warning",
  });
  return outdir;
}

const count = { passed: 0, failed: 0, skipped: 0 };
const ran = new Set();

async function runTests(folder, names, options) {
  const files = names.map((name) => join(folder, basename(name).replace(/ts$/, "mjs")));
  const tests = run({ files, timeout: FILE_TIME_MAX_MS, signal: stopping.signal, ...options });
  tests.on("test:pass", ({ skip }) => count[skip === undefined ? "passed" : "skipped"]++);
  tests.on("test:fail", () => count.failed++);
  tests.on("test:complete", ({ name, skip }) => skip === undefined && ran.add(name));
  const report = tests.compose(spec);
  report.pipe(process.stdout, { end: false });
  await finished(report);
}

let outdir, cluster;
try {
  outdir = await bundle();
  if (chatctl) cluster = await startCluster(chatctl);
  Object.assign(process.env, {
    CHATCELLS_GOLDEN: join(root, "cell/protocol/golden"),
    CHATCELLS_DATA: cluster?.data ?? "",
    CHATCELLS_SITE: cluster?.site ?? "",
    NODE_OPTIONS: "--enable-source-maps",
  });
  if (isDefault) {
    assertAllRan(wanted, new Set(sources.map((path) => basename(path))));
    await runTests(outdir, units, { concurrency: 2 });
    await runTests(outdir, [...new Set(scenarios.map(({ file }) => file))], { concurrency: 1, testNamePatterns: patternsOf(scenarios) });
    assertAllRan(scenarios.map(({ title }) => title), ran);
  } else {
    await runTests(outdir, sources, { concurrency: chatctl ? 1 : true });
  }
  const { passed, failed, skipped } = count;
  const isGood = passed > 0 && !failed && !stopping.signal.aborted;
  console.log(`\ntest result: ${isGood ? "ok" : "FAILED"}. ${passed} passed; ${failed} failed; ${skipped} skipped`);
  process.exitCode = isGood ? 0 : 1;
} finally {
  await cluster?.stop();
  if (outdir) await rm(outdir, { recursive: true, force: true });
}

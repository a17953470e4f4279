// Runs every `*.test.ts` of the TypeScript SDK and the chat page, or those named, such as `outbox` or `page`. Ends with the numbers of tests.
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

const root = join(import.meta.dirname, "../..");
const FOLDERS = ["sdk/typescript/tests", "apps/web/tests"];
const wanted = process.argv.slice(2);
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

/** Gives how many passed, failed and were skipped. */
async function runTests(folder) {
  const count = { passed: 0, failed: 0, skipped: 0 };
  const files = sources.map((path) => join(folder, basename(path).replace(/ts$/, "mjs")));
  const tests = run({ files, concurrency: chatctl ? 1 : true, timeout: FILE_TIME_MAX_MS, signal: stopping.signal });
  tests.on("test:pass", ({ skip }) => count[skip === undefined ? "passed" : "skipped"]++);
  tests.on("test:fail", () => count.failed++);
  const report = tests.compose(spec);
  report.pipe(process.stdout, { end: false });
  await finished(report);
  return count;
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
  const { passed, failed, skipped } = await runTests(outdir);
  const isGood = passed > 0 && !failed && !stopping.signal.aborted;
  console.log(`\ntest result: ${isGood ? "ok" : "FAILED"}. ${passed} passed; ${failed} failed; ${skipped} skipped`);
  process.exitCode = isGood ? 0 : 1;
} finally {
  await cluster?.stop();
  if (outdir) await rm(outdir, { recursive: true, force: true });
}

// Runs the tests against one local cluster: `native` in Jest, and the others in Chromium, on the web build in the folder $WEB_BUILD.
//
// Arguments select them by the start of their names. Ends with the number of tests.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { startCluster } from "../../../sdk/typescript/tests/local-cluster.mjs";

const SPEC = "{ cells: 1, replicas: 3, subscriptions: [{ name: reports, types: [message.reported] }] }";
/** For one file: several times what the slowest takes. */
const FILE_TIME_MAX_MS = 300_000;

process.chdir(join(import.meta.dirname, ".."));
const wanted = process.argv.slice(2);
const isWanted = (name) => !wanted.length || wanted.some((one) => name.startsWith(one));
const count = { passed: 0, failed: 0 };
const stopping = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => stopping.abort());

/** Plays the push provider: it keeps what the cluster posts, and returns all of it to a GET. */
async function startPushes() {
  const pushes = [];
  const server = createServer(async (request, response) => {
    if (request.method === "POST") pushes.push(JSON.parse(Buffer.concat(await Array.fromAsync(request))));
    response.end(JSON.stringify(pushes));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${server.address().port}/`;
}

async function runJest(report) {
  const [code] = await once(spawn(process.execPath, ["node_modules/jest/bin/jest.js", "--runInBand", "--forceExit", "--verbose", "--json", "--outputFile", report], { stdio: "inherit", signal: stopping.signal }), "exit");
  const { numPassedTests, numFailedTests } = JSON.parse(await readFile(report, "utf8"));
  count.passed += numPassedTests;
  count.failed += numFailedTests || Number(code !== 0);
}

async function runInBrowser(files) {
  // A test that fails in its clean-up leaves clients open.
  const tests = run({ files, forceExit: true, timeout: FILE_TIME_MAX_MS, signal: stopping.signal, testNamePatterns: process.env.ONLY });
  tests.on("test:pass", () => count.passed++);
  tests.on("test:fail", () => count.failed++);
  const report = tests.compose(spec);
  report.pipe(process.stdout, { end: false });
  await finished(report);
}

const folder = await mkdtemp(join(tmpdir(), "chatcells-mobile-"));
let cluster;
try {
  const url = await startPushes();
  await writeFile(join(folder, "push.json"), JSON.stringify({ webhook: { url, secret: crypto.randomUUID() } }));
  cluster = await startCluster(process.env.CHATCTL, SPEC, ["--push", join(folder, "push.json")]);
  Object.assign(process.env, { CHATCELLS_DATA: cluster.data, CHATCELLS_PUSHES: url });
  if (isWanted("native")) await runJest(join(folder, "jest.json"));
  const files = (await readdir("tests/browser")).filter((name) => name.endsWith(".test.mts") && isWanted(name));
  if (files.length) await runInBrowser(files.map((name) => join("tests/browser", name)));
  console.log(`\n${count.passed} passed, ${count.failed} failed`);
  process.exitCode = count.passed > 0 && !count.failed && !stopping.signal.aborted ? 0 : 1;
} finally {
  await cluster?.stop();
  await rm(folder, { recursive: true, force: true });
}

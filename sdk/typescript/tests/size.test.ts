/** What the client costs a page that uses it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";

/** As the README says. */
const LEN_MAX = 27_000;

test("a page loads no more than 27 KB, gzipped", async () => {
  // Tests run from `node_modules/.cache/tests-…`.
  const entry = fileURLToPath(new URL("../../../sdk/typescript/client/index.ts", import.meta.url));
  const options = { bundle: true, splitting: true, minify: true, format: "esm", target: "es2022", write: false, outdir: "." } as const;
  const { outputFiles } = await build({ ...options, entryPoints: { client: entry } });
  const client = outputFiles.find(({ path }) => path.endsWith("client.js"))!;
  assert.doesNotMatch(client.text, /^import/, "everything that it needs at once is in it");
  const { length } = gzipSync(client.contents, { level: 9 });
  assert.ok(length < LEN_MAX, `${length} bytes`);
});

/** `strings.json`, from which translators start, has every text of the components. `UPDATE=1 npm test -- strings` rewrites it. */
import assert from "node:assert/strict";
import { glob, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

// Tests run from `node_modules/.cache/tests-…`.
const SDK = fileURLToPath(new URL("../../../sdk/typescript/", import.meta.url));

test("the list of texts is current", async () => {
  const texts: string[] = [];
  for await (const path of glob("{ui,react-dom}/**/*.{ts,tsx}", { cwd: SDK })) {
    texts.push(...((await readFile(join(SDK, path), "utf8")).match(/(?<=\b(?:t|phrase|UserError)\(")[^"]+/g) ?? []));
  }
  const expected = `${JSON.stringify(Object.fromEntries(texts.sort().map((text) => [text, text])), null, 2)}\n`;
  const path = join(SDK, "react-dom/generated/strings.json");
  if (process.env["UPDATE"]) await writeFile(path, expected);
  assert.equal(await readFile(path, "utf8"), expected);
});

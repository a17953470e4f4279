/** The documented programs compile with `tsc --strict` against the published declarations, without casts. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFile, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

// Tests run from `node_modules/.cache/tests-…`.
const SDK = fileURLToPath(new URL("../../../sdk/typescript/", import.meta.url));
const PAGES = ["README.md", "../../docs/guides/client-typescript.md"];

function tsc(cwd: string, ...args: string[]): void {
  const { status, stdout, stderr } = spawnSync(join(SDK, "../../node_modules/.bin/tsc"), args, { cwd, encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
}

async function programsIn(page: string, language = "ts"): Promise<string[]> {
  const blocks = (await readFile(join(SDK, page), "utf8")).match(new RegExp(`(?<=^\`{3}${language}\n).*?(?=^\`{3})`, "gms")) ?? [];
  assert.notEqual(blocks.length, 0, `${page} has no TypeScript example`);
  return blocks;
}

test("the programs in the README, the guides and the examples pass tsc --strict, the bots with and without the DOM types", async (t) => {
  const project = await mkdtemp(join(SDK, "../../node_modules/.cache/examples-"));
  t.after(() => rm(project, { recursive: true }));
  const installed = join(project, "node_modules/chatcells");
  tsc(SDK, "--project", "tsconfig.client.json", "--outDir", join(installed, "dist"));
  await copyFile(join(SDK, "package.json"), join(installed, "package.json"));

  const programs = [await readFile(join(SDK, "examples/bot.ts"), "utf8"), ...(await Promise.all(PAGES.map((page) => programsIn(page)))).flat()];
  for (const [at, program] of programs.entries()) {
    assert.doesNotMatch(program.replace(/\/\*.*?\*\/|\/\/ .*?$/gms, ""), /\bas\b|\bany\b|[\w)\]]!(?!=)|@ts-/);
    await writeFile(join(project, `program-${at}.mts`), program);
  }
  const compilerOptions = { strict: true, noUncheckedIndexedAccess: true, noEmit: true, module: "nodenext", target: "es2022", types: ["node"] };
  await writeFile(join(project, "tsconfig.json"), JSON.stringify({ compilerOptions, include: ["*.mts"] }));
  for (const lib of ["es2022", "es2022,dom"]) tsc(project, "--lib", lib);

  await writeFile(join(project, "package.json"), '{"type":"module"}');
  const [react] = await programsIn("../../docs/guides/client-react.md", "tsx");
  await writeFile(join(project, "react.tsx"), react ?? assert.fail("the guide has no example"));
  await writeFile(join(project, "tsconfig.json"), JSON.stringify({ compilerOptions, include: ["*.tsx"] }));
  tsc(project, "--lib", "es2022,dom", "--jsx", "react-jsx");
});

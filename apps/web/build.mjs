// Builds the scripts of the page that `cell` serves into `cell/web/embedded/`, which is checked in: nobody needs Node.js to build a cell.
//
// `--check` writes nothing: it fails when `embedded/` is not what this would make of `src/`.
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rename, rm } from "node:fs/promises";
import { build } from "esbuild";

process.chdir(import.meta.dirname);
const FOLDER = "../../cell/web/embedded";

/** The same files for the same sources, wherever this runs. */
async function buildPage(outdir) {
  await build({
    absWorkingDir: import.meta.dirname,
    entryPoints: { page: "src/main.ts", worker: "src/worker.ts" },
    outdir,
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2022",
    legalComments: "none",
  });
}

async function isSame(one, other) {
  const names = (await readdir(one)).sort();
  if (names.join() !== (await readdir(other)).sort().join()) return false;
  const pairs = await Promise.all(names.map((name) => Promise.all([one, other].map((folder) => readFile(`${folder}/${name}`)))));
  return pairs.every(([a, b]) => a.equals(b));
}

/** File by file: who reads the folder meanwhile finds each of them, the old one or the new one. */
async function replace(folder, built) {
  await mkdir(folder, { recursive: true });
  const names = await readdir(built);
  for (const name of names) await rename(`${built}/${name}`, `${folder}/${name}`);
  for (const name of await readdir(folder)) if (!names.includes(name)) await rm(`${folder}/${name}`, { recursive: true });
}

// Beside its target, as files can be renamed only within one file system.
const built = await mkdtemp("../../cell/web/.build-");
try {
  await buildPage(built);
  if (process.argv.includes("--check")) {
    if (!(await isSame(built, FOLDER))) {
      console.error(`cell/web/embedded/ is not what build.mjs makes of apps/web/src/: run \`npm run build\``);
      process.exitCode = 1;
    }
  } else {
    // New modification times would make Cargo rebuild the server.
    if (!existsSync(FOLDER) || !(await isSame(built, FOLDER))) await replace(FOLDER, built);
  }
} finally {
  await rm(built, { recursive: true, force: true });
}

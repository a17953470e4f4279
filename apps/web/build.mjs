// Builds the scripts and the style sheet of the page that `cell` serves. They are checked in, so that building a cell needs no Node.js.
//
// `--check` writes nothing: it fails when they are not what this would make of `src/`.
import { readdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";

const OUTPUTS = { "main.tsx": "embedded/page.js", "worker.ts": "embedded/worker.js", "page.css": "page/public/page.css" };

/** The licences of the libraries in a bundle, which require their notices in every copy. Each distinct text appears once. */
async function noticesOf({ outputs }) {
  const inputs = Object.entries(Object.values(outputs)[0].inputs).filter(([, { bytesInOutput }]) => bytesInOutput > 0);
  const folders = new Set(inputs.flatMap(([path]) => /^.*node_modules\/[^/]+/.exec(path) ?? []).map((folder) => join(import.meta.dirname, folder)));
  const texts = new Set();
  for (const folder of folders) texts.add(await readFile(join(folder, (await readdir(folder)).find((name) => /^license/i.test(name))), "utf8"));
  return [...texts].map((text) => `/*\n${text}*/\n`).join("");
}

for (const [source, output] of Object.entries(OUTPUTS)) {
  const path = join(import.meta.dirname, "../../cell/web", output);
  // The same bytes for the same sources, wherever this runs.
  const options = { absWorkingDir: import.meta.dirname, bundle: true, minify: true, format: "esm", target: "es2022", legalComments: "none", write: false, metafile: true };
  const { outputFiles, metafile } = await build({ ...options, entryPoints: [`src/${source}`] });
  const contents = Buffer.from(outputFiles[0].text + (await noticesOf(metafile)));
  // A new modification time would make Cargo rebuild the server.
  if ((await readFile(path)).equals(contents)) continue;
  if (process.argv.includes("--check")) {
    console.error(`cell/web/${output} is not what build.mjs makes of apps/web/src/: run \`npm run build\``);
    process.exitCode = 1;
  } else {
    // A build that reads the file meanwhile finds the old one or the new one.
    await writeFile(`${path}.new`, contents);
    await rename(`${path}.new`, path);
  }
}

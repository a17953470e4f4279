// Bundles `src/` into `cell/api/console/console.js`, which is checked in, so that building the server does not need Node.js.
//
// `--check` writes nothing, and fails if that file is not current.
import { readFile, writeFile } from "node:fs/promises";
import { build } from "esbuild";

const TARGET = new URL("../../cell/api/console/console.js", import.meta.url);

// Not minified, so that an administrator can read what handles the API key.
const { outputFiles } = await build({
  absWorkingDir: import.meta.dirname,
  entryPoints: ["src/main.ts"],
  banner: { js: "// Generated from apps/console/src by `npm run build`." },
  bundle: true,
  format: "esm",
  target: "es2022",
  write: false,
});
const [{ text }] = outputFiles;

// A new modification time would make Cargo rebuild the server.
if (text !== (await readFile(TARGET, "utf8").catch(() => undefined))) {
  if (process.argv.includes("--check")) {
    console.error("cell/api/console/console.js is not current: run `npm run build`");
    process.exitCode = 1;
  } else {
    await writeFile(TARGET, text);
  }
}

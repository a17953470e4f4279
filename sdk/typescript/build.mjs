// Compiles the package into the given folder, with the `tsc` that npm puts on the PATH.
//
// It checks no types, so that it needs no React Native: `npm run check` does, in the root and in `apps/mobile`.
import { execFileSync } from "node:child_process";
import { copyFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";

if (process.argv.length !== 3) throw new Error("usage: node build.mjs FOLDER");
const folder = resolve(process.argv[2]);
const compile = (...options) => execFileSync("tsc", ["--project", join(import.meta.dirname, "tsconfig.client.json"), ...options], { stdio: "inherit" });

for (const part of ["client", "commonjs", "react", "react-dom", "react-native", "server", "ui"]) rmSync(join(folder, part), { recursive: true, force: true });
compile("--outDir", folder);
for (const file of ["style.css", "generated/strings.json"]) copyFileSync(join(import.meta.dirname, "react-dom", file), join(folder, "react-dom", basename(file)));

// React Native gets CommonJS, because Jest does not transform the ES modules of a dependency.
const commonjs = join(folder, "commonjs");
compile("--outDir", commonjs, "--module", "commonjs", "--moduleResolution", "bundler", "--verbatimModuleSyntax", "false", "--declaration", "false");
for (const part of ["react-dom", "server"]) rmSync(join(commonjs, part), { recursive: true });
writeFileSync(join(commonjs, "package.json"), '{ "type": "commonjs" }\n');

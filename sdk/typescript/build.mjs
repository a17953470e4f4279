// Compiles the package into the given folder, with the `tsc` that npm puts on the PATH.
//
// It checks no types, so that it needs no React Native: `npm run check` does, in the root and in `apps/mobile`.
import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

if (process.argv.length !== 3) throw new Error("usage: node build.mjs FOLDER");
const folder = resolve(process.argv[2]);
const compile = (...options) => execFileSync("tsc", ["--project", join(import.meta.dirname, "tsconfig.client.json"), ...options], { stdio: "inherit" });

for (const part of ["client", "commonjs", "react", "react-native", "server", "ui"]) rmSync(join(folder, part), { recursive: true, force: true });
compile("--outDir", folder);

// React Native gets CommonJS, because Jest does not transform the ES modules of a dependency.
const commonjs = join(folder, "commonjs");
compile("--outDir", commonjs, "--module", "commonjs", "--moduleResolution", "bundler", "--verbatimModuleSyntax", "false", "--declaration", "false");
rmSync(join(commonjs, "server"), { recursive: true });
writeFileSync(join(commonjs, "package.json"), '{ "type": "commonjs" }\n');

// Builds this repository's SDK into `node_modules/chatcells`, so that the app uses the package as any other app gets it.
//
// A `file:` dependency would be a link, behind which the SDK would find the root's copy of React.
import { execFileSync } from "node:child_process";
import { cpSync } from "node:fs";
import { join } from "node:path";

const sdk = join(import.meta.dirname, "../../../sdk/typescript");
const target = join(import.meta.dirname, "../node_modules/chatcells");
execFileSync(process.execPath, [join(sdk, "build.mjs"), join(target, "dist")], { stdio: "inherit" });
cpSync(join(sdk, "package.json"), join(target, "package.json"));

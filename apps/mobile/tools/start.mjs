// `npm start`: installs what is missing, builds the SDK, and starts Expo with the given options.
import { spawnSync } from "node:child_process";
import { statSync } from "node:fs";

function run(program, ...args) {
  const { status, error } = spawnSync(program, args, { stdio: "inherit", env: { EXPO_NO_TELEMETRY: "1", ...process.env } });
  if (error) throw error;
  if (status !== 0) process.exit(status ?? 1);
}

const changedAt = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

// npm writes the first file at the end of an installation.
if (changedAt("node_modules/.package-lock.json") < changedAt("package-lock.json")) run("npm", "ci", "--ignore-scripts", "--loglevel=error");
run("npm", "run", "--silent", "sdk");
run("expo", "start", ...process.argv.slice(2));

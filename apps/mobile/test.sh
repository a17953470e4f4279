#!/usr/bin/env bash
# All checks of the app and of `chatcells/react-native`, from any folder. Ends with the number of tests.
# CHATCTL is the path of that binary; Node.js 26 or later and `chromium` must be there. SCREENSHOTS is an optional folder for pictures.
set -euo pipefail

if [ ! -x "${CHATCTL:-}" ]; then
    echo "CHATCTL must be the path of the chatctl binary, and is '${CHATCTL:-}'" >&2
    exit 1
fi
CHATCTL=$(realpath "$CHATCTL")
for program in node npm chromium; do
    if ! command -v "$program" >/dev/null; then
        echo "$program is missing" >&2
        exit 1
    fi
done
cd "$(dirname "${BASH_SOURCE[0]}")"

WEB_BUILD=$(mktemp -d)
trap 'rm -rf "$WEB_BUILD"' EXIT
export CHATCTL WEB_BUILD EXPO_NO_TELEMETRY=1 EXPO_OFFLINE=1

# npm writes this file at the end of an installation.
if [ ! node_modules/.package-lock.json -nt package-lock.json ]; then npm ci --ignore-scripts --loglevel=error; fi
npm run --silent sdk
npm run --silent check
node_modules/.bin/expo export --platform all --output-dir "$WEB_BUILD" >/dev/null
for platform in ios android; do
    # Hermes bytecode, which the phones run.
    wc --bytes "$WEB_BUILD"/_expo/static/js/"$platform"/*.hbc
done
node tools/test.mjs

#!/usr/bin/env bash
# All checks of the chat page and of the client library, from any folder. Ends with the number of tests.
# CHATCTL is the path of that binary; Node.js 26 or later, `chromium` and `openssl` must be there.
# Without LONG=1, only the tests in default-tests.txt run.
set -euo pipefail

# With TEST_BROWSER=firefox, only these run. Playwright cannot tap, trace or watch sockets in Firefox, which several of the others need.
readonly PORTABLE=(page-blocking page-compose page-far page-messages page-options page-rooms page-search.test page-streams page-waiting)

if [ ! -x "${CHATCTL:-}" ]; then
    echo "CHATCTL must be the path of the chatctl binary, and is '${CHATCTL:-}'" >&2
    exit 1
fi
CHATCTL=$(realpath "$CHATCTL")
export CHATCTL
for program in node npm chromium openssl; do
    if ! command -v "$program" >/dev/null; then
        echo "$program is missing" >&2
        exit 1
    fi
done
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

# npm writes this file at the end of an installation.
if [ ! node_modules/.package-lock.json -nt package-lock.json ]; then npm ci --ignore-scripts --loglevel=error; fi
npm run --silent check
node apps/web/build.mjs --check
node apps/console/build.mjs --check
# Not by npm, which does not pass on every signal.
if [ -n "${TEST_BROWSER:-}" ]; then exec node tools/web/run.mjs "${PORTABLE[@]}"; fi
if [ -n "${LONG:-}" ]; then exec node tools/web/run.mjs; fi
exec node tools/web/run.mjs --default

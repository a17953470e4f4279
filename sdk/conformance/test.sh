#!/usr/bin/env bash
# Runs the conformance suite. Arguments go to Node.js, for example --test-name-pattern=epoch. See README.md.
# Without arguments and LONG=1, only the scenarios in tools/web/default-tests.txt run.
set -euo pipefail

CLIENTS=${CLIENTS:-rust,typescript,kotlin}
# need_program VARIABLE WHAT
need_program() {
    if [ ! -x "${!1:-}" ]; then
        echo "$1 must be the path of $2, and is '${!1:-}'" >&2
        exit 1
    fi
    export "$1=$(realpath "${!1}")"
}
need_program CHATCTL "the chatctl binary"
if [[ $CLIENTS == *rust* ]]; then need_program RUST_DRIVER "the binary conformance_driver of e2e-load"; fi
export CLIENTS
if [ -z "${LONG:-}" ] && [ $# -eq 0 ]; then export ONLY_DEFAULT=1; fi
cd "$(dirname "${BASH_SOURCE[0]}")"

# The Kotlin build writes this file last.
built=../kotlin/target/classpath.txt
if [[ $CLIENTS == *kotlin* ]] && { [ ! -e $built ] || [ -n "$(find ../kotlin/src ../kotlin/pom.xml -newer $built -print -quit)" ]; }; then
    rm -f $built
    mvn --batch-mode --quiet --file ../kotlin test-compile
fi
# npm writes this file at the end of an installation.
if [ ! node_modules/.package-lock.json -nt package-lock.json ]; then npm ci --ignore-scripts --loglevel=error; fi
node_modules/.bin/tsc
exec node --test-reporter=spec "$@" suite.ts

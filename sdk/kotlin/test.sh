#!/usr/bin/env bash
# Lints, builds and tests the Kotlin client. Arguments go to Maven, for example -Dtest=FileStoreTest.
# Without arguments and LONG=1, it only compiles everything and runs the classes in tools/web/default-tests.txt.
# CHATCTL is the path of that binary. `mvn ktlint:format` in this folder repairs the formatting.
set -euo pipefail

if [ ! -x "${CHATCTL:-}" ]; then
    echo "CHATCTL must be the path of the chatctl binary, and is '${CHATCTL:-}'" >&2
    exit 1
fi
CHATCTL=$(realpath "$CHATCTL")
export CHATCTL
cd "$(dirname "${BASH_SOURCE[0]}")"

# The compiler leaves the classes of deleted sources behind.
rm -rf target
goals=(ktlint:check package)
if [ -z "${LONG:-}" ] && [ $# -eq 0 ]; then
    classes=$(sed -n 's/^kotlin //p' ../../tools/web/default-tests.txt)
    for class in $classes; do
        grep -rqw "class $class" src/test || { echo "tools/web/default-tests.txt lists $class, which does not exist" >&2 && exit 1; }
    done
    goals=("-Dtest=${classes//$'\n'/,}" test)
fi
exec mvn --batch-mode --no-transfer-progress "$@" "${goals[@]}"

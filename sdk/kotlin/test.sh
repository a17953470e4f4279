#!/usr/bin/env bash
# Lints, builds and tests the Kotlin client. Arguments go to Maven, for example -Dtest=FileStoreTest.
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
exec mvn --batch-mode --no-transfer-progress "$@" ktlint:check package

#!/usr/bin/env bash
# Tests the Python SDK and the examples. Arguments go to pytest.
# Without arguments and LONG=1, only the tests in tools/web/default-tests.txt run.
# PYTHON is an interpreter with requirements-test.txt installed. Without CHATCTL, the tests that need a cluster are skipped.
set -euo pipefail
if [ -n "${CHATCTL:-}" ]; then CHATCTL=$(realpath "$CHATCTL"); fi
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

export PYTHONPATH=$PWD/sdk/python/src:$PWD/sdk/python/tests PYTHONDONTWRITEBYTECODE=1
tests=(sdk/python/tests examples/*/tests)
if [ -z "${LONG:-}" ] && [ $# -eq 0 ]; then mapfile -t tests < <(sed -n 's|^python |sdk/python/tests/|p' tools/web/default-tests.txt); fi
exec "${PYTHON:-python3}" -m pytest --quiet -p no:cacheprovider --rootdir . "${tests[@]}" "$@"

#!/usr/bin/env bash
# Tests the server API of a temporary local cluster against its own OpenAPI document, for about a minute.
# CHATCTL is the path of that binary. Arguments are passed to `schemathesis run`, for example `--seed 7`.
set -euo pipefail

readonly VERSION=4.32.5
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
# shellcheck source=tools/programs.sh
. "$here/../../tools/programs.sh"

if [ ! -x "${CHATCTL:-}" ]; then
    echo "CHATCTL must be the path of the chatctl binary, and is '${CHATCTL:-}'" >&2
    exit 1
fi
CHATCTL=$(realpath "$CHATCTL")

venv=$CHATCELLS_CACHE/programs/schemathesis-$VERSION
if [ ! -e "$venv/complete" ]; then
    python3 -m venv --clear "$venv"
    "$venv/bin/pip" install --quiet "schemathesis==$VERSION"
    touch "$venv/complete"
fi

work=$(mktemp -d)
cd "$work"
cat >cluster.yaml <<'YAML'
apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: {name: local}
spec:
  subscriptions: [{name: pulled}]
YAML
"$CHATCTL" up --data data --replicas 1 --listen 127.0.0.1:0 -f cluster.yaml >up.log 2>&1 &
up=$!
finish() {
    local status=$?
    if kill "$up"; then wait "$up" || status=1; fi
    if [ "$status" -ne 0 ]; then tail -n 20 up.log >&2; fi
    rm -rf "$work"
    exit "$status"
}
trap finish EXIT

api=""
for _ in {1..200}; do
    if api=$("$CHATCTL" status --data data -o json 2>status.log | jq -er 'select(.ready) | .cells[0].replicas[0].api'); then break; fi
    sleep 0.2
done
if [ -z "$api" ]; then
    echo "the cluster did not become ready: $(cat status.log)" >&2
    exit 1
fi
authorization="Authorization: Bearer $("$CHATCTL" keys create schemathesis --data data)"

# post PATH JSON: prints the conversation. The retries cover the moment in which a new cluster raises its feature level.
post() { curl --silent --show-error --fail --noproxy '*' --retry 5 -H "$authorization" -d "$2" "$api$1" | jq -er .conv; }
group=$(post /v1/groups '{"name":"Order","key":"order","owner":"alice","users":["bob","carol"],"data":{"order":1}}')
spare=$(post /v1/groups '{"name":"Spare","users":["dave"]}')
for body in '"text"' '{"text":"object"}' null; do
    group=$(post /v1/messages "{\"from\":\"alice\",\"to\":{\"conv\":\"$group\"},\"body\":$body}")
    direct=$(post /v1/messages "{\"from\":\"bob\",\"to\":{\"user\":\"alice\"},\"body\":$body}")
done
sed "s/@group@/$group/; s/@spare@/$spare/; s/@direct@/$direct/" "$here/schemathesis.toml" >schemathesis.toml

# `use_after_free` does not apply: deleting a ban, a pin or a reaction is idempotent, and a deleted message keeps its number.
NO_PROXY=127.0.0.1 "$venv/bin/schemathesis" --config-file schemathesis.toml run "$api/v1/openapi.json" \
    --header "$authorization" --checks all --exclude-checks use_after_free --max-time 60 --request-timeout 40 --no-color "$@"

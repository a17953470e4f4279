# shellcheck shell=bash
# Shared by the tests of the release. They run in an empty directory outside the checkout. Source this file.
set -euo pipefail
CHECKOUT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(mktemp -d)
cluster_pid=""
trap 'stop_cluster; rm -rf "$work"' EXIT
cd "$work"

fail() {
    echo "$0: $*" >&2
    exit 1
}

# expect TEXT COMMAND...: the command must succeed within five minutes and print the text.
expect() {
    local printed
    printed=$(timeout 300 "${@:2}") || fail "\`${*:2}\` failed: $printed"
    [[ $printed = *"$1"* ]] || fail "\`${*:2}\` did not print \"$1\": $printed"
    echo "ok: ${*:2:2}: $1"
}

# Starts the `chatctl` of the PATH, and sets $address to the client address of a replica.
start_cluster() {
    chatctl up --listen 0 >up.log 2>&1 &
    cluster_pid=$!
    timeout 60 bash -c 'until chatctl status >/dev/null 2>&1; do sleep 0.2; done' || fail "the cluster is not ready: $(cat up.log)"
    address=$(chatctl status -o json | jq -r '.cells[0].replicas[0].client')
}

stop_cluster() {
    if [ -n "$cluster_pid" ]; then kill "$cluster_pid" && wait "$cluster_pid"; fi
    cluster_pid=""
}

# code_block PAGE LANGUAGE: prints the first block in that language.
code_block() { awk -v fence="\`\`\`$2" '$0 == fence { on = 1; next } on && /^```/ { exit } on' "$CHECKOUT/$1"; }

# check_npm_package SPEC: installs the package, and runs the examples of the client and of the backend SDK against the cluster.
check_npm_package() {
    echo '{"private": true}' >package.json
    npm install --no-audit --no-fund --loglevel=error "$1"
    cmp node_modules/chatcells/LICENSE "$CHECKOUT/LICENSE"
    [ -f "node_modules/chatcells/$(jq -r '.exports["."].types' node_modules/chatcells/package.json)" ] || fail "the package has no types"
    code_block README.md js | sed "s/127.0.0.1:8080/$address/" >hello.mjs
    expect "stored as message" node hello.mjs "$(chatctl token alice)"
    [ -f "node_modules/chatcells/$(jq -r '.exports["./server"].types' node_modules/chatcells/package.json)" ] || fail "the SDK has no types"
    code_block docs/guides/backend-sdks.md js >backend.mjs
    check_sdk_example node backend.mjs
    [ ! -e node_modules/react ] || fail "React is not optional"
    [ -f "node_modules/chatcells/$(jq -r '.exports["./react"].types' node_modules/chatcells/package.json)" ] || fail "the hooks have no types"
    npm install --no-audit --no-fund --loglevel=error react@18
    expect useMessages node --input-type=module --eval 'console.log(Object.keys(await import("chatcells/react")))'
}

# check_python_package SPEC: installs the SDK into a new virtual environment, and runs the guide's example against the cluster.
check_python_package() {
    python3 -m venv --clear venv
    venv/bin/pip install --quiet --disable-pip-version-check "$1"
    cmp venv/lib/*/site-packages/chatcells-*.dist-info/licenses/LICENSE "$CHECKOUT/LICENSE"
    compgen -G 'venv/lib/*/site-packages/chatcells/py.typed' >/dev/null || fail "the package has no types"
    code_block docs/guides/backend-sdks.md python >backend.py
    check_sdk_example venv/bin/python backend.py
}

# check_kotlin_package MAVEN_ARGUMENT...: installs the client with these arguments, and runs the guide's example against the cluster.
check_kotlin_package() {
    # The user's own repository is only read.
    local maven=(mvn --batch-mode --quiet -Dmaven.repo.local="$work/m2" -Dmaven.repo.local.tail="$HOME/.m2/repository")
    "${maven[@]}" "$@"
    mkdir -p kotlin/src
    cp "$CHECKOUT/e2e/release/kotlin-example.xml" kotlin/pom.xml
    code_block docs/guides/client-kotlin.md kotlin >kotlin/src/Hello.kt
    "${maven[@]}" --file kotlin -Dchatcells.version="$(chatctl version | cut -d' ' -f2)" -Dkotlin.compiler.daemon=false \
        kotlin:compile dependency:copy-dependencies
    expect "Hello from Kotlin" java -cp 'kotlin/target/classes:kotlin/target/dependency/*' HelloKt "http://$address/" "$(chatctl token alice)"
}

# check_rust_client EXAMPLE DEPENDENCIES: builds the file with these lines of a manifest, and runs it against the cluster.
check_rust_client() {
    mkdir src
    cp "$1" src/main.rs
    printf '[package]\nname = "hello"\nedition = "2024"\n\n%s\n' "$2" >Cargo.toml
    cargo build --quiet
    expect "stored as message 3 " cargo run --quiet -- "ws://$address/v1/ws" "$(chatctl token alice)" bob
}

check_sdk_example() {
    CHAT_API=$(chatctl status -o json | jq -r '.cells[0].replicas[0].api') CHAT_API_KEY=$(chatctl keys create example --replace) \
        expect "shop: Your order has shipped." "$@"
}

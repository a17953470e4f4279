#!/usr/bin/env bash
# Installs the binaries, the clients and the backend SDKs from a copy of dist/, and sends a message with each.
# shellcheck source=e2e/release/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

cp -r "$CHECKOUT/dist" dist
(cd dist && sha256sum --quiet --check SHA256SUMS)
[ "$(wc -l <dist/SHA256SUMS)" -eq "$(find dist -type f ! -name SHA256SUMS | wc -l)" ] || fail "a file has no checksum"
for program in chatctl kubectl-chat; do expect "statically linked" ldd "dist/$program"; done
PATH=$work/dist:$PATH
version=$(chatctl version | cut -d' ' -f2)
expect "$version" kubectl-chat --version
expect true jq '[.components[].name] | any(. == "redb") and any(. == "kube") and all(. != "proptest")' "dist/chatcells-$version.cdx.json"
expect "kind: CustomResourceDefinition" helm template chatcells dist/chatcells-chart-*.tgz --include-crds

start_cluster
expect "stored as message 1 " chatctl send alice --to bob "hello"
check_npm_package "./dist/chatcells-$version.tgz"
check_python_package "./dist/chatcells-$version-py3-none-any.whl"
check_python_package "./dist/chatcells-$version.tar.gz"

mkdir vendor
for crate in dist/*.crate; do tar -xzf "$crate" -C vendor; done
cmp "vendor/cell-client-$version/LICENSE" "$CHECKOUT/LICENSE"
check_rust_client "vendor/cell-client-$version/examples/hello.rs" \
    "$(code_block docs/dev/releasing.md toml | sed '/^\[dependencies\]/a tokio = { version = "1", features = ["macros", "rt"] }')"
check_kotlin_package install:install-file -Dfile="dist/chatcells-kotlin-$version.jar"

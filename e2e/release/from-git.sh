#!/usr/bin/env bash
# Installs the programs, the clients and the backend SDKs from a git URL, and follows the README's local quick start.
# shellcheck source=e2e/release/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# A repository of the files under test, which may include uncommitted changes.
git init --quiet --bare repository.git
git=(git --git-dir="$work/repository.git" --work-tree="$CHECKOUT" -c user.name=test -c user.email=test@example.com)
"${git[@]}" add --all
"${git[@]}" commit --quiet --message "Files under test"

export CARGO_INSTALL_ROOT=$work/installed
PATH=$CARGO_INSTALL_ROOT/bin:$PATH
cargo install --quiet --git "file://$work/repository.git" chatctl kubectl-chat --locked
expect "$(chatctl version | cut -d' ' -f2)" kubectl-chat --version
start_cluster
expect "stored as message 1 " chatctl send alice --to bob "hello"
check_npm_package "git+file://$work/repository.git"
check_python_package "git+file://$work/repository.git#subdirectory=sdk/python"
git clone --quiet repository.git clone
check_rust_client clone/cell/client/examples/hello.rs \
    "$(code_block docs/guides/client-rust.md toml | sed "s|<repository-url>|file://$work/repository.git|")"
check_kotlin_package --file clone/sdk/kotlin install -DskipTests
stop_cluster

rm -r "$CARGO_INSTALL_ROOT"
cd clone || exit
# The README finds the program in the clone's own target directory.
env -u CARGO_TARGET_DIR e2e/manual/run_page.py --build --section "Run it locally" README.md
[ -x target/debug/chatctl ] || fail "the README did not build chatctl"

# shellcheck shell=bash
# The stages of `./test`, one function each. LONG=1 adds the long scenarios and repetitions.
# shellcheck disable=SC2154 # `missing` is set by programs.sh

# One build serves all default stages (ADR 0021). It always covers the whole workspace: a part of it would enable other
# features of the dependencies, and compile them again.
PROFILE=gate TEST_FLAGS=()
if [ -n "${LONG:-}" ]; then PROFILE=gate-long TEST_FLAGS=(--include-ignored); fi
readonly PROFILE TEST_FLAGS
readonly BUILD=(--locked --workspace --profile "$PROFILE" --target host-tuple --config tools/test-profile.toml)
is_built=false

# Cargo compares modification times, and binaries contain the paths of their sources. Every checkout is therefore tested in
# one directory, where only changed files get a new time: a fresh clone compiles no more than what differs.
enter_copy() {
    if from_debian rsync=rsync; then
        mkdir -p "$CHATCELLS_CACHE/tree"
        rsync --recursive --links --perms --checksum --delete --force --exclude=/.git --filter=':- .gitignore' \
            "$CHECKOUT/" "$CHATCELLS_CACHE/tree"
        cd "$CHATCELLS_CACHE/tree" || exit
        export CARGO_TARGET_DIR=$CHATCELLS_CACHE/built
    else
        export CARGO_TARGET_DIR=$CHECKOUT/target
    fi
    export RUSTC_WORKSPACE_WRAPPER=$PWD/e2e/rustc-for-tests.sh
    BINARIES=$CARGO_TARGET_DIR/$(rustc --print host-tuple)/$PROFILE
    export CHATCTL=$BINARIES/chatctl
}

# warn_unless STAGE REQUIREMENT STEPS: says that these steps will be skipped, if the requirement fails.
warn_unless() {
    if ! is_wanted "$1" || eval "$2"; then return; fi
    echo "test: $3 will be skipped: $missing" >&2
    is_complete=false
}

can_lint() {
    can_install shellcheck=shellcheck || return
    has_conda || need_go || fail_with "actionlint needs micromamba (https://mamba.readthedocs.io) or Go 1.27 (https://go.dev)"
}

# Says at once what `./test` cannot install by itself. It installs nothing.
report_missing() {
    local is_complete=true stage
    for stage in check web release install; do
        warn_unless "$stage" need_node "the steps of \`$stage\` that use Node.js"
        warn_unless "$stage" has_python "the steps of \`$stage\` that use Python"
    done
    for stage in web release install; do warn_unless "$stage" need_java "the steps of \`$stage\` that use Java"; done
    warn_unless check can_lint "the linters for scripts and workflows"
    warn_unless web "can_install chromium=chromium openssl=openssl" "the browser tests"
    warn_unless unit "can_install promtool=prometheus" "the tests of the alert rules"
    warn_unless processes "can_install curl=curl jq=jq" "the tests of the guides"
    for stage in unit processes; do warn_unless "$stage" "need_root 'mounting disks and creating networks'" "some faults of \`$stage\`"; done
    for stage in kube upgrade; do warn_unless "$stage" can_run_test_nodes "the Kubernetes scenarios of \`$stage\`"; done
    for stage in release kind; do warn_unless "$stage" has_conda "\`$stage\`"; done
    if [ -n "${LONG:-}" ]; then
        for stage in unit processes; do warn_unless "$stage" has_conda "the tests of \`$stage\` with SeaweedFS or Traefik"; done
    fi
    warn_unless bench need_go "\`bench\`"
    if ! $is_complete && [ "${CI:-}" = true ]; then skip "a step" "see above"; fi
}

build() {
    if ! $is_built; then step "build" cargo build "${BUILD[@]}" --keep-going --bins --tests; fi
    is_built=true
}

# test_targets CRATE_DIRECTORY...: prints the options that select the integration tests of these crates.
test_targets() {
    local crate file
    for crate; do
        for file in "$crate"/tests/*.rs "$crate"/tests/*/main.rs; do
            if [ -f "$file" ]; then echo "--test=$(basename "${file%/main.rs}" .rs)"; fi
        done
    done
}

# cargo_test CARGO_OPTION... -- TEST_OPTION...
cargo_test() { cargo test "${BUILD[@]}" --no-fail-fast "$@" "${TEST_FLAGS[@]}"; }

# step_with NAME REQUIREMENT COMMAND...: runs the step if the requirement, a function with arguments, succeeds.
step_with() {
    if eval "$2"; then step "$1" "${@:3}"; else skip "$1" "$missing"; fi
}

# check_code_size PROGRAM tested|released: the time of a build follows the amount of machine code.
check_code_size() {
    local bytes budget
    bytes=$(size -A "$1" | awk '$1 == ".text" { print $2 }')
    budget=$(sed -n "s/^| MB of machine code in the $2 .chatctl. | \([0-9]*\) |$/\1/p" docs/dev/testing.md)
    echo "the $2 chatctl has $((bytes / 1000000)) MB of machine code, and docs/dev/testing.md allows ${budget:?} MB"
    [ "${bytes:?}" -le $((budget * 1000000)) ]
}

stage_check() {
    step "check: formatting" cargo fmt --all -- --check --color never
    step_with "check: scripts and workflows" "need_node && has_python && can_lint" tools/lint.sh
    # Advisories have their own workflow: they need the network, and a new one must not fail an unchanged tree.
    step_with "check: dependency rules" "need_rust_program cargo-deny" cargo-deny --workspace --all-features --locked check licenses bans sources
    step_with "check: manual" "need_rust_program mdbook" mdbook build --dest-dir "$CARGO_TARGET_DIR/book"
    if [ -n "${LONG:-}" ]; then
        # Also the examples, and without tokio's unstable parts, which a release does not have.
        step "check: clippy" as_user cargo lint --locked --quiet -- -D warnings
        # The workspace's build unites the features of all crates, and would hide that `cargo install` lacks one.
        step "check: chatctl alone" as_user cargo check --locked --quiet --target host-tuple --package chatctl
    else
        build
        # Cargo repeats the warnings of the build.
        step "check: clippy" cargo build "${BUILD[@]}" --keep-going --bins --tests --config 'build.warnings="deny"'
        step "check: code size" check_code_size "$CHATCTL" tested
    fi
}

# Tests whose names end in _as_root mount file systems and create network namespaces. Adds to the caller's `options`.
need_privileged_tests() {
    if ! { need_root "mounting disks and creating networks" && from_debian ip=iproute2 nft=nftables mkfs.ext4=e2fsprogs; }; then
        skip "$1: tests with small disks and network faults" "$missing"
        options+=(--skip _as_root)
    fi
}

stage_unit() {
    build
    local crates=() crate targets options=()
    need_privileged_tests unit
    for crate in cell/* crds planner operator/* e2e/*; do
        [[ $crate =~ ^e2e/(conformance|faults|fuzz|kube|manual|operator|sim)$ ]] || crates+=("$crate")
    done
    mapfile -t targets < <(test_targets "${crates[@]}")
    if ! from_debian promtool=prometheus; then
        skip "unit: alert rules" "$missing"
        options+=(--skip alerts::)
    fi
    if [ -n "${LONG:-}" ] && ! from_conda seaweedfs; then
        skip "unit: S3" "$missing"
        options+=(--skip seaweedfs)
    fi
    if [ -n "${LONG:-}" ] && ! need_moto; then
        skip "unit: SNS" "$missing"
        options+=(--skip moto::)
    fi
    step "unit" cargo_test --lib --bins "${targets[@]}" -- "${options[@]}"
    if [ -n "${LONG:-}" ]; then step "unit: documentation" cargo test "${BUILD[@]}" --no-fail-fast --doc; fi
}

simulate() {
    local targets
    mapfile -t targets < <(test_targets e2e/sim e2e/operator)
    cargo_test "${targets[@]}" -- --nocapture
    if [ -n "${LONG:-}" ]; then
        "$BINARIES/sim" run --seeds 1..121 --jobs 2 --no-holes
        "$BINARIES/sim" run --simulated 1h --jobs 2
        "$BINARIES/sim" power --cuts 10000 --jobs 2
    else
        # These seeds must cover every kind of fault and reach every listed state. A run of more seeds prints a new list.
        "$BINARIES/sim" run --seeds "$(<e2e/sim/kept-seeds.txt)" --jobs 2 --no-holes
        "$BINARIES/sim" power --cuts 1000 --jobs 2
    fi
}

start_sim() {
    build
    start_in_background simulate BUILD TEST_FLAGS BINARIES
}

stage_sim() { finish_background "sim (beyond the other stages)"; }

stage_processes() {
    build
    local options=()
    need_privileged_tests processes
    if ! need_nginx; then
        skip "processes: behind nginx" "$missing"
        options+=(--skip behind_proxies::nginx)
    fi
    if [ -n "${LONG:-}" ] && ! from_conda traefik; then
        skip "processes: behind Traefik" "$missing"
        options+=(--skip behind_proxies::traefik)
    fi
    if [ -n "${LONG:-}" ] && ! from_conda seaweedfs; then
        skip "processes: S3" "$missing"
        options+=(--skip seaweedfs)
    fi
    step "processes: protocol" cargo_test --test protocol -- --test-threads=3 --nocapture "${options[@]}"
    step "processes: chatctl" cargo_test --test cli -- --test-threads=3
    step "processes: faults" cargo_test --test real_processes -- --test-threads=3 "${options[@]}"
    step "processes: reference pages" cargo_test --test manual --
    step_with "processes: local quick start" "from_debian python3=python3 jq=jq" \
        env PATH="$BINARIES:$PATH" e2e/manual/run_page.py --in-empty-directory docs/quickstart-local.md
    step_with "processes: attachments guide" "from_debian python3=python3 curl=curl jq=jq" \
        env PATH="$BINARIES:$PATH" e2e/manual/run_page.py --in-empty-directory docs/guides/attachments.md
    if [ -n "${LONG:-}" ]; then
        step_with "processes: schemathesis" "from_debian python3=python3 /usr/share/doc/python3-venv=python3-venv curl=curl jq=jq" \
            e2e/conformance/schemathesis.sh
    fi
}

stage_web() {
    build
    step_with "web: Python SDK and example" need_python sdk/python/test.sh
    step_with "web: Kotlin client" need_java sdk/kotlin/test.sh
    step_with "web: client conformance" "need_node && need_java" env RUST_DRIVER="$BINARIES/conformance_driver" sdk/conformance/test.sh
    if ! need_node; then
        skip web "$missing"
    elif from_debian chromium=chromium openssl=openssl; then
        step "web" tools/web/test.sh
        if [ -n "${LONG:-}" ]; then
            step_with "web: Firefox" "from_debian firefox-esr=firefox-esr" env TEST_BROWSER=firefox tools/web/test.sh
            step "web: mobile app" apps/mobile/test.sh
        fi
    else
        skip "web: tests with a browser or a cluster" "$missing"
        step "web: client" env -u CHATCTL bash -c 'npm ci --ignore-scripts --loglevel=error && npm run check && node tools/web/run.mjs'
    fi
}

kube_scenarios() {
    e2e/kube/cluster/build.sh
    cargo_test --test operator -- --nocapture
}

stage_kube() {
    if ! { need_test_nodes && from_debian python3=python3 && { [ -z "${LONG:-}" ] || from_conda seaweedfs; }; }; then
        skip kube "$missing"
        return
    fi
    build
    step "kube" kube_scenarios
    if [ -n "${LONG:-}" ] && [ -z "${SCENARIOS:-}" ]; then
        IP_FAMILY=IPv6 SCENARIOS=by_dns_name step "kube: IPv6" kube_scenarios
    fi
}

# The previous release, 0.3.0.
readonly OLD_RELEASE=7f2b35c8

# Builds the binaries of the previous release once. Its crates have another version than ours, so the two builds share only dependencies.
build_old_release() {
    [ ! -d "$OLD_BINARIES" ] || return 0
    mkdir -p "$OLD_CHECKOUT" "$OLD_BINARIES.partial"
    git -C "$CHECKOUT" archive "$OLD_RELEASE" | tar --extract --directory "$OLD_CHECKOUT"
    # With any test selected, the dependencies get the same features as in our own build.
    cargo build "${BUILD[@]}" --manifest-path "$OLD_CHECKOUT/Cargo.toml" --bin chatctl --bin cell --bin operator --test conventions
    cp "$BINARIES"/{chatctl,cell,operator} "$OLD_BINARIES.partial"
    mv "$OLD_BINARIES.partial" "$OLD_BINARIES"
}

stage_upgrade() {
    if ! git -C "$CHECKOUT" cat-file -e "$OLD_RELEASE^{commit}"; then
        skip upgrade "the clone lacks commit $OLD_RELEASE; run git fetch --unshallow"
        return
    fi
    export OLD_CHECKOUT=$CHATCELLS_CACHE/$OLD_RELEASE/source OLD_BINARIES=$CHATCELLS_CACHE/$OLD_RELEASE/binaries
    step "upgrade: build the previous release" build_old_release
    is_built=false
    build
    step "upgrade: processes" cargo_test --test upgrade -- --test-threads=2
    SCENARIOS=from_previous_release step_with "upgrade: Kubernetes" need_test_nodes kube_scenarios
}

stage_kind() {
    if ! { need_root "entering the network of kind's nodes" && from_conda kubernetes-kind &&
        from_debian busybox=busybox-static curl=curl jq=jq openssl=openssl python3=python3 socat=socat &&
        { [ -z "${LONG:-}" ] || from_conda seaweedfs; } && { has_docker || need_podman; }; }; then
        skip kind "$missing"
        return
    fi
    build
    step "kind" e2e/kube/cluster/with-kind.sh cargo test "${BUILD[@]}" --test operator -- --nocapture
}

need_podman() {
    need_root "podman, in place of Docker," || return
    # kind's nodes find each other by name.
    from_debian podman=podman runc=runc debootstrap=debootstrap ip=iproute2 iptables=iptables dnsmasq=dnsmasq-base \
        /usr/lib/cni/dnsname=golang-github-containernetworking-plugin-dnsname
}

# The remaining stages build as users do, without the test profile and its compiler wrapper.
as_user() { env -u RUSTC_WORKSPACE_WRAPPER -u CHATCTL "$@"; }

stage_release() {
    if ! { need_node && need_python && need_java && from_conda jq kubernetes-helm syft; }; then
        skip release "$missing"
        return
    fi
    step "release: build" as_user ./release
    step "release: code size" check_code_size dist/chatctl released
    step "release: install from dist" as_user e2e/release/from-dist.sh
    step_with "release: container" "need_root podman && from_conda docker-compose && from_debian podman=podman runc=runc curl=curl" \
        as_user e2e/kube/cluster/podman.sh e2e/release/container.sh
    step_with "release: Kubernetes" "has_docker || need_test_nodes" as_user e2e/release/on-kubernetes.sh
}

stage_install() {
    step_with "install" "need_node && need_python && need_java && from_debian git=git jq=jq" as_user e2e/release/from-git.sh
}

stage_fuzz() { step_with "fuzz" "from_debian c++=g++ && from_crates cargo-fuzz ^0.13" as_user e2e/fuzz/run.sh; }

stage_bench() { step_with "bench" "need_go && from_debian jq=jq" as_user e2e/release/bench.sh; }

stage_generate() {
    build
    step "generate" env WRITE_TO="$CHECKOUT" cargo test "${BUILD[@]}" --test manual
    cd "$CHECKOUT" || exit
    enter_copy
    is_built=false
}

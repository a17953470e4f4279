# shellcheck shell=bash
# Installs the programs that `./test`, `./release` and the test Kubernetes need. Source this file.
# Only root installs Debian packages. Everything else is downloaded, mostly from conda-forge, into the user's cache directory.
# Each function fails with the reason in $missing.

: "${HOME:=$(getent passwd "$(id -u)" | cut -d: -f6)}"
export HOME
export PATH="${CARGO_HOME:-$HOME/.cargo}/bin:$PATH"
readonly CHATCELLS_CACHE="${XDG_CACHE_HOME:-$HOME/.cache}/chatcells"
missing=""

declare -rA CONDA_VERSIONS=(
    [actionlint]=1.7.12 [cargo-deny]=0.19.0 [coredns]=1.8.4 [docker-compose]=5.5.1 [etcd]=3.4.16 [jq]=1.8.2
    [kubernetes-client]=1.34.3 [kubernetes-helm]=4.2.0 [kubernetes-kind]=0.31.0 [kubernetes-node]=1.34.3
    [kubernetes-server]=1.34.3 [mdbook]=0.5.2 [seaweedfs]=4.18 [syft]=1.44.0 [traefik]=3.7.1
)

# shellcheck disable=SC2034 # the callers read it
fail_with() {
    missing=$1
    return 1
}

conda_prefix() { echo "$CHATCELLS_CACHE/programs/$1-${CONDA_VERSIONS[$1]}"; }

# Sets $installer.
has_conda() {
    installer=$(command -v micromamba || command -v mamba || command -v conda) || fail_with "install micromamba (https://mamba.readthedocs.io)"
}

# from_conda PACKAGE...: installs each package once and puts its programs on the PATH.
from_conda() {
    local package prefix installer
    for package; do
        prefix=$(conda_prefix "$package")
        if [ ! -e "$prefix/complete" ]; then
            has_conda || fail_with "$package comes from conda-forge: $missing" || return
            rm -rf "$prefix"
            "$installer" create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge \
                "$package=${CONDA_VERSIONS[$package]}" >&2 || fail_with "failed to install $package from conda-forge" || return
            touch "$prefix/complete"
        fi
        PATH="$prefix/bin:$PATH"
    done
}

# from_crates PACKAGE VERSION: compiles the package's program once, and puts it on the PATH.
from_crates() {
    local root=$CHATCELLS_CACHE/programs/$1-$2-compiled
    [ -x "$root/bin/$1" ] || env -u RUSTC_WORKSPACE_WRAPPER -u CARGO_TARGET_DIR cargo install --quiet --debug --locked --root "$root" "$1@$2" ||
        fail_with "failed to install $1" || return
    PATH=$root/bin:$PATH
}

# need_rust_program PACKAGE: conda-forge has it ready. Without micromamba, compiling it takes some minutes.
need_rust_program() { from_conda "$1" || from_crates "$1" "${CONDA_VERSIONS[$1]}"; }

# can_install PROGRAM=PACKAGE...: whether each program is there, or can be installed. PROGRAM may be an absolute path.
# Sets $packages to those that are missing.
can_install() {
    local pair
    packages=()
    for pair; do
        if ! command -v "${pair%=*}" >/dev/null && [[ $pair != /* || ! -e ${pair%=*} ]]; then packages+=("${pair#*=}"); fi
    done
    [ ${#packages[@]} -eq 0 ] || { [ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null; } ||
        fail_with "install these Debian packages or their equivalents: ${packages[*]}"
}

# from_debian PROGRAM=PACKAGE...: installs the packages of the programs that are missing.
from_debian() {
    local packages
    can_install "$@" || return
    if [ ${#packages[@]} -eq 0 ]; then return; fi
    { apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends "${packages[@]}"; } >&2 ||
        fail_with "failed to install ${packages[*]}"
}

# Unpacks Debian's nginx into the cache. Installing the package would start a server on port 80, and again at every boot.
need_nginx() {
    local prefix=$CHATCELLS_CACHE/programs/nginx
    if [ ! -e "$prefix/complete" ]; then
        command -v apt-get >/dev/null || fail_with "the tests use Debian's nginx, which needs apt-get" || return
        rm -rf "$prefix" && mkdir -p "$prefix"
        (
            cd "$prefix" || exit
            if [ "$(id -u)" -eq 0 ]; then apt-get update -q; fi
            apt-get download -q nginx libnginx-mod-stream || exit
            for package in *.deb; do dpkg-deb --extract "$package" . || exit; done
            usr/sbin/nginx -v
        ) >&2 || fail_with "failed to unpack and run Debian's nginx and libnginx-mod-stream" || return
        touch "$prefix/complete"
    fi
    PATH="$prefix/usr/sbin:$PATH"
}

need_root() { [ "$(id -u)" -eq 0 ] || fail_with "$1 needs root"; }

need_rust() {
    command -v cargo >/dev/null || fail_with "install Rust 1.100 or later (https://rustup.rs)" || return
    from_debian cc=gcc /usr/include/stdio.h=libc6-dev strip=binutils
}

need_component() {
    cargo "${1/rustfmt/fmt}" --version >/dev/null 2>&1 || rustup component add "$1" || fail_with "install the Rust component $1"
}

need_node() { command -v npm >/dev/null || fail_with "install Node.js 26 or later (https://nodejs.org)"; }

need_go() { command -v go >/dev/null || fail_with "install Go 1.27 or later (https://go.dev)"; }

need_java() { { command -v java && command -v mvn; } >/dev/null || fail_with "install Java 25 and Maven 3.10 or later (https://maven.apache.org)"; }

has_python() {
    python3 -c 'import sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null || fail_with "install Python 3.15 or later (https://www.python.org)"
}

# from_pypi NAME REQUIREMENTS: installs the pinned packages once, into the virtual environment $CHATCELLS_CACHE/programs/NAME.
from_pypi() {
    local prefix=$CHATCELLS_CACHE/programs/$1 requirements=$2
    if cmp -s "$requirements" "$prefix/complete" && [ -x "$prefix/bin/python" ]; then return; fi
    has_python || return
    python3 -c 'import ensurepip' 2>/dev/null || from_debian /usr/share/doc/python3-venv=python3-venv || return
    { python3 -m venv --clear "$prefix" && "$prefix/bin/python" -m pip install --quiet --disable-pip-version-check --requirement "$requirements"; } >&2 ||
        fail_with "failed to install $requirements" || return
    cp "$requirements" "$prefix/complete"
}

# Sets $PYTHON to a virtual environment with the pinned packages of the Python SDK's tests. Call it from the root of the repository.
need_python() {
    export PYTHON=$CHATCELLS_CACHE/programs/python/bin/python
    from_pypi python sdk/python/requirements-test.txt
}

# Sets $MOTO_PYTHON to a virtual environment with moto, which plays Amazon SNS. Call it from the root of the repository.
need_moto() {
    export MOTO_PYTHON=$CHATCELLS_CACHE/programs/moto/bin/python
    from_pypi moto cell/push/tests/requirements.txt
}

has_docker() { docker info >/dev/null 2>&1; }

can_run_test_nodes() {
    need_root "the test Kubernetes" || return
    [ -d /sys/fs/cgroup/freezer ] || fail_with "the test Kubernetes needs cgroup v1; with Docker, use kind instead" || return
    [ -e "$(conda_prefix kubernetes-server)/complete" ] || has_conda
}

# What `e2e/kube/cluster/cluster.sh` needs for nodes in network namespaces.
need_test_nodes() {
    can_run_test_nodes || return
    from_conda kubernetes-server kubernetes-node kubernetes-client kubernetes-helm etcd coredns || return
    from_debian containerd=containerd runc=runc /usr/lib/cni=containernetworking-plugins busybox=busybox-static \
        conntrack=conntrack ipset=ipset nft=nftables iptables=iptables ip=iproute2 ethtool=ethtool socat=socat jq=jq curl=curl \
        openssl=openssl cc=gcc /usr/include/stdio.h=libc6-dev
}

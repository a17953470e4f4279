#!/bin/bash
# with-kind.sh COMMAND...: runs a command that uses kind.sh, such as a test of e2e/kube, and then removes the cluster.
# Without Docker, it uses podman and a node image that it builds once.
set -euo pipefail
export PROVIDER=kind
# shellcheck source=e2e/kube/cluster/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# The tag changes with everything that goes into the image.
image_tag() {
  cd "$HERE"
  { cat kind-image.sh kind-node/* mask-sysctls.sh pause.c && readlink "$BIN"/{kubelet,kube-apiserver,etcd,coredns}; } | sha256sum | cut -c1-12
}

if [ -z "${IN_OWN_NETWORK:-}" ]; then
  "$HERE/build.sh" kubectl helm kind
  if ! docker info &>/dev/null; then
    # The command cannot download anything in podman's network namespace.
    "$HERE/build.sh" kubelet kube-apiserver etcd coredns traefik
    KIND_NODE_IMAGE=localhost/local/kind-node:$(image_tag)
    export KIND_NODE_IMAGE
    podman image exists "$KIND_NODE_IMAGE" || "$HERE/kind-image.sh" "$KIND_NODE_IMAGE"
    exec "$HERE/podman.sh" "$0" "$@"
  fi
fi
trap '[ ! -e "$STATE" ] || "$HERE/kind.sh" down' EXIT
"$@"

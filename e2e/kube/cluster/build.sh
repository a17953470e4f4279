#!/bin/bash
# build.sh [NAME...]: links the programs of the test Kubernetes into $BIN. They come from conda-forge, in the versions that
# tools/programs.sh names. `kind`, `kubeadm` and `traefik` are installed only on request, and so is `kwok`, which
# conda-forge lacks and `go install` builds.
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tools/programs.sh
. "$HERE/../../../tools/programs.sh"

names=("$@")
if [ $# -eq 0 ]; then
  names=(etcd kube-scheduler kube-apiserver kube-controller-manager kubelet kube-proxy kubectl coredns pause helm)
fi

# packaged NAME PACKAGE
packaged() {
  from_conda "$2" || die "$missing"
  local program
  program=$(conda_prefix "$2")/bin/$1
  [ -x "$program" ] || die "the package $2 has no $1"
  ln -sfn "$program" "$BIN/$1"
}

# go_program NAME PACKAGE@VERSION
go_program() {
  local store=$CACHE/store/$1-${2##*@}
  [ -x "$store/$1" ] || GOBIN=$store CGO_ENABLED=0 go install -trimpath -ldflags '-s -w' "$2"
  ln -sfn "$store/$1" "$BIN/$1"
}

mkdir -p "$BIN"
for name in "${names[@]}"; do
  case $name in
    kubectl) packaged "$name" kubernetes-client ;;
    kubelet | kube-proxy | kubeadm) packaged "$name" kubernetes-node ;;
    kube-*) packaged "$name" kubernetes-server ;;
    helm) packaged helm kubernetes-helm ;;
    kind) packaged kind kubernetes-kind && packaged jq jq ;; # kind.sh needs both
    etcd | coredns | traefik) packaged "$name" "$name" ;;
    kwok) go_program kwok sigs.k8s.io/kwok/cmd/kwok@v0.8.0 ;;
    pause) rm -f "$BIN/pause" && cc -static -Os -s -o "$BIN/pause" "$HERE/pause.c" ;;
    *) die "unknown program $name" ;;
  esac
done

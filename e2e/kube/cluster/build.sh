#!/bin/bash
# build.sh [NAME…]: builds the static binaries of the cluster from Go modules and links them into $BIN.
# Kept in $CACHE/store by version, toolchain and content of the module files, so a second run only links.
# PROGRAMS_FROM=conda-forge takes that channel's builds by micromamba: older versions, in seconds instead of 10 to 25 minutes.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
KWOK=${KWOK:-v0.8.0} KIND=${KIND:-v0.33.0} HELM=${HELM:-v4.3.1} LOCAL_PATH=${LOCAL_PATH:-v0.0.37}
DEFAULT="etcd kube-scheduler kube-apiserver kube-controller-manager kubelet kube-proxy kubectl coredns pause helm"   # also: kwok kind kubeadm local-path-provisioner
PROGRAMS_FROM=${PROGRAMS_FROM:-modules}
CONDA_PACKAGES=(kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16 coredns=1.8.4)
export GOGC=${GOGC:-400}                 # the compiler collects less garbage; there is memory for it
NO_DWARF=-gcflags=all=-dwarf=false       # the linker would throw it away
export CGO_ENABLED=0 GOTOOLCHAIN=local GOFLAGS="-mod=readonly -buildvcs=false $NO_DWARF"

required() { (cd "$HERE/modules/$1" && go list -m -f '{{.Version}}' "$2"); }
put() {                                   # put NAME KEY COMMAND…; the command writes the file named by $out
  local name=$1 dir=$CACHE/store/$1/$2 start; shift 2
  out=$dir/$name
  if [ ! -x "$out" ]; then
    mkdir -p "$dir"; start=$(now); out=$dir/.$name.$$
    "$@"
    mv "$out" "$dir/$name"; out=$dir/$name
    say "$name: $(since "$start"), $(stat -c %s "$out") bytes"
  fi
  ln -sfn "$out" "$BIN/$name"
}
module() {                                # module FOLDER PACKAGE [FLAG…]
  local folder=$1 package=$2; shift 2
  (cd "$HERE/modules/$folder" && go build -trimpath "$@" -o "$out" "$package")
}
remote() { (t=$(mktemp -d); GOBIN=$t GOFLAGS=$NO_DWARF go install -trimpath -ldflags '-s -w' "$1" && mv "$t"/* "$out"; rm -rf "$t"); }
pause_c() { cc -static -Os -s -o "$out" "$HERE/pause.c"; }
content() { cat "$@" | sha256sum | cut -c1-8; }

mkdir -p "$BIN"
case $PROGRAMS_FROM in
  modules) prebuilt= ;;
  conda-forge)
    prebuilt=$CACHE/store/conda-forge/$(content <<< "${CONDA_PACKAGES[*]}")
    if [ ! -e "$prebuilt/complete" ]; then
      rm -rf "$prebuilt"
      micromamba create --quiet --yes --prefix "$prebuilt" --override-channels --channel conda-forge "${CONDA_PACKAGES[@]}" ||
        die "failed to install ${CONDA_PACKAGES[*]} from conda-forge; PROGRAMS_FROM=modules builds them with Go"
      touch "$prebuilt/complete"
    fi ;;
  *) die "PROGRAMS_FROM is '$PROGRAMS_FROM': expected modules or conda-forge" ;;
esac
go=$(go env GOVERSION 2>/dev/null || echo nogo)
for name in ${*:-$DEFAULT}; do
  if [ -n "$prebuilt" ] && [ -x "$prebuilt/bin/$name" ]; then ln -sfn "$prebuilt/bin/$name" "$BIN/$name"; continue; fi
  case $name in
    kube*)
      v=$(required kubernetes k8s.io/kubernetes) minor=${v#v1.}; minor=${minor%%.*}
      ld='-s -w'
      for q in k8s.io/component-base/version k8s.io/client-go/pkg/version; do   # unstamped, clients refuse to talk to it
        ld="$ld -X $q.gitVersion=$v -X $q.gitMajor=1 -X $q.gitMinor=$minor -X $q.gitTreeState=clean"
      done
      put "$name" "$v-$go-$(content "$HERE"/modules/kubernetes/go.*)" \
        module kubernetes "k8s.io/kubernetes/cmd/$name" -tags grpcnotrace,notest -ldflags "$ld" ;;
    etcd)
      put etcd "$(required etcd go.etcd.io/etcd/server/v3)-$go-$(content "$HERE"/modules/etcd/go.*)" \
        module etcd go.etcd.io/etcd/server/v3 -ldflags '-s -w' ;;
    coredns)
      put coredns "$(required coredns github.com/coredns/coredns)-$go-$(content "$HERE"/modules/coredns/*)" \
        module coredns . -ldflags '-s -w' ;;
    kwok) put kwok "$KWOK-$go" remote "sigs.k8s.io/kwok/cmd/kwok@$KWOK" ;;
    kind) put kind "$KIND-$go" remote "sigs.k8s.io/kind@$KIND" ;;
    local-path-provisioner) put "$name" "$LOCAL_PATH-$go" remote "github.com/rancher/local-path-provisioner@$LOCAL_PATH" ;;
    helm) put helm "$HELM-$go" remote "helm.sh/helm/v4/cmd/helm@$HELM" ;;
    pause) put pause "$(content "$HERE/pause.c")" pause_c ;;
    *) die "unknown binary $name" ;;
  esac
done

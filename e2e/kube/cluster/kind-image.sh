#!/bin/bash
# kind-image.sh NAME:TAG: builds a node image for kind from Debian's and conda-forge's packages and the files in kind-node/.
# It needs root, debootstrap and podman, but no image registry. The image has no CNI daemon or provisioner: kind.sh supplies both.
set -euo pipefail
# shellcheck source=e2e/kube/cluster/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
image=${1:?NAME:TAG}
readonly PACKAGES=systemd,containerd,runc,containernetworking-plugins,iptables,nftables,iproute2,procps

"$HERE/build.sh" etcd kube-scheduler kube-apiserver kube-controller-manager kubelet kube-proxy kubectl kubeadm pause coredns
version=$("$BIN/kubelet" --version | cut -d' ' -f2)
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/root

install_debian() {
  local mirror
  # shellcheck disable=SC2016 # apt expands it
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | sed -n 1p)
  # In its own mount namespace, so that a failure leaves nothing mounted.
  unshare --mount debootstrap --variant=minbase --include="$PACKAGES" bookworm "$root" ${mirror:+"$mirror"} >"$work/log" ||
    { tail "$work/log" >&2 && die "debootstrap failed"; }
  rm -rf "$root"/usr/share/{doc,man,locale,info} "$root"/var/cache/apt/* "$root"/var/lib/apt/lists/*
  # Each node generates its own ID.
  : >"$root/etc/machine-id"
}

# pod_image ROLE NAME:TAG PROGRAM...: packs programs of the node's file system and their libraries, for the nodes of that role.
pod_image() {
  local role=$1 name=$2 path files=()
  shift 2
  # conda-forge's Kubernetes needs the dynamic loader, which ldd lists only for a program that also needs a library.
  for path in "$@" $(chroot "$root" ldd /usr/bin/true "$@" 2>/dev/null | grep -oP '/\S+(?= \(0x)' | sort -u); do
    files+=("$root$(chroot "$root" realpath "$path")=$path")
  done
  "$IMAGE_SH" -u 0 -o "$root/kind/images/$role/${1##*/}.tar" "${name%:*}" "${name##*:}" "${files[@]}" >/dev/null
}

# The images have the names that kubeadm asks for, and each program is where kubeadm's manifest expects it.
add_pod_images() {
  local name program
  for name in $("$BIN/kubeadm" config images list --kubernetes-version "$version" 2>/dev/null); do
    program=$(basename "${name%:*}")
    case $program in
      pause) "$IMAGE_SH" -o "$root/kind/images/all/pause.tar" local/pause 1 "$BIN/pause" >/dev/null ;;
      kube-proxy)
        install "$BIN/kube-proxy" "$root/usr/local/bin/"
        pod_image all "$name" /usr/local/bin/kube-proxy /usr/bin/nft
        rm "$root/usr/local/bin/kube-proxy"
        ;;
      *)
        install "$BIN/$program" "$root/usr/bin/"
        pod_image control-plane "$name" "/usr/bin/$program"
        rm "$root/usr/bin/$program"
        ;;
    esac
  done
}

add_node_files() {
  local own=$HERE/kind-node
  install "$BIN"/{kubelet,kubeadm,kubectl} "$root/usr/bin/"
  install "$own"/{entrypoint,import-images} "$HERE/mask-sysctls.sh" "$root/usr/local/bin/"
  install -m 0644 "$own"/*.{service,target} "$root/etc/systemd/system/"
  install -D -m 0644 "$own/containerd.toml" "$root/etc/containerd/config.toml"
  install -D -m 0644 "$own/etcd.yaml" "$root/kind/patches/etcd.yaml"
  mkdir -p "$root/etc/kubernetes/manifests" "$root/etc/cni/net.d"
  echo "$version" >"$root/kind/version"
}

install_debian
# /usr/sbin is not on the PATH of an image from image.sh.
ln -s ../sbin/nft "$root/usr/bin/nft"
add_pod_images
add_node_files
tar -C "$root" -c . | podman import --quiet --change 'ENTRYPOINT ["/usr/local/bin/entrypoint"]' \
  --change 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin' - "$image" >/dev/null
say "$image: Kubernetes $version, $(du -sm "$root" | cut -f1) MB"

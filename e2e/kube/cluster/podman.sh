#!/bin/bash
# podman.sh COMMAND…: runs it in a network of its own, where podman works although root may not raise limits. For
# machines without Docker: see README.md.
set -euo pipefail
CACHE=${CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/chatcells-k8s}
if [ -z "${IN_OWN_NETWORK:-}" ]; then
  mkdir -p "$CACHE/podman" /lib/modules
  printf '[containers]\npids_limit = 0\n[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "file"\nruntime = "%s"\n' "$CACHE/podman/runtime" > "$CACHE/podman/containers.conf"
  # runc, without the limits that it is asked to raise
  cat > "$CACHE/podman/runtime" <<'R'
#!/bin/bash
previous='' bundle=. process='' verb=''
for word; do
  case $previous in --bundle | -b) bundle=$word ;; --process | -p) process=$word ;; esac
  case $word in create | exec) verb=${verb:-$word} ;; --process=*) process=${word#*=} ;; esac
  previous=$word
done
file='' limits=.rlimits
if [ "$verb" = create ]; then file=$bundle/config.json limits=.process.rlimits; elif [ "$verb" = exec ]; then file=$process; fi
if [ -n "$file" ]; then changed=$(jq "del($limits)" "$file"); printf '%s' "$changed" > "$file"; fi
exec runc "$@"
R
  chmod 0755 "$CACHE/podman/runtime"
  IN_OWN_NETWORK=1 exec unshare --net --mount --propagation slave "$0" "$@"
fi
ip link set lo up
# Otherwise podman's rules masquerade what a node sends over the bridge to another node's pods.
[ ! -e /proc/sys/net/bridge ] || echo 0 > /proc/sys/net/bridge/bridge-nf-call-iptables
export ENGINE=podman CONTAINERS_CONF=$CACHE/podman/containers.conf
exec "$@"

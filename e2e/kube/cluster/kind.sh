#!/bin/bash
# kind.sh VERB: a kind cluster with the verbs, node names, pod ranges and volumes of cluster.sh. PROVIDER=kind selects it.
# It needs Docker, or podman through with-kind.sh. The node image is kind's own, or KIND_NODE_IMAGE. Only `exec` needs root.
set -euo pipefail
export PROVIDER=kind
# shellcheck source=e2e/kube/cluster/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
[ "$ENGINE" = docker ] || export KIND_EXPERIMENTAL_PROVIDER=$ENGINE
export KUBECONFIG=$STATE/kubeconfig PATH=$BIN:$PATH
readonly HEAD=n0 # the control plane's node
read -ra workers <<<"$NODES"

usage() {
  cat >&2 <<U
kind.sh up | down | kubeconfig | load IMAGE.tar… | exec COMMAND…
kind.sh container-kill NAMESPACE POD [CONTAINER [SIGNAL]] | volume-fill NODE VOLUME PERCENT
kind.sh node-kill n2 | node-restart n2 | node-freeze n2 | node-thaw n2 | partition n2 [n3] | heal [n2]
kind.sh stop NAME | start NAME            apiserver, kcm, scheduler, coredns, provisioner
Run cluster.sh without arguments for what each verb does.
U
  exit 2
}
kind() { command kind "$@" --name "$CLUSTER" >&2; }
known() { [[ " $NODES " = *" $1 "* ]] || die "no node $1"; }
inspect() { "$ENGINE" inspect --format "$2" "$(container_of "$1")"; }
is_running() { [ "$(inspect "$1" '{{.State.Status}}')" = running ]; }
# Prints the node's IP and MAC addresses.
addresses_of() { inspect "$1" '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.MacAddress}}{{end}}'; }

# --- startup

# The timeouts and rate limits are those of cluster.sh. Without leader election, an API outage restarts no controller.
config() {
  local node
  cat <<C
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
networking: {disableDefaultCNI: true, kubeProxyMode: $PROXY_MODE}
kubeadmConfigPatches:
- |
  kind: ClusterConfiguration
  controllerManager:
    extraArgs:
      {leader-elect: "false", kube-api-qps: "200", kube-api-burst: "400", node-monitor-period: 1s, node-monitor-grace-period: 10s}
  scheduler:
    extraArgs: {leader-elect: "false"}
  etcd:
    local: {extraArgs: {unsafe-no-fsync: "true"}}
- |
  kind: KubeletConfiguration
  failCgroupV1: false
  oomScoreAdj: 0
  nodeStatusUpdateFrequency: 2s
  nodeLeaseDurationSeconds: 10
- |
  kind: KubeProxyConfiguration
  oomScoreAdj: 0
C
  if [[ ${KIND_NODE_IMAGE:-} = */local/kind-node:* ]]; then echo "- '{kind: InitConfiguration, patches: {directory: /kind/patches}}'"; fi
  printf 'nodes:\n- role: control-plane\n'
  for node in "${workers[@]}"; do
    cat <<C
- role: worker
  labels: {topology.kubernetes.io/region: local, topology.kubernetes.io/zone: zone-${node#n}}
  kubeadmConfigPatches:
  - '{kind: JoinConfiguration, nodeRegistration: {name: $node}}'
C
  done
}

# Gives a node routes to the other nodes' pods and to $API. With permanent neighbours, a lost node is silent instead of unreachable.
add_routes() {
  local other ip mac
  for other in "$HEAD" "${workers[@]}"; do
    [ "$other" != "$1" ] || continue
    read -r ip mac <"$STATE/addresses/$other"
    echo "neigh replace $ip lladdr $mac dev eth0 nud permanent"
    echo "route replace $(pod_range "$other") via $ip"
    [ "$other" != "$HEAD" ] || echo "route replace $API via $ip"
  done | "$ENGINE" exec -i "$(container_of "$1")" ip -batch -
}

add_pod_network() {
  local node
  mkdir -p "$STATE/addresses"
  for node in "$HEAD" "${workers[@]}"; do addresses_of "$node" >"$STATE/addresses/$node"; done
  on_node "$HEAD" ip address add "$API/32" dev lo
  for node in "$HEAD" "${workers[@]}"; do
    add_routes "$node"
    sed "s#POD_RANGE#$(pod_range "$node")#" "$HERE/manifests/kind-cni.json" |
      "$ENGINE" exec -i "$(container_of "$node")" sh -c 'mkdir -p /etc/cni/net.d && cd /etc/cni/net.d && cat >new && mv new 10-pods.conflist'
  done
}

# Writes the administrator's credentials for the provisioner, and a kubeconfig for `exec`.
export_credentials() {
  local view
  view=$(kubectl config view --raw -o json)
  mkdir -p "$PKI"
  jq -r '.clusters[0].cluster["certificate-authority-data"] | @base64d' <<<"$view" >"$PKI/ca.crt"
  jq -r '.users[0].user["client-certificate-data"] | @base64d' <<<"$view" >"$PKI/provisioner.crt"
  jq -r '.users[0].user["client-key-data"] | @base64d' <<<"$view" >"$PKI/provisioner.key"
  jq '.clusters[0].cluster.server = "https://127.0.0.1:6443"' <<<"$view" >"$PKI/admin.kubeconfig"
}

replace_addons() {
  kubectl delete storageclass/standard namespace/local-path-storage --ignore-not-found --wait=false
  kubectl apply -f "$HERE/manifests/addons.yaml"
  kubectl apply --server-side --force-conflicts -f "$HERE/manifests/kind-dns.yaml"
}

up() {
  local started
  started=$(now)
  [ "$IP_FAMILY" = IPv4 ] || die "kind.sh supports only IPv4"
  [ ! -e "$KUBECONFIG" ] || die "cluster $CLUSTER exists already; run down first"
  [ -n "${KEEP:-}" ] || trap 'say "up failed: removing the cluster (KEEP=1 keeps it)"; down' EXIT
  mkdir -p "$STATE" && chmod 0700 "$STATE"
  config >"$STATE/kind.yaml"
  kind create cluster --retain --config "$STATE/kind.yaml" --kubeconfig "$KUBECONFIG" ${KIND_NODE_IMAGE:+--image "$KIND_NODE_IMAGE"}
  # As with cluster.sh, busy pods do not starve the control plane.
  "$ENGINE" update --cpu-shares=4096 "$(container_of "$HEAD")" >/dev/null
  replace_addons >/dev/null
  add_pod_network
  export_credentials
  start provisioner
  # Only the scenarios need this image, so the sandbox also starts without busybox.
  if command -v busybox >/dev/null; then
    busybox_image
    load "$STATE/images/busybox.tar"
  fi
  kubectl wait --for=condition=Ready nodes --all --timeout=120s >/dev/null
  kubectl -n kube-system rollout status daemonset/kube-proxy --timeout=120s >/dev/null
  kubectl -n kube-system rollout status deployment/coredns --timeout=120s >/dev/null
  trap - EXIT
  say "${#workers[@]} nodes Ready: $(since "$started")"
}

# podman can remove the network only in the namespaces where it created it. They are not ours if an earlier run was killed.
continue_in_original_namespaces() {
  local monitor
  monitor=$(inspect "$HEAD" '{{.State.ConmonPid}}' 2>/dev/null) || return 0
  if [ -e "/proc/$monitor/ns/net" ] && ! [ "/proc/$monitor/ns/net" -ef /proc/$$/ns/net ]; then
    exec nsenter --target "$monitor" --net --mount "$HERE/kind.sh" down
  fi
}

down() {
  local file name
  [ "$ENGINE" != podman ] || continue_in_original_namespaces
  for file in "$STATE"/run/*.pid; do
    name=$(basename "$file" .pid)
    case $name in
      provisioner) stop "$name" KILL ;;
      exec-*) kill -KILL "$(pid_of "$name")" 2>/dev/null || true ;;
    esac
  done
  for name in "$HEAD" "${workers[@]}"; do power_off "$name" 2>/dev/null || true; done
  kind delete cluster --kubeconfig "$KUBECONFIG"
  # podman refuses while another cluster uses the network.
  [ "$ENGINE" != podman ] || podman network rm kind &>/dev/null || true
  rm -rf "$STATE"
}

load() {
  local node archive running=()
  for node in "${workers[@]}"; do
    if is_running "$node"; then running+=("--nodes=$(container_of "$node")"); else say "$node is down: skipped"; fi
  done
  for archive; do kind load image-archive "${running[@]}" "$archive"; done
}

# --- faults

power_off() {
  [ "$(inspect "$1" '{{.State.Status}}')" != paused ] || "$ENGINE" unpause "$(container_of "$1")" >/dev/null
  is_running "$1" || return 0
  "$ENGINE" kill "$(container_of "$1")" >/dev/null
  "$ENGINE" wait "$(container_of "$1")" >/dev/null
}

power_on() {
  local container ip mac node
  container=$(container_of "$1")
  read -r ip mac <"$STATE/addresses/$1"
  # Docker assigns the lowest free address, which is the old one. podman would assign the next.
  if [ "$ENGINE" = podman ]; then
    podman network disconnect kind "$container"
    podman network connect --ip "$ip" --mac-address "$mac" kind "$container"
  fi
  "$ENGINE" start "$container" >/dev/null
  addresses_of "$1" >"$STATE/addresses/$1"
  for node in "$1" "$HEAD" "${workers[@]}"; do
    if is_running "$node"; then add_routes "$node"; fi
  done
}

# drop_traffic NODE [PEER]: drops what passes the node's interface, or only its traffic with that node and its pods.
drop_traffic() {
  local ip from='' to=''
  if [ -n "${2:-}" ]; then
    read -r ip _ <"$STATE/addresses/$2"
    from="ip saddr { $ip, $(pod_range "$2") }" to="ip daddr { $ip, $(pod_range "$2") }"
  fi
  on_node "$1" nft "add table inet partition
    add chain inet partition in { type filter hook prerouting priority -400; }
    add chain inet partition out { type filter hook postrouting priority 400; }
    add rule inet partition in iifname eth0 $from drop
    add rule inet partition out oifname eth0 $to drop"
}

heal() {
  local node
  for node; do
    known "$node"
    if is_running "$node"; then on_node "$node" nft 'add table inet partition; delete table inet partition'; fi
  done
}

static_pod() {
  case $1 in
    apiserver | scheduler) echo "kube-$1" ;;
    kcm) echo kube-controller-manager ;;
    *) die "unknown part $1" ;;
  esac
}

start() {
  local pod
  case $1 in
    provisioner) API_SERVER=$(kubectl config view -o 'jsonpath={.clusters[0].cluster.server}') spawn provisioner "$HERE/provisioner.sh" ;;
    coredns) kubectl -n kube-system scale deployment/coredns --replicas=1 >/dev/null ;;
    *)
      pod=$(static_pod "$1")
      on_node "$HEAD" mv "/kind/$pod.yaml" /etc/kubernetes/manifests/
      ;;
  esac
}

stop_part() {
  local pod
  case $1 in
    provisioner) stop provisioner KILL ;;
    coredns)
      kubectl -n kube-system scale deployment/coredns --replicas=0 >/dev/null
      kubectl -n kube-system delete pods -l k8s-app=kube-dns --ignore-not-found --timeout=60s >/dev/null
      ;;
    *)
      pod=$(static_pod "$1")
      # Without its manifest, the kubelet does not restart it. pkill sees only this node's processes.
      on_node "$HEAD" mv "/etc/kubernetes/manifests/$pod.yaml" /kind/
      on_node "$HEAD" sh -c "while pkill -KILL -x ${pod:0:15}; do sleep 0.1; done"
      ;;
  esac
}

# Runs a program of the host in the control plane's network namespace, and records it for `down`.
exec_in_network() {
  local pid
  pid=$(inspect "$HEAD" '{{.State.Pid}}')
  echo "$$ $(start_time $$)" >"$STATE/run/exec-$$.pid"
  KUBECONFIG=$PKI/admin.kubeconfig exec nsenter --net="/proc/$pid/ns/net" "$@"
}

verb=${1:-}
[ $# = 0 ] || shift
case $verb in node-* | partition) for node in "${@:?node}"; do known "$node"; done ;; esac
case $verb in
  up) up ;;
  down) down ;;
  kubeconfig) echo "$KUBECONFIG" ;;
  load) load "$@" ;;
  exec) exec_in_network "${@:?command}" ;;
  container-kill)
    kubectl get pod -n "${1:?namespace}" "${2:?pod}" -o json |
      container_in "${3:-}" |
      { read -r node id _ && on_node "$node" ctr -n k8s.io task kill -s "${4:-SIGKILL}" "$id"; }
    ;;
  volume-fill) known "${1:?node}" && volume_fill "$@" ;;
  node-kill) power_off "$1" ;;
  node-restart) power_off "$1"; power_on "$1" ;;
  node-freeze) "$ENGINE" pause "$(container_of "$1")" >/dev/null ;;
  node-thaw) "$ENGINE" unpause "$(container_of "$1")" >/dev/null ;;
  partition) drop_traffic "$@" ;;
  heal) if [ $# = 0 ]; then heal "${workers[@]}"; else heal "$@"; fi ;;
  stop) stop_part "${1:?part}" ;;
  start) start "${1:?part}" ;;
  *) usage ;;
esac

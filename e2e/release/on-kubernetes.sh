#!/usr/bin/env bash
# Follows the README's Kubernetes quick start. Then, with the images of dist/, installs from install.yaml and from a rendered copy of the chart.
# shellcheck source=e2e/release/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
sandbox=$CHECKOUT/e2e/kube/sandbox
trap '"$sandbox" down; rm -rf "$work"' EXIT

"$sandbox" down
(cd "$CHECKOUT" && e2e/manual/run_page.py --build --section "Run it on Kubernetes" README.md)
"$sandbox" down
eval "$("$sandbox" up --dist)"

# becomes_ready NAMESPACE
becomes_ready() {
    kubectl wait --for=condition=Established crd/chatclusters.chatcells.dev
    kubectl apply -n "$1" -f "$CHECKOUT/charts/chatcells/samples/laptop.yaml"
    kubectl wait -n "$1" --for=condition=Ready chatcluster/demo --timeout=120s
    kubectl chat status -n "$1"
}

kubectl apply --server-side -f "$CHECKOUT/dist/install.yaml"
becomes_ready chat

cp -r "$CHECKOUT/charts/chatcells" chart
kubectl create namespace team
helm template chatcells chart -n team --include-crds | kubectl apply --server-side -f -
becomes_ready team
strays=$(kubectl get all,roles,rolebindings,leases,pdb,serviceaccounts -n default -l app.kubernetes.io/name=chatcells-operator -o name)
[ -z "$strays" ] || fail "objects were created in the default namespace: $strays"

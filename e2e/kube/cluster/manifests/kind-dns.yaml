# Changes kubeadm's CoreDNS to behave like that of cluster.sh. It runs beside the API server, where no fault of a node reaches it.
# It resolves only the cluster's names, and does not cache that a new pod's name is unknown, which would delay a first start.
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data:
  Corefile: |
    cluster.local in-addr.arpa ip6.arpa {
      errors
      health
      ready
      loadbalance
      kubernetes {
        ttl 5
      }
    }
    . {
      template ANY ANY {
        rcode NXDOMAIN
      }
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns, namespace: kube-system}
spec:
  replicas: 1
  template:
    spec:
      nodeSelector: {node-role.kubernetes.io/control-plane: ""}
      terminationGracePeriodSeconds: 1
      containers:
      - name: coredns
        readinessProbe: {periodSeconds: 1, failureThreshold: 10}

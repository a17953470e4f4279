# Four cells behind a load balancer. Two replicas of a cell never share a node.
# Put in your StorageClass, the Secret with your certificate, and your identity provider.
apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: { name: chat }
spec:
  cells: 4
  replicas: 3
  storage: { class: fast, size: 500Gi, whenDeleted: Retain }
  resources: { cpu: "4", memory: 16Gi }
  placement: { spread: Required }
  gateway: { type: LoadBalancer, tlsSecret: chat-tls }
  tokens:
    jwksUrl: https://accounts.example.com/.well-known/jwks.json
    issuer: https://accounts.example.com
    audience: chat

# The operator's image; built from this repository.
image:
  repository: docker.io/chatcells/operator
  # The chart's appVersion if empty.
  tag: ""
  pullPolicy: IfNotPresent

# Secrets with the passwords of a registry, for example [{ name: registry }]. Pods of cells take spec.imagePullSecrets.
imagePullSecrets: []

# The image of cells whose ChatCluster names none.
cellImage:
  repository: docker.io/chatcells/cell
  # The chart's appVersion if empty.
  tag: ""

# One acts, the others take over when it is gone.
replicas: 2

# false: ChatClusters of the release's namespace. true: of all namespaces, which it may look at, but not change.
allNamespaces: false

# With allNamespaces: where else the operator may change things, and so gets at Secrets. A ChatCluster is Blocked until its
# namespace is named here.
secretNamespaces: []

# Have the API server refuse to delete ChatClusters with spec.deletionProtection. Takes the right to make admission policies.
deletionProtection: true

# A PodMonitor and alert rules for the Prometheus Operator, and labels by which it finds them, for example { release: prometheus };
# and a dashboard for Grafana.
monitoring: false
monitoringLabels: {}

# Log filter, for example info or operator_controller=debug.
log: info

resources:
  requests: { cpu: 50m, memory: 64Mi }
  limits: { memory: 256Mi }

nodeSelector: {}
tolerations: []

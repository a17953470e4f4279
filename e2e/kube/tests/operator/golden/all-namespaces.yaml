---
# Source: chatcells/templates/operator.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: chatcells-operator
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
automountServiceAccountToken: false
---
# Source: chatcells/templates/rights.yaml
# Read access and status updates, in one namespace or in all.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: chatcells-operator-chat
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
rules:
- { apiGroups: [chatcells.dev], resources: [chatclusters, chatcells, rangemoves], verbs: [get, list, watch] }
- { apiGroups: [chatcells.dev], resources: [chatclusters/status], verbs: [patch] }
- { apiGroups: [""], resources: [persistentvolumeclaims, pods, serviceaccounts, services], verbs: [get, list, watch] }
- { apiGroups: [apps], resources: [deployments, statefulsets], verbs: [get, list, watch] }
- { apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [get, list, watch] }
- { apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: [get, list, watch] }
- { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch] }
---
# Source: chatcells/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: chatcells-operator-chat
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: chatcells-operator-chat
subjects:
- { kind: ServiceAccount, name: chatcells-operator, namespace: "chat" }
---
# Source: chatcells/templates/rights.yaml
# Write access, only in listed namespaces: permission to create a StatefulSet exposes every Secret of the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chatcells-operator-chat-changes
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
rules:
- { apiGroups: [chatcells.dev], resources: [chatcells], verbs: [create, patch, delete] }
- { apiGroups: [chatcells.dev], resources: [chatcells/status, rangemoves/status], verbs: [patch] }
# A restore adds the backup's settings to the spec.
- { apiGroups: [chatcells.dev], resources: [chatclusters], verbs: [patch] }
# Needed for owner references with blockOwnerDeletion.
- { apiGroups: [chatcells.dev], resources: [chatclusters/finalizers], verbs: [update] }
# Read by name, never listed. Setting an owner reference can require the delete permission.
- { apiGroups: [""], resources: [configmaps, secrets], verbs: [get, create, update, delete] }
# Created only as dry runs, to learn whether they would be admitted.
- { apiGroups: [""], resources: [persistentvolumeclaims, pods], verbs: [create, patch, delete] }
- { apiGroups: [""], resources: [resourcequotas], verbs: [list] }
- { apiGroups: [""], resources: [pods/eviction], verbs: [create] }
- { apiGroups: [""], resources: [serviceaccounts, services], verbs: [create, patch, delete] }
- { apiGroups: [apps], resources: [deployments, statefulsets], verbs: [create, patch, delete] }
- { apiGroups: [events.k8s.io], resources: [events], verbs: [create] }
- { apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [create, patch, delete] }
- { apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: [create, patch, delete] }
- { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [create, patch, delete] }
---
# Source: chatcells/templates/rights.yaml
# Write access, only in listed namespaces: permission to create a StatefulSet exposes every Secret of the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chatcells-operator-chat-changes
  namespace: "team"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
rules:
- { apiGroups: [chatcells.dev], resources: [chatcells], verbs: [create, patch, delete] }
- { apiGroups: [chatcells.dev], resources: [chatcells/status, rangemoves/status], verbs: [patch] }
# A restore adds the backup's settings to the spec.
- { apiGroups: [chatcells.dev], resources: [chatclusters], verbs: [patch] }
# Needed for owner references with blockOwnerDeletion.
- { apiGroups: [chatcells.dev], resources: [chatclusters/finalizers], verbs: [update] }
# Read by name, never listed. Setting an owner reference can require the delete permission.
- { apiGroups: [""], resources: [configmaps, secrets], verbs: [get, create, update, delete] }
# Created only as dry runs, to learn whether they would be admitted.
- { apiGroups: [""], resources: [persistentvolumeclaims, pods], verbs: [create, patch, delete] }
- { apiGroups: [""], resources: [resourcequotas], verbs: [list] }
- { apiGroups: [""], resources: [pods/eviction], verbs: [create] }
- { apiGroups: [""], resources: [serviceaccounts, services], verbs: [create, patch, delete] }
- { apiGroups: [apps], resources: [deployments, statefulsets], verbs: [create, patch, delete] }
- { apiGroups: [events.k8s.io], resources: [events], verbs: [create] }
- { apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [create, patch, delete] }
- { apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: [create, patch, delete] }
- { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [create, patch, delete] }
---
# Source: chatcells/templates/rights.yaml
# Leader election.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chatcells-operator-lease
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
rules:
- { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update] }
---
# Source: chatcells/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: chatcells-operator-chat-changes
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: chatcells-operator-chat-changes }
subjects:
- { kind: ServiceAccount, name: chatcells-operator, namespace: "chat" }
---
# Source: chatcells/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: chatcells-operator-chat-changes
  namespace: "team"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: chatcells-operator-chat-changes }
subjects:
- { kind: ServiceAccount, name: chatcells-operator, namespace: "chat" }
---
# Source: chatcells/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: chatcells-operator-lease
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: chatcells-operator-lease }
subjects:
- { kind: ServiceAccount, name: chatcells-operator, namespace: "chat" }

---
# Source: chatcells/templates/operator.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chatcells-operator
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: chatcells-operator
      app.kubernetes.io/instance: "chatcells"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: chatcells
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: chatcells-operator
        app.kubernetes.io/version: 0.4.0
    spec:
      serviceAccountName: chatcells-operator
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        # Ignores the pods of the previous revision; otherwise both new pods could land on the one node without an old pod.
        matchLabelKeys: [pod-template-hash]
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: chatcells-operator
            app.kubernetes.io/instance: "chatcells"
      imagePullSecrets:
      - name: registry
      tolerations:
      # The operator is stateless. The default of five minutes would leave it without a standby for that long.
      - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
      - { key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
      containers:
      - name: operator
        image: docker.io/chatcells/operator:0.4.0
        imagePullPolicy: IfNotPresent
        args:
        - --cell-image=docker.io/chatcells/cell:0.4.0
        - --log=info
        env:
        - name: POD_NAMESPACE
          valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
        - { name: MALLOC_ARENA_MAX, value: "1" }
        ports:
        - { name: metrics, containerPort: 9090 }
        livenessProbe:
          httpGet: { path: /livez, port: metrics }
          # On a saturated node the operator answers late, and a restart would not help.
          timeoutSeconds: 5
        readinessProbe:
          httpGet: { path: /readyz, port: metrics }
          periodSeconds: 2
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
---
# Source: chatcells/templates/lease.yaml
# The leader election Lease, in the chart so that it is removed with the release. Its fixed name makes Helm refuse a second
# release in the namespace, which would manage the same ChatClusters.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: chatcells-operator
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0

---
# Source: chatcells/templates/protection.yaml
# Refuses to delete a ChatCluster whose spec.deletionProtection is true. The API server enforces this without the operator.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: chatcells-chat-deletion
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - { apiGroups: [chatcells.dev], apiVersions: ["*"], operations: [DELETE], resources: [chatclusters] }
  validations:
  - expression: "!has(oldObject.spec) || !has(oldObject.spec.deletionProtection) || !oldObject.spec.deletionProtection"
    message: "deletion protection is enabled: set spec.deletionProtection to false first"
---
# Source: chatcells/templates/protection.yaml
# Refuses to delete the PVCs, Secrets and ConfigMaps of such a cluster. The operator may, so that it can replace replicas and scale in.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: chatcells-chat-deletion-of-data
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
spec:
  failurePolicy: Fail
  paramKind: { apiVersion: chatcells.dev/v1alpha1, kind: ChatCluster }
  matchConstraints:
    objectSelector:
      matchExpressions:
      - { key: chatcells.dev/cluster, operator: Exists }
      - { key: chatcells.dev/retained, operator: DoesNotExist }
    resourceRules:
    - { apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [persistentvolumeclaims, secrets, configmaps] }
  validations:
  - expression: >-
      !params.?spec.?deletionProtection.orValue(false)
      || oldObject.metadata.labels['chatcells.dev/cluster'] != params.metadata.name
      || oldObject.metadata.?annotations[?'chatcells.dev/allow-deletion'].orValue('') == 'true'
      || request.userInfo.username == 'system:serviceaccount:chat:chatcells-operator'
    messageExpression: >-
      'deletion protection is enabled for ChatCluster ' + params.metadata.name
      + ': set spec.deletionProtection to false first, or annotate this object with chatcells.dev/allow-deletion=true'
---
# Source: chatcells/templates/protection.yaml
# Refuses to delete the namespace of such a cluster, which would stop its pods and cannot be undone.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: chatcells-chat-deletion-of-namespaces
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
spec:
  # A missing CRD must not keep every namespace from being deleted. The policy above still guards the data.
  failurePolicy: Ignore
  paramKind: { apiVersion: chatcells.dev/v1alpha1, kind: ChatCluster }
  matchConstraints:
    resourceRules:
    - { apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [namespaces] }
  validations:
  - expression: "!params.?spec.?deletionProtection.orValue(false)"
    messageExpression: >-
      'deletion protection is enabled for ChatCluster ' + params.metadata.name
      + ' in this namespace: set spec.deletionProtection to false first'
---
# Source: chatcells/templates/protection.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: chatcells-chat-deletion
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
spec:
  policyName: chatcells-chat-deletion
  validationActions: [Deny]
---
# Source: chatcells/templates/protection.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: chatcells-chat-deletion-of-data
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
spec:
  policyName: chatcells-chat-deletion-of-data
  # The policy is evaluated once for each ChatCluster in the namespace of the request.
  paramRef: { selector: {}, parameterNotFoundAction: Allow }
  validationActions: [Deny]
---
# Source: chatcells/templates/protection.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: chatcells-chat-deletion-of-namespaces
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
spec:
  policyName: chatcells-chat-deletion-of-namespaces
  # The policy is evaluated once for each ChatCluster in the namespace of the request.
  paramRef: { selector: {}, parameterNotFoundAction: Allow }
  validationActions: [Deny]

---
# Source: chatcells/templates/operator.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: chatcells-operator
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
automountServiceAccountToken: false
---
# Source: chatcells/templates/rights.yaml
# What the operator may look at and tell, in one namespace or in all.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: chatcells-operator-chat
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
rules:
- { apiGroups: [chatcells.dev], resources: [chatclusters, chatcells, rangemoves], verbs: [get, list, watch] }
- { apiGroups: [chatcells.dev], resources: [chatclusters/status], verbs: [patch] }
- { apiGroups: [""], resources: [persistentvolumeclaims, pods, serviceaccounts, services], verbs: [get, list, watch] }
- { apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch] }
- { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [get, list, watch] }
- { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch] }
---
# Source: chatcells/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: chatcells-operator-chat
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: chatcells-operator-chat
subjects:
- { kind: ServiceAccount, name: chatcells-operator, namespace: chat }
---
# Source: chatcells/templates/rights.yaml
# What it may change, only where it is let in by name: whoever makes a StatefulSet gets at every Secret of its namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chatcells-operator-chat-changes
  namespace: "chat"
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
rules:
- { apiGroups: [chatcells.dev], resources: [chatcells], verbs: [create, patch, delete] }
- { apiGroups: [chatcells.dev], resources: [chatcells/status, rangemoves/status], verbs: [patch] }
# To name a ChatCluster as an owner that waits for what it owns.
- { apiGroups: [chatcells.dev], resources: [chatclusters/finalizers], verbs: [update] }
# By name, never listed. Whoever makes objects with an owner may have to be allowed to delete them.
- { apiGroups: [""], resources: [configmaps, secrets], verbs: [get, create, update, delete] }
- { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [patch, delete] }
- { apiGroups: [""], resources: [pods], verbs: [delete] }
- { apiGroups: [""], resources: [pods/eviction], verbs: [create] }
- { apiGroups: [""], resources: [serviceaccounts, services], verbs: [create, patch, delete] }
- { apiGroups: [apps], resources: [statefulsets], verbs: [create, patch, delete] }
- { apiGroups: [events.k8s.io], resources: [events], verbs: [create] }
- { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [create, patch, delete] }
- { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [create, patch, delete] }
---
# Source: chatcells/templates/rights.yaml
# What it may change, only where it is let in by name: whoever makes a StatefulSet gets at every Secret of its namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chatcells-operator-chat-changes
  namespace: "team"
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
rules:
- { apiGroups: [chatcells.dev], resources: [chatcells], verbs: [create, patch, delete] }
- { apiGroups: [chatcells.dev], resources: [chatcells/status, rangemoves/status], verbs: [patch] }
# To name a ChatCluster as an owner that waits for what it owns.
- { apiGroups: [chatcells.dev], resources: [chatclusters/finalizers], verbs: [update] }
# By name, never listed. Whoever makes objects with an owner may have to be allowed to delete them.
- { apiGroups: [""], resources: [configmaps, secrets], verbs: [get, create, update, delete] }
- { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [patch, delete] }
- { apiGroups: [""], resources: [pods], verbs: [delete] }
- { apiGroups: [""], resources: [pods/eviction], verbs: [create] }
- { apiGroups: [""], resources: [serviceaccounts, services], verbs: [create, patch, delete] }
- { apiGroups: [apps], resources: [statefulsets], verbs: [create, patch, delete] }
- { apiGroups: [events.k8s.io], resources: [events], verbs: [create] }
- { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [create, patch, delete] }
- { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [create, patch, delete] }
---
# Source: chatcells/templates/rights.yaml
# Which of its processes acts.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chatcells-operator-lease
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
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
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: chatcells-operator-chat-changes }
subjects:
- { kind: ServiceAccount, name: chatcells-operator, namespace: chat }
---
# Source: chatcells/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: chatcells-operator-chat-changes
  namespace: "team"
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: chatcells-operator-chat-changes }
subjects:
- { kind: ServiceAccount, name: chatcells-operator, namespace: chat }
---
# Source: chatcells/templates/rights.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: chatcells-operator-lease
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: chatcells-operator-lease }
subjects:
- { kind: ServiceAccount, name: chatcells-operator, namespace: chat }

---
# Source: chatcells/templates/operator.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chatcells-operator
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: chatcells-operator
      app.kubernetes.io/instance: "chatcells"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: chatcells-operator
        app.kubernetes.io/instance: "chatcells"
        app.kubernetes.io/version: "0.1.0"
        app.kubernetes.io/managed-by: Helm
    spec:
      serviceAccountName: chatcells-operator
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        # Pods that an upgrade is about to end do not count, or both new ones might get the one node that has none of them.
        matchLabelKeys: [pod-template-hash]
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: chatcells-operator
            app.kubernetes.io/instance: "chatcells"
      imagePullSecrets:
      - name: registry
      tolerations:
      # It keeps nothing on its node. With the usual five minutes, nobody would stand by for as long.
      - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
      - { key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
      containers:
      - name: operator
        image: docker.io/chatcells/operator:0.1.0
        imagePullPolicy: IfNotPresent
        args:
        - --cell-image=docker.io/chatcells/cell:0.1.0
        - --log=info
        env:
        - name: POD_NAMESPACE
          valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
        # With more arenas, memory that was free again would be kept in each.
        - { name: MALLOC_ARENA_MAX, value: "1" }
        ports:
        - { name: metrics, containerPort: 9090 }
        livenessProbe:
          httpGet: { path: /livez, port: metrics }
          # On a node whose cores are full it answers late, and a restart would not help.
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
          readOnlyRootFilesystem: true
          capabilities: { drop: [ALL] }
---
# Source: chatcells/templates/lease.yaml
# Held by the process that acts; here, so that it goes with the release. Its name is always the same: a second release in the
# namespace would act on the same ChatClusters, and is refused by it.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: chatcells-operator
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm

---
# Source: chatcells/templates/protection.yaml
# Refuses to delete a ChatCluster whose spec.deletionProtection is true: in the API server itself, whether the operator runs or not.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: chatcells-chat-deletion
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - { apiGroups: [chatcells.dev], apiVersions: ["*"], operations: [DELETE], resources: [chatclusters] }
  validations:
  - expression: "!has(oldObject.spec) || !has(oldObject.spec.deletionProtection) || !oldObject.spec.deletionProtection"
    message: "it is protected: set spec.deletionProtection to false first"
---
# Source: chatcells/templates/protection.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: chatcells-chat-deletion
  labels:
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/instance: "chatcells"
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
spec:
  policyName: chatcells-chat-deletion
  validationActions: [Deny]

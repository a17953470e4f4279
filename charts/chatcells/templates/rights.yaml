# What the operator may do with the objects of ChatClusters, in one namespace or in all.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ ternary "ClusterRole" "Role" .Values.allNamespaces }}
metadata:
  name: {{ .Release.Name }}-operator{{ if .Values.allNamespaces }}-{{ .Release.Namespace }}{{ end }}
  labels: {{- include "chatcells.labels" . | nindent 4 }}
rules:
- { apiGroups: [chatcells.dev], resources: [chatclusters, rangemoves], verbs: [get, list, watch] }
- { apiGroups: [chatcells.dev], resources: [chatcells], verbs: [get, list, watch, create, patch, delete] }
- { apiGroups: [chatcells.dev], resources: [chatclusters/status, chatcells/status, rangemoves/status], verbs: [patch] }
# To name a ChatCluster as an owner that waits for what it owns.
- { apiGroups: [chatcells.dev], resources: [chatclusters/finalizers], verbs: [update] }
- { apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch, create, patch, delete] }
- { apiGroups: [events.k8s.io], resources: [events], verbs: [create] }
- { apiGroups: [""], resources: [services], verbs: [get, list, watch, create, patch, delete] }
- { apiGroups: [""], resources: [serviceaccounts], verbs: [get, list, watch, create, patch, delete] }
- { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch, create, patch, delete] }
- { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [get, list, watch, create, patch, delete] }
- { apiGroups: [""], resources: [pods], verbs: [get, list, watch, delete] }
- { apiGroups: [""], resources: [pods/eviction], verbs: [create] }
- { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, patch, delete] }
- { apiGroups: [""], resources: [configmaps], verbs: [get, create, update, delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ ternary "ClusterRoleBinding" "RoleBinding" .Values.allNamespaces }}
metadata:
  name: {{ .Release.Name }}-operator{{ if .Values.allNamespaces }}-{{ .Release.Namespace }}{{ end }}
  labels: {{- include "chatcells.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ ternary "ClusterRole" "Role" .Values.allNamespaces }}
  name: {{ .Release.Name }}-operator{{ if .Values.allNamespaces }}-{{ .Release.Namespace }}{{ end }}
subjects:
- { kind: ServiceAccount, name: {{ .Release.Name }}-operator, namespace: {{ .Release.Namespace }} }
---
{{- range uniq (prepend (default list .Values.secretNamespaces) .Release.Namespace) }}
# Secrets only where the operator is let in by name: one for each ChatCluster, made and read by name, never listed. Whoever makes
# objects with an owner may have to be allowed to delete them.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $.Release.Name }}-operator-{{ $.Release.Namespace }}-keys
  namespace: {{ quote . }}
  labels: {{- include "chatcells.labels" $ | nindent 4 }}
rules:
- { apiGroups: [""], resources: [secrets], verbs: [get, create, update, delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $.Release.Name }}-operator-{{ $.Release.Namespace }}-keys
  namespace: {{ quote . }}
  labels: {{- include "chatcells.labels" $ | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $.Release.Name }}-operator-{{ $.Release.Namespace }}-keys }
subjects:
- { kind: ServiceAccount, name: {{ $.Release.Name }}-operator, namespace: {{ $.Release.Namespace }} }
---
{{- end }}
# Which of its processes acts.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .Release.Name }}-operator-lease
  labels: {{- include "chatcells.labels" . | nindent 4 }}
rules:
- { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .Release.Name }}-operator-lease
  labels: {{- include "chatcells.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-operator-lease }
subjects:
- { kind: ServiceAccount, name: {{ .Release.Name }}-operator, namespace: {{ .Release.Namespace }} }

# Read access and status updates, in one namespace or in all.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ ternary "ClusterRole" "Role" .Values.allNamespaces }}
metadata:
  name: {{ include "chatcells.operator" . }}{{ if .Values.allNamespaces }}-{{ .Release.Namespace }}{{ end }}
  {{- if not .Values.allNamespaces }}
  namespace: {{ .Release.Namespace | quote }}
  {{- end }}
  labels: {{- include "chatcells.labels" . | nindent 4 }}
rules:
- { apiGroups: [chatcells.dev], resources: [chatclusters, chatcells, rangemoves], verbs: [get, list, watch] }
- { apiGroups: [chatcells.dev], resources: [chatclusters/status], verbs: [patch] }
- { apiGroups: [""], resources: [persistentvolumeclaims, pods, serviceaccounts, services], verbs: [get, list, watch] }
- { apiGroups: [apps], resources: [deployments, statefulsets], verbs: [get, list, watch] }
- { apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [get, list, watch] }
- { apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: [get, list, watch] }
- { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ ternary "ClusterRoleBinding" "RoleBinding" .Values.allNamespaces }}
metadata:
  name: {{ include "chatcells.operator" . }}{{ if .Values.allNamespaces }}-{{ .Release.Namespace }}{{ end }}
  {{- if not .Values.allNamespaces }}
  namespace: {{ .Release.Namespace | quote }}
  {{- end }}
  labels: {{- include "chatcells.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ ternary "ClusterRole" "Role" .Values.allNamespaces }}
  name: {{ include "chatcells.operator" . }}{{ if .Values.allNamespaces }}-{{ .Release.Namespace }}{{ end }}
subjects:
- { kind: ServiceAccount, name: {{ include "chatcells.operator" . }}, namespace: {{ .Release.Namespace | quote }} }
---
{{- range uniq (prepend (default list .Values.secretNamespaces) .Release.Namespace) }}
# Write access, only in listed namespaces: permission to create a StatefulSet exposes every Secret of the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "chatcells.operator" $ }}-{{ $.Release.Namespace }}-changes
  namespace: {{ quote . }}
  labels: {{- include "chatcells.labels" $ | nindent 4 }}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "chatcells.operator" $ }}-{{ $.Release.Namespace }}-changes
  namespace: {{ quote . }}
  labels: {{- include "chatcells.labels" $ | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "chatcells.operator" $ }}-{{ $.Release.Namespace }}-changes }
subjects:
- { kind: ServiceAccount, name: {{ include "chatcells.operator" $ }}, namespace: {{ $.Release.Namespace | quote }} }
---
{{- end }}
# Leader election.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "chatcells.operator" . }}-lease
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "chatcells.labels" . | nindent 4 }}
rules:
- { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "chatcells.operator" . }}-lease
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "chatcells.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "chatcells.operator" . }}-lease }
subjects:
- { kind: ServiceAccount, name: {{ include "chatcells.operator" . }}, namespace: {{ .Release.Namespace | quote }} }

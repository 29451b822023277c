{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kapacitor.account" . }}
  namespace: {{ include "kapacitor.namespace" . | quote }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
{{- end }}
{{- if .Values.rbac.create }}
{{- $prefix := ternary "" "Cluster" .Values.rbac.namespaced }}
{{- $name := include "kapacitor.name" . }}
{{- /* Cluster-wide names include the namespace. */}}
{{- if $prefix }}
{{- $name = printf "%s:%s" $name (include "kapacitor.namespace" .) }}
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $prefix }}Role
metadata:
  name: {{ $name }}
  {{- if not $prefix }}
  namespace: {{ include "kapacitor.namespace" . | quote }}
  {{- end }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
rules:
  # For k8sAutoscale.
  - apiGroups: [apps]
    resources: [deployments/scale, replicasets/scale, statefulsets/scale]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [replicationcontrollers/scale]
    verbs: [get, patch]
  {{- if .Values.sidecar.sideload.enabled }}
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, watch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $prefix }}RoleBinding
metadata:
  name: {{ $name }}
  {{- if not $prefix }}
  namespace: {{ include "kapacitor.namespace" . | quote }}
  {{- end }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $prefix }}Role
  name: {{ $name }}
{{ include "kapacitor.subjects" . }}
{{- if .Values.rbac.discovery }}
{{- /* Without scopeToNamespace, discovery lists all namespaces, so a Role would not do. */}}
{{- $prefix := ternary "Cluster" "" (not .Values.scopeToNamespace) }}
{{- $name := printf "%s:%s:discovery" (include "kapacitor.name" .) (include "kapacitor.namespace" .) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $prefix }}Role
metadata:
  name: {{ $name }}
  {{- if not $prefix }}
  namespace: {{ include "kapacitor.namespace" . | quote }}
  {{- end }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [endpoints, {{ if $prefix }}nodes, {{ end }}pods, services]
    verbs: [list]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  {{- if and $prefix .Values.rbac.kubeletMetrics }}
  # A kubelet checks this permission before it serves /metrics.
  - apiGroups: [""]
    resources: [nodes/metrics]
    verbs: [get]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $prefix }}RoleBinding
metadata:
  name: {{ $name }}
  {{- if not $prefix }}
  namespace: {{ include "kapacitor.namespace" . | quote }}
  {{- end }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $prefix }}Role
  name: {{ $name }}
{{ include "kapacitor.subjects" . }}
{{- end }}
{{- end }}

{{- $name := include "kapacitor.name" . }}
{{- if and .Values.sharedSecret .Values.existingSharedSecret }}
{{- fail "set only one of sharedSecret and existingSharedSecret" }}
{{- end }}
{{- $members := printf "%s-members" $name }}
{{- /* If existingSharedSecret names the Secret that the chart generated, dropping it from the release would delete it. */}}
{{- $adopted := and (eq (.Values.existingSharedSecret | default "") $members) (include "kapacitor.owns" (list . (lookup "v1" "Secret" (include "kapacitor.namespace" .) $members))) }}
{{- if or $adopted (not .Values.existingSharedSecret) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "kapacitor.metadata" (list . "-members") | nindent 2 }}
data:
  shared-secret: {{ .Values.sharedSecret | default "" | b64enc | default (include "kapacitor.stableSecret" (list . $members "shared-secret")) }}
{{- end }}
{{- if and (.Values.auth).enabled (not (.Values.auth).existingSecret) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "kapacitor.metadata" (list . "-admin") | nindent 2 }}
  annotations:
    # The volumes outlive the release, and only this password works with their data.
    helm.sh/resource-policy: keep
data:
  admin-password: {{ include "kapacitor.stableSecret" (list . (printf "%s-admin" $name) "admin-password") }}
{{- end }}
{{- with .Values.config }}
---
# A Secret, because a configuration often contains passwords.
apiVersion: v1
kind: Secret
metadata:
  {{- include "kapacitor.metadata" (list $ "-config") | nindent 2 }}
data:
  kapacitor.conf: {{ b64enc . }}
{{- end }}

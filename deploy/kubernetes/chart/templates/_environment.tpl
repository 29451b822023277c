{{- /* The environment variables that the chart sets for a member. */ -}}
{{- define "kapacitor.memberVariables" -}}
{{- $name := include "kapacitor.name" . }}
{{- $config := .Values.config | default "" }}
- name: POD_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
- name: KAPACITOR_HOSTNAME
  value: $(POD_NAME).{{ include "kapacitor.domain" . }}
- {name: KAPACITOR_CLUSTER_ENABLED, value: "true"}
- name: KAPACITOR_CLUSTER_PEERS
  value: "{{ include "kapacitor.domain" . }}:9090"
{{- /* From a ConfigMap, so that scaling does not restart the members that stay. */}}
- name: KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT
  valueFrom:
    configMapKeyRef: {name: {{ $name }}-members, key: count}
- name: KAPACITOR_CLUSTER_SHARED_SECRET
  valueFrom:
    secretKeyRef:
      name: {{ .Values.existingSharedSecret | default (printf "%s-members" $name) | quote }}
      key: shared-secret

{{- if $config }}
- {name: KAPACITOR_CONFIG_PATH, value: /etc/kapacitor-chart/config/kapacitor.conf}
- {name: KAPACITOR_DATA_DIR, value: /var/lib/kapacitor}
- {name: KAPACITOR_REPLAY_DIR, value: /var/lib/kapacitor/replay}
{{- end }}

{{- if include "kapacitor.requiresLogin" . }}
- {name: KAPACITOR_HTTP_AUTH_ENABLED, value: "true"}
- name: KAPACITOR_AUTH_ADMIN_PASSWORD
  valueFrom:
    secretKeyRef: {name: {{ include "kapacitor.adminSecret" . | quote }}, key: admin-password}
{{- end }}

{{- if and (.Values.ingress).enabled (not (regexMatch `(?m)^\s*external-url` $config)) }}
{{- with .Values.ingress }}
- name: KAPACITOR_FARAD_EXTERNAL_URL
  value: "{{ if .tlsSecret }}https{{ else }}http{{ end }}://{{ .host }}{{ .path | default "" | trimSuffix "/" }}"
{{- end }}
{{- end }}

{{- if not (include "kapacitor.configuresKubernetes" .) }}
- {name: KAPACITOR_KUBERNETES_ENABLED, value: "true"}
- {name: KAPACITOR_KUBERNETES_IN_CLUSTER, value: "true"}
{{- if .Values.scopeToNamespace }}
- {name: KAPACITOR_KUBERNETES_NAMESPACE, value: {{ include "kapacitor.namespace" . | quote }}}
{{- end }}
{{- end }}

{{- /* No kapacitor-hostname: each pod is a destination of the subscription, so InfluxDB can retry a write on another. */}}
{{- if .Values.influxURL }}
- name: KAPACITOR_INFLUXDB_0_URLS_0
  value: {{ .Values.influxURL | quote }}
{{- else if not (regexMatch `(?m)^\s*\[\[influxdb\]\]` $config) }}
- {name: KAPACITOR_INFLUXDB_0_ENABLED, value: "false"}
{{- end }}

{{- with .Values.existingSecret }}
- name: KAPACITOR_INFLUXDB_0_USERNAME
  valueFrom:
    secretKeyRef: {name: {{ quote . }}, key: influxdb-user}
- name: KAPACITOR_INFLUXDB_0_PASSWORD
  valueFrom:
    secretKeyRef: {name: {{ quote . }}, key: influxdb-password}
{{- end }}
{{- end }}

{{- define "kapacitor.scaleDownVariables" -}}
{{- if (.Values.auth).enabled }}
{{- /* Optional, because the same upgrade may enable authentication. */}}
- name: KAPACITOR_AUTH_ADMIN_PASSWORD
  valueFrom:
    secretKeyRef: {name: {{ include "kapacitor.adminSecret" . | quote }}, key: admin-password, optional: true}
{{- end }}
{{- end }}

{{- /*
`helm upgrade --reuse-values` does not supply the defaults of values that the installed chart lacked, so templates must
tolerate their absence: (.Values.auth).enabled.
*/ -}}

{{- /* A StatefulSet's name has at most 52 characters. The hash keeps shortened names distinct. */ -}}
{{- define "kapacitor.name" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) }}
{{- if gt (len $name) 52 }}{{ trunc 43 $name | trimSuffix "." }}-{{ sha256sum $name | trunc 8 }}{{ else }}{{ $name }}{{ end }}
{{- end }}

{{- define "kapacitor.namespace" -}}
{{- .Values.namespaceOverride | default .Release.Namespace }}
{{- end }}

{{- /* The DNS name of all members. Each has a name below it. */ -}}
{{- define "kapacitor.domain" -}}
{{ include "kapacitor.name" . }}-members.{{ include "kapacitor.namespace" . }}
{{- end }}

{{- define "kapacitor.account" -}}
{{- .Values.serviceAccount.name | default (ternary (include "kapacitor.name" .) "default" .Values.serviceAccount.create) }}
{{- end }}

{{- define "kapacitor.subjects" -}}
subjects:
  - kind: ServiceAccount
    name: {{ include "kapacitor.account" . }}
    namespace: {{ include "kapacitor.namespace" . | quote }}
{{- end }}

{{- define "kapacitor.adminSecret" -}}
{{- .Values.auth.existingSecret | default (printf "%s-admin" (include "kapacitor.name" .)) }}
{{- end }}

{{- /* Not empty if the chart enables authentication. envVars overrides auth.enabled, and a password without authentication is an error. */ -}}
{{- define "kapacitor.requiresLogin" -}}
{{- $isOverridden := regexMatch "^(?i)(false|f|0)$" (toString (.Values.envVars).KAPACITOR_HTTP_AUTH_ENABLED) }}
{{- if and (.Values.auth).enabled (not $isOverridden) }}true{{ end }}
{{- end }}

{{- /* Not empty if `config` has a Kubernetes section of its own. */ -}}
{{- define "kapacitor.configuresKubernetes" -}}
{{- if regexMatch `(?m)^\s*\[\[?kubernetes\]` (.Values.config | default "") }}true{{ end }}
{{- end }}

{{- define "kapacitor.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "kapacitor.labels" -}}
{{ include "kapacitor.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- /* Takes the root context and a suffix for the name. */ -}}
{{- define "kapacitor.metadata" -}}
{{- $root := first . -}}
name: {{ include "kapacitor.name" $root }}{{ last . }}
namespace: {{ include "kapacitor.namespace" $root | quote }}
labels:
  {{- include "kapacitor.labels" $root | nindent 2 }}
{{- end }}

{{- /* The Base64 value of a key in an existing Secret, or a new random one. Takes the root context, the name and the key. */ -}}
{{- define "kapacitor.stableSecret" -}}
{{- $existing := lookup "v1" "Secret" (include "kapacitor.namespace" (first .)) (index . 1) }}
{{- dig "data" (last .) "" $existing | default (randAlphaNum 48 | b64enc) }}
{{- end }}

{{- /* The entries of a dictionary that are not empty, as YAML. */ -}}
{{- define "kapacitor.optional" -}}
{{- range $key, $value := . }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Not empty if an object from `lookup` belongs to this release. Takes the root context and the object. */ -}}
{{- define "kapacitor.owns" -}}
{{- $release := (first .).Release }}
{{- $annotations := dig "metadata" "annotations" dict (last .) }}
{{- if and (eq (get $annotations "meta.helm.sh/release-name") $release.Name) (eq (get $annotations "meta.helm.sh/release-namespace") $release.Namespace) }}true{{ end }}
{{- end }}

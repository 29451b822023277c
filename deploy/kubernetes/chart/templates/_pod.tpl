{{- /* What the pods of the members and of the scale-down Job have in common. */ -}}

{{- define "kapacitor.podSettings" -}}
enableServiceLinks: false
securityContext:
  {{- with .Values.podSecurityContext }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  {{- end }}
{{- include "kapacitor.optional" (dict
  "imagePullSecrets" .Values.imagePullSecrets
  "nodeSelector" .Values.nodeSelector
  "priorityClassName" .Values.priorityClassName
  "tolerations" .Values.tolerations) }}
{{- end }}

{{- define "kapacitor.containerSecurity" -}}
securityContext:
  {{- with .Values.securityContext }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
  {{- end }}
{{- end }}

{{- define "kapacitor.containerSettings" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "kapacitor.containerSecurity" . }}
{{- include "kapacitor.optional" (dict
  "envFrom" .Values.envFrom
  "resources" .Values.resources) }}
{{- end }}

{{- /* Takes the root context and the chart's own variables as a YAML list. Those in envVars replace them. */ -}}
{{- define "kapacitor.env" -}}
{{- $overrides := (first .).Values.envVars | default dict -}}
env:
  {{- range fromYamlArray (last .) }}
  {{- if not (hasKey $overrides .name) }}
  {{- list . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  {{- range $name, $value := $overrides }}
  - name: {{ $name }}
    {{- /* Numbers in a values file are floats, which `quote` writes as 1e+07. */}}
    value: {{ ternary (toJson $value) $value (kindIs "float64" $value) | quote }}
  {{- end }}
{{- end }}

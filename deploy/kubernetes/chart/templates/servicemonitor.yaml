{{- if (.Values.serviceMonitor).enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The headless Service also has the members that are not ready.
  selector:
    matchLabels:
      {{- include "kapacitor.selector" . | nindent 6 }}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [members]}
  endpoints:
    - {{- mergeOverwrite (dict "port" "api" "path" "/metrics") (.Values.serviceMonitor.endpoint | default dict) | toYaml | nindent 6 }}
{{- end }}

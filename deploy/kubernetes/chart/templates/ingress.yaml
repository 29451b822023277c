{{- if (.Values.ingress).enabled }}
{{- $ingress := .Values.ingress }}
{{- $host := required "ingress.host must be set" $ingress.host }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
  {{- include "kapacitor.optional" (dict "annotations" $ingress.annotations) | nindent 2 }}
spec:
  {{- include "kapacitor.optional" (dict "ingressClassName" $ingress.className) | nindent 2 }}
  {{- with $ingress.tlsSecret }}
  tls:
    - {hosts: [{{ quote $host }}], secretName: {{ quote . }}}
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          - path: {{ $ingress.path | default "/" | quote }}
            pathType: Prefix
            backend:
              service:
                name: {{ include "kapacitor.name" . }}
                port: {name: api}
{{- end }}

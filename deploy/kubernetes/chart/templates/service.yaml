apiVersion: v1
kind: Service
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
  {{- include "kapacitor.optional" (dict "annotations" .Values.service.annotations) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "kapacitor.selector" . | nindent 4 }}
  ports:
    - {name: api, port: 9092}
    {{- with .Values.extraPorts }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
---
# Resolves the names of all members, including unready ones, which must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "kapacitor.metadata" (list . "-members") | nindent 2 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "kapacitor.selector" . | nindent 4 }}
  ports:
    - {name: gossip, port: 9090, protocol: UDP}
    - {name: members, port: 9091}
    - {name: api, port: 9092}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kapacitor.selector" . | nindent 6 }}

{{- $scaling := include "kapacitor.scaling" . | fromJson -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kapacitor.metadata" (list . "-members") | nindent 2 }}
data:
  count: {{ $scaling.count | quote }}
  staleClaims: {{ toJson $scaling.stale | quote }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kapacitor.metadata" (list . "-scripts") | nindent 2 }}
data:
  {{- (.Files.Glob "scripts/{ctl,pre-stop,ready}.sh").AsConfig | nindent 2 }}

{{- $leaving := (include "kapacitor.scaling" . | fromJson).leaving }}
{{- if $leaving }}
{{- $name := include "kapacitor.name" . }}
{{- $domain := include "kapacitor.domain" . }}
# Removes members from the cluster before their pods are deleted. If it fails, the upgrade stops and no pod is deleted.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kapacitor.metadata" (list . "-scale-down") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      # Not the members' labels, which the Services select.
      labels:
        app.kubernetes.io/name: {{ .Chart.Name }}-scale-down
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- include "kapacitor.podSettings" . | nindent 6 }}
      containers:
        - name: scale-down
          {{- include "kapacitor.containerSettings" . | nindent 10 }}
          {{- include "kapacitor.env" (list . (include "kapacitor.scaleDownVariables" .)) | nindent 10 }}
          {{- /* The script is inline, because a hook runs before the release's ConfigMaps are updated. */}}
          command:
            - bash
            - -c
            - |
              {{- print (.Files.Get "scripts/ctl.sh") (.Files.Get "scripts/remove-members.sh") | trim | nindent 14 }}
            - remove-members
            - {{ $name }}-0.{{ $domain }}
            {{- range $leaving }}
            - {{ $name }}-{{ . }}.{{ $domain }}
            {{- end }}
{{- end }}

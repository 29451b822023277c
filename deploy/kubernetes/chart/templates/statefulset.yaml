{{- $name := include "kapacitor.name" . }}
{{- $persistence := .Values.persistence }}
{{- $grace := .Values.terminationGracePeriodSeconds | default 60 | int }}
{{- if and $persistence.existingClaim (gt (int .Values.replicaCount) 1) }}
{{- fail "persistence.existingClaim is for one member: each needs a volume of its own" }}
{{- end }}
{{- $variables := .Values.envVars | default dict }}
{{- $mayRequireLogin := or (.Values.auth).enabled (hasKey $variables "KAPACITOR_HTTP_AUTH_ENABLED") .Values.envFrom (contains "auth-enabled" (.Values.config | default "")) }}
{{- if and $variables.KAPACITOR_AUTH_ADMIN_PASSWORD (not $mayRequireLogin) }}
{{- fail "the server does not start with a password but without authentication: set auth.enabled, or remove KAPACITOR_AUTH_ADMIN_PASSWORD from envVars" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-members
  replicas: {{ .Values.replicaCount }}
  # Members wait for each other at a cold start, so they must not wait for each other's readiness.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "kapacitor.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "kapacitor.selector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
      {{- with .Values.config }}
      {{- $_ := set $annotations "checksum/config" (sha256sum .) }}
      {{- end }}
      {{- include "kapacitor.optional" (dict "annotations" $annotations) | nindent 6 }}
    spec:
      serviceAccountName: {{ include "kapacitor.account" . }}
      terminationGracePeriodSeconds: {{ $grace }}
      {{- include "kapacitor.podSettings" . | nindent 6 }}
      {{- include "kapacitor.optional" (dict "topologySpreadConstraints" .Values.topologySpreadConstraints) | nindent 6 }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "kapacitor.selector" . | nindent 20 }}
        {{- end }}
      containers:
        - name: kapacitor
          {{- include "kapacitor.containerSettings" . | nindent 10 }}
          {{- if or .Values.disableHandlers .Values.extraArgs }}
          args:
            - kapacitord
            {{- with .Values.disableHandlers }}
            - -disable-handlers={{ join "," . }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- end }}
          {{- include "kapacitor.env" (list . (include "kapacitor.memberVariables" .)) | nindent 10 }}
          ports:
            - {name: gossip, containerPort: 9090, protocol: UDP}
            - {name: members, containerPort: 9091}
            - {name: api, containerPort: 9092}
          # The image's health check requests /kapacitor/v1/ping. Unlike httpGet, it also works with authentication.
          startupProbe:
            {{- with .Values.startupProbe }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            exec: {command: [/healthcheck.sh]}
            periodSeconds: 2
            timeoutSeconds: 5
            # 30 minutes for recovery or a format migration.
            failureThreshold: 900
            {{- end }}
          livenessProbe:
            {{- with .Values.livenessProbe }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            exec: {command: [/healthcheck.sh]}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            {{- end }}
          readinessProbe:
            {{- with .Values.readinessProbe }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            httpGet:
              path: /ready
              port: api
              scheme: {{ ternary "HTTPS" "HTTP" (eq (toString (.Values.envVars).KAPACITOR_HTTP_HTTPS_ENABLED) "true") }}
              # The server does not log the requests of this user agent.
              httpHeaders: [{name: User-Agent, value: farad-readiness}]
            periodSeconds: 2
            timeoutSeconds: 5
            {{- end }}
          lifecycle:
            preStop:
              exec: {command: [bash, /etc/kapacitor-chart/scripts/pre-stop.sh, {{ sub $grace 35 | quote }}]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kapacitor}
            - {name: chart-scripts, mountPath: /etc/kapacitor-chart/scripts}
            {{- if .Values.config }}
            - {name: chart-config, mountPath: /etc/kapacitor-chart/config}
            {{- end }}
            {{- if .Values.sidecar.sideload.enabled }}
            - {name: sideload, mountPath: {{ .Values.sidecar.sideload.folder | quote }}}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- if .Values.sidecar.sideload.enabled }}
        - name: sideload
          image: {{ .Values.sidecar.image | quote }}
          imagePullPolicy: {{ .Values.sidecar.imagePullPolicy }}
          {{- include "kapacitor.containerSecurity" . | nindent 10 }}
          env:
            - {name: LABEL, value: {{ .Values.sidecar.sideload.label | quote }}}
            - {name: FOLDER, value: {{ .Values.sidecar.sideload.folder | quote }}}
            {{- with .Values.sidecar.sideload.searchNamespace }}
            - {name: NAMESPACE, value: {{ . | quote }}}
            {{- end }}
            - {name: SKIP_TLS_VERIFY, value: {{ .Values.sidecar.skipTlsVerify | quote }}}
            - {name: REQ_METHOD, value: POST}
            - {name: REQ_URL, value: "http://localhost:9092/kapacitor/v1/sideload/reload"}
            {{- if (.Values.auth).enabled }}
            - {name: REQ_USERNAME, value: admin}
            - name: REQ_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ include "kapacitor.adminSecret" . | quote }}, key: admin-password}
            {{- end }}
          resources:
            {{- toYaml .Values.sidecar.resources | nindent 12 }}
          volumeMounts:
            - {name: sideload, mountPath: {{ .Values.sidecar.sideload.folder | quote }}}
        {{- end }}
      volumes:
        - name: chart-scripts
          configMap: {name: {{ $name }}-scripts}
        {{- if .Values.config }}
        - name: chart-config
          secret: {secretName: {{ $name }}-config}
        {{- end }}
        {{- if .Values.sidecar.sideload.enabled }}
        - {name: sideload, emptyDir: {}}
        {{- end }}
        {{- if not $persistence.enabled }}
        - {name: data, emptyDir: {}}
        {{- else if $persistence.existingClaim }}
        - name: data
          persistentVolumeClaim: {claimName: {{ $persistence.existingClaim }}}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if and $persistence.enabled (not $persistence.existingClaim) }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [{{ $persistence.accessMode }}]
        {{- with $persistence.storageClass }}
        storageClassName: {{ ternary "" . (eq . "-") | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ $persistence.size }}}
  {{- end }}

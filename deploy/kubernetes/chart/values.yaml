# Names follow InfluxData's chart where it has the value. The defaults are meant for production.

image:
  repository: farad
  tag: latest
  pullPolicy: IfNotPresent

# For a private registry: [{name: my-registry}]
imagePullSecrets: []

# Number of members: 1, 3 or 5. Lowering it removes members from the cluster; 0 only stops them.
replicaCount: 3

namespaceOverride: ""

service:
  type: ClusterIP
  annotations: {}

# Ports of the Service for the inputs that `config` enables: [{name: graphite, port: 2003}, {name: udp, port: 8089, protocol: UDP}]
extraPorts: []

ingress:
  # Also sets [farad] external-url, unless `config` or `envVars` does. Add the ingress controller to networkPolicy.apiFrom.
  enabled: false
  host: ""
  # A path such as /farad needs no rewrite rule.
  path: /
  className: ""
  # A Secret with the certificate. Empty: plain HTTP.
  tlsSecret: ""
  annotations: {}

# For the Prometheus Operator. Add Prometheus to networkPolicy.apiFrom if it runs in another namespace.
serviceMonitor:
  enabled: false
  labels: {}
  # Further settings of the endpoint, such as interval, and basicAuth if auth.enabled is set.
  endpoint: {}

persistence:
  enabled: true
  # "-" for no class, which disables dynamic provisioning. Empty: the cluster's default.
  storageClass: ""
  accessMode: ReadWriteOnce
  size: 8Gi
  # Only for a single member.
  existingClaim: ""

resources:
  requests:
    memory: 256Mi
    cpu: 0.1
  limits:
    memory: 2Gi
    cpu: 2

# --- Configuration

# Environment variables, such as KAPACITOR_SLACK_0_ENABLED: true. They override those that the chart sets.
envVars: {}

# Environment variables from Secrets and ConfigMaps: [{secretRef: {name: slack}}]
envFrom: []

# The text of a kapacitor.conf, which replaces the image's. Environment variables override it.
config: ""

# Further arguments of kapacitord: [-blacklist-cidrs, 10.1.0.0/16]
extraArgs: []

# Further volumes of the pod, and their mounts in the server's container.
extraVolumes: []
extraVolumeMounts: []

# The InfluxDB to subscribe to, query and write to. Empty: none, unless `config` has an [[influxdb]] section.
influxURL: ""

# A Secret with the keys influxdb-user and influxdb-password.
existingSecret: ""

# --- Security

# Lets an upgrade restrict the installed release through auth.enabled, disableHandlers, networkPolicy.enabled, scopeToNamespace or
# rbac.namespaced. Otherwise such an upgrade stops before it changes anything.
confirmRestrictions: false

# The secret that members authenticate each other with: at least 32 random characters. Empty: generated at installation.
sharedSecret: ""

# Instead, a Secret with the key shared-secret.
existingSharedSecret: ""

auth:
  # Requires a user for the API, and creates the user admin.
  enabled: true
  # A Secret with the key admin-password. Empty: the chart generates the Secret NAME-admin.
  existingSecret: ""

# Kinds of handlers that tasks must not use, such as exec, log and sideload.
disableHandlers: [exec]

networkPolicy:
  # Opens the cluster ports to members only, and the API to the release's namespace.
  enabled: true
  # Further peers that may use the API: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  apiFrom: []
  # Further ingress rules, for example for input ports.
  extraIngress: []

# Makes the release's namespace the default of k8sAutoscale, and the only one in which scrapers discover targets.
scopeToNamespace: true

rbac:
  # Allows k8sAutoscale to scale workloads.
  create: true
  # Grants rights only in the release's namespace.
  namespaced: true
  # Also allows scrapers to list their targets: in all namespaces, even if `namespaced` is set, unless `scopeToNamespace` is.
  discovery: false
  # With `discovery`, and without `scopeToNamespace`: also allows reading the kubelets' metrics.
  kubeletMetrics: false

serviceAccount:
  create: true
  name: ""
  annotations: {}

# These replace the defaults, which run as 1000:1000 and meet the `restricted` pod security level.
podSecurityContext: {}
securityContext: {}

# --- Pods

nodeSelector: {}
tolerations: []
# Replaces the default, which prefers a different node for each member.
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# A stopping pod waits until the cluster can spare it, for at most this time minus 35 seconds for the shutdown itself.
terminationGracePeriodSeconds: 60

# These replace the default probes.
startupProbe: {}
livenessProbe: {}
readinessProbe: {}

# Copies files for sideload() from labelled ConfigMaps into each member's pod, and reloads them.
sidecar:
  # Versions before 0.1.132 cannot log in.
  image: kiwigrid/k8s-sidecar:0.1.132
  imagePullPolicy: IfNotPresent
  resources: {}
  skipTlsVerify: false
  sideload:
    enabled: false
    label: kapacitor_sideload
    # ALL for all namespaces. Empty: the release's namespace, which is the only one that rbac.namespaced allows.
    searchNamespace: ""
    folder: /var/lib/kapacitor/sideload

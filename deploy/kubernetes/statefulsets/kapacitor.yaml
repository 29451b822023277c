# Three members that act as one server. Any of them may be lost.
#
# They need a secret by which they know each other:
#
#   kubectl create secret generic kapacitor --from-literal=shared-secret="$(openssl rand -hex 32)"
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kapacitor
---
# What k8sAutoscale needs, in the namespace of what it scales.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kapacitor-autoscale
rules:
  - apiGroups: [apps]
    resources: [deployments/scale, replicasets/scale, statefulsets/scale]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [replicationcontrollers/scale]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kapacitor-autoscale
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kapacitor-autoscale
subjects:
  - kind: ServiceAccount
    name: kapacitor
---
# The names of the members, also of those that are not ready: they must find each other first.
apiVersion: v1
kind: Service
metadata:
  name: kapacitor-members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: kapacitor}
  ports:
    - {name: gossip, port: 9090, protocol: UDP}
    - {name: members, port: 9091}
    - {name: api, port: 9092}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kapacitor
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: kapacitor}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kapacitor
spec:
  serviceName: kapacitor-members
  replicas: 3
  # They wait for each other, so none can wait for another to be ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: kapacitor}
  template:
    metadata:
      labels: {app: kapacitor}
    spec:
      serviceAccountName: kapacitor
      enableServiceLinks: false
      # A stop hands leadership over first.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: kapacitor}
      containers:
        - name: kapacitor
          image: farad
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - {name: KAPACITOR_HOSTNAME, value: $(POD_NAME).kapacitor-members}
            - {name: KAPACITOR_CLUSTER_ENABLED, value: "true"}
            - {name: KAPACITOR_CLUSTER_PEERS, value: "kapacitor-members:9090"}
            - {name: KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT, value: "3"}
            - name: KAPACITOR_CLUSTER_SHARED_SECRET
              valueFrom:
                secretKeyRef: {name: kapacitor, key: shared-secret}
            - {name: KAPACITOR_KUBERNETES_ENABLED, value: "true"}
            - {name: KAPACITOR_KUBERNETES_IN_CLUSTER, value: "true"}
            - {name: KAPACITOR_INFLUXDB_0_ENABLED, value: "false"}
          ports:
            - {containerPort: 9090, protocol: UDP}
            - {containerPort: 9091}
            - {containerPort: 9092}
          startupProbe:
            exec: {command: [/healthcheck.sh]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            exec: {command: [/healthcheck.sh]}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: 9092}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/kapacitor}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 8Gi}

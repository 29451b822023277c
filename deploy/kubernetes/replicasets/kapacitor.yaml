# One Kapacitor, which may scale what runs in its namespace. It begins with nothing whenever its pod is replaced:
# statefulsets/kapacitor.yaml has one that remembers, and goes on when a member is lost.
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
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: kapacitor
spec:
  selector:
    matchLabels: {app: kapacitor}
  template:
    metadata:
      labels: {app: kapacitor}
    spec:
      serviceAccountName: kapacitor
      enableServiceLinks: false
      securityContext:
        runAsUser: 1000
        runAsGroup: 1000
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kapacitor
          image: farad
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          env:
            - {name: KAPACITOR_KUBERNETES_ENABLED, value: "true"}
            - {name: KAPACITOR_KUBERNETES_IN_CLUSTER, value: "true"}
            - {name: KAPACITOR_INFLUXDB_0_ENABLED, value: "false"}
          ports:
            - containerPort: 9092
          readinessProbe:
            httpGet: {path: /health, port: 9092}
            periodSeconds: 2

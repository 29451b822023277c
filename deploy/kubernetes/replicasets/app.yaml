# The example application. It answers each request with the number of requests so far, and writes that number to Kapacitor
# once a second.
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: app
spec:
  selector:
    matchLabels: {app: app}
  template:
    metadata:
      labels: {app: app}
    spec:
      enableServiceLinks: false
      securityContext:
        runAsUser: 1000
        runAsGroup: 1000
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: app
          image: farad
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          args: [farad-demo, app, -listen, ":8000", -url, "http://kapacitor:9092", -replicaset, app]
          ports:
            - containerPort: 8000
          readinessProbe:
            tcpSocket: {port: 8000}
            periodSeconds: 1

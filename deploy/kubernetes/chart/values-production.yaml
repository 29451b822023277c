# helm install kapacitor chart -f chart/values-production.yaml

auth:
  enabled: true

disableHandlers: [exec]

networkPolicy:
  enabled: true

scopeToNamespace: true

rbac:
  namespaced: true

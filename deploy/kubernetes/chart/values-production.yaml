# The defaults of values.yaml that restrict access, and the consent to apply them to a release that runs without them.

auth:
  enabled: true

disableHandlers: [exec]

networkPolicy:
  enabled: true

scopeToNamespace: true

rbac:
  namespaced: true

confirmRestrictions: true

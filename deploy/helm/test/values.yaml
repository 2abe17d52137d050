# The values of test.sh. They shorten waits and turn on the optional parts that need no operator.
minReadySeconds: 0
shutdown: { delaySeconds: 0, drainSeconds: 120 }
probes:
  startup: { periodSeconds: 1 }
  readiness: { periodSeconds: 1 }
  liveness: { periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 4 }
# The scale-up changes this to on.
autoSplit: "off"
tls:
  extraIpAddresses: [10.97.0.1]
backup: { enabled: true, existingClaim: backups, keep: 1 }
redis: { enabled: true }
networkPolicy: { enabled: true }
# Six nodes, the control plane and the applications may share two cores.
config:
  limits: { call_deadline_ms: 60000 }

# The manual for these values is docs/operating/kubernetes.md in the Cashe repository.

# The number of nodes. Pods that a lower number removes are drained first. 0 stops the cluster and
# keeps its members.
replicas: 3
# Whether the cluster shards when it has more nodes than the replication factor: on, off or auto
# (the option cluster.auto_split). They merge again on scale-down. With auto and the Redis port, the first
# split waits for `cashe split 0`.
autoSplit: auto
# Further node options, in the format of the configuration file, such as
# { cache: { eviction: noeviction }, cluster: { replication_factor: 5 } }.
config: {}

image:
  repository: cashe
  # Defaults to the chart's appVersion.
  tag: ""
  # sha256:…; takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

resources:
  requests:
    # From 4 CPUs (the limit, or else the request), config.node.io_threads defaults to auto.
    cpu: 500m
  limits:
    # A new cluster sizes its cache from this limit: 1Gi holds 465 MiB of entries, 4Gi 2.6 GiB.
    memory: 1Gi

persistence:
  # Enough for a memory limit of up to 2Gi. Beyond that, use 4.5 times the limit.
  size: 8Gi
  # Empty selects the default storage class.
  storageClass: ""

service:
  type: ClusterIP
  annotations: {}
  loadBalancerSourceRanges: []

redis:
  # Serve the Redis protocol on port 6379.
  enabled: false
  # Serve Redis Cluster clients on port 7379, with every shard leader as a primary. They must reach
  # the pods. Also set config.cluster.slot_hash to redis when you install.
  clusterPort: false

tls:
  # Without TLS, every pod that reaches the ports can read, write and administer.
  enabled: true
  # generated, certManager or existingSecret.
  source: generated
  # The name of a Secret with ca.crt, admin.crt, admin.key, and POD.crt and POD.key for each pod.
  existingSecret: ""
  # The remaining values apply to generated and certManager.
  # Each name gets a Secret RELEASE-client-NAME for the principal client/NAME.
  clients: [app]
  # Further host names and IP addresses that clients use, such as those of a load balancer.
  extraDnsNames: []
  extraIpAddresses: []
  validityDays: 1095
  # Node certificates are issued and mounted for this many pods, or for `replicas` if that is more.
  # Scaling within this number restarts no pod. It applies to existingSecret too.
  nodeCertificates: 9
  certManager:
    # { name, kind, group } of an issuer that provides ca.crt. Empty creates a self-signed CA.
    issuerRef: {}

zone:
  # Where node.zone comes from. node: the label of the Kubernetes node, which needs a ClusterRole.
  # pod: the same label on the pod, where Kubernetes copies it there. none: no zone.
  source: node
  label: topology.kubernetes.io/zone
  # ScheduleAnyway prefers an even spread over zones, and DoNotSchedule requires it.
  whenUnsatisfiable: ScheduleAnyway

shutdown:
  # A pod keeps serving for this long after its deletion, while load balancers stop using it.
  delaySeconds: 5
  # The time limit for draining a pod that a scale-down removes.
  drainSeconds: 600
  # The time limit for a deleted pod to keep running because a majority depends on it.
  waitSeconds: 86400

# A rolling upgrade continues once a restarted pod is ready and has run for this long.
minReadySeconds: 5

# A node that fails its startup or liveness probe is killed after that probe's
# terminationGracePeriodSeconds, by default 10. The liveness probe must outlast cache.max_command_ms.
probes:
  startup: { periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 150 }
  readiness: { periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 3 }
  liveness: { periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 8 }

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

networkPolicy:
  enabled: false
  # NetworkPolicy peers that may reach the client ports and the metrics port. The default is every
  # pod in the release's namespace, and an empty list is nobody.
  clients: [{ podSelector: {} }]
  monitoring: [{ podSelector: {} }]

serviceMonitor:
  enabled: false
  interval: 30s
  # The labels that your Prometheus selects monitors and rules by.
  labels: {}
  # The rules cover every Cashe cluster that a Prometheus scrapes, so one release is enough.
  alerts: true

backup:
  enabled: false
  schedule: "0 3 * * *"
  # The PersistentVolumeClaim that receives the files. Required.
  existingClaim: ""
  # The number of files to keep.
  keep: 7
  timeoutSeconds: 3600

# The resources of the init container, the admin pod and the jobs.
helperResources:
  requests: { cpu: 50m, memory: 128Mi }
  limits: { memory: 512Mi }

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }

# Replaces the prefix of all resource names. It cannot change after the installation.
fullnameOverride: ""
clusterDomain: cluster.local
# Further environment variables of the nodes and of the jobs that run the cashe command.
extraEnv: []
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
# Replaces the default, which prefers one pod per Kubernetes node.
affinity: {}
priorityClassName: ""

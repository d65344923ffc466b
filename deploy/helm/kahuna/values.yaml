# docs/operations/kubernetes.md and docs/reference/helm-chart.md explain these values.

# The number of nodes, at least 3. Change it with `helm upgrade`, which drains and removes nodes before their pods go.
replicas: 3

image:
  # No image is published. Build deploy/Dockerfile, and push it to your registry.
  repository: kahuna
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# These two describe the first start. Do not change them afterwards.
partitions: 1
replicationFactor: 3

# Further settings of kahuna-server, such as `maxmemory: 1gb`. Pass secret ones through extraEnv.
# Add `finalize-upgrades: "no"` together with a new image, so that `helm rollback` can undo the upgrade.
settings: {}
extraEnv: []

auth:
  # A Secret with the keys `password` and `cluster-secret`. If empty, the chart creates one, and keeps it.
  existingSecret: ""
  # The password of the user `default` in the Secret that the chart creates. If empty, it is random.
  password: ""

tls:
  # Encrypts the client ports, the admin port and the links between nodes.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt. Either set this, or issuerRef.
  existingSecret: ""
  # An issuer of cert-manager that provides ca.crt, such as {name: my-ca, kind: ClusterIssuer}.
  issuerRef: {}
  # Whether clients must present a certificate.
  authClients: false

persistence:
  # A larger size for an existing release takes the steps under "Grow the volumes".
  size: 10Gi
  storageClass: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 1Gi

service:
  type: ClusterIP
  annotations: {}

# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

# With DoNotSchedule a pod stays pending rather than make the spread uneven. It needs nodes that have the label.
spread:
  zones: ScheduleAnyway
  hosts: ScheduleAnyway

disruptionBudget:
  enabled: true

# Replaces a pod only while all others are available. This needs a Role. With false, Kubernetes replaces the pods, even
# while one is down, which can lose the majority.
safeRollout: true
# Makes `helm upgrade` fail if the update cannot begin. Turn it off if an injected sidecar keeps jobs from ending.
checkRollout: true

metrics:
  # Needs the Prometheus operator.
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}

backup:
  enabled: false
  schedule: "0 3 * * *"
  # s3://BUCKET/PREFIX, or /backups, which is a volume.
  target: /backups
  incremental: false
  # A Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL, for an S3 target.
  s3Secret: ""
  # The volume at /backups. Without existingClaim, the chart creates a claim, and keeps it.
  existingClaim: ""
  size: 20Gi
  storageClass: ""

# Creates the cluster from a backup.
restore:
  # Runs the restore. Pass it with --set to one `helm install`, and keep it out of your values file.
  run: false
  # s3://BUCKET/PREFIX, or /backups. Keep it for as long as the cluster exists.
  target: ""
  s3Secret: ""
  # The claim that has the backups, for the target /backups.
  existingClaim: ""
  # Options of `kahuna-cli restore`, such as [--advance, "1000000"].
  args: []

scaleDown:
  # How long draining and removing nodes may take. Give Helm a longer --timeout.
  wait: 1h

jobs:
  # For the jobs that scale down, back up and restore, and for the pod that carries out updates. Limits default to the
  # requests, except for backups and restores, which need explicit ones under a quota.
  resources:
    requests:
      cpu: 100m
      memory: 256Mi

# A restart may replay the log or wait for other nodes for this long before the pod is restarted.
startupSeconds: 600
# A pod keeps serving for this long after its deletion, until the services have dropped it.
preStopSeconds: 5
# Must exceed preStopSeconds plus the setting shutdown-timeout.
terminationGracePeriodSeconds: 30
minReadySeconds: 10

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

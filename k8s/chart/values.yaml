# docs/operating/kubernetes.md describes the tasks. The names of all objects are fixed: use one namespace for each cluster.

image:
  # Required: an image built from deploy/Dockerfile.
  repository: ""
  # Empty: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets with credentials for the registry.
  pullSecrets: []
  # Lets global.imageRegistry, which a parent chart can set, replace the registry in the repository. Also adds
  # global.imagePullSecrets to pullSecrets.
  useGlobalRegistry: false

# Number of nodes, 1 to 7. The members of the cluster follow this number. Use an odd number: with an even one, one node does not vote.
replicas: 3

# The volume of each node. Kubernetes does not allow a change of these values after the installation.
storage:
  size: 20Gi
  # Empty: the default class. Use fast local disks, because every submission waits for fdatasync.
  className: ""

# A node divides its memory limit between jobs and heap, and needs at least 384Mi. A CPU limit delays the leader's heartbeats.
resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

tls:
  # secret: you create the Secret. cert-manager: a CA for this cluster issues and renews it. none: no TLS and no credentials.
  source: secret
  # Secret with the keys tls.crt, tls.key and ca.crt.
  secretName: gearmesh-tls
  # An issuer of cert-manager instead of that CA, e.g. { kind: ClusterIssuer, name: jobs }. It must write ca.crt into the Secret.
  issuerRef: {}
  # Also accept plain text and unauthorised calls, during the move to TLS.
  acceptPlainText: false
  # Further names in the certificate of cert-manager.
  extraDnsNames: []

# Secret with the token of the administrator in the key "token".
adminSecretName: gearmesh-admin

# Lets pods authenticate with a token of their service account.
serviceAccountTokens:
  enabled: false
  issuer: https://kubernetes.default.svc.cluster.local

networkPolicy:
  enabled: true
  # Further sources that may reach the gRPC port, as in "from" of a NetworkPolicy. The pods of this namespace always may.
  clients: []

# The port 4730 for Gearman clients and workers, in the services and the network policy.
gearman:
  enabled: false
  # With TLS: clients without a certificate get the grants of "gearman:NAME", at first none. Empty: they are rejected.
  principal: clients
  # With TLS: also accept plain text at this port, e.g. for PHP.
  plainText: false
  # Further sources that may reach the port, as in networkPolicy.clients.
  clients: []

# A PodMonitor and alerts for the Prometheus operator.
monitoring:
  enabled: false
  # Labels by which your Prometheus selects monitors and rules.
  labels: {}
  # Secret with an API token in the key "token". Not used without TLS.
  tokenSecretName: gearmesh-metrics
  # Also gives the alerts about jobs and quotas the Kubernetes namespace as their label "namespace", by which an AlertmanagerConfig routes.
  routeJobAlerts: false

# A ConfigMap with the dashboard, for the sidecar of Grafana.
grafanaDashboard:
  enabled: false
  labels:
    grafana_dashboard: "1"
  # For example the folder of the dashboard: { grafana_folder: Jobs }, if the sidecar has this name in FOLDER_ANNOTATION.
  annotations: {}

backup:
  # s3://BUCKET/PREFIX, or a folder below /backups. Required for schedule and follow.
  to: ""
  # Times of a CronJob that writes a full backup, e.g. "0 3 * * *". Empty: no CronJob.
  schedule: ""
  # Runs a Deployment that saves all changes continuously, for a restore to a point in time.
  follow: false
  # A daily CronJob deletes backups that are older than this, e.g. 30d. Empty: none are deleted.
  keep: ""
  # Times of a CronJob that runs "gearmesh backup verify", e.g. "0 6 * * 0". Empty: no CronJob.
  verifySchedule: ""
  podAnnotations: {}
  # The following values also apply to a restore.
  # Secret with the variables for S3, such as AWS_ACCESS_KEY_ID. Not needed if the service account has a role of AWS.
  envSecretName: ""
  # Further variables, such as AWS_REGION, as in a container.
  extraEnv: []
  # Secret with the key that encrypts the backups, in the key "key".
  keySecretName: ""
  # Volume claim that is mounted at /backups.
  claimName: ""
  # Resources of the pods that write, verify and prune backups.
  resources:
    requests:
      cpu: 100m
      memory: 256Mi

# Restores a backup into the empty volume of gearmesh-0. backup.to must name a new store. An upgrade needs these values removed.
restore:
  # s3://BUCKET/PREFIX, or a folder below /backups.
  from: ""
  # Time of the state to restore, e.g. 2030-06-01T14:01:00Z. Empty: the newest state.
  toTime: ""
  # keep or drop: what happens to the API tokens. Required without backup.follow, because later revocations are then unknown.
  tokens: ""

# Refuses an upgrade that would have to wait for a pod that is not ready.
requireReadyPods: true
# Seconds that a replaced pod must be ready before Kubernetes replaces the next one.
minReadySeconds: 10
# Seconds before a stop, in which services stop sending new connections to the pod.
preStopSeconds: 5
# Longest time for a stop. A node that the majority needs delays its stop, so a shorter time can cause an outage in an update.
terminationGracePeriodSeconds: 604800

# Times that replace those of the chart: initialDelaySeconds, periodSeconds, timeoutSeconds and failureThreshold.
# By default, a start may take 300 periods of 2 s.
startupProbe: {}
# By default, a pod leaves the Service after 2 failures, 2 s apart.
readinessProbe: {}
# By default, a node is restarted after 6 failures, 10 s apart.
livenessProbe: {}

# Further flags of "gearmesh server", e.g. --jobs-failed-retention-ms=14d: docs/reference/configuration.md.
extraArgs: []
# Further environment variables of the nodes, as in a container.
extraEnv: []
extraEnvFrom: []
# Further volumes of the nodes and of the pods for backups, and their mounts in each container.
extraVolumes: []
extraVolumeMounts: []

# Fields that replace those of the chart, in all pods and in all containers. The chart meets the Pod Security Standard "restricted",
# with a read-only root and 10001 as user, group and fsGroup.
podSecurityContext: {}
securityContext: {}
# Leaves user, group and fsGroup to the platform.
openShift: false

# For all objects except the volume claims. Pods get the labels too.
commonLabels: {}
commonAnnotations: {}
# For all pods.
podLabels: {}
# For the pods of the nodes.
podAnnotations: {}
# The Service "gearmesh".
service:
  # ClusterIP, NodePort or LoadBalancer. The last two need sources in networkPolicy.clients or gearman.clients. Empty: ClusterIP.
  type: ""
  # For a LoadBalancer: the controller that creates it. Kubernetes does not allow a later change. Empty: the default of the cluster.
  loadBalancerClass: ""
  # For a LoadBalancer: the CIDR ranges that it admits. Empty: all.
  loadBalancerSourceRanges: []
  # For a LoadBalancer or NodePort. With Local, kube-proxy keeps the source addresses, which the network policy checks. Empty: Cluster.
  externalTrafficPolicy: ""
  # Includes the port 7732, for the HTTP API, autoscalers and the dashboard.
  http: true
  annotations: {}
# The ServiceAccount "gearmesh", which the nodes and the pods for backups use.
serviceAccount:
  annotations: {}

# Places each node on its own machine. If two of three nodes shared a machine, its loss would stop the cluster.
separateMachines: true
# Further rules for the nodes. nodeAffinity also applies to the pods for backups.
affinity: {}
# Empty: the nodes prefer different zones.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""

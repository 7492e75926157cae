# The values of the chart. 'kraftgo manual kubernetes' explains their use.

image:
  repository: kraftgo
  tag: "" # "": the version of the chart
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

# The name of the Service for clients, and the beginning of all other names. "": the name of the release.
name: ""
# The number of nodes. Before it falls, a hook drains the nodes that go.
replicas: 3
# TLS, authentication and ACLs. A cluster keeps what it was created with.
secure: true
# The DNS domain of Kubernetes.
clusterDomain: cluster.local
# Labels for all objects and pods, but not for selectors or claims.
commonLabels: {}

# Names of your own Secrets. The chart makes each one that is not named.
secrets:
  nodes: "" # with the key secret: at least 16 random bytes that all nodes share
  password: "" # with the key password: that of the user admin
  authority: "" # with tls.crt and tls.key: the CA with which nodes issue their certificates
  certificate: "" # in place of authority, with tls.crt, tls.key and ca.crt: the certificate of all nodes

# Settings of brokers, as 'kraftgo config reference' lists them. With three nodes or more, min.insync.replicas is 2.
settings: {}

# Topics, users, ACLs and quotas, which a hook applies after each install and upgrade ('kraftgo manual apply').
apply:
  # file: {topics: [{name: orders}]}, or as text with --set-file apply.file=cluster.yaml
  passwordSecret: "" # a Secret with a key for each user of the file
  prune: false # delete what the file marks or lacks
  force: false # allow settings that delete records

storage:
  size: 100Gi
  className: "" # "": the default class
  extra: [] # further volumes of each node, such as {name: disk2, size: 1Ti, className: fast}

# A continuous backup to a bucket ('kraftgo manual kubernetes#back-up-and-restore'). A restore uses the Secrets and the claim too.
backup:
  address: "" # s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX, or /backup/NAME in the claim. none ends a backup
  window: "" # how long restore points are kept, such as 30d. "": 7 days
  keySecret: "" # your own Secret with the key named key, which encrypts the backup. The chart never makes or deletes it
  credentialsSecret: "" # a Secret with variables, such as AWS_ACCESS_KEY_ID. For a role, use serviceAccountAnnotations
  claim: "" # an existing claim that all nodes can write (ReadWriteMany). It is mounted at /backup

# Create the cluster from a backup. The volumes must be new, and backup.address another prefix or none.
restore:
  address: ""
  at: "" # the newest restore point at or before this time, such as 2026-12-27T10:00:00Z. "": the newest point
  point: 0 # in place of at: the restore point with this name or number, also if it is inconsistent

# For commands that need a stopped node ('kraftgo manual kubernetes#repair').
repair:
  pods: [] # the numbers of the pods that stay idle from their next start

# The node keeps its heap below the limit, and the rest is for the page cache.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

rack:
  # machine: an init container reads the label, and needs a ClusterRole to get machines.
  # pod: the pod's own label, which Kubernetes copies from the machine since 1.35.
  # none: the brokers have no rack.
  from: machine
  label: topology.kubernetes.io/zone
  followerFetching: false # consumers whose client.rack is a zone read from a replica in that zone

scheduling:
  onePerMachine: true # false, for tests: nodes share a machine if there are too few
  nodeSelector: {}
  tolerations: []
  nodeAffinity: {}
  topologySpreadConstraints: [] # in place of the even spread over rack.label
  priorityClassName: ""

# How long a pod that is to stop waits for the replicas of all other nodes.
stopWaitSeconds: 600

# A listener for clients outside of Kubernetes.
outside:
  type: none # onePort or nodePorts
  certificateSecret: "" # another certificate for this listener, with tls.crt and tls.key
  onePort:
    domain: "" # *.DOMAIN must point to the load balancer
    port: 443
    serviceType: LoadBalancer
    annotations: {}
    sourceRanges: []
    proxyAddresses: [] # the addresses from which the load balancer sends the PROXY protocol
  nodePorts:
    first: 30090 # of pod 0; each further pod has the next one
    host: "" # a name by which clients reach any machine. "": the address of the pod's machine

registry:
  enabled: true # the schema registry, at port 9681 of the Service for clients

console:
  service:
    enabled: false
    type: ClusterIP
    annotations: {}
  ingress:
    enabled: false
    host: ""
    className: ""
    tlsSecret: ""
    pod: 0 # an anonymous session belongs to one node, so the Ingress leads to one pod
    annotations: {}

monitoring:
  podMonitor:
    enabled: false
    interval: 30s
    passwordSecret: "" # with username and password of a user who may describe the cluster. "": the chart adds one
  alerts:
    enabled: false # a PrometheusRule
  labels: {} # by which Prometheus selects these two
  dashboard:
    enabled: false # a ConfigMap for the sidecar of Grafana
    labels: {grafana_dashboard: "1"}

# Only nodes reach the ports between nodes. The lists have peers, as in the "from" of a NetworkPolicy.
networkPolicy:
  enabled: false
  clients: [{podSelector: {}}] # who reaches port 9092 and the schema registry: all pods of the namespace
  admin: [{podSelector: {}}] # who reaches the console and the metrics

# For the pods of the nodes.
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
sidecars: [] # containers. One with restartPolicy: Always starts before the node and ends after it (Kubernetes 1.29)
serviceAccountAnnotations: {}

# For all pods.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# For the pods of hooks and of 'helm test', and for the init container.
hooks:
  drainThrottle: "" # bytes a second from and to each broker, such as 50MB
  skipLastPoint: false # uninstall without a last restore point of the backup
  podAnnotations: {}
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 512Mi}

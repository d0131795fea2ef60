# README.md explains the chart.

image:
  # Build server/deploy/Containerfile, and push the image to your registry.
  repository: corral
  # If empty, the version of the chart.
  tag: ""
  pullPolicy: ""
  pullSecrets: []

# 1 is a single node, and 3 or more are a cluster. A release cannot change from one kind to the other.
replicas: 3

# 3 or 5. With five voters, the cluster keeps serving if any two pods crash. With 0, a release keeps its number.
# A new one gets five if it has five pods or more and no clusterKey.secret, and otherwise three.
voters: 0

# A node uses seven eighths of the memory limit as maxmemory.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

password:
  # A Secret of yours. If empty, the chart makes one with a random password, which upgrades keep.
  secret: ""
  # A key that ends in .conf holds lines of the configuration instead, for example `requirepass ...` or `user ...`.
  key: password

# Most memcached clients send no password, so they are refused unless you trust their network.
memcached:
  # For example the network of your pods: ["10.244.0.0/16"]. Use networkPolicy.clients to admit only some of them.
  trustedNetworks: []
  # The keys of database 0 that these clients may use, for example ["page:*"]. They cannot flush or configure a node.
  # "*" includes the kept keys of that database, such as sessions.
  trustedKeys: ["*"]

# The key by which the nodes recognise each other, from `corral keygen`.
clusterKey:
  # A Secret of yours. If empty, the chart makes one with a random key, which upgrades keep.
  secret: ""
  key: cluster.key

# Keys that are never evicted, for example ["session:*", "db:1"]. To keep all keys, leave it empty, and
# write "maxmemory-policy noeviction" in config.
keep: []
# Keys that have a replica at another node: no, kept, yes for all, or a list of patterns. Kept keys are
# then replicated synchronously, to survive the crash of one pod. Other keys are copied in the background.
standby: "no"
# A single node writes each change of a kept key to its volume. This needs replicas: 1, kept keys and persistence.
appendonly: false
appendfsync: ""
# Further lines of the configuration. docs/OPTIONS.md has all options.
config: ""

# A volume for each node. With it, the keys also survive if all nodes stop as planned. Kubernetes lets you choose
# this only when you install the release.
persistence:
  enabled: false
  # At least the memory limit. With appendonly, add three times keep-memory and 140 MB. Packed values stay compressed.
  size: 8Gi
  storageClass: ""

# A CronJob that writes the kept keys of all nodes into one file. Cache keys are not backed up.
backup:
  enabled: false
  schedule: "17 3 * * *"
  # For example Europe/Berlin. If empty, the time zone of the control plane.
  timeZone: ""
  # After this time without a successful backup, `corral status` and an alert warn. Choose a little more than the
  # longest gap in the schedule.
  maxAgeSeconds: 93600
  # A volume of yours, which only this release uses, for example {persistentVolumeClaim: {claimName: corral-backups}}.
  # It needs room for history + 2 backups.
  volume: {}
  # How many backups stay on the volume.
  history: 7
  # The file that the restore job reads.
  restoreFile: latest.corral
  # The jobs log in with `password` above, unless you name another Secret. You must if its key ends in .conf.
  user: ""
  password:
    secret: ""
    key: password
  # Further options of the program corral, for example ["--insecure"].
  extraArgs: []
  # The jobs also need three times the memory of your largest key.
  resources:
    requests: {cpu: 200m, memory: 128Mi}
  podLabels: {}
  podAnnotations: {}

zones:
  # Spreads the pods over the zones, and tells each node its zone. The second needs Kubernetes 1.35.
  enabled: false
  # With DoNotSchedule, a pod waits rather than join a zone that has more than its share.
  whenUnsatisfiable: ScheduleAnyway

tls:
  enabled: false
  # Either cert-manager issues the certificate ...
  issuer:
    name: ""
    kind: Issuer
    group: cert-manager.io
  # ... for the Services and pods, and for these names, ...
  dnsNames: []
  # ... or it is in this Secret, as tls.crt and tls.key.
  secret: ""
  # Whether the ports also accept clients without TLS.
  allowPlain: false
  # Whether clients need a certificate that the Secret's ca.crt has signed.
  authClients: false

# For clients that are set up for redis Sentinel: port 26379, and 26479 for those that ask for a replica.
sentinel:
  enabled: false
  name: mymaster
  # The password that clients send to this port. If the Secret is empty, they send none.
  password:
    secret: ""
    key: password

monitoring:
  # A ServiceMonitor and a PrometheusRule for the Prometheus Operator.
  serviceMonitor: false
  alerts: false
  interval: 30s
  # The labels by which your Prometheus selects these two, for example {release: kube-prometheus-stack}.
  labels: {}
  # A ConfigMap with the label grafana_dashboard, which Grafana's sidecar loads.
  dashboard: false

# Only the nodes reach each other's cluster ports. Both lists have the form of `from` in a NetworkPolicy.
networkPolicy:
  enabled: false
  # Who may use the cache: all pods of this namespace.
  clients:
    - podSelector: {}
  # Who may read the metrics: all pods of all namespaces.
  monitors:
    - namespaceSelector: {}

# A node exits as soon as its keys have moved, or when none has moved for two minutes. An hour is enough for 200 GB.
terminationGracePeriodSeconds: 3600
# These satisfy the Pod Security level `restricted`. If your platform assigns ids, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65534
  runAsGroup: 65534
  fsGroup: 65534
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

clusterDomain: cluster.local
# The name of all objects. If empty, it is the release's name, with -corral behind it unless it contains that word.
fullnameOverride: ""
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# For files that `config` names, for example an aclfile.
extraVolumes: []
extraVolumeMounts: []

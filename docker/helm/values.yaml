# docker/helm/values.yaml: the settings of the chart, with their defaults.
# Settings marked "Fixed" cannot be changed by `helm upgrade`.

image:
  # An image built from docker/Dockerfile.
  repository: millrace
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets with registry credentials.
  pullSecrets: []

# Fixed. Prefix of all object names. Default: the release name, with "-millrace" unless it contains that word.
fullnameOverride: ""
# Fixed. From `millrace storage random-uuid`. Default: derived from the namespace and the name.
clusterId: ""
# Fixed. The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

# The node id of a broker is the ordinal of its pod.
brokers:
  replicas: 3
  # Fixed. The volume of each pod. An empty class selects the default StorageClass.
  storage:
    size: 100Gi
    class: ""
  # A node runs one thread per core that it may use. Set a CPU limit, or `shards` under `config`, to use fewer.
  resources:
    requests: {cpu: 500m, memory: 1Gi}
  nodeSelector: {}
  tolerations: []
  # Default: prefer a different Kubernetes node for each pod.
  affinity: {}

controllers:
  # Fixed. The size of the controller quorum: 1, 3, 5 or 7.
  count: 3
  # Fixed. false: the first `count` brokers are also controllers.
  # true: the controllers have their own pods, with node ids from 9000.
  separate: false
  # The remaining settings apply only to separate controllers.
  storage:
    size: 10Gi
    class: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  nodeSelector: {}
  tolerations: []
  affinity: {}

faultDomain:
  # The label of the Kubernetes node that becomes broker.rack. Pods are spread over its values.
  label: topology.kubernetes.io/zone
  # node: an init container reads the label from the Kubernetes API. The chart creates a ClusterRole for that.
  # pod: needs no permissions. Kubernetes 1.35 and later copy the zone and region labels to the pod.
  # none: brokers have no rack, unless `config` sets broker.domain.source.
  source: node
  # DoNotSchedule leaves a pod pending rather than spread unevenly. It requires the label on the nodes.
  whenUnsatisfiable: ScheduleAnyway
  # true: broker.rack is /LABEL/NODE, so replicas also avoid sharing a Kubernetes node. Use it if a zone has several
  # brokers. Clients that fetch from the closest replica must then set the whole rack as client.rack.
  nodeIsUpdateDomain: false

# Configuration keys for all nodes, such as `log.retention.ms: 7d`. A change restarts the pods one at a time.
# The keys are stored in a ConfigMap, so pass passwords through `extraEnv`.
# The chart sets `balancer.mode: continuous`. To move replicas only by command, set it to `off`.
# For tiered storage, set `remote.log.storage.system.enable: true` and `remote.log.storage.url`.
config: {}

tls:
  # A Secret with tls.crt, tls.key and ca.crt. Enables TLS on all ports. Whether it is set is fixed.
  secret: ""

auth:
  # A Secret whose keys are user names and whose values are passwords. Enables SASL and ACLs. Whether it is set is
  # fixed. The nodes authenticate with the key `node`. Every other key becomes a SCRAM user.
  secret: ""
  # Users that need no ACLs.
  superUsers: [admin]

# Access from outside Kubernetes, through one Service per broker.
external:
  # none, NodePort or LoadBalancer.
  type: none
  # The host name that a broker advertises; {id} is replaced by its node id. Required for LoadBalancer.
  # Default for NodePort: the IP address of the pod's Kubernetes node.
  host: ""
  # NodePort: broker N uses this port plus N. A load balancer listens on port 9095.
  firstNodePort: 30092
  # Annotations of each Service; {id} is replaced in their values.
  annotations: {}
  # LoadBalancer: the client networks that may connect.
  sourceRanges: []
  # Without auth.secret, every client that reaches the Services has full access.
  allowUnauthenticated: false

shutdown:
  # How long a pod waits for /health/safe-to-stop before it stops anyway.
  waitSeconds: 1800
  # The time after that for transferring leadership and flushing the logs.
  graceSeconds: 330

# At most one broker, and one separate controller, may be evicted at a time.
disruptionBudget:
  enabled: true

# Requires the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  # Labels by which your Prometheus selects ServiceMonitors.
  labels: {}

# While it is true, the pods start no node, so that `millrace quorum recover` can run. docs/kubernetes.md has the procedure.
quorumRecovery: false

# Restores a lost cluster from its tiered storage. docs/kubernetes.md has the procedure.
restore:
  # The old cluster's remote.log.storage.url. While it is set, the pods format their volumes and start no node.
  from: ""
  # The id of the cluster to restore, if the store has backups of several.
  sourceCluster: ""
  # Confirms that no node of the old cluster runs or will start again.
  oldClusterIsGone: false

# An existing ServiceAccount for the pods. Default: the chart creates one with the name of its other objects.
serviceAccountName: ""
# For an object store's workload identity: azure.workload.identity/client-id or eks.amazonaws.com/role-arn.
serviceAccountAnnotations: {}
podAnnotations: {}
podLabels: {}
priorityClassName: ""
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# Added to the container of every node. A variable such as MILLRACE_DELEGATION_TOKEN_SECRET_KEY sets a
# configuration key, and can take its value from a Secret.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# A broker in a cluster with separate controllers (see controller.yaml).
process.roles: broker
node.id: 101
# In a cloud, broker.domain.source (azure, aws or gcp) can replace this key.
broker.rack: FD0UD0

controller.listener.names: CONTROLLER
controller.quorum.bootstrap.servers: [controller-1:9093, controller-2:9093, controller-3:9093]

listeners: PLAINTEXT://:9092
advertised.listeners: PLAINTEXT://broker-101:9092

# Use one log directory per disk. If a disk fails, only the replicas on that disk go offline.
log.dirs: [/data/1/millrace, /data/2/millrace]

# Keep old segments in an object store (docs/tiered-storage.md). Controllers need the first key too.
# remote.log.storage.system.enable: true
# remote.log.storage.url: abfss://tier@account.dfs.core.windows.net/cluster-a

# Fill new brokers, replace lost ones, and keep replicas and leaders even (docs/balancer.md).
balancer.mode: continuous

# With ACLs, Write on a topic is then not enough to delete its schemas (docs/schemas.md).
schema.registry.acl.strict: true

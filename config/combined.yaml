# A single-node cluster: one node that is both broker and controller.
#   millrace storage format --standalone -t $(millrace storage random-uuid) -c config/combined.yaml
#   (optional: `millrace start` formats empty log directories)
#   millrace start config/combined.yaml
# The keys are Kafka's; `millrace config reference` lists them. Nested keys are equivalent to dotted keys.
process.roles: [broker, controller]
node.id: 1

controller.listener.names: CONTROLLER
controller.quorum.bootstrap.servers: localhost:9093

listeners:
  - PLAINTEXT://:9092
  - CONTROLLER://:9093
# The addresses that clients connect to. Clients must be able to reach them.
advertised.listeners: [PLAINTEXT://localhost:9092, CONTROLLER://localhost:9093]

log.dirs: /var/lib/millrace

# A single node needs replication factor 1. The keys after the first apply to the internal topics of consumer
# groups, transactions and share groups. With their defaults, those need three brokers.
default.replication.factor: 1
offsets.topic.replication.factor: 1
transaction.state.log.replication.factor: 1
transaction.state.log.min.isr: 1
share.coordinator.state.topic.replication.factor: 1
share.coordinator.state.topic.min.isr: 1

log.retention.ms: 7d
log.segment.bytes: 1GiB

# Move replicas off full log directories, and onto brokers that join later (docs/balancer.md).
balancer.mode: continuous

# With ACLs, Write on a topic is then not enough to delete its schemas (docs/schemas.md).
schema.registry.acl.strict: true

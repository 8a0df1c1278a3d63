# One node that is broker and controller: the smallest whole cluster.
#   millrace storage format --standalone -t $(millrace storage random-uuid) -c config/combined.yaml
#   (or let `start` do it)
#   millrace start config/combined.yaml
# Keys are Kafka's; every one of them is in docs/configuration.md. Nested keys mean the same as dotted ones.
process.roles: [broker, controller]
node.id: 1

controller.listener.names: CONTROLLER
controller.quorum.bootstrap.servers: localhost:9093

listeners:
  - PLAINTEXT://:9092
  - CONTROLLER://:9093
# What clients are told to connect to. Must be reachable from where the clients are.
advertised.listeners: [PLAINTEXT://localhost:9092, CONTROLLER://localhost:9093]

log.dirs: /var/lib/millrace

# A single node cannot hold more than one copy. The last three are about the topics behind consumer
# groups and transactions: unset they want three brokers, and on fewer no group ever works.
default.replication.factor: 1
offsets.topic.replication.factor: 1
transaction.state.log.replication.factor: 1
transaction.state.log.min.isr: 1

log.retention.ms: 7d
log.segment.bytes: 1GiB

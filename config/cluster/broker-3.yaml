# Node 3 of a three-node cluster on one machine. Each node is broker and controller and has its own rack.
#   id=$(millrace storage random-uuid)
#   for n in 1 2 3; do millrace storage format -t $id -c config/cluster/broker-$n.yaml; done
#   for n in 1 2 3; do millrace start config/cluster/broker-$n.yaml & done
# On three machines, replace localhost with their host names. The nodes can then use the same ports.
process.roles: [broker, controller]
node.id: 3
# No two replicas of a partition share a fault domain or an update domain.
broker.rack: FD2UD2

controller.listener.names: CONTROLLER
controller.quorum.voters: [1@localhost:9093, 2@localhost:9193, 3@localhost:9293]

listeners:
  - PLAINTEXT://:9292
  - CONTROLLER://:9293
advertised.listeners: [PLAINTEXT://localhost:9292, CONTROLLER://localhost:9293]

log.dirs: /var/lib/millrace/broker-3

# Three replicas, of which two must be in sync for acks=all. The cluster tolerates the loss of one node.
default.replication.factor: 3
min.insync.replicas: 2
offsets.topic.replication.factor: 3
transaction.state.log.replication.factor: 3
transaction.state.log.min.isr: 2
share.coordinator.state.topic.replication.factor: 3
share.coordinator.state.topic.min.isr: 2

# Fill new brokers, replace lost ones, and keep replicas and leaders even (docs/balancer.md).
balancer.mode: continuous

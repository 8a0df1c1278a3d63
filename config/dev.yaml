# The settings of `millrace dev`: a single development node that listens on loopback only.
#   millrace start config/dev.yaml
# `millrace dev` runs the same node with a temporary log directory and no config file.
process.roles: [broker, controller]
node.id: 1

controller.listener.names: CONTROLLER
controller.quorum.bootstrap.servers: 127.0.0.1:9093

listeners:
  - PLAINTEXT://127.0.0.1:9092
  - CONTROLLER://127.0.0.1:9093
advertised.listeners: [PLAINTEXT://localhost:9092, CONTROLLER://127.0.0.1:9093]

log.dirs: /var/lib/millrace-dev
# Run the first retention check soon after startup, because a development node rarely runs for long.
log.initial.task.delay.ms: 5000

# A single node needs replication factor 1.
offsets.topic.replication.factor: 1
transaction.state.log.replication.factor: 1
transaction.state.log.min.isr: 1
share.coordinator.state.topic.replication.factor: 1
share.coordinator.state.topic.min.isr: 1

# Assign partitions to the first consumer of a group without delay.
group.initial.rebalance.delay.ms: 0

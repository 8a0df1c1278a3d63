// src/metadata/config_rows_replica.cc: broker keys: replication, quotas, tiered storage.
#include "metadata/config_rows.h"

namespace millrace::metadata {

const ConfigKey kReplicaKeys[] = {
    {"alter.log.dirs.replication.quota.window.num", kInt, "11", at_least(1), kLow, kReadOnly,
     kWorks,
     "Number of samples for the throttle on replica moves between log directories."},
    {"alter.log.dirs.replication.quota.window.size.seconds", kInt, "1", at_least(1), kLow,
     kReadOnly, kWorks,
     "Length of each sample for the throttle on replica moves between log directories."},
    {"follower.fetch.last.tiered.offset.enable", kBoolean, "false", any(), kMedium, kClusterWide,
     kWorks,
     "Let an empty follower of a tiered partition copy only what is not uploaded yet. Millrace "
     "takes the key as true unless it is set to false."},
    {"kafka.metrics.polling.interval.secs", kInt, "10", at_least(1), kLow, kReadOnly, kNoEffect,
     "Polling interval of kafka.metrics.reporters. Millrace serves its own Prometheus metrics at "
     "/metrics instead."},
    {"kafka.metrics.reporters", kList, "", list_of(""), kLow, kReadOnly, kNoEffect,
     "Java classes that report Kafka's Yammer metrics. Millrace serves its own Prometheus metrics "
     "at /metrics instead."},
    {"metric.reporters", kList, "org.apache.kafka.common.metrics.JmxReporter", list_of(""), kLow,
     kClusterWide, kRefused,
     "Java classes that report metrics. Millrace cannot load Java classes and has no JMX. It "
     "serves Prometheus metrics at /metrics instead."},
    {"metrics.num.samples", kInt, "2", at_least(1), kLow, kReadOnly, kNoEffect,
     "Number of samples from which Kafka computes metrics. Millrace serves its own Prometheus "
     "metrics at /metrics instead."},
    {"metrics.recording.level", kString, "INFO", any(), kLow, kReadOnly, kNoEffect,
     "Level of detail of Kafka's metrics. Millrace serves its own Prometheus metrics at /metrics "
     "instead."},
    {"metrics.sample.window.ms", kLong, "30000", at_least(1), kLow, kReadOnly, kNoEffect,
     "Length of each sample from which Kafka computes metrics. Millrace serves its own Prometheus "
     "metrics at /metrics instead."},
    {"quota.scope", kString, "broker", one_of("broker, cluster"), kMedium, kClusterWide, kWorks,
     "Millrace only. Scope of client quotas. With broker, each broker grants the full quota, as in "
     "Kafka. With cluster, the brokers divide one quota among themselves according to the client's "
     "load.",
     "", true},
    {"quota.window.num", kInt, "11", at_least(1), kLow, kReadOnly, kWorks,
     "Number of samples for client quotas."},
    {"quota.window.size.seconds", kInt, "1", at_least(1), kLow, kReadOnly, kWorks,
     "Length of each sample for client quotas."},
    {"remote.fetch.max.wait.ms", kInt, "500", at_least(1), kMedium, kClusterWide, kWorks,
     "Maximum time for which a fetch waits for the object store. The read goes on, and serves "
     "the next fetch."},
    {"remote.list.offsets.request.timeout.ms", kLong, "30000", at_least(1), kMedium, kClusterWide,
     kWorks,
     "Timeout for a ListOffsets request that reads the object store and has no timeout of its "
     "own."},
    {"remote.log.index.file.cache.total.size.bytes", kLong, "1073741824", at_least(1), kLow,
     kClusterWide, kNoEffect,
     "Size of Kafka's cache for remote index files. Millrace keeps indexes in memory; see "
     "remote.log.read.buffer.bytes."},
    {"remote.log.index.file.cache.ttl.ms", kLong, "900000", at_least(-1), kLow, kReadOnly,
     kNoEffect,
     "Time for which Kafka caches an unused remote index file. Millrace keeps indexes in memory; "
     "see remote.log.read.buffer.bytes.",
     "", true},
    {"remote.log.keep.deleted.topics", kBoolean, kNull, any(), kLow, kClusterWide, kWorks,
     "Millrace only. Whether the remote segments of topics that the metadata lacks stay. If unset, "
     "they stay for log.set.aside.retention.ms unless the broker has seen the deletion. "
     "`millrace quorum recover` sets it to true. It has no effect in the config file.",
     "", true},
    {"remote.log.manager.copier.thread.pool.size", kInt, "10", at_least(1), kMedium, kClusterWide,
     kWorks,
     "Number of segments that a broker uploads at once."},
    {"remote.log.manager.copy.max.bytes.per.second", kLong, "9223372036854775807", at_least(1),
     kMedium, kClusterWide, kWorks,
     "Maximum bytes per second that a broker uploads to the object store."},
    {"remote.log.manager.copy.quota.window.num", kInt, "11", at_least(1), kMedium, kReadOnly,
     kNoEffect,
     "Number of samples for Kafka's upload quota. Millrace paces the bytes as it sends them."},
    {"remote.log.manager.copy.quota.window.size.seconds", kInt, "1", at_least(1), kMedium,
     kReadOnly, kNoEffect,
     "Length of each sample for Kafka's upload quota. Millrace paces the bytes as it sends them."},
    {"remote.log.manager.expiration.thread.pool.size", kInt, "10", at_least(1), kMedium,
     kClusterWide, kNoEffect,
     "Number of Kafka's threads that delete expired remote segments. Millrace starts threads "
     "when it needs them."},
    {"remote.log.manager.fetch.max.bytes.per.second", kLong, "9223372036854775807", at_least(1),
     kMedium, kClusterWide, kWorks,
     "Maximum bytes per second that a broker serves from the object store. Above it, fetches "
     "return no remote records."},
    {"remote.log.manager.fetch.quota.window.num", kInt, "11", at_least(1), kMedium, kReadOnly,
     kNoEffect,
     "Number of samples for Kafka's fetch quota. Millrace limits the bytes of one window."},
    {"remote.log.manager.fetch.quota.window.size.seconds", kInt, "1", at_least(1), kMedium,
     kReadOnly, kWorks,
     "Length of each sample for remote.log.manager.fetch.max.bytes.per.second."},
    {"remote.log.manager.follower.thread.pool.size", kInt, "2", at_least(1), kMedium, kClusterWide,
     kNoEffect,
     "Number of Kafka's threads that track remote offsets for followers. Millrace needs none."},
    {"remote.log.manager.task.interval.ms", kLong, "30000", at_least(1), kLow, kReadOnly, kWorks,
     "Interval at which a broker looks for remote segments to delete. Uploads start when a "
     "segment is closed."},
    {"remote.log.manager.task.retry.backoff.max.ms", kLong, "30000", at_least(1), kLow, kReadOnly,
     kNoEffect,
     "Maximum backoff before Kafka retries a remote log task. Millrace has its own backoff.",
     "", true},
    {"remote.log.manager.task.retry.backoff.ms", kLong, "500", at_least(1), kLow, kReadOnly,
     kNoEffect,
     "Initial backoff before Kafka retries a remote log task. Millrace has its own backoff.",
     "", true},
    {"remote.log.manager.task.retry.jitter", kDouble, "0.2", between(0, 0.5), kLow, kReadOnly,
     kNoEffect,
     "Random jitter in Kafka's backoff of remote log tasks. Millrace has its own backoff.",
     "", true},
    {"remote.log.manager.thread.pool.size", kInt, "2", at_least(1), kMedium, kReadOnly, kNoEffect,
     "Size of the thread pool of Kafka's remote log manager. Deprecated. Millrace starts threads "
     "when it needs them."},
    {"remote.log.metadata.custom.metadata.max.bytes", kInt, "128", at_least(0), kLow, kReadOnly,
     kNoEffect,
     "Maximum custom metadata per remote segment. Millrace reads custom metadata and writes "
     "none."},
    {"remote.log.metadata.manager.class.name", kString,
     "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
     non_empty(), kMedium, kReadOnly, kWorks,
     "Java class of the remote log metadata manager. Millrace supports only the default, which "
     "uses the topic __remote_log_metadata."},
    {"remote.log.metadata.manager.class.path", kString, kNull, any(), kMedium, kReadOnly, kNoEffect,
     "Class path of the remote log metadata manager. Millrace loads no Java code."},
    {"remote.log.metadata.manager.impl.prefix", kString, "rlmm.config.", non_empty(), kMedium,
     kReadOnly, kWorks,
     "Prefix of the keys remote.log.metadata.topic.num.partitions, .replication.factor and "
     ".min.isr, with which __remote_log_metadata is created. .retention.ms has no effect."},
    {"remote.log.metadata.manager.listener.name", kString, kNull, non_empty(), kMedium, kReadOnly,
     kNoEffect,
     "Listener to which Kafka's remote log metadata manager connects. Millrace uses the "
     "inter-broker listener."},
    {"remote.log.read.buffer.bytes", kLong, "268435456", at_least(1048576), kMedium, kReadOnly,
     kWorks,
     "Millrace only. Maximum memory of a broker for records and indexes that it has read from the "
     "object store. It is taken only while consumers read remote records.",
     "", true},
    {"remote.log.reader.max.pending.tasks", kInt, "100", at_least(1), kMedium, kReadOnly, kNoEffect,
     "Maximum queued remote reads in Kafka. Millrace limits their memory; see "
     "remote.log.read.buffer.bytes."},
    {"remote.log.reader.threads", kInt, "10", at_least(1), kMedium, kClusterWide, kNoEffect,
     "Number of Kafka's threads that read remote segments. Millrace starts threads when it needs "
     "them."},
    {"remote.log.storage.manager.class.name", kString, kNull, non_empty(), kMedium, kReadOnly,
     kWorks,
     "Java class of the remote storage manager. Millrace accepts only "
     "io.aiven.kafka.tieredstorage.RemoteStorageManager. Without remote.log.storage.url, that "
     "plugin's keys then name the store."},
    {"remote.log.storage.manager.class.path", kString, kNull, any(), kMedium, kReadOnly, kNoEffect,
     "Class path of the remote storage manager. Millrace loads no Java code."},
    {"remote.log.storage.manager.impl.prefix", kString, "rsm.config.", non_empty(), kMedium,
     kReadOnly, kWorks,
     "Prefix of the keys of Aiven's tiered storage plugin. Millrace reads those of the store and "
     "of encryption."},
    {"remote.log.storage.system.enable", kBoolean, "false", any(), kMedium, kReadOnly, kWorks,
     "Turns on tiered storage. Set it on all brokers and controllers. Brokers also need "
     "remote.log.storage.url."},
    {"remote.log.storage.url", kString, kNull, any(), kHigh, kReadOnly, kWorks,
     "Millrace only. Where remote segments are stored: file:///PATH, s3://BUCKET/PREFIX, "
     "gs://BUCKET/PREFIX or "
     "abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PREFIX. It must be equal on all brokers. "
     "Credentials come from the environment.",
     "", true},
    {"replica.alter.log.dirs.io.max.bytes.per.second", kLong, "9223372036854775807", at_least(0),
     kMedium, kClusterWide, kWorks,
     "Throttle on replica moves between the log directories of this broker, in bytes per second."},
    {"replica.fetch.backoff.ms", kInt, "1000", at_least(0), kMedium, kReadOnly, kWorks,
     "Backoff before a follower retries a failed fetch."},
    {"replica.fetch.max.bytes", kInt, "1048576", at_least(0), kMedium, kReadOnly, kWorks,
     "Maximum bytes per partition that a follower requests in one fetch."},
    {"replica.fetch.min.bytes", kInt, "1", any(), kHigh, kReadOnly, kWorks,
     "Minimum bytes that the leader collects before it responds to a follower's fetch."},
    {"replica.fetch.response.max.bytes", kInt, "10485760", at_least(0), kMedium, kReadOnly,
     kWorks,
     "Maximum total bytes that a follower requests in one fetch."},
    {"replica.fetch.wait.max.ms", kInt, "500", any(), kHigh, kReadOnly, kWorks,
     "Maximum time for which the leader holds a follower's fetch. It must not exceed "
     "replica.lag.time.max.ms."},
    {"replica.high.watermark.checkpoint.interval.ms", kLong, "5000", any(), kHigh, kReadOnly,
     kWorks,
     "Interval at which high watermarks are written to their checkpoint file."},
    {"replica.lag.time.max.ms", kLong, "30000", any(), kHigh, kReadOnly, kWorks,
     "Time for which a follower may lag before the leader removes it from the ISR."},
    {"replica.selector.class", kString, kNull, any(), kMedium, kReadOnly, kWorks,
     "Selects the replica from which consumers fetch; by default the leader. "
     "org.apache.kafka.common.replica.RackAwareReplicaSelector enables fetching from an in-sync "
     "follower in the consumer's rack. Millrace cannot load other Java classes."},
    {"replica.socket.receive.buffer.bytes", kInt, "65536", any(), kHigh, kReadOnly, kNoEffect,
     "Kafka's socket receive buffer for replica fetches. Millrace lets the kernel tune the size."},
    {"replica.socket.timeout.ms", kInt, "30000", any(), kHigh, kReadOnly, kWorks,
     "Timeout for a follower's requests to the leader."},
    {"replication.quota.window.num", kInt, "11", at_least(1), kLow, kReadOnly, kWorks,
     "Number of samples for replication throttles."},
    {"replication.quota.window.size.seconds", kInt, "1", at_least(1), kLow, kReadOnly, kWorks,
     "Length of each sample for replication throttles."},
    {"telemetry.max.bytes", kInt, "1048576", at_least(1), kLow, kReadOnly, kWorks,
     "Maximum size of the metrics in one client telemetry push, both compressed and decompressed."},
};
const size_t kReplicaKeysCount = sizeof kReplicaKeys / sizeof *kReplicaKeys;

}  // namespace millrace::metadata

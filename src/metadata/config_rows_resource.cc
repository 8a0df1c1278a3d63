// src/metadata/config_rows_resource.cc: keys of topics, groups and client metrics.
#include "metadata/config_rows.h"

namespace millrace::metadata {

const ConfigKey kTopicKeys[] = {
    {"cleanup.policy", kList, "delete", list_of("compact, delete"), kMedium, kClusterWide, kWorks,
     "How old records are removed. delete removes segments that exceed the retention time or size. "
     "compact keeps the latest record of each key (log compaction). Set one, both or neither.",
     "log.cleanup.policy"},
    {"compression.gzip.level", kInt, "-1", gzip_level(), kMedium, kClusterWide, kWorks,
     "Compression level when the broker recompresses batches with gzip. -1 selects the library's "
     "default.",
     "compression.gzip.level"},
    {"compression.lz4.level", kInt, "9", between(1, 17), kMedium, kClusterWide, kWorks,
     "Compression level when the broker recompresses batches with lz4.", "compression.lz4.level"},
    {"compression.type", kString, "producer",
     one_of("uncompressed, zstd, lz4, snappy, gzip, producer"), kMedium, kClusterWide, kWorks,
     "Compression codec of stored batches. producer keeps the producer's codec. With any other "
     "value, the broker recompresses batches that use a different codec.",
     "compression.type"},
    {"compression.zstd.level", kInt, "3", between(-131072, 22), kMedium, kClusterWide, kWorks,
     "Compression level when the broker recompresses batches with zstd.", "compression.zstd.level"},
    {"delete.retention.ms", kLong, "86400000", at_least(0), kMedium, kClusterWide, kWorks,
     "Retention time of tombstones in a compacted log. A consumer that reads from the beginning "
     "must finish within this time to see every deletion.",
     "log.cleaner.delete.retention.ms"},
    {"errors.deadletterqueue.group.enable", kBoolean, "false", any(), kMedium, kClusterWide,
     kWorks,
     "Allow share groups to use this topic as a dead-letter queue."},
    {"file.delete.delay.ms", kLong, "60000", at_least(0), kMedium, kClusterWide, kWorks,
     "Delay before a deleted segment file, renamed to .deleted, is removed from disk.",
     "log.segment.delete.delay.ms"},
    {"flush.messages", kLong, "9223372036854775807", at_least(1), kMedium, kClusterWide, kWorks,
     "Number of records after which the log is flushed to disk (fsync). 1 flushes after every "
     "produce request.",
     "log.flush.interval.messages"},
    {"flush.ms", kLong, "9223372036854775807", at_least(0), kMedium, kClusterWide, kWorks,
     "Maximum time for which a record stays unflushed before the log is flushed to disk (fsync).",
     "log.flush.interval.ms; log.flush.scheduler.interval.ms"},
    {"follower.replication.throttled.replicas", kList, "", throttled_replicas(), kMedium,
     kClusterWide, kWorks,
     "Replicas to which follower.replication.throttled.rate applies, as comma-separated "
     "partition:broker entries. * throttles all replicas."},
    {"index.interval.bytes", kInt, "4096", at_least(0), kMedium, kClusterWide, kWorks,
     "Bytes of log data between two entries of the offset index.", "log.index.interval.bytes"},
    {"internal.segment.bytes", kInt, kNull, any(), kMedium, kClusterWide, kWorks,
     "For tests: overrides segment.bytes and may be below its minimum.", "", true},
    {"leader.replication.throttled.replicas", kList, "", throttled_replicas(), kMedium,
     kClusterWide, kWorks,
     "Replicas to which leader.replication.throttled.rate applies, as comma-separated "
     "partition:broker entries. * throttles all replicas."},
    {"local.retention.bytes", kLong, "-2", at_least(-2), kMedium, kClusterWide, kWorks,
     "Size to which a tiered partition's local log is cut. Only uploaded segments are deleted. "
     "-2 uses the total retention size.",
     "log.local.retention.bytes"},
    {"local.retention.ms", kLong, "-2", at_least(-2), kMedium, kClusterWide, kWorks,
     "Time for which a tiered partition keeps segments on local disk. Only uploaded segments are "
     "deleted. -2 uses the total retention time.",
     "log.local.retention.ms"},
    {"max.compaction.lag.ms", kLong, "9223372036854775807", at_least(1), kMedium, kClusterWide,
     kWorks,
     "Maximum time for which a record stays uncompacted before its log becomes due for compaction.",
     "log.cleaner.max.compaction.lag.ms"},
    {"max.decompressed.message.bytes", kInt, "2147483639", between(1, 2147483639), kMedium,
     kClusterWide, kWorks,
     "Maximum decompressed size of a record in a produced compressed batch. Records that are "
     "already stored stay readable. A whole batch is always limited to 1 GiB after decompression.",
     "max.decompressed.message.bytes"},
    {"max.message.bytes", kInt, "1048588", at_least(0), kMedium, kClusterWide, kWorks,
     "Maximum size of a record batch, after compression. The broker rejects larger messages.",
     "message.max.bytes"},
    {"message.timestamp.after.max.ms", kLong, "3600000", at_least(0), kMedium, kClusterWide, kWorks,
     "Maximum time by which a record's timestamp may be ahead of the broker's clock.",
     "log.message.timestamp.after.max.ms"},
    {"message.timestamp.before.max.ms", kLong, "9223372036854775807", at_least(0), kMedium,
     kClusterWide, kWorks,
     "Maximum time by which a record's timestamp may be behind the broker's clock.",
     "log.message.timestamp.before.max.ms"},
    {"message.timestamp.type", kString, "CreateTime", one_of("CreateTime, LogAppendTime"), kMedium,
     kClusterWide, kWorks,
     "Source of record timestamps. CreateTime keeps the producer's timestamp. LogAppendTime uses "
     "the broker's clock.",
     "log.message.timestamp.type"},
    {"min.cleanable.dirty.ratio", kDouble, "0.5", between(0, 1), kMedium, kClusterWide, kWorks,
     "Fraction of a log that must be uncompacted (dirty) before log compaction runs.",
     "log.cleaner.min.cleanable.ratio"},
    {"min.compaction.lag.ms", kLong, "0", at_least(0), kMedium, kClusterWide, kWorks,
     "Minimum age of a record before log compaction may remove it.",
     "log.cleaner.min.compaction.lag.ms"},
    {"min.insync.replicas", kInt, "1", at_least(1), kMedium, kClusterWide, kWorks,
     "Minimum number of in-sync replicas (ISR) for a produce request with acks=all to succeed.",
     "min.insync.replicas"},
    {"preallocate", kBoolean, "false", any(), kMedium, kClusterWide, kWorks,
     "Allocate the full size of a segment file when it is created.", "log.preallocate"},
    {"remote.copy.lag.bytes", kLong, "-1", at_least(-1), kMedium, kClusterWide, kWorks,
     "A closed segment is uploaded when this many bytes follow it, or when its time lag has "
     "passed. -1 uses the local retention size. 0 uploads at once.",
     "log.remote.copy.lag.bytes"},
    {"remote.copy.lag.ms", kLong, "0", at_least(-1), kMedium, kClusterWide, kWorks,
     "A closed segment is uploaded when its last record is this old, or when its byte lag is "
     "reached. -1 uses the local retention time. 0 uploads at once.",
     "log.remote.copy.lag.ms"},
    {"remote.log.copy.disable", kBoolean, "false", any(), kMedium, kClusterWide, kWorks,
     "Stop uploads to tiered storage. The uploaded data stays readable until it expires."},
    {"remote.log.delete.on.disable", kBoolean, "false", any(), kMedium, kClusterWide, kWorks,
     "Must be true to set remote.storage.enable back to false. The topic's remote data is then "
     "deleted."},
    {"remote.storage.enable", kBoolean, "false", any(), kMedium, kClusterWide, kWorks,
     "Upload the topic's closed segments to tiered storage. Needs "
     "remote.log.storage.system.enable, and a cleanup.policy without compact."},
    {"retention.bytes", kLong, "-1", any(), kMedium, kClusterWide, kWorks,
     "Retention size per partition. Above it, the oldest segments are deleted. -1 means no limit.",
     "log.retention.bytes"},
    {"retention.ms", kLong, "604800000", at_least(-1), kMedium, kClusterWide, kWorks,
     "Retention time in milliseconds. Segments whose records are all older are deleted. -1 means "
     "no limit.",
     "log.retention.ms; log.retention.minutes; log.retention.hours"},
    {"segment.bytes", kInt, "1073741824", at_least(1048576), kMedium, kClusterWide, kWorks,
     "Size at which the log rolls to a new segment.", "log.segment.bytes"},
    {"segment.index.bytes", kInt, "10485760", at_least(4), kMedium, kClusterWide, kWorks,
     "Maximum size of a segment's index file.", "log.index.size.max.bytes"},
    {"segment.jitter.ms", kLong, "0", at_least(0), kMedium, kClusterWide, kWorks,
     "Maximum random time that is subtracted from the segment roll time, so that logs do not all "
     "roll at once.",
     "log.roll.jitter.ms; log.roll.jitter.hours"},
    {"segment.ms", kLong, "604800000", at_least(1), kMedium, kClusterWide, kWorks,
     "Segment age at which the log rolls to a new segment, even if the segment is not full.",
     "log.roll.ms; log.roll.hours"},
    {"unclean.leader.election.enable", kBoolean, "false", any(), kMedium, kClusterWide, kWorks,
     "Allow a replica outside the ISR to become leader when no in-sync replica is available. This "
     "can lose acknowledged records.",
     "unclean.leader.election.enable"},
};
const size_t kTopicKeysCount = sizeof kTopicKeys / sizeof *kTopicKeys;

const ConfigKey kGroupKeys[] = {
    {"consumer.assignment.interval.ms", kInt, "1000", at_least(0), kMedium, kClusterWide, kWorks,
     "Minimum time between two assignment computations of a consumer group "
     "(group.protocol=consumer).",
     "group.consumer.assignment.interval.ms"},
    {"consumer.assignor.offload.enable", kBoolean, "true", any(), kMedium, kClusterWide, kNoEffect,
     "Makes Kafka run consumer group assignors on background threads. Millrace runs them on the "
     "coordinator's shard.",
     "group.consumer.assignor.offload.enable", true},
    {"consumer.heartbeat.interval.ms", kInt, "5000", at_least(1), kMedium, kClusterWide, kWorks,
     "Heartbeat interval for members of a consumer group (group.protocol=consumer).",
     "group.consumer.heartbeat.interval.ms"},
    {"consumer.session.timeout.ms", kInt, "45000", at_least(1), kMedium, kClusterWide, kWorks,
     "Time without a heartbeat after which the coordinator removes a member from a consumer group "
     "(group.protocol=consumer).",
     "group.consumer.session.timeout.ms"},
    {"errors.deadletterqueue.copy.record.enable", kBoolean, "false", any(), kMedium, kClusterWide,
     kWorks,
     "Copy the key and value of a record to its dead letter. Otherwise the dead letter only has "
     "headers that identify the record."},
    {"errors.deadletterqueue.topic.name", kString, "", any(), kMedium, kClusterWide, kWorks,
     "Topic that receives a dead letter for each record that a share group rejects or that "
     "reaches the delivery limit. Empty means none. The topic needs "
     "errors.deadletterqueue.group.enable=true."},
    {"share.assignment.interval.ms", kInt, "1000", at_least(0), kMedium, kClusterWide, kWorks,
     "Minimum time between two assignment computations of a share group.",
     "group.share.assignment.interval.ms"},
    {"share.assignor.offload.enable", kBoolean, "true", any(), kMedium, kClusterWide, kNoEffect,
     "Makes Kafka run share group assignors on background threads. Millrace runs them on the "
     "coordinator's shard.",
     "group.share.assignor.offload.enable", true},
    {"share.auto.offset.reset", kString, "latest", auto_offset_reset(), kMedium, kClusterWide,
     kWorks,
     "Offset reset policy of a share group: latest, earliest, or by_duration: followed by an ISO "
     "8601 duration."},
    {"share.delivery.count.limit", kInt, "5", at_least(2), kMedium, kClusterWide, kWorks,
     "Maximum delivery attempts for a record in a share group.",
     "group.share.delivery.count.limit"},
    {"share.heartbeat.interval.ms", kInt, "5000", at_least(1), kMedium, kClusterWide, kWorks,
     "Heartbeat interval for members of a share group.",
     "group.share.heartbeat.interval.ms"},
    {"share.isolation.level", kString, "read_uncommitted",
     one_of("read_committed, read_uncommitted"), kMedium, kClusterWide, kWorks,
     "Whether a share group reads only committed records (read_committed) or all records "
     "(read_uncommitted)."},
    {"share.partition.max.record.locks", kInt, "2000", at_least(100), kMedium, kClusterWide,
     kWorks,
     "Maximum records in flight per share partition, counted from the first unfinished record to "
     "the last delivered one.",
     "group.share.partition.max.record.locks"},
    {"share.record.lock.duration.ms", kInt, "30000", at_least(1000), kMedium, kClusterWide,
     kWorks,
     "Time for which an acquired record stays locked for a share consumer.",
     "group.share.record.lock.duration.ms"},
    {"share.renew.acknowledge.enable", kBoolean, "true", any(), kMedium, kClusterWide, kWorks,
     "Allow share consumers to renew the lock on a record."},
    {"share.session.timeout.ms", kInt, "45000", at_least(1), kMedium, kClusterWide, kWorks,
     "Time without a heartbeat after which the coordinator removes a member from a share group.",
     "group.share.session.timeout.ms"},
    {"streams.acceptable.recovery.lag", kLong, "10000", at_least(0), kMedium, kClusterWide,
     kWorks,
     "Maximum lag, in records, at which a warm-up task may become active.",
     "group.streams.acceptable.recovery.lag", true},
    {"streams.assignment.interval.ms", kInt, "1000", at_least(0), kMedium, kClusterWide, kWorks,
     "Minimum time between two assignment computations of a streams group.",
     "group.streams.assignment.interval.ms"},
    {"streams.assignor.name", kString, kNull, any(), kMedium, kClusterWide, kWorks,
     "Assignor of a streams group. Defaults to the first in group.streams.assignors.",
     "group.streams.assignors"},
    {"streams.assignor.offload.enable", kBoolean, "true", any(), kMedium, kClusterWide, kNoEffect,
     "Makes Kafka run streams group assignors on background threads. Millrace runs them on the "
     "coordinator's shard.",
     "group.streams.assignor.offload.enable", true},
    {"streams.heartbeat.interval.ms", kInt, "5000", at_least(1), kMedium, kClusterWide, kWorks,
     "Heartbeat interval for members of a streams group.",
     "group.streams.heartbeat.interval.ms"},
    {"streams.initial.rebalance.delay.ms", kInt, "3000", at_least(0), kMedium, kClusterWide,
     kWorks,
     "Time for which an empty streams group waits for more members before its first rebalance.",
     "group.streams.initial.rebalance.delay.ms"},
    {"streams.num.standby.replicas", kInt, "0", at_least(0), kMedium, kClusterWide, kWorks,
     "Number of standby replicas for each task of a streams group.",
     "group.streams.num.standby.replicas"},
    {"streams.num.warmup.replicas", kInt, "2", at_least(0), kMedium, kClusterWide, kWorks,
     "Maximum number of warm-up tasks in a streams group. Warm-up tasks are assigned only if the "
     "node key or the group key is set explicitly.",
     "group.streams.num.warmup.replicas", true},
    {"streams.rack.aware.assignment.tags", kList, "", any(), kLow, kClusterWide, kWorks,
     "Client tags that members of a streams group are expected to have. The sticky assignor does "
     "not use their values.",
     "group.streams.rack.aware.assignment.tags"},
    {"streams.session.timeout.ms", kInt, "45000", at_least(1), kMedium, kClusterWide, kWorks,
     "Time without a heartbeat after which the coordinator removes a member from a streams "
     "group.",
     "group.streams.session.timeout.ms"},
    {"streams.task.offset.interval.ms", kInt, "60000", at_least(1), kMedium, kClusterWide,
     kWorks,
     "Interval at which members of a streams group report task offsets.",
     "group.streams.task.offset.interval.ms", true},
};
const size_t kGroupKeysCount = sizeof kGroupKeys / sizeof *kGroupKeys;

const ConfigKey kClientMetricsKeys[] = {
    {"interval.ms", kInt, "300000", any(), kMedium, kClusterWide, kWorks,
     "Interval at which matching clients push their metrics, from 100 to 3600000."},
    {"match", kList, "", list_of(""), kMedium, kClusterWide, kWorks,
     "Clients that the subscription applies to, as comma-separated selector=pattern entries. Empty "
     "matches all clients. Selectors: client_id, client_instance_id, client_software_name, "
     "client_software_version, client_source_address, client_source_port. A pattern is a regular "
     "expression that must match the whole value. Patterns with lookaround or backreferences never "
     "match."},
    {"metrics", kList, "", list_of(""), kMedium, kClusterWide, kWorks,
     "Name prefixes of the client metrics to collect, such as org.apache.kafka.producer. for all "
     "producer metrics. * collects all metrics, and an empty list collects none."},
};
const size_t kClientMetricsKeysCount = 3;

}  // namespace millrace::metadata

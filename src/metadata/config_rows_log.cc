// src/metadata/config_rows_log.cc: broker keys: log directories, logs, cleaner and metadata log.
#include "metadata/config_rows.h"

namespace millrace::metadata {

const ConfigKey kLogKeys[] = {
    {"compression.gzip.level", kInt, "-1", gzip_level(), kMedium, kClusterWide, kWorks,
     "Compression level when the broker recompresses batches with gzip. -1 selects the library's "
     "default. Default for the topic config compression.gzip.level."},
    {"compression.lz4.level", kInt, "9", between(1, 17), kMedium, kClusterWide, kWorks,
     "Compression level when the broker recompresses batches with lz4. Default for the topic "
     "config compression.lz4.level."},
    {"compression.type", kString, "producer",
     one_of("uncompressed, zstd, lz4, snappy, gzip, producer"), kHigh, kClusterWide, kWorks,
     "Compression codec of stored batches. producer keeps the producer's codec. With any other "
     "value, the broker recompresses batches that use a different codec. Default for the topic "
     "config compression.type."},
    {"compression.zstd.level", kInt, "3", between(-131072, 22), kMedium, kClusterWide, kWorks,
     "Compression level when the broker recompresses batches with zstd. Default for the topic "
     "config compression.zstd.level."},
    {"cordoned.log.dirs", kList, "", list_of(""), kMedium, kPerBroker, kWorks,
     "Log directories that receive no new replicas; * cordons all of them. Existing replicas stay "
     "online."},
    {"internal.metadata.delete.delay.millis", kLong, "60000", any(), kLow, kReadOnly, kNoEffect,
     "Kafka's delay before it removes deleted files of the metadata log. Millrace does not use "
     "this delay.",
     "", true},
    {"internal.metadata.log.segment.bytes", kInt, kNull, any(), kLow, kReadOnly, kWorks,
     "For tests: overrides metadata.log.segment.bytes and may be below its minimum.", "", true},
    {"internal.metadata.max.batch.size.in.bytes", kInt, "8388608", any(), kLow, kReadOnly,
     kNoEffect,
     "Maximum batch size in Kafka's metadata log. Millrace always uses 8 MiB.", "", true},
    {"log.cache.bytes", kLong, "-1", at_least(-1), kMedium, kReadOnly, kWorks,
     "Millrace only. Maximum log data in the page cache. Above it, the node evicts the oldest data "
     "that is not being read. -1 derives the limit from the cgroup memory limit, if there is one. "
     "0 means no limit.",
     "", true},
    {"log.cleaner.backoff.ms", kLong, "15000", at_least(0), kMedium, kClusterWide, kWorks,
     "Time for which the log cleaner waits when no log needs compaction."},
    {"log.cleaner.dedupe.buffer.size", kLong, "134217728", any(), kMedium, kClusterWide, kWorks,
     "Total memory for the log cleaner's offset maps. It must exceed 1 MiB per cleaner thread."},
    {"log.cleaner.delete.retention.ms", kLong, "86400000", at_least(0), kMedium, kClusterWide,
     kWorks,
     "Retention time of tombstones in a compacted log. A consumer that reads from the beginning "
     "must finish within this time to see every deletion. Default for the topic config "
     "delete.retention.ms."},
    {"log.cleaner.enable", kBoolean, "true", any(), kMedium, kReadOnly, kWorks,
     "Run log compaction. Deprecated. If false, compacted topics grow without limit."},
    {"log.cleaner.io.buffer.load.factor", kDouble, "0.9", any(), kMedium, kClusterWide, kWorks,
     "Maximum load factor of the log cleaner's offset map, between 0 and 1."},
    {"log.cleaner.io.buffer.size", kInt, "524288", at_least(0), kMedium, kClusterWide, kWorks,
     "Total memory for the log cleaner's read and write buffers."},
    {"log.cleaner.io.max.bytes.per.second", kDouble, "1.7976931348623157E308", any(), kMedium,
     kClusterWide, kWorks,
     "Throttle for log compaction: maximum bytes read and written per second."},
    {"log.cleaner.max.compaction.lag.ms", kLong, "9223372036854775807", at_least(1), kMedium,
     kClusterWide, kWorks,
     "Maximum time for which a record stays uncompacted before its log becomes due for compaction. "
     "Default for the topic config max.compaction.lag.ms."},
    {"log.cleaner.min.cleanable.ratio", kDouble, "0.5", between(0, 1), kMedium, kClusterWide,
     kWorks,
     "Fraction of a log that must be uncompacted (dirty) before log compaction runs. Default for "
     "the topic config min.cleanable.dirty.ratio."},
    {"log.cleaner.min.compaction.lag.ms", kLong, "0", at_least(0), kMedium, kClusterWide, kWorks,
     "Minimum age of a record before log compaction may remove it. Default for the topic config "
     "min.compaction.lag.ms."},
    {"log.cleaner.threads", kInt, "1", at_least(0), kMedium, kClusterWide, kWorks,
     "Maximum number of logs that are compacted in parallel. They share the log cleaner's memory. "
     "It must be at least 1."},
    {"log.cleanup.policy", kList, "delete", list_of("compact, delete"), kMedium, kClusterWide,
     kWorks,
     "How old records are removed. delete removes segments that exceed the retention time or size. "
     "compact keeps the latest record of each key (log compaction). Set one, both or neither. "
     "Default for the topic config cleanup.policy."},
    {"log.dir", kList, "/tmp/kafka-logs", non_empty_list_of(""), kHigh, kReadOnly, kWorks,
     "Log directory that is used if log.dirs is not set."},
    {"log.dir.failure.timeout.ms", kLong, "30000", at_least(1), kLow, kReadOnly, kNoEffect,
     "Time after which a Kafka broker exits if the controller has not acknowledged a failed log "
     "directory. Millrace keeps running and reports the failure in its heartbeats."},
    {"log.dir.min.free.bytes", kLong, "-1", at_least(-1), kMedium, kReadOnly, kWorks,
     "Millrace only. Free space below which a log directory rejects produce requests; producers "
     "retry by default. Below a quarter of this value it also rejects group and transaction "
     "writes. Writes resume when free space is 25% above the threshold. Fetches, deletions and "
     "config changes continue. -1 means 10% of the file system, at most 512 MiB. 0 disables the "
     "limit.",
     "", true},
    {"log.dirs", kList, kNull, non_empty_list_of(""), kHigh, kReadOnly, kWorks,
     "Comma-separated log directories, which hold the partition data. If one fails, only the "
     "replicas in it go offline."},
    {"log.flush.interval.messages", kLong, "9223372036854775807", at_least(1), kHigh, kClusterWide,
     kWorks,
     "Number of records after which the log is flushed to disk (fsync). 1 flushes after every "
     "produce request. Default for the topic config flush.messages."},
    {"log.flush.interval.ms", kLong, kNull, any(), kHigh, kClusterWide, kWorks,
     "Maximum time for which a record stays unflushed before the log is flushed to disk (fsync). "
     "Defaults to log.flush.scheduler.interval.ms. Default for the topic config flush.ms."},
    {"log.flush.offset.checkpoint.interval.ms", kInt, "60000", at_least(0), kHigh, kReadOnly,
     kWorks,
     "Interval at which log recovery points are written to their checkpoint file."},
    {"log.flush.scheduler.interval.ms", kLong, "9223372036854775807", any(), kHigh, kReadOnly,
     kWorks,
     "Interval at which the broker checks whether logs have reached flush.ms."},
    {"log.flush.start.offset.checkpoint.interval.ms", kInt, "60000", at_least(0), kHigh, kReadOnly,
     kWorks,
     "Interval at which log start offsets are written to their checkpoint file."},
    {"log.index.interval.bytes", kInt, "4096", at_least(0), kMedium, kClusterWide, kWorks,
     "Bytes of log data between two entries of the offset index. Default for the topic config "
     "index.interval.bytes."},
    {"log.index.size.max.bytes", kInt, "10485760", at_least(4), kMedium, kClusterWide, kWorks,
     "Maximum size of a segment's index file. Default for the topic config segment.index.bytes."},
    {"log.initial.task.delay.ms", kLong, "30000", at_least(0), kLow, kReadOnly, kWorks,
     "Delay after start-up before the first retention, flush and checkpoint tasks run.", "", true},
    {"log.journal.bypass.bytes", kInt, "20480", between(0, 524288), kLow, kReadOnly, kWorks,
     "Millrace only. A partition with more bytes to sync flushes its own file instead of using the journal.", "", true},
    {"log.journal.bytes", kLong, "268435456", between(65536, 17179869184.0), kLow, kReadOnly, kWorks,
     "Millrace only. Size of the journals in each log directory. The shards divide it, and each gets at least 8 MiB of "
     "it. A larger value means fewer flushes, and a longer start after a crash.", "", true},
    {"log.journal.checkpoint.ms", kInt, "30000", at_least(1), kLow, kReadOnly, kWorks,
     "Millrace only. Time after which records in the journal are also flushed in their segments.", "", true},
    {"log.journal.enable", kBoolean, "true", any(), kMedium, kReadOnly, kWorks,
     "Millrace only. Whether the syncs of flush.messages and flush.ms use a journal, which syncs the small appends of "
     "many partitions in one write. It is created only when a topic asks for syncs.", "", true},
    {"log.local.retention.bytes", kLong, "-2", at_least(-2), kMedium, kClusterWide, kWorks,
     "Size to which a tiered partition's local log is cut. Only uploaded segments are deleted. "
     "-2 uses the total retention size."},
    {"log.local.retention.ms", kLong, "-2", at_least(-2), kMedium, kClusterWide, kWorks,
     "Time for which a tiered partition keeps segments on local disk. Only uploaded segments are "
     "deleted. -2 uses the total retention time."},
    {"log.message.timestamp.after.max.ms", kLong, "3600000", at_least(0), kMedium, kClusterWide,
     kWorks,
     "Maximum time by which a record's timestamp may be ahead of the broker's clock. Default for "
     "the topic config message.timestamp.after.max.ms."},
    {"log.message.timestamp.before.max.ms", kLong, "9223372036854775807", at_least(0), kMedium,
     kClusterWide, kWorks,
     "Maximum time by which a record's timestamp may be behind the broker's clock. Default for the "
     "topic config message.timestamp.before.max.ms."},
    {"log.message.timestamp.type", kString, "CreateTime", one_of("CreateTime, LogAppendTime"),
     kMedium, kClusterWide, kWorks,
     "Source of record timestamps. CreateTime keeps the producer's timestamp. LogAppendTime uses "
     "the broker's clock. Default for the topic config message.timestamp.type."},
    {"log.preallocate", kBoolean, "false", any(), kMedium, kClusterWide, kWorks,
     "Allocate the full size of a segment file when it is created. Default for the topic config "
     "preallocate."},
    {"log.remote.copy.lag.bytes", kLong, "-1", at_least(-1), kMedium, kClusterWide, kWorks,
     "A closed segment is uploaded when this many bytes follow it, or when its time lag has "
     "passed. -1 uses the local retention size. 0 uploads at once."},
    {"log.remote.copy.lag.ms", kLong, "0", at_least(-1), kMedium, kClusterWide, kWorks,
     "A closed segment is uploaded when its last record is this old, or when its byte lag is "
     "reached. -1 uses the local retention time. 0 uploads at once."},
    {"log.retention.bytes", kLong, "-1", any(), kHigh, kClusterWide, kWorks,
     "Retention size per partition. Above it, the oldest segments are deleted. -1 means no limit. "
     "Default for the topic config retention.bytes."},
    {"log.retention.check.interval.ms", kLong, "300000", at_least(1), kMedium, kReadOnly, kWorks,
     "Interval at which the broker deletes segments that exceed the retention time or size."},
    {"log.retention.hours", kInt, "168", any(), kHigh, kReadOnly, kWorks,
     "Retention time in hours. Used if neither log.retention.ms nor log.retention.minutes is set."},
    {"log.retention.minutes", kInt, kNull, any(), kHigh, kReadOnly, kWorks,
     "Retention time in minutes. Used if log.retention.ms is not set."},
    {"log.retention.ms", kLong, kNull, any(), kHigh, kClusterWide, kWorks,
     "Retention time in milliseconds. Segments whose records are all older are deleted. -1 means "
     "no limit. Default for the topic config retention.ms."},
    {"log.roll.hours", kInt, "168", at_least(1), kHigh, kReadOnly, kWorks,
     "Segment age in hours at which the log rolls to a new segment. Used if log.roll.ms is not "
     "set."},
    {"log.roll.jitter.hours", kInt, "0", at_least(0), kHigh, kReadOnly, kWorks,
     "Maximum random time in hours that is subtracted from the segment roll time. Used if "
     "log.roll.jitter.ms is not set."},
    {"log.roll.jitter.ms", kLong, kNull, any(), kHigh, kClusterWide, kWorks,
     "Maximum random time that is subtracted from the segment roll time, so that logs do not all "
     "roll at once. Default for the topic config segment.jitter.ms."},
    {"log.roll.ms", kLong, kNull, any(), kHigh, kClusterWide, kWorks,
     "Segment age at which the log rolls to a new segment, even if the segment is not full. "
     "Default for the topic config segment.ms."},
    {"log.scrub.bytes.per.second", kLong, "4194304", at_least(0), kLow, kReadOnly, kWorks,
     "Millrace only. Rate at which the broker reads its logs to find damage. 0 switches the scrubber off.", "", true},
    {"log.scrub.interval.ms", kInt, "86400000", at_least(100), kLow, kReadOnly, kWorks,
     "Millrace only. Pause between two passes of the scrubber.", "", true},
    {"log.set.aside.max.percent", kInt, "10", between(0, 100), kLow, kReadOnly, kWorks,
     "Millrace only. Share of a log directory's disk for truncated committed records and damaged bytes. Above it, "
     "the oldest files are deleted.", "", true},
    {"log.set.aside.retention.ms", kLong, "604800000", at_least(0), kLow, kReadOnly, kWorks,
     "Millrace only. How long truncated committed records and damaged bytes are kept, "
     "and the data of a missing topic whose deletion the broker has not seen.", "", true},
    {"log.segment.bytes", kInt, "1073741824", at_least(1048576), kHigh, kClusterWide, kWorks,
     "Size at which the log rolls to a new segment. Default for the topic config segment.bytes."},
    {"log.segment.delete.delay.ms", kLong, "60000", at_least(0), kHigh, kClusterWide, kWorks,
     "Delay before a deleted segment file, renamed to .deleted, is removed from disk. Default for "
     "the topic config file.delete.delay.ms."},
    {"max.decompressed.message.bytes", kInt, "2147483639", between(1, 2147483639), kMedium,
     kClusterWide, kWorks,
     "Maximum decompressed size of a record in a produced compressed batch. Records that are "
     "already stored stay readable. A whole batch is always limited to 1 GiB after decompression. "
     "Default for the topic config max.decompressed.message.bytes."},
    {"message.max.bytes", kInt, "1048588", at_least(0), kHigh, kClusterWide, kWorks,
     "Maximum size of a record batch, after compression. The broker rejects larger messages. "
     "Default for the topic config max.message.bytes."},
    {"metadata.log.dir", kString, kNull, any(), kHigh, kReadOnly, kWorks,
     "Directory of the KRaft metadata log. Defaults to the first directory in log.dirs."},
    {"metadata.log.max.record.bytes.between.snapshots", kLong, "20971520", at_least(1), kHigh,
     kReadOnly, kWorks,
     "Bytes of new metadata records after which the node writes a snapshot."},
    {"metadata.log.max.snapshot.interval.ms", kLong, "3600000", at_least(0), kHigh, kReadOnly,
     kWorks,
     "Maximum time between metadata snapshots while there are new records. 0 disables time-based "
     "snapshots."},
    {"metadata.log.segment.bytes", kInt, "1073741824", at_least(8388608), kHigh, kReadOnly, kWorks,
     "Size at which the metadata log rolls to a new segment."},
    {"metadata.log.segment.ms", kLong, "604800000", any(), kHigh, kReadOnly, kWorks,
     "Segment age at which the metadata log rolls to a new segment."},
    {"metadata.max.idle.interval.ms", kInt, "500", at_least(0), kLow, kReadOnly, kWorks,
     "Interval at which an idle active controller writes a no-op record to the metadata log. 0 "
     "disables these records."},
    {"metadata.max.retention.bytes", kLong, "104857600", any(), kHigh, kReadOnly, kWorks,
     "Retention size of the metadata log and its snapshots. Above it, old snapshots and segments "
     "are deleted."},
    {"metadata.max.retention.ms", kLong, "604800000", any(), kHigh, kReadOnly, kWorks,
     "Retention time of the metadata log and its snapshots. Older snapshots and segments are "
     "deleted."},
};
const size_t kLogKeysCount = sizeof kLogKeys / sizeof *kLogKeys;

}  // namespace millrace::metadata

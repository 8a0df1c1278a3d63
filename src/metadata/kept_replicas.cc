// src/metadata/kept_replicas.cc: the duty of a reassignment, and the tagged field.
#include "millrace/metadata/kept_replicas.h"

#include <algorithm>

#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::metadata {

namespace {
constexpr int8_t kKeptReplicasVersion = 1;
}

KeptDuty kept_duty(const std::vector<NodeId>& replicas, const std::vector<NodeId>& adding,
                   const std::vector<NodeId>& removing) {
    if (removing.empty()) return KeptDuty::None;
    if (adding.size() < removing.size()) return KeptDuty::Read;
    return adding.size() + removing.size() >= replicas.size() ? KeptDuty::Sync : KeptDuty::None;
}

wire::RawTag encode_kept_replicas(const std::vector<KeptReplica>& replicas) {
    wire::Writer writer;
    writer.i8(kKeptReplicasVersion);
    for (size_t i = 0; i < std::min(replicas.size(), kKeptReplicasMax); ++i) {
        writer.uuid(replicas[i].topic_id);
        writer.i32(replicas[i].partition.value);
        writer.i32(replicas[i].partition_epoch);
    }
    return {kKeptReplicasTag, writer.finish_flat()};
}

std::vector<KeptReplica> find_kept_replicas(const wire::UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag != kKeptReplicasTag) continue;
        wire::Reader reader(tags[i].data);
        if (reader.i8() != kKeptReplicasVersion) return {};
        std::vector<KeptReplica> replicas;
        while (reader.ok() && reader.remaining() > 0 && replicas.size() < kKeptReplicasMax)
            replicas.push_back({reader.uuid(), PartitionIndex(reader.i32()), reader.i32()});
        if (reader.ok()) return replicas;
    }
    return {};
}

}  // namespace millrace::metadata

// tests/fuzz/survivor_fuzz.cc: any bytes as a history, and in an export of `quorum recover`.
#include "millrace/base/assert.h"
#include "millrace/format/quorum_recovery.h"
#include "millrace/metadata/record.h"
#include "millrace/quorum/history_codec.h"

namespace millrace::format {
namespace {

void read_any_history(ByteView input) {
    wire::Reader reader(input);
    raft::History history = quorum::read_history(reader);
    quorum::read_epoch_starts(reader, history);
    wire::UnknownTags tags;
    tags.add(quorum::encode_history(history));
    MILLRACE_ASSERT(quorum::find_history(tags) == history, "a history is stable");
    MILLRACE_ASSERT(raft::compare_histories(history, history) == raft::Kinship::Same,
                    "and its own");
}

/// Pairs of bytes overwrite a valid export, which then gets a right checksum.
void plan_with_any_export(ByteView input) {
    Survivor own;
    own.id = NodeId(1);
    own.log.voters = own.as_voter =
        raft::VoterSet({raft::Voter{{own.id, {}}, {{"C", "host", 1}}, {}}});
    own.folders["t-0"] = {};
    wire::TopicRecord topic;
    topic.name = "t";
    wire::PartitionRecord partition;
    partition.partition_id = 0;
    partition.isr = partition.replicas = {1, 2};
    own.records = {metadata::encode_record(metadata::Record(topic)),
                   metadata::encode_record(metadata::Record(partition))};
    std::string body(quorum::checked_body(encode_survivor(own))->text());
    for (size_t i = 0; i + 1 < input.size && i < input.size % 16; i += 2)
        body[input.data[i] % body.size()] = static_cast<char>(input.data[i + 1]);
    for (const ByteView bytes : {input, ByteView(body)}) {
        const auto other = decode_survivor(quorum::with_checksum(Buffer::copy_of(bytes)));
        if (!other.ok()) continue;
        const auto plan = plan_quorum_recovery({{other->id, *other}});
        MILLRACE_ASSERT(!plan.ok() || plan->log.origin.recovered_in > other->log.end.epoch,
                        "a recovery raises the epoch");
    }
}

}  // namespace
}  // namespace millrace::format

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    millrace::format::read_any_history({data, size});
    millrace::format::plan_with_any_export({data, size});
    return 0;
}

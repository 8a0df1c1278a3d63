// tests/sim/dedup_load.cc: the topic, its writers, its invariants and the faults planted in it.
#include "sim/dedup_load.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "millrace/record/batch_builder.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/produce_response.h"
#include "sim/liar.h"
#include "sim/zoo.h"

namespace millrace::sim {

namespace {

constexpr const char* kIdHeader = "message-id";
constexpr const char* kJobHeader = "job";  // equal in all records
constexpr int32_t kDedupPartitions = 2;
constexpr int kDedupWriters = 4;
constexpr int64_t kDedupProducerIds = int64_t{1} << 40;  // above those that a run hands out
constexpr int32_t kDedupTimeoutMs = 3000;
constexpr int kDedupTriesMax = 200;

void append_with_id(record::BatchBuilder& builder, record::NewRecord record,
                    const std::string& id) {
    const record::RecordHeader headers[] = {{kIdHeader, ByteView(id)},
                                            {kJobHeader, ByteView(std::string_view("enrich"))}};
    record.headers = headers;
    record.header_count = std::size(headers);
    builder.append(record);
}

/// Each node sees other ids for the same records, as if a new leader began with an empty window.
class IdsOfEachNode final : public Meddler {
  public:
    bool on_request(int from, Process& to, std::string& frame, std::string& answer) override {
        const int node = to.site().number;
        const auto alter = [node](int, wire::ProduceRequest& request) {
            if (request.topic_data.at(0).name != kDedupTopic) return;
            std::optional<BufferChain>& records =
                request.topic_data[0].partition_data.at(0).records;
            records = BufferChain(with_ids_of(node, record::BatchView(*records->flatten())));
        };
        return lie_in<wire::ProduceRequest>(Who::Clients, alter)
            ->on_request(from, to, frame, answer);
    }
    void on_answer(int, Process&, std::string_view, std::string&) override {}

  private:
    static Buffer with_ids_of(int node, const record::BatchView& batch) {
        record::BatchOptions options;
        options.producer_id = batch.producer_id();
        options.producer_epoch = batch.producer_epoch();
        options.base_sequence = batch.base_sequence();
        record::BatchBuilder builder;
        builder.start(options);
        Result<record::BatchRecords> records =
            record::BatchRecords::open(batch, record::kInflatedBytesMax);
        for (record::RecordView record; records->next(record);) {
            append_with_id(builder, {batch.max_timestamp(), record.key, record.value},
                           fmt::format("{}@{}", record.value->text(), node));
        }
        return builder.finish();
    }
};

std::unique_ptr<Meddler> dedup_config_misread(const char* key, const char* value) {
    return lie_in<wire::CreateTopicsRequest>(Who::Clients, [=](int, auto& request) {
        for (auto& config : request.topics.at(0).configs) {
            if (config.name == key) config.value = value;
        }
    });
}

}  // namespace

std::vector<PlantedFault> dedup_faults() {
    std::vector<PlantedFault> faults = {
        {"window-not-rebuilt", "a new leader knows no message ids",
         []() -> std::unique_ptr<Meddler> { return std::make_unique<IdsOfEachNode>(); }},
        {"window-short", "a window holds fewer message ids than it should",
         [] { return dedup_config_misread("dedup.window.ids", "15"); }},
        {"ids-collide", "different message ids pass for equal",
         [] { return dedup_config_misread("dedup.header", kJobHeader); }},
    };
    for (PlantedFault& fault : faults) {
        fault.dedup = true;
        fault.invariant = std::string_view(fault.name) == "ids-collide" ? "D2" : "D1";
    }
    return faults;
}

DedupLoad::DedupLoad(World& world, Cluster& cluster, const ClusterOptions& options)
    : world_(world),
      cluster_(cluster),
      rng_(world.rng().fork()),
      client_(world, cluster, "dedup"),
      window_ids_(rng_.chance(1, 2) ? rng_.between(20, 200) : 1'000'000),
      partitions_(kDedupPartitions) {
    create_topic(options);
    for (int i = 0; i < kDedupWriters; ++i) {
        Writer& writer = *writers_.emplace_back(
            std::make_unique<Writer>(world, cluster, fmt::format("dedup{}", i)));
        writer.partition = i % kDedupPartitions;
        if (rng_.chance(2, 3)) writer.producer_id = kDedupProducerIds + i;
        write_later(writer);
    }
}

void DedupLoad::create_topic(const ClusterOptions& options) {
    wire::CreateTopicsRequest request;
    request.timeout_ms = kDedupTimeoutMs;
    auto& topic = request.topics.emplace_back();
    topic.name = kDedupTopic;
    topic.num_partitions = kDedupPartitions;
    topic.replication_factor = static_cast<int16_t>(options.replication_factor);
    const std::map<std::string, std::string> configs = {
        {"dedup.header", kIdHeader},
        {"dedup.window.ids", std::to_string(window_ids_)},
        {"dedup.window.ms", "86400000"},  // longer than a run and its jumps of the wall clock
        {"internal.segment.bytes", std::to_string(rng_.between(2000, 60'000))},
        // Keys repeat, so a cleaning of the window's segments would lose records.
        {"cleanup.policy", rng_.chance(1, 3) ? "compact" : "delete"},
    };
    for (const auto& [key, value] : configs) {
        auto& config = topic.configs.emplace_back();
        config.name = key;
        config.value = value;
    }
    std::string refusal;
    for (int tries = 0; tries < kDedupTriesMax; ++tries) {
        if (const auto answer = client_.call_now<wire::CreateTopicsResponse>(request, 7)) {
            const auto error = static_cast<ErrorCode>(answer->topics.at(0).error_code);
            if (error == ErrorCode::None || error == ErrorCode::TopicAlreadyExists) return;
            refusal = answer->topics[0].error_message.value_or("");
        }
        world_.run_for(milliseconds(200));
    }
    world_.fail(kExitLiveness, "admin", "the de-duplicated topic cannot be created: " + refusal);
}

void DedupLoad::write_later(Writer& writer) {
    world_.after(Duration{1} + world_.random_delay(milliseconds(150)), [this, &writer] {
        if (writer.batch.ids.empty() && !writing_) return write_later(writer);
        if (writer.batch.ids.empty()) draw_batch(writer);
        send(writer);
    });
}

/// Only new ids, only repeated ones, or both. Some repeated ones are older than a small window.
void DedupLoad::draw_batch(Writer& writer) {
    Partition& partition = partitions_[static_cast<size_t>(writer.partition)];
    record::BatchOptions options;
    options.compression = *record::compression_from_id(static_cast<int>(rng_.below(5)));
    if (writer.producer_id >= 0) {
        options.producer_id = ProducerId(writer.producer_id);
        options.producer_epoch = ProducerEpoch(0);
        options.base_sequence = writer.sequence;
    }
    record::BatchBuilder builder;
    builder.start(options);
    const uint64_t repeated_of_two = rng_.below(3);
    for (int64_t left = rng_.between(1, 8); left > 0; --left) {
        const bool repeats = partition.next_id > 0 && rng_.chance(repeated_of_two, 2);
        const int64_t back = rng_.between(1, rng_.chance(1, 4) ? 250 : 10);
        const int64_t id =
            repeats ? std::max<int64_t>(partition.next_id - back, 0) : partition.next_id++;
        const std::string text = std::to_string(id);
        const std::string key = std::to_string(id % 3);
        append_with_id(builder, {world_.wall(), ByteView(key), ByteView(text)}, text);
        writer.batch.ids.push_back(id);
    }
    writer.bytes = builder.finish();
}

void DedupLoad::send(Writer& writer) {
    wire::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = kDedupTimeoutMs;
    auto& topic = request.topic_data.emplace_back();
    topic.name = kDedupTopic;
    auto& data = topic.partition_data.emplace_back();
    data.index = writer.partition;
    data.records = BufferChain(writer.bytes);
    writer.client.call<wire::ProduceResponse>(
        request, 9, [this, &writer](const std::optional<wire::ProduceResponse>& response) {
            write_later(writer);
            if (!response) return;
            const auto& answer = response->responses.at(0).partition_responses.at(0);
            on_answer(writer, static_cast<ErrorCode>(answer.error_code), answer.base_offset);
        });
}

void DedupLoad::on_answer(Writer& writer, ErrorCode error, int64_t base_offset) {
    if (error == ErrorCode::OutOfOrderSequenceNumber) {
        // A deposed leader lacks the batches that its successor has acknowledged.
        const Target leader{Target::Kind::Leader, kDedupTopic, {}, writer.partition, true};
        world_.check(writer.client.last() != cluster_.server_for(leader), "D3",
                     writer.client.name() + " sent its next sequence and got OUT_OF_ORDER");
    }
    if (error != ErrorCode::None) return;
    writer.sequence += static_cast<int32_t>(writer.batch.ids.size());
    writer.batch.base_offset = base_offset;
    partitions_[static_cast<size_t>(writer.partition)].acknowledged.push_back(
        std::exchange(writer.batch, {}));
}

void DedupLoad::drain() {
    writing_ = false;
    const auto drained = [this] {
        return std::ranges::all_of(writers_,
                                   [](const auto& writer) { return writer->batch.ids.empty(); });
    };
    if (world_.run_until(drained, seconds(60))) return;
    world_.fail(kExitLiveness, "D3", "a batch with message ids is never acknowledged");
}

std::map<int64_t, int64_t> DedupLoad::read(int32_t partition) {
    wire::FetchRequest request;
    request.max_bytes = 1 << 20;
    auto& topic = request.topics.emplace_back();
    topic.topic = kDedupTopic;
    auto& asked = topic.partitions.emplace_back();
    asked.partition = partition;
    asked.partition_max_bytes = 1 << 20;
    const Batch& last = partitions_[static_cast<size_t>(partition)].acknowledged.back();
    std::map<int64_t, int64_t> ids;
    for (int failures = 0; failures < kDedupTriesMax;) {
        const auto answer = client_.call_now<wire::FetchResponse>(request, 12);
        const auto* part =
            answer && !answer->responses.empty() ? &answer->responses[0].partitions.at(0) : nullptr;
        if (part == nullptr || part->error_code != 0 || !part->records || part->records->empty()) {
            ++failures;
            world_.run_for(milliseconds(100));
            continue;
        }
        const Buffer bytes = *part->records->flatten();
        for (record::BatchIterator walk(bytes); walk.next();) {
            const record::BatchView batch = walk.batch();
            Result<record::BatchRecords> records =
                record::BatchRecords::open(batch, record::kInflatedBytesMax);
            world_.check(batch.valid_crc() && records.ok(), "D3", "a batch is unreadable");
            for (record::RecordView record; records->next(record);) {
                const std::string_view text = record.value->text();
                std::from_chars(text.data(), text.data() + text.size(),
                                ids[record::record_offset(batch, record).value]);
            }
            asked.fetch_offset = batch.next_offset().value;
        }
        if (asked.fetch_offset >= std::max(part->high_watermark, last.base_offset + 1)) return ids;
    }
    world_.fail(kExitLiveness, "D2", "the de-duplicated topic cannot be read to its end");
}

void DedupLoad::judge(int32_t partition, const std::string& when) {
    const std::vector<Batch>& batches = partitions_[static_cast<size_t>(partition)].acknowledged;
    if (batches.empty()) return;
    const std::map<int64_t, int64_t> stored = read(partition);
    const auto fail = [&](const char* invariant, int64_t id, int64_t offset, const char* what) {
        world_.fail(kExitSafety, invariant,
                    fmt::format("{}: {}-{}: id {} at offset {} {}", when, kDedupTopic, partition,
                                id, offset, what));
    };
    std::map<int64_t, int64_t> places;  // of each id's last copy, counted in records
    std::map<int64_t, int64_t> first_offsets;
    int64_t place = 0;
    for (const auto& [offset, id] : stored) {
        if (!first_offsets.emplace(id, offset).second) {
            // Ids leave the window between batches, so the nearest lawful copy is further away.
            if (place - places[id] <= window_ids_) fail("D1", id, offset, "is a duplicate");
            coverage_.add(Covered::IdForgotten);
        }
        places[id] = place++;
    }
    for (const Batch& batch : batches) {
        int64_t offset = batch.base_offset;
        for (const int64_t id : batch.ids) {
            const auto here = stored.find(offset);
            const auto first = first_offsets.find(id);
            if (first == first_offsets.end() || first->second > offset) {
                fail("D2", id, offset, "was acknowledged, and no copy is stored up to there");
            }
            if (here == stored.end()) {
                coverage_.add(Covered::DuplicateDropped);
            } else if (here->second != id) {
                fail("D3", id, offset, "was acknowledged, and another record is there");
            }
            ++offset;
        }
    }
}

void DedupLoad::verify(const std::string& when) {
    writing_ = true;
    world_.run_for(seconds(1));
    drain();
    coverage_ = {};
    for (int32_t partition = 0; partition < kDedupPartitions; ++partition) {
        judge(partition, when);
    }
}

}  // namespace millrace::sim

// src/broker/share/share_dead_letters.cc: checks the dead-letter topic, and builds and appends its
// records.
#include "broker/share/share_dead_letters.h"

#include <algorithm>
#include <utility>

#include "broker/share/share_host.h"
#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/control/controller_link.h"
#include "millrace/metadata/config_schema.h"
#include "millrace/metadata/controller_request.h"
#include "millrace/record/record_reader.h"

namespace millrace::broker {

namespace {

constexpr LogChannel kLog{"coordinator"};
constexpr const char* kDeadLettersEnabled = "errors.deadletterqueue.group.enable";
constexpr int64_t kDeadLettersPerBatch = 500;
constexpr size_t kDeadLetterBatchBytesMax = size_t{16} << 20;
/// Of one append. A longer wait for the topic or for the records is reported.
constexpr Duration kDeadLetterTimeout = seconds(30);
constexpr Duration kDeadLetterCreationInterval = seconds(5);
constexpr Duration kDeadLetterWarningInterval = seconds(60);

bool is_switched_on(metadata::ConfigResource type, const char* key, std::string_view value) {
    return metadata::normal_config_text(*metadata::find_config_key(type, key), value) == "true";
}

/// Empty if the topic takes dead letters, or may be created.
std::string dead_letter_refusal(const Shard& shard, const std::string& topic) {
    constexpr const char* kPrefix = "errors.deadletterqueue.topic.name.prefix";
    constexpr const char* kAutoCreate = "errors.deadletterqueue.auto.create.topics.enable";
    const auto of_broker = [&](const char* key) {
        return metadata::effective_broker_value(shard.config_layers(), key).value_or("");
    };
    if (topic.starts_with("__")) return "the topic is internal";
    if (!topic.starts_with(of_broker(kPrefix))) {
        return fmt::format("its name must start with '{}' ({})", of_broker(kPrefix), kPrefix);
    }
    if (shard.image().topics.find(std::string_view(topic)) == nullptr) {
        if (is_switched_on(metadata::ConfigResource::Broker, kAutoCreate, of_broker(kAutoCreate))) {
            return "";
        }
        return fmt::format("the topic does not exist. Create it with {}=true", kDeadLettersEnabled);
    }
    const metadata::ConfigMap& configs = shard.image().configs.topic(topic);
    const auto flag = configs.find(kDeadLettersEnabled);
    if (flag != configs.end() &&
        is_switched_on(metadata::ConfigResource::Topic, kDeadLettersEnabled, flag->second)) {
        return "";
    }
    return fmt::format("the topic needs {}=true", kDeadLettersEnabled);
}

/// An upper bound.
size_t dead_letter_bytes(const TopicRecord& letter) {
    constexpr size_t kRecordOverhead = 32;
    constexpr size_t kHeaderOverhead = 6;
    size_t bytes = kRecordOverhead + (letter.key ? letter.key->size() : 0) +
                   (letter.value ? letter.value->size() : 0);
    for (const auto& [key, value] : letter.headers) {
        bytes += kHeaderOverhead + key.size() + value.size();
    }
    return bytes;
}

/// Without keys and values. The offset of each is that of the source record.
std::vector<TopicRecord> describe_dead_letters(const std::string& group,
                                               const TopicPartition& source,
                                               const std::vector<share::DeadLetters>& letters) {
    std::vector<TopicRecord> records;
    for (const auto& [range, rejected] : letters) {
        for (int64_t offset = range.first; offset <= range.last; ++offset) {
            TopicRecord& letter = records.emplace_back();
            letter.offset = Offset(offset);
            letter.headers = {{"__dlq.errors.topic", source.topic},
                              {"__dlq.errors.partition", std::to_string(source.partition.value)},
                              {"__dlq.errors.offset", std::to_string(offset)},
                              {"__dlq.errors.group", group},
                              {"__dlq.errors.delivery.count", std::to_string(range.deliveries)},
                              {"__dlq.errors.message",
                               rejected ? "Offset rejected by client."
                                        : "Offset delivery count exceeded the threshold."}};
        }
    }
    return records;
}

/// Copies keys and values from one record batch, until `bytes` exceeds `bytes_max`.
void copy_from_batch(ByteView stored, std::vector<TopicRecord>& letters, size_t bytes_max,
                     size_t& bytes) {
    record::BatchIterator walk(stored);
    if (!walk.next() || !walk.valid_crc() || walk.header().is_control()) return;
    const record::BatchView batch = walk.batch();
    record::RecordReader reader;
    reader.start(batch);
    for (record::RecordView view; bytes <= bytes_max && reader.next(view);) {
        const Offset offset = record::record_offset(batch, view);
        const auto letter = std::ranges::lower_bound(letters, offset, {}, &TopicRecord::offset);
        if (letter == letters.end()) return;
        const size_t more =
            view.key.value_or(ByteView()).size + view.value.value_or(ByteView()).size;
        // A record that is too large for the topic is written with its headers only.
        if (letter->offset != offset || dead_letter_bytes(*letter) + more > bytes_max) continue;
        if (view.key) letter->key = view.key->text();
        if (view.value) letter->value = view.value->text();
        bytes += more;
    }
}

}  // namespace

DeadLetterWriter::DeadLetterWriter(Shard& shard, const ShareSettings& settings,
                                   share::Deliveries& deliveries, const std::function<void()>& wake)
    : shard_(shard),
      settings_(settings),
      deliveries_(deliveries),
      wake_(wake),
      reader_(shard, wake) {}

void DeadLetterWriter::step(Partition& source) {
    if (busy_) return;
    const std::vector<share::DeadLetters> letters = deliveries_.dead_letters(kDeadLettersPerBatch);
    if (letters.empty()) return;
    const std::string& name = settings_.dead_letter_topic;
    if (name.empty()) return finish(letters, false);
    if (const std::string refusal = dead_letter_refusal(shard_, name); !refusal.empty()) {
        report(refusal);
        return retry_later();
    }
    const Instant now = shard_.env().clock.now();
    if (!overdue_at_) overdue_at_ = now + kDeadLetterTimeout;
    const bool is_overdue = now >= *overdue_at_;
    const metadata::TopicImage* topic = shard_.image().topics.find(std::string_view(name));
    if (topic == nullptr || topic->partitions.empty()) {
        if (is_overdue) report("the topic could not be created");
        create_topic();
        return retry_later();
    }

    const auto batch_max = static_cast<size_t>(shard_.settings_for(name)->topic.max_message_bytes);
    const size_t bytes_max =
        std::clamp(batch_max, record::kBatchHeaderBytes, kDeadLetterBatchBytesMax) -
        record::kBatchHeaderBytes;
    std::vector<TopicRecord> records =
        describe_dead_letters(settings_.group, source.name(), letters);
    if (settings_.copies_dead_letters && !copy_records(source, bytes_max, records)) {
        if (is_overdue) report("the records to copy cannot be read");
        return;
    }
    size_t count = 1;
    for (size_t bytes = dead_letter_bytes(records[0]); count < records.size(); ++count) {
        bytes += dead_letter_bytes(records[count]);
        if (bytes > bytes_max) break;
    }
    records.resize(count);
    const auto partitions = static_cast<int32_t>(topic->partitions.size());
    append({name, PartitionIndex(source.name().partition.value % partitions)}, records,
           deliveries_.dead_letters(static_cast<int64_t>(count)));
}

/// Keeps the records that one read covers. False: the read is in progress. A record that the log no
/// longer has stays without key and value.
bool DeadLetterWriter::copy_records(Partition& source, size_t bytes_max,
                                    std::vector<TopicRecord>& records) {
    const auto first_from = [&](int64_t offset) {
        return std::ranges::lower_bound(records, Offset(offset), {}, &TopicRecord::offset);
    };
    const auto first = first_from(source.log().log_start_offset().value);
    if (first == records.end()) return true;
    if (first->offset >= source.high_watermark()) {  // the leader is new
        retry_later();
        return false;
    }
    const auto batches = reader_.batches_at(source, first->offset.value, false);
    if (!source.is_leader()) return false;  // the read has failed the log directory
    if (batches.empty()) return !reader_.is_waiting();
    records.erase(first_from(batches.back().last + 1), records.end());
    size_t bytes = 0;
    for (const share::LogBatch& batch : batches) {
        const auto wanted = first_from(batch.first);
        if (wanted == records.end() || bytes > bytes_max) break;
        if (wanted->offset.value > batch.last) continue;
        BufferChain part;
        share::append_part(part, reader_.records(), batch.position, batch.bytes);
        const Result<Buffer> stored = part.flatten();
        if (!stored.ok()) {
            source.on_read_failed(stored.status());
            return false;
        }
        copy_from_batch(*stored, records, bytes_max, bytes);
    }
    return true;
}

void DeadLetterWriter::create_topic() {
    const Instant now = shard_.env().clock.now();
    if (now < next_creation_) return;
    next_creation_ = now + kDeadLetterCreationInterval;
    wire::CreateTopicsRequest request;
    request.timeout_ms = static_cast<int32_t>(kDeadLetterCreationInterval.millis());
    auto& topic = request.topics.emplace_back();
    topic.name = settings_.dead_letter_topic;
    topic.num_partitions = -1;
    topic.replication_factor = -1;
    for (const auto& [name, value] : {std::pair(kDeadLettersEnabled, "true"),
                                      std::pair("message.timestamp.type", "CreateTime")}) {
        auto& entry = topic.configs.emplace_back();
        entry.name = name;
        entry.value = value;
    }
    // The image shows the outcome.
    shard_.controller().run(std::move(request), {},
                            Reply<metadata::ControllerResponse>([](const auto&) {}));
}

void DeadLetterWriter::append(const TopicPartition& target, const std::vector<TopicRecord>& records,
                              std::vector<share::DeadLetters> letters) {
    busy_ = true;
    shard_.shares().dead_letter_client().append(
        target, records, {kDeadLetterTimeout},
        [this, alive = alive_.watch(), sent = std::move(letters)](const Appended& outcome) {
            if (!alive) return;
            if (outcome.error == ErrorCode::None) return finish(sent, true);
            // With this error, other share partitions have filled the client's queue.
            if (outcome.error != ErrorCode::ThrottlingQuotaExceeded ||
                shard_.env().clock.now() >= overdue_at_) {
                report(fmt::format("a write failed with {}", error_code_name(outcome.error)));
            }
            retry_later();
        });
}

void DeadLetterWriter::retry_later() {
    busy_ = true;
    shard_.env().timers.arm(shard_.env().clock.now() + delay_.take(),
                            [this, alive = alive_.watch()] {
                                if (!alive) return;
                                busy_ = false;
                                wake_();
                            });
}

void DeadLetterWriter::report(const std::string& obstacle) {
    obstacle_ = fmt::format("{}: {}", settings_.dead_letter_topic, obstacle);
    const Instant now = shard_.env().clock.now();
    if (now < next_warning_) return;
    next_warning_ = now + kDeadLetterWarningInterval;
    log_warn(kLog, "share group {}: records wait for the dead-letter topic {}", settings_.group,
             obstacle_);
}

void DeadLetterWriter::finish(const std::vector<share::DeadLetters>& letters, bool written) {
    if (!written) {
        log_warn(kLog,
                 "share group {} no longer has a dead-letter topic, so the records that waited for "
                 "it are discarded",
                 settings_.group);
    }
    busy_ = false;
    overdue_at_.reset();
    obstacle_.clear();
    delay_.reset();
    deliveries_.on_dead_letters_done(letters, written);
    wake_();
}

}  // namespace millrace::broker

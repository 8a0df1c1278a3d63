// src/broker/partition_schemas.cc: the produce path of a topic that validates schema ids.
#include "broker/partition_schemas.h"

#include <fmt/core.h>

#include "millrace/broker/partition.h"
#include "millrace/broker/service_port.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/record/record_reader.h"
#include "millrace/worker_link/schema_envelope.h"

namespace millrace::broker {

std::unique_ptr<SchemaUses> make_schema_uses(Shard& shard, const Lifetime::Watch& alive) {
    using Answer = std::optional<SchemaUses::Verdict>;
    return std::make_unique<SchemaUses>([&shard, alive](const SchemaUse& use) {
        auto work = [body = use.text()](Shard& control, Reply<Answer> reply) {
            if (control.services == nullptr) return reply.send(std::nullopt);
            control.services->call({std::string(kSchemaUseCall), body, {}, {}, {}},
                                   std::move(reply));
        };
        auto done = [&shard, alive](Answer answer) {
            if (!alive) return;
            // The answer may come inside SchemaUses::find().
            shard.env().timers.post([&shard, alive, verdict = std::move(answer)] {
                if (!alive) return;
                const SchemaUses::Verdict none{ErrorCode::BrokerNotAvailable, "it is not running"};
                for (const auto& wake : shard.schema_uses().on_verdict(shard.env().clock.now(),
                                                                       verdict.value_or(none))) {
                    wake();
                }
            });
        };
        shard.shards().ask<Answer>(kControlShard, std::move(work), std::move(done));
    });
}

void Partition::update_schemas() {
    const config::TopicConfig& topic = settings_->topic;
    if (!topic.validates_key_schema && !topic.validates_value_schema) {
        if (std::exchange(schemas_, nullptr)) give_turns();
    } else if (!schemas_) {
        schemas_ = std::make_unique<PartitionSchemas>(host_, *this, [this] { give_turns(); });
    }
}

/// REQUIRES: would_wait() has just returned false for the part, or the part has an error.
void Partition::apply_schema_verdict(AppendRecords::Part& part) {
    ProduceOutcome outcome = schemas_->take_outcome();
    if (outcome.error == ErrorCode::None || part.outcome.error != ErrorCode::None) return;
    if (outcome.error == ErrorCode::RequestTimedOut) {
        queue_.note_refused(host_.clock.now(),
                            RefusedBatches::key_of(record::BatchView(part.batch.view())),
                            outcome.error);
    }
    part.outcome = std::move(outcome);
}

bool PartitionSchemas::judge(const Buffer& batch) {
    if (waits_) return false;
    outcome_ = {};
    passed_.clear();
    const config::TopicConfig& topic = partition_.settings().topic;
    record::RecordReader reader;
    reader.start(record::BatchView(batch.view()));
    int32_t index = 0;
    for (record::RecordView record; reader.next(record); ++index) {
        Finding finding = Finding::Passes;
        if (topic.validates_key_schema) finding = judge_part(record, index, true);
        if (topic.validates_value_schema && finding == Finding::Passes)
            finding = judge_part(record, index, false);
        if (finding != Finding::Passes) return finding == Finding::Refused;
    }
    if (const Status status = reader.status(); !status.ok())
        refuse(index, "The record's schema id cannot be read: " + status.message());
    return true;
}

PartitionSchemas::Finding PartitionSchemas::refuse(int32_t index, const std::string& message) {
    outcome_.error = ErrorCode::InvalidRecord;
    outcome_.error_message = message;
    outcome_.record_errors.push_back({index, message});
    return Finding::Refused;
}

PartitionSchemas::Finding PartitionSchemas::judge_part(const record::RecordView& record,
                                                       int32_t index, bool is_key) {
    const std::optional<ByteView>& bytes = is_key ? record.key : record.value;
    if (!bytes) return Finding::Passes;
    const char* const part = is_key ? "key" : "value";
    const auto header = record::last_header(
        record.headers(), is_key ? worker_link::kKeySchemaHeader : worker_link::kValueSchemaHeader);
    const auto envelope = worker_link::open_schema_envelope(bytes->text(), header);
    if (!envelope.ok()) {
        return refuse(index,
                      fmt::format("Topic {} has confluent.{}.schema.validation=true, but {}",
                                  partition_.name().topic, part, envelope.status().message()));
    }
    if (!passed_.insert({is_key, envelope->id, envelope->guid}).second) return Finding::Passes;
    if (passed_.size() > kBatchSchemasMax)
        return refuse(index, fmt::format("A batch may name {} schemas", kBatchSchemasMax));
    const SchemaUse use{partition_.name().topic + "-" + part, envelope->id, envelope->guid};
    const SchemaUses::Verdict* verdict =
        host_.schema_uses().find(host_.clock.now(), use, [this, alive = alive_.watch()] {
            if (!alive) return;
            waits_ = false;
            const std::function<void()> on_wake = on_wake_;  // it may destroy this object
            on_wake();
        });
    waits_ = verdict == nullptr;
    if (waits_) return Finding::Waits;
    if (verdict->error == ErrorCode::None) return Finding::Passes;
    if (verdict->error == ErrorCode::InvalidRecord) {
        return refuse(
            index, fmt::format("Schema {} is not registered under subject {}",
                               use.guid.empty() ? std::to_string(use.id) : use.guid, use.subject));
    }
    outcome_.error = ErrorCode::RequestTimedOut;
    outcome_.error_message = "The schema registry is not available: " + verdict->body;
    return Finding::Refused;
}

}  // namespace millrace::broker

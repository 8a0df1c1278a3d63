// src/broker/partition_schemas.h: checks the schema ids in the batches of one partition.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "millrace/base/lifetime.h"
#include "millrace/broker/partition_request.h"
#include "millrace/broker/schema_uses.h"
#include "millrace/record/batch_iterator.h"

namespace millrace::broker {

class Partition;
class Shard;
struct PartitionHost;

/// A shard's cache, which asks the services of the control shard.
std::unique_ptr<SchemaUses> make_schema_uses(Shard& shard, const Lifetime::Watch& alive);

class PartitionSchemas {
  public:
    /// Different ids in one batch. The batch is read again after each look-up.
    static constexpr size_t kBatchSchemasMax = 64;

    /// `on_wake` runs when the look-up has ended that judge() waits for.
    PartitionSchemas(PartitionHost& host, const Partition& partition, std::function<void()> on_wake)
        : host_(host), partition_(partition), on_wake_(std::move(on_wake)) {}

    /// False if the batch must wait for the registry. REQUIRES: it has passed validate_produce.
    bool judge(const Buffer& batch);
    /// Of the batch for which judge() has just returned true.
    ProduceOutcome take_outcome() { return std::exchange(outcome_, {}); }

  private:
    enum class Finding : uint8_t { Passes, Refused, Waits };
    Finding judge_part(const record::RecordView& record, int32_t index, bool is_key);
    Finding refuse(int32_t index, const std::string& message);

    PartitionHost& host_;
    const Partition& partition_;
    std::function<void()> on_wake_;
    /// In this batch: whether of a key, the id and the GUID.
    std::set<std::tuple<bool, int32_t, std::string>> passed_;
    ProduceOutcome outcome_;
    bool waits_ = false;
    Lifetime alive_;
};

}  // namespace millrace::broker

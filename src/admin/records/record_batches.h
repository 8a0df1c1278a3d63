// src/admin/records/record_batches.h: the body of a POST as the batches that `produce --json` would
// send. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "millrace/admin/record_forms.h"

namespace millrace::admin {

struct BatchRules {
    int32_t partition_count = 1;
    std::optional<int32_t> partition;  // of every record; otherwise the key decides
    std::vector<int32_t> offline;      // ascending; records without a key avoid them
    record::CompressionType compression = record::CompressionType::None;
    size_t bytes_max = 0;  // of a batch with more than one record, before compression
    WallMs now;
};

struct PartitionBatch {
    int32_t partition = 0;
    int32_t records = 0;
    Buffer bytes;
};

/// In the order in which they are to be appended. Nothing if any part of the body is invalid.
std::optional<std::vector<PartitionBatch>> batches_of_body(const std::string& body,
                                                           const BatchRules& rules,
                                                           const RecordForms& forms);

}  // namespace millrace::admin

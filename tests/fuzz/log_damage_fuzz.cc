// tests/fuzz/log_damage_fuzz.cc: any bytes as a report of log ends, as a log's marker files,
// and as the batches of two replicas.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "millrace/base/assert.h"
#include "millrace/base/crc32c.h"
#include "millrace/metadata/kept_replicas.h"
#include "millrace/metadata/log_end_report.h"
#include "millrace/record/batch_builder.h"
#include "millrace/storage/log_comparison.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/unconfirmed_offsets.h"
#include "millrace/wire/witnessed_start.h"
#include "storage/marker_values.h"

using namespace millrace;  // NOLINT(google-build-using-namespace)

namespace {

template <class Value>
void check_round_trip(std::string_view text) {
    const auto value = Value::from_text(text);
    if (!value) return;
    const auto again = Value::from_text(value->to_text());
    MILLRACE_ASSERT(again && again->to_text() == value->to_text(), "a marker reads as written");
}

/// Each byte becomes a batch. If `is_thinned`, those of the bytes above 127 are left out.
std::string batches_from(ByteView bytes, bool is_thinned) {
    std::string all;
    for (size_t i = 0; i < bytes.size; ++i) {
        const uint8_t byte = bytes.data[i];
        if (is_thinned && byte > 127 && i + 1 < bytes.size) continue;
        const std::array<uint8_t, 6> key{0, 0, 0, static_cast<uint8_t>(byte % 4)};  // also a marker
        record::BatchOptions options;
        options.base_offset = Offset(static_cast<int64_t>(i));
        options.is_transactional = (byte & 12U) != 0;
        options.is_control = (byte & 12U) == 12;
        options.producer_id = ProducerId(byte >> 4U & 1U);
        record::BatchBuilder builder;
        builder.start(options);
        const ByteView text(key.data(), key.size());
        builder.append(
            {.key = text, .value = (byte & 32U) != 0 ? std::optional(text) : std::nullopt});
        all += builder.finish().text();
    }
    return all;
}

storage::LogComparison::Verdict compare(std::string_view own, std::string_view other, Offset end) {
    using storage::LogComparison;
    LogComparison machine({.keys_max = 2});
    while (machine.need() != LogComparison::Need::Nothing) {
        if (machine.need() == LogComparison::Need::End) machine.on_end(end);
        if (machine.need() == LogComparison::Need::Batches)
            machine.on_batches(
                Buffer::copy_of(machine.side() == LogComparison::Side::Own ? own : other));
        machine.run();
    }
    return machine.outcome().verdict;
}

void check_comparison(ByteView bytes) {
    using Verdict = storage::LogComparison::Verdict;
    const ByteView few = bytes.sub(0, std::min<size_t>(bytes.size, 16));
    const Offset end(static_cast<int64_t>(few.size));
    const std::string whole = batches_from(few, false);
    const std::string thinned = batches_from(few, true);
    MILLRACE_ASSERT(compare(thinned, thinned, end) == Verdict::Same, "a log equals itself");
    const Verdict verdict = compare(whole, thinned, end);
    MILLRACE_ASSERT(verdict != Verdict::Undecided && verdict == compare(thinned, whole, end),
                    "both replicas come to one verdict");
    MILLRACE_ASSERT(compare(bytes.text(), bytes.text(), end) != Verdict::Different,
                    "equal bytes do not differ");
}

void check_removal_tags(ByteView bytes) {
    const Buffer field = Buffer::copy_of(std::string("\1").append(bytes.text()));
    wire::UnknownTags tags;
    tags.add({wire::kWitnessedStartTag, field});
    tags.add({metadata::kKeptReplicasTag, field});
    const auto start = wire::find_witnessed_start(tags);
    const auto kept = metadata::find_kept_replicas(tags);
    wire::UnknownTags again;
    again.add(wire::encode_witnessed_start(start.value_or(-1)));
    again.add(metadata::encode_kept_replicas(kept));
    MILLRACE_ASSERT(
        wire::find_witnessed_start(again) == start && metadata::find_kept_replicas(again) == kept,
        "a field reads as it was written");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const ByteView bytes(data, size);
    check_comparison(bytes);
    check_removal_tags(bytes);
    wire::UnknownTags tags;
    tags.add({metadata::kLogEndReportTag, Buffer::copy_of(bytes)});
    const std::vector<metadata::LogEnd> logs = metadata::find_log_ends(tags);
    wire::UnknownTags again;
    again.add(metadata::encode_log_ends(logs));
    MILLRACE_ASSERT(metadata::find_log_ends(again) == logs, "a report reads as it was written");
    MILLRACE_ASSERT(logs.empty() || !holds_more(logs.front(), logs.back()) ||
                        !holds_more(logs.back(), logs.front()),
                    "of two logs at most one holds more");
    const auto damage = storage::LogDamage::from_text(bytes.text());
    MILLRACE_ASSERT(!damage || damage->to_text() == bytes.text(), "the file has one form");
    check_round_trip<storage::GapsBelow>(bytes.text());
    check_round_trip<storage::LoweredPoint>(bytes.text());
    check_round_trip<storage::UnsureEpochs>(bytes.text());
    check_round_trip<storage::RemoteProducers>(bytes.text());
    // With the right checksum, so that the lines are reached.
    const std::string checked = std::string(bytes.text()) + std::to_string(crc32c(bytes)) + "\n";
    check_round_trip<storage::SegmentDigests>(checked);
    check_round_trip<storage::UnconfirmedOffsets>(checked);
    const std::string name =
        std::string(storage::marker_name(storage::Marker::Start)).append(bytes.text());
    const auto mark = storage::StartMark::parse(name);
    MILLRACE_ASSERT(!mark || mark->file_name() == name, "a mark has one name");
    const std::string lost_name =
        std::string(storage::marker_name(storage::Marker::LostProducers)).append(bytes.text());
    const auto lost = storage::LostProducersMark::parse(lost_name);
    MILLRACE_ASSERT(!lost || lost->file_name() == lost_name, "a mark has one name");
    return 0;
}

// tests/fuzz/log_damage_fuzz.cc: any bytes as a report of log ends, and as a log's marker files.
#include <cstddef>
#include <cstdint>

#include "millrace/base/assert.h"
#include "millrace/base/crc32c.h"
#include "millrace/metadata/log_end_report.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/unconfirmed_offsets.h"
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

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const ByteView bytes(data, size);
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
    return 0;
}

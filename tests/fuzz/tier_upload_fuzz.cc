// tests/fuzz/tier_upload_fuzz.cc: any bytes as a segment before its upload, and as the response to
// tier.status. The check must give one verdict however the file is cut into pieces, and accept
// only whole batches with right checksums.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "millrace/base/assert.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/tiering/segment_check.h"
#include "millrace/tiering/status.h"

namespace {

bool passes_check(millrace::ByteView file, size_t piece) {
    millrace::tiering::SegmentCheck check(millrace::Offset(0), millrace::Offset(INT64_MAX / 2));
    for (size_t at = 0; at < file.size; at += piece) {
        if (!check.add(file.sub(at, std::min(piece, file.size - at))).ok()) return false;
    }
    return check.finish().ok();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    namespace tiering = millrace::tiering;
    const millrace::ByteView bytes(data, size);
    const bool passes = passes_check(bytes, size + 1);
    MILLRACE_ASSERT(passes == passes_check(bytes, 1 + size % 29), "one verdict");
    if (passes) {
        millrace::record::BatchIterator batches(bytes);
        while (batches.next()) {
            MILLRACE_ASSERT(batches.valid_crc(), "a right checksum");
        }
        MILLRACE_ASSERT(batches.end() == millrace::record::WalkEnd::Clean, "whole batches");
    }
    if (const auto report = tiering::decode_status(bytes.text()); report.ok()) {
        const auto again = tiering::decode_status(tiering::encode_status(*report));
        MILLRACE_ASSERT(again.ok() && *again == *report, "the same report");
    }
    return 0;
}

// tests/fuzz/tier_manifest_fuzz.cc: any bytes as a segment's manifest. The chunks of one that is
// accepted must follow each other, and it must survive being written and read again.
#include <cstddef>
#include <cstdint>
#include <utility>

#include "millrace/base/bytes.h"
#include "millrace/tiering/manifest.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace millrace;
    const Result<tiering::Manifest> manifest = tiering::parse_manifest(ByteView(data, size).text());
    if (!manifest.ok()) return 0;
    const uint32_t count = manifest->chunk_count();
    uint64_t stored = 0;
    uint64_t original = 0;
    for (uint32_t chunk = 0; chunk < count && count <= 10'000; ++chunk) {
        MILLRACE_ASSERT(manifest->stored_chunk(chunk).position == stored, "chunks without gaps");
        stored = manifest->stored_chunk(chunk).end();
        original += manifest->original_chunk_bytes(chunk);
        MILLRACE_ASSERT(chunk + 1 < count || (stored == manifest->log_object_bytes() &&
                                              std::cmp_equal(original, manifest->segment.size)),
                        "chunks that make up the segment");
    }
    if (!manifest->has_segment || !manifest->chunk_ends.empty()) return 0;
    const auto again = tiering::parse_manifest(tiering::encode_manifest(*manifest));
    MILLRACE_ASSERT(again.ok() && *again == *manifest, "the same manifest");
    return 0;
}

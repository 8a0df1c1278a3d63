// tests/fuzz/tier_records_fuzz.cc: any bytes as records of __remote_log_metadata (each after a
// 16-bit length), as saved catalogs, as an object's key and as custom metadata.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/tiering/keys.h"
#include "millrace/tiering/mount.h"
#include "millrace/tiering/replay.h"

namespace {

using namespace millrace;
using namespace millrace::tiering;

void use_catalog(const Replay::Entry& entry) {
    const Catalog& catalog = entry.catalog;
    std::vector<RemoteSegment> finished;
    for (const RemoteSegment& segment : catalog.segments()) {
        MILLRACE_ASSERT(segment.well_formed(), "a catalog has only well-formed segments");
        object_key(entry.name, segment, ObjectKind::Log);
        if (!segment.finished()) continue;
        finished.push_back(segment);
        const Lineage own{segment.epochs.view(), segment.end + 1};
        if (!is_valid(segment, own)) continue;
        MILLRACE_ASSERT(catalog.holding(segment.end, own) != nullptr, "a valid segment is found");
        MILLRACE_ASSERT(catalog.chain_end(segment.end, own).offset == segment.end, "its chain");
    }
    MILLRACE_ASSERT(finished.size() == catalog.finished_count(), "the count of finished segments");
    const MountedRange range = advance_mounted(mounted_catalog(finished), Offset(0), Offset(0));
    MILLRACE_ASSERT(range.start <= range.end, "a mounted log");
}

void use_replay(const Replay& replay) {
    for (const auto& [id, entry] : replay.entries())
        use_catalog(entry);
    const std::string saved = replay.save();
    const Result<Replay> loaded = Replay::load(saved);
    MILLRACE_ASSERT(loaded.ok() && loaded->save() == saved, "the same catalogs");
}

void read_as_records(ByteView bytes) {
    Replay replay(ReplaySource{});
    replay.keep_all(true);
    for (int64_t offset = 0; bytes.size >= 2; ++offset) {
        const size_t size = std::min<size_t>(load_big<uint16_t>(bytes.data), bytes.size - 2);
        const Replay::Step step = replay.on_record(Offset(offset), bytes.sub(2, size).text());
        bytes = bytes.from(2 + size);
        if (step.kind != Replay::Step::Kind::Applied) continue;
        const Result<SegmentRecord> again = decode_record(encode_record(step.record));
        MILLRACE_ASSERT(again.ok() && *again == step.record, "the same record");
    }
    use_replay(replay);
}

void read_as_saved(ByteView bytes) {
    uint8_t head[6] = {0, 1};
    store_big(head + 2, crc32c(bytes));
    const Result<Replay> loaded =
        Replay::load(std::string(ByteView(head, sizeof head).text()).append(bytes.text()));
    if (loaded.ok()) use_replay(*loaded);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const ByteView bytes(data, size);
    read_as_records(bytes);
    read_as_saved(bytes);
    parse_custom_metadata(bytes.text());
    if (const auto key = parse_key(bytes.text())) {
        RemoteSegment segment;
        segment.id = key->segment_id;
        segment.start = key->start;
        MILLRACE_ASSERT(object_key(key->partition, segment, key->kind) == bytes.text(), "its key");
    }
    return 0;
}

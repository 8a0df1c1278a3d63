// tests/fuzz/mirror_fuzz.cc: any bytes as a source's Fetch response, as a login and as a change.
//
// The first byte says whether checksums are corrected, and where the target's log ends. What a copy
// appends must be whole, valid batches with rising offsets.
#include <cstdint>
#include <cstdlib>

#include "millrace/base/endian.h"
#include "millrace/metadata/mirror_change.h"
#include "millrace/mirroring/partition_copy.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/security/source_login.h"

namespace {

using namespace millrace;

void require(bool holds) {
    if (!holds) std::abort();
}

Buffer with_checksums(ByteView bytes) {
    Buffer copy = Buffer::copy_of(bytes);
    for (record::BatchIterator walk(copy.view()); walk.next();) {
        if (walk.is_legacy()) continue;
        store_big(copy.mutable_data() + walk.start() + record::kCrcAt, walk.header().compute_crc());
    }
    return copy;
}

Offset check_appended(ByteView batches, const mirroring::TargetLog& log, Offset high_watermark) {
    Offset next = log.end;
    record::BatchIterator walk(batches);
    while (walk.next()) {
        const record::BatchView batch = walk.header();
        require(!walk.is_legacy() && walk.valid_crc() && batch.leader_epoch() == log.epoch);
        require(batch.base_offset() >= next && batch.next_offset() <= high_watermark);
        next = batch.next_offset();
    }
    require(batches.empty() || walk.end() == record::WalkEnd::Clean);
    return next;
}

void copy_twice(ByteView bytes, uint8_t choice) {
    const mirroring::ProducerIdMap ids("source", "target");
    const Offset high_watermark = (choice & 2) != 0 ? mirroring::kSourceOffsetMax : Offset(40);
    mirroring::TargetLog log{Offset(0), Offset(choice >> 4), Offset(0), LeaderEpoch(3),
                             {},        (choice & 4) != 0};
    mirroring::PartitionCopy copy({}, WallMs{0});
    Buffer local;
    for (int round = 0; round < 4; ++round) {
        copy.on_fetch(log);
        mirroring::SourceAnswer answer{high_watermark, high_watermark, Offset(0)};
        answer.records = (choice & 1) != 0 ? with_checksums(bytes) : Buffer::copy_of(bytes);
        answer.local_records = local;
        mirroring::CopyOutput out;
        copy.on_answer({}, log, answer, ids, out);
        if (out.failure) return;
        if (out.append.empty()) continue;
        local = *out.append.flatten();
        log.end = check_appended(local.view(), log, high_watermark);
        copy.on_interrupted(std::nullopt);
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0) return 0;
    const ByteView rest(data + 1, size - 1);
    copy_twice(rest, data[0]);

    const auto login = security::unpack_source_login(
        rest.text(), [](const std::string&) { return Result<std::string>("file"); });
    if (login.ok()) {
        for (const std::string& path :
             {login->tls.keystore_location, login->tls.truststore_location, login->bearer.file,
              login->bearer.trust.location, login->sasl.kerberos_user.keytab}) {
            require(path.empty() || path == "file");
        }
    }
    wire::IncrementalAlterConfigsRequest request;
    request.unknown_tags.add({metadata::kMirrorChangeTag, Buffer::copy_of(rest)});
    if (const auto change = metadata::read_mirror_change(request)) {
        require(metadata::read_mirror_change(metadata::mirror_request(*change)) == change);
    }
    return 0;
}

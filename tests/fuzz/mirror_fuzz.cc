// tests/fuzz/mirror_fuzz.cc: any bytes as a source's Fetch response, as a login, as a change, as
// the notes of a topic and as the reports of leaders.
//
// The first byte says whether checksums are corrected, and where the target's log ends. What a copy
// appends must be whole, valid batches with rising offsets.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <vector>

#include "millrace/base/endian.h"
#include "millrace/base/text.h"
#include "millrace/metadata/mirror_change.h"
#include "millrace/mirroring/partition_copy.h"
#include "millrace/mirroring/record_comparison.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/security/source_login.h"
#include "services/mirror/mirror_survey.h"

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

/// Each read gets the same bytes. A comparison must end, or say that they do not advance it.
mirroring::ComparisonResult compare_logs(const Buffer& source, const Buffer& copy, uint8_t choice) {
    constexpr int kReadsMax = 10'000;
    const Offset end = (choice & 2) != 0 ? mirroring::kSourceOffsetMax : Offset(40);
    mirroring::ComparisonGoal goal{Offset(choice >> 6), end,   Offset(0), (choice & 8) != 0,
                                   (choice & 4) != 0,   choice};
    goal.may_source_be_compacted = goal.is_copy_compacted;
    goal.follows_keys = (choice & 32) != 0;
    mirroring::RecordComparison comparison(goal, 2);
    const bool is_last = (choice & 16) != 0;
    for (int reads = 0; !comparison.result().is_done; ++reads) {
        require(reads < kReadsMax);
        if (!comparison.on_pieces({source, {}, end + (choice >> 7), is_last},
                                  {copy, {}, end, is_last}))
            break;
    }
    const mirroring::ComparisonResult& result = comparison.result();
    require(result.verified <= end);
    require(result.difference.empty() || result.verified < end);
    return result;
}

void compare_bytes(ByteView bytes, uint8_t choice) {
    const Buffer whole = (choice & 1) != 0 ? with_checksums(bytes) : Buffer::copy_of(bytes);
    const mirroring::ComparisonResult same = compare_logs(whole, whole, choice);
    require(same.difference.empty() && same.undecided == 0);
    record::BatchIterator walk(whole.view());
    if (!walk.next()) return;
    const Buffer later = whole.slice(walk.valid_bytes(), whole.size() - walk.valid_bytes());
    (choice & 32) != 0 ? compare_logs(whole, later, choice) : compare_logs(later, whole, choice);
    mirroring::contradicts_mark(whole.view(), {Offset(choice >> 4), WallMs{0}});
}

/// The lines are the values of the notes, in the order of their keys.
void read_notes(std::string_view text) {
    metadata::ConfigMap configs;
    for (const auto& [name, unused] : metadata::MirrorNotes().to_fields())
        configs["mirror.note.v1." + name + ".0"] = take_until(text, '\n');
    const metadata::ConfigMap stored =
        metadata::mirror_note_configs(metadata::mirror_notes_of(configs));
    require(metadata::mirror_note_configs(metadata::mirror_notes_of(stored)) == stored);
}

std::string encoded_again(const std::string& body, int8_t version) {
    mirroring::Reports reports;
    services::decode_reports(body, reports);
    std::vector<mirroring::PartitionReport> list;
    for (const auto& [key, report] : reports) {
        // Only a default shows that a leader cannot compare records.
        require(body[0] != 1 || report.last_stable == -1);
        list.push_back(report);
    }
    return services::encode_reports(list, version);
}

void read_reports(const std::string& body) {
    const std::string second = encoded_again(body, 2);
    require(encoded_again(second, 2) == second);
    require(encoded_again(second, 1) == encoded_again(body, 1));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0) return 0;
    const ByteView rest(data + 1, size - 1);
    copy_twice(rest, data[0]);
    compare_bytes(rest, data[0]);
    read_notes(rest.text());
    read_reports(std::string(rest.text()));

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

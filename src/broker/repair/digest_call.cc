// src/broker/repair/digest_call.cc: encodes and checks requests and responses.
#include "broker/repair/digest_call.h"

#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::broker {
namespace {

constexpr int8_t kDigestCallVersion = 3;

void write_digest_goal(wire::Writer& writer, const storage::DigestGoal& goal) {
    writer.i64(goal.offsets.begin.value);
    writer.i64(goal.offsets.end.value);
    writer.boolean(goal.by_key);
    writer.i64(goal.end.value);
    writer.i32(goal.buckets_max);
}

storage::DigestGoal read_digest_goal(wire::Reader& reader) {
    return {{Offset(reader.i64()), Offset(reader.i64())},
            reader.boolean(),
            Offset(reader.i64()),
            reader.i32()};
}

void write_prefix(wire::Writer& writer, const storage::LogPrefix& prefix) {
    writer.i64(prefix.end.value);
    writer.i64(prefix.log_start.value);
    writer.i8(static_cast<int8_t>(prefix.start_cause));
    writer.i64(prefix.log_end.value);
    writer.i32(prefix.last_epoch.value);
    writer.i64(prefix.expired_before.value);
    writer.i16(static_cast<int16_t>(prefix.transactions.size()));
    for (const auto& [id, transaction] : prefix.transactions) {
        writer.i64(id.value);
        writer.i64(transaction.first.value);
        writer.boolean(transaction.is_aborted);
    }
    writer.i16(static_cast<int16_t>(prefix.producers.size()));
    for (const auto& [id, producer] : prefix.producers) {
        writer.i64(id.value);
        writer.i64(producer.last.value);
        writer.i64(producer.written.value);
    }
}

bool read_prefix(wire::Reader& reader, storage::LogPrefix& prefix) {
    prefix = {Offset(reader.i64()),
              Offset(reader.i64()),
              storage::LogPrefix::StartCause(reader.i8()),
              Offset(reader.i64()),
              LeaderEpoch(reader.i32()),
              WallMs{reader.i64()}};
    for (int left = reader.i16(); left > 0 && reader.ok(); --left) {
        const ProducerId id(reader.i64());
        prefix.transactions[id] = {Offset(reader.i64()), reader.boolean()};
    }
    for (int left = reader.i16(); left > 0 && reader.ok(); --left) {
        const ProducerId id(reader.i64());
        prefix.producers[id] = {Offset(reader.i64()), WallMs{reader.i64()}};
    }
    return reader.ok() && Offset(0) <= prefix.log_start && prefix.log_start <= prefix.end &&
           prefix.end <= prefix.log_end;
}

}  // namespace

std::string DigestRequest::encode() const {
    wire::Writer writer;
    writer.i8(kDigestCallVersion);
    writer.i8(static_cast<int8_t>(kind));
    writer.uuid(partition.first);
    writer.i32(partition.second.value);
    writer.i32(leader_epoch.value);
    writer.i64(id);
    write_digest_goal(writer, goal);
    return std::string(writer.finish_flat().text());
}

std::optional<DigestRequest> DigestRequest::decode(std::string_view bytes) {
    wire::Reader reader{ByteView(bytes)};
    const bool is_known = reader.i8() == kDigestCallVersion;
    const DigestRequest request{Kind(reader.i8()),
                                {reader.uuid(), PartitionIndex(reader.i32())},
                                LeaderEpoch(reader.i32()),
                                reader.i64(),
                                read_digest_goal(reader)};
    const bool is_valid = request.kind == Kind::Paced || request.kind == Kind::Urgent
                              ? request.goal.is_valid()
                              : request.kind == Kind::Scrubbed || request.kind == Kind::Suspect ||
                                    request.kind == Kind::Prefix;
    if (!is_known || !reader.ok() || !is_valid || request.partition.second.value < 0)
        return std::nullopt;
    return request;
}

std::string DigestResponse::encode() const {
    wire::Writer writer;
    writer.i8(kDigestCallVersion);
    writer.i8(static_cast<int8_t>(state));
    writer.i8(percent);
    if (state == State::Done) {
        writer.i64(log_end.value);
        write_digest_goal(writer, digest.goal);
        writer.i64(digest.covered.begin.value);
        writer.i64(digest.covered.end.value);
        for (const uint64_t sum : digest.sums)
            writer.i64(static_cast<int64_t>(sum));
        writer.boolean(digest.may_be_cleaned);
    }
    if (state == State::Described) write_prefix(writer, prefix);
    return std::string(writer.finish_flat().text());
}

DigestResponse DigestResponse::decode(std::string_view bytes) {
    wire::Reader reader{ByteView(bytes)};
    const bool is_known = reader.i8() == kDigestCallVersion;
    DigestResponse response{State(reader.i8()), reader.i8()};
    if (!is_known || !reader.ok()) return {};
    if (response.state == State::Described)
        return read_prefix(reader, response.prefix) ? response : DigestResponse();
    if (response.state != State::Done)
        return response.state == State::Reading ? response : DigestResponse();
    response.log_end = Offset(reader.i64());
    storage::LogDigest& digest = response.digest;
    digest = {read_digest_goal(reader), {Offset(reader.i64()), Offset(reader.i64())}};
    if (!digest.goal.is_valid() || digest.covered.begin < digest.goal.offsets.begin ||
        digest.covered.end > digest.goal.offsets.end)
        return {};
    digest.sums.resize(digest.goal.buckets());
    for (uint64_t& sum : digest.sums)
        sum = static_cast<uint64_t>(reader.i64());
    digest.may_be_cleaned = reader.boolean();
    return reader.ok() ? response : DigestResponse();
}

}  // namespace millrace::broker

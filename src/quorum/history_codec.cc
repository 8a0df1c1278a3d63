// src/quorum/history_codec.cc: the bytes of a history and of a voter set.
#include "millrace/quorum/history_codec.h"

#include <algorithm>

#include "millrace/base/crc32c.h"

namespace millrace::quorum {
namespace {
constexpr int8_t kHistoryVersion = 1;
}

void write_history(wire::Writer& writer, const raft::History& history) {
    writer.i32(history.last_epoch.value);
    writer.i32(history.committed.epoch.value);
    writer.i64(history.committed.end_offset.value);
    writer.boolean(history.origin.has_value());
    if (history.origin) {
        writer.i64(history.origin->stamp);
        writer.i32(history.origin->recovered_in.value);
    }
    writer.i8(static_cast<int8_t>(history.elections.size()));
    for (const auto& [epoch, at] : history.elections) {
        writer.i32(epoch.value);
        writer.i64(at.value);
    }
}

raft::History read_history(wire::Reader& reader) {
    raft::History history;
    history.last_epoch = LeaderEpoch(reader.i32());
    history.committed = {LeaderEpoch(reader.i32()), Offset(reader.i64())};
    if (reader.boolean()) history.origin = raft::Origin{reader.i64(), LeaderEpoch(reader.i32())};
    for (int8_t left = reader.i8(); left > 0; --left) {
        const LeaderEpoch epoch(reader.i32());
        history.on_election(epoch, WallMs{reader.i64()});
    }
    return history;
}

void write_epoch_starts(wire::Writer& writer, const raft::History& history) {
    writer.i8(static_cast<int8_t>(history.epoch_starts.size()));
    for (const auto& [epoch, offset] : history.epoch_starts) {
        writer.i32(epoch.value);
        writer.i64(offset.value);
    }
}

void read_epoch_starts(wire::Reader& reader, raft::History& history) {
    if (reader.remaining() == 0) return;
    for (int8_t left = reader.i8(); left > 0; --left) {
        const LeaderEpoch epoch(reader.i32());
        history.on_epoch_start(epoch, Offset(reader.i64()));
    }
}

wire::RawTag encode_history(const raft::History& history) {
    wire::Writer writer;
    writer.i8(kHistoryVersion);
    write_history(writer, history);
    write_epoch_starts(writer, history);
    return {kHistoryTag, writer.finish_flat()};
}

std::optional<raft::History> find_history(const wire::UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        wire::Reader reader(tags[i].data);
        if (tags[i].tag != kHistoryTag || reader.i8() != kHistoryVersion) continue;
        raft::History history = read_history(reader);
        read_epoch_starts(reader, history);
        if (reader.ok()) return history;
    }
    return std::nullopt;
}

void write_voters(wire::Writer& writer, const raft::VoterSet& voters) {
    writer.i16(static_cast<int16_t>(voters.size()));
    for (const raft::Voter& voter : voters.voters()) {
        writer.i32(voter.key.id.value);
        writer.uuid(voter.key.directory_id);
        writer.i16(static_cast<int16_t>(voter.endpoints.size()));
        for (const raft::Endpoint& endpoint : voter.endpoints) {
            writer.string(endpoint.listener, false);
            writer.string(endpoint.host, false);
            writer.u16(endpoint.port);
        }
    }
}

raft::VoterSet read_voters(wire::Reader& reader) {
    std::vector<raft::Voter> voters;
    for (int16_t left = reader.i16(); left > 0 && reader.ok(); --left) {
        raft::Voter voter;
        voter.key = {NodeId(reader.i32()), reader.uuid()};
        for (int16_t more = reader.i16(); more > 0 && reader.ok(); --more)
            voter.endpoints.push_back({reader.string(false), reader.string(false), reader.u16()});
        if (!voters.empty() && voters.back().key.id >= voter.key.id)
            reader.fail("the voters are not sorted");
        if (reader.ok()) voters.push_back(std::move(voter));
    }
    return raft::VoterSet(std::move(voters));
}

Buffer with_checksum(const Buffer& body) {
    wire::Writer writer;
    writer.i8(kHistoryVersion);
    writer.bytes(body, false);
    writer.u32(crc32c(body.view()));
    return writer.finish_flat();
}

std::optional<Buffer> checked_body(const Buffer& file) {
    wire::Reader reader(file);
    if (reader.i8() != kHistoryVersion) return std::nullopt;
    Buffer body = reader.bytes(false);
    if (reader.u32() != crc32c(body.view()) || !reader.ok()) return std::nullopt;
    return body;
}

}  // namespace millrace::quorum

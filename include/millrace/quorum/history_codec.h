// include/millrace/quorum/history_codec.h: a history in the quorum's messages and in files.
#pragma once

#include <optional>
#include <string>

#include "millrace/raft/history.h"
#include "millrace/raft/voter_set.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/tags.h"
#include "millrace/wire/writer.h"

namespace millrace::quorum {

/// Of the quorum's requests, and of the responses to those that have it.
inline constexpr uint32_t kHistoryTag = 19'880;

wire::RawTag encode_history(const raft::History& history);
/// Nothing from Apache Kafka, an earlier release or a later version of the field.
std::optional<raft::History> find_history(const wire::UnknownTags& tags);

void write_history(wire::Writer& writer, const raft::History& history);
raft::History read_history(wire::Reader& reader);
/// They are the last field of a tag or a file, and may be absent.
void write_epoch_starts(wire::Writer& writer, const raft::History& history);
void read_epoch_starts(wire::Reader& reader, raft::History& history);
void write_voters(wire::Writer& writer, const raft::VoterSet& voters);
raft::VoterSet read_voters(wire::Reader& reader);

/// A file's contents: int8 version 1, the bytes with an int32 length, and their CRC-32C.
Buffer with_checksum(const Buffer& body);
/// Nothing for damage or another version. Further bytes may follow.
std::optional<Buffer> checked_body(const Buffer& file);

}  // namespace millrace::quorum

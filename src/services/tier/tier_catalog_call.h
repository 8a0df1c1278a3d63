// src/services/tier/tier_catalog_call.h: the service call that copies catalogs from the leader of
// their partition of __remote_log_metadata. Its response is the saved form of a tiering::Replay.
//   request: int8 version, int32 partition, int32 count (-1: all), then that many topic ids with an
//   int32 partition
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/tiering/catalog.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::services {

inline constexpr std::string_view kCatalogsCall = "tier.catalogs";
inline constexpr int8_t kCatalogsCallVersion = 1;

struct CatalogsWanted {
    PartitionIndex index;
    std::optional<std::set<tiering::PartitionId>> partitions;  // nothing: all
};

inline std::string encode_catalogs_wanted(const CatalogsWanted& wanted) {
    wire::Writer writer;
    writer.i8(kCatalogsCallVersion);
    writer.i32(wanted.index.value);
    writer.i32(wanted.partitions ? static_cast<int32_t>(wanted.partitions->size()) : -1);
    for (const tiering::PartitionId& id :
         wanted.partitions.value_or(std::set<tiering::PartitionId>())) {
        writer.uuid(id.topic_id);
        writer.i32(id.index.value);
    }
    return std::string(writer.finish_flat().text());
}

inline Result<CatalogsWanted> decode_catalogs_wanted(std::string_view body) {
    wire::Reader reader{ByteView(body)};
    if (reader.i8() != kCatalogsCallVersion) return {Errc::Unsupported, "the version is unknown"};
    CatalogsWanted wanted{PartitionIndex(reader.i32()), std::nullopt};
    if (int32_t left = reader.i32(); left >= 0) {
        auto& ids = wanted.partitions.emplace();
        for (; left > 0 && reader.ok(); --left)
            ids.insert({reader.uuid(), PartitionIndex(reader.i32())});
    }
    if (!reader.ok()) return {Errc::Corrupt, reader.error_text()};
    return wanted;
}

}  // namespace millrace::services

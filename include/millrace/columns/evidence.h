// include/millrace/columns/evidence.h: what a table has seen that may make it differ from its
// source.
//
// Capture and rewriting only collect these signs. table/differences.h decides what they mean.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace millrace::columns {

/// Beyond so many entries, only Sign::TooMany is noted.
inline constexpr size_t kEvidenceMax = 256;
inline constexpr size_t kEvidenceDetailBytesMax = size_t{128} << 10;

/// The comments name the detail.
enum class Sign : uint8_t {
    // Of records:
    Fields,           // the form of a source's row: a JSON object of names and types
    Undeclared,       // the same of its fields that neither a schema nor table.schema has
    KeyForm,          // the same of a key, or a few words
    SnapshotKeyForm,  // the same in a snapshot
    Streamed,         // an event that is no row of a snapshot, or its last
    BeforeSnapshot,   // such an event that a snapshot follows in its partition
    SnapshotBegan,
    SnapshotRow,
    SnapshotEnded,
    SnapshotUncertain,  // a snapshot that may have rows from before the time when it seems to begin
    Truncated,
    Displaced,    // a field with a value that its first column lacks and a further one has
    GuessedUnit,  // the field; likewise the next three
    Base64Decimal,
    TextDecimal,
    AmbiguousDecimal,  // it is valid in both encodings
    // Of partitions:
    BeganLate,
    Skipped,
    Lost,
    // Of the table:
    EarlierRelease,  // it wrote rows, and collected no evidence
    Doubled,         // by another writer, in the version that the detail names
    Expired,         // retention has removed rejected records
    // Of rows, each with the field:
    Unavailable,  // it has Debezium's mark for an unchanged value
    Misfit,       // its value is in kafka_extra
    Empty,        // the same, for {} and []
    Split,        // its widest column lacks a value
    TooMany,
};

/// For each sign and detail, the latest time at which it was seen, in milliseconds since 1970.
class Evidence {
  public:
    /// By "SIGN/DETAIL", which is how tables store them. Signs of later releases are kept.
    using Entries = std::map<std::string, int64_t, std::less<>>;
    struct Seen {
        std::string_view detail;
        int64_t time = 0;
    };

    /// Returns the entry's time, which the caller may raise as long as this object lives.
    int64_t& note(Sign sign, std::string_view detail, int64_t time);
    int64_t& note_entry(std::string_view key, int64_t time);
    void merge(const Evidence& other);

    std::optional<int64_t> time_of(Sign sign, std::string_view detail = {}) const;
    std::vector<Seen> all_of(Sign sign) const;
    const Entries& entries() const { return entries_; }

  private:
    Entries entries_;
};

/// The fields of the form `newer` whose values a row of the form `older` may lack: they are new, or
/// have a type that does not keep the older values.
std::vector<std::string> changed_fields(std::string_view older, std::string_view newer);
/// The fields that both forms have, with different types.
std::vector<std::string> retyped_fields(std::string_view older, std::string_view newer);
/// The fields of `newer` that may be a field of `older` which has taken their name: add, fill, drop
/// the original, and rename. They have the type of a field that is gone, and its place. Or they
/// have changed their order, as after a column is dropped and added again.
std::vector<std::string> replaced_fields(std::string_view older, std::string_view newer);

}  // namespace millrace::columns

// src/registry/state.h: the records of _schemas, and what replaying them gives.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/registry/registry.h"

namespace millrace::registry {

inline constexpr const char* kAvro = "AVRO";
inline constexpr const char* kProtobuf = "PROTOBUF";
inline constexpr const char* kDefaultLevel = "BACKWARD";
inline constexpr const char* kDefaultMode = "READWRITE";

struct Reference {
    std::string name;
    std::string subject;
    int32_t version = 0;
    friend bool operator==(const Reference&, const Reference&) = default;
};

struct Schema {
    std::string type = kAvro;
    std::string text;
    std::vector<Reference> references;
    friend bool operator==(const Schema&, const Schema&) = default;
};

/// A hash of `text`, in the form of a GUID.
std::string digest_of(std::string_view text);
std::string digest_of(const Schema& schema);

struct StoredSchema : Schema {
    std::string guid;  // the record's, or else the digest
    /// Equal for texts that differ only in form. Empty until the parser was asked.
    std::string fingerprint;
    std::set<std::pair<std::string, int32_t>> uses;  // subjects and versions, also deleted ones
};

struct Version {
    int32_t id = 0;
    bool deleted = false;
    /// As they were read. Compaction compares the bytes of keys, and other registries have members
    /// of their own; a later record of this version keeps both.
    std::string key{};
    std::string other_members{};
};
using Versions = std::map<int32_t, Version>;
/// By subject; "" is the global one.
using Settings = std::map<std::string, std::string, std::less<>>;

/// Ids of schemas by a text of theirs. A hit is a candidate: the index keeps only hashes.
class SchemaIndex {
  public:
    void add(std::string_view text, int32_t id) { entries_.emplace(hash_of(text), id); }
    void remove(std::string_view text, int32_t id) { entries_.erase({hash_of(text), id}); }
    /// In ascending order.
    std::vector<int32_t> find(std::string_view text, size_t count_max = SIZE_MAX) const;

  private:
    static size_t hash_of(std::string_view text) { return std::hash<std::string_view>()(text); }
    std::set<std::pair<size_t, int32_t>> entries_;
};

/// Equal for schemas of one type with the same references in any order. Only such schemas can be
/// equal.
std::string family_of(const Schema& schema);

class State {
  public:
    /// False if the record is malformed; it then changes nothing.
    bool apply(const Record& record);
    /// Ignored unless the schema of `id` still has this digest.
    void note_fingerprint(int32_t id, const std::string& digest, std::string fingerprint);

    const std::map<int32_t, StoredSchema>& schemas() const { return schemas_; }
    /// No subject is without a version, and every version's id is in schemas().
    const std::map<std::string, Versions, std::less<>>& subjects() const { return subjects_; }
    const Settings& levels() const { return levels_; }
    const Settings& modes() const { return modes_; }
    int32_t highest_id() const { return highest_id_; }
    size_t bytes() const { return bytes_; }

    const SchemaIndex& by_text() const { return by_text_; }
    const SchemaIndex& by_fingerprint() const { return by_fingerprint_; }
    /// Those without a fingerprint, by family_of().
    const SchemaIndex& unparsed() const { return unparsed_; }
    /// By the GUID in lower case.
    const SchemaIndex& by_guid() const { return by_guid_; }
    const SchemaIndex& by_referenced_subject() const { return by_referenced_subject_; }

    /// Null if there is none.
    const Versions* versions(std::string_view subject) const;
    const Version* version(std::string_view subject, int32_t number) const;

  private:
    bool apply_schema(const std::string& subject, int32_t number, const Record& record);
    void remove_version(const std::string& subject, int32_t number);
    void remove_deleted(const std::string& subject);
    void delete_up_to(const std::string& subject, int32_t highest);

    /// `change` is add or remove.
    void index(void (SchemaIndex::*change)(std::string_view, int32_t), int32_t id,
               const StoredSchema& schema);

    std::map<int32_t, StoredSchema> schemas_;
    SchemaIndex by_text_;
    SchemaIndex by_fingerprint_;
    SchemaIndex unparsed_;
    SchemaIndex by_guid_;
    SchemaIndex by_referenced_subject_;
    std::map<std::string, Versions, std::less<>> subjects_;
    Settings levels_;
    Settings modes_;
    int32_t highest_id_ = 0;
    size_t bytes_ = 0;  // an estimate, without the settings
};

Record schema_record(const std::string& subject, int32_t number, const Version& version,
                     const Schema& schema);
Record schema_tombstone(const Version& version);
Record delete_subject_record(const std::string& subject, int32_t highest_version);
/// An empty `value` gives a tombstone.
Record level_record(const std::string& subject, const std::string& value);
Record mode_record(const std::string& subject, const std::string& value);
/// Keeps the highest id after compaction has removed its schema. Other registries pass over it.
Record highest_id_record(int32_t id);

}  // namespace millrace::registry

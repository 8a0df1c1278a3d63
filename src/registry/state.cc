// src/registry/state.cc: keys and values as Confluent's registry and Karapace write them.
#include "registry/state.h"

#include <algorithm>

#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"
#include "millrace/base/text.h"
#include "registry/json_text.h"

namespace millrace::registry {

namespace {

constexpr size_t kGuidBytes = 16;
/// For the map nodes of a version or a schema.
constexpr size_t kEntryBytes = 256;
constexpr const char* kHighestIdSubject = "millrace.highest.id";

size_t weight_of(const std::string& subject, const Version& version) {
    return kEntryBytes + 2 * subject.size() + version.key.size() + version.other_members.size();
}

size_t weight_of(const Schema& schema) {
    size_t bytes = kEntryBytes + schema.text.size();
    for (const Reference& one : schema.references) {
        bytes += sizeof one + one.name.size() + one.subject.size();
    }
    return bytes;
}

/// A record without the setting may hold others that this registry does not have.
void apply_setting(Settings& settings, const std::string& subject, const std::string& value) {
    if (value.empty()) {
        settings.erase(subject);
    } else {
        settings[subject] = value;
    }
}

std::string key_text(const char* type, const std::string& subject, int32_t version = 0) {
    Json key;
    key["keytype"] = type;
    key["subject"] = subject.empty() ? Json() : Json(subject);
    if (version > 0) key["version"] = version;
    key["magic"] = version > 0 ? 1 : 0;
    return to_text(key);
}

Record setting_record(const char* type, const char* name, const std::string& subject,
                      const std::string& setting) {
    Record record{key_text(type, subject), std::nullopt};
    if (setting.empty()) return record;
    Json value;
    value[name] = setting;
    record.value = to_text(value);
    return record;
}

}  // namespace

std::string digest_of(std::string_view text) {
    const std::vector<uint8_t> hash = sha2(ShaKind::Sha256, ByteView(text));
    return guid_text({hash.data(), kGuidBytes});
}

/// Records may carry the result as a GUID, so it must never change.
std::string digest_of(const Schema& schema) {
    Json json;
    add_schema(json, schema);
    return digest_of(to_text(json));
}

std::vector<int32_t> SchemaIndex::find(std::string_view text, size_t count_max) const {
    const size_t hash = hash_of(text);
    std::vector<int32_t> ids;
    for (auto entry = entries_.lower_bound({hash, INT32_MIN});
         entry != entries_.end() && entry->first == hash && ids.size() < count_max; ++entry) {
        ids.push_back(entry->second);
    }
    return ids;
}

std::string family_of(const Schema& schema) {
    std::vector<std::string> parts;
    parts.reserve(schema.references.size());
    for (const Reference& one : schema.references) {
        parts.push_back(to_text(Json::array({one.name, one.subject, one.version})));
    }
    std::ranges::sort(parts);
    return parts.empty() ? schema.type : digest_of(schema.type + joined(parts, ""));
}

void State::index(void (SchemaIndex::*change)(std::string_view, int32_t), int32_t id,
                  const StoredSchema& schema) {
    (by_text_.*change)(schema.text, id);
    (by_guid_.*change)(lower_case(schema.guid), id);
    if (schema.fingerprint.empty()) {
        (unparsed_.*change)(family_of(schema), id);
    } else {
        (by_fingerprint_.*change)(schema.fingerprint, id);
    }
    for (const Reference& one : schema.references)
        (by_referenced_subject_.*change)(one.subject, id);
}

bool State::apply(const Record& record) {
    const Json key = parse_object(record.key);
    const std::string type = text_member(key, "keytype");
    const std::string subject = text_member(key, "subject");
    if (type == "SCHEMA") {
        return apply_schema(subject, int_member(key, "version").value_or(0), record);
    }
    const Json value = record.value ? parse_object(*record.value) : Json();
    if (type.empty() || (record.value && !record.value->empty() && value.is_null())) return false;
    if (type == "CONFIG") {
        apply_setting(levels_, subject, text_member(value, "compatibilityLevel"));
    } else if (type == "MODE") {
        apply_setting(modes_, subject, text_member(value, "mode"));
    } else if (type == "DELETE_SUBJECT") {
        delete_up_to(subject, int_member(value, "version").value_or(0));
    } else if (type == "CLEAR_SUBJECT" && record.value) {
        remove_deleted(subject);
    } else if (type == "NOOP" && subject == kHighestIdSubject) {
        highest_id_ = std::max(highest_id_, int_member(value, "id").value_or(0));
    }
    return true;
}

bool State::apply_schema(const std::string& subject, int32_t number, const Record& record) {
    if (subject.empty() || number <= 0) return false;
    if (!record.value || record.value->empty()) {
        remove_version(subject, number);
        return true;
    }
    Json value = parse_object(*record.value);
    const std::optional<int32_t> id = int_member(value, "id");
    highest_id_ = std::max(highest_id_, id.value_or(0));  // also of a malformed record
    auto references = references_in(value);
    if (!id || *id < 0 || !references || !member(value, "schema").is_string()) return false;
    Schema schema{text_member(value, "schemaType"), text_member(value, "schema"),
                  *std::move(references)};
    if (schema.type.empty()) schema.type = kAvro;
    Version version{*id, member(value, "deleted") == true, record.key};
    for (const char* name :
         {"subject", "version", "id", "schemaType", "references", "schema", "deleted"}) {
        value.erase(name);
    }
    if (!value.empty()) version.other_members = to_text(value);

    remove_version(subject, number);
    const auto [entry, added] = schemas_.try_emplace(*id);
    StoredSchema& stored = entry->second;
    Schema& content = stored;
    if (!added) index(&SchemaIndex::remove, *id, stored);
    if (added || content != schema) {
        if (!added) bytes_ -= weight_of(content);
        content = std::move(schema);
        bytes_ += weight_of(content);
        stored.guid = digest_of(content);
        stored.fingerprint.clear();
    }
    if (std::string guid = text_member(value, "guid"); !guid.empty()) stored.guid = std::move(guid);
    index(&SchemaIndex::add, *id, stored);
    stored.uses.emplace(subject, number);
    bytes_ += weight_of(subject, version);
    subjects_[subject][number] = std::move(version);
    return true;
}

void State::remove_version(const std::string& subject, int32_t number) {
    const Version* const found = version(subject, number);
    if (found == nullptr) return;
    const auto schema = schemas_.find(found->id);
    schema->second.uses.erase({subject, number});
    if (schema->second.uses.empty()) {
        bytes_ -= weight_of(schema->second);
        index(&SchemaIndex::remove, schema->first, schema->second);
        schemas_.erase(schema);
    }
    bytes_ -= weight_of(subject, *found);
    const auto entry = subjects_.find(subject);
    entry->second.erase(number);
    if (entry->second.empty()) subjects_.erase(entry);
}

void State::remove_deleted(const std::string& subject) {
    std::vector<std::pair<std::string, int32_t>> deleted;
    const auto first = subject.empty() ? subjects_.begin() : subjects_.lower_bound(subject);
    const auto last = subject.empty() ? subjects_.end() : subjects_.upper_bound(subject);
    for (auto entry = first; entry != last; ++entry) {
        for (const auto& [number, one] : entry->second) {
            if (one.deleted) deleted.emplace_back(entry->first, number);
        }
    }
    for (const auto& [name, number] : deleted) {
        remove_version(name, number);
    }
}

void State::delete_up_to(const std::string& subject, int32_t highest) {
    const auto entry = subjects_.find(subject);
    if (entry == subjects_.end()) return;
    for (auto& [number, one] : entry->second) {
        if (number <= highest) one.deleted = true;
    }
}

void State::note_fingerprint(int32_t id, const std::string& digest, std::string fingerprint) {
    const auto found = schemas_.find(id);
    if (found == schemas_.end() || digest_of(found->second) != digest) return;
    index(&SchemaIndex::remove, id, found->second);
    found->second.fingerprint = std::move(fingerprint);
    index(&SchemaIndex::add, id, found->second);
}

const Versions* State::versions(std::string_view subject) const {
    const auto found = subjects_.find(subject);
    return found == subjects_.end() ? nullptr : &found->second;
}

const Version* State::version(std::string_view subject, int32_t number) const {
    const Versions* const all = versions(subject);
    if (all == nullptr) return nullptr;
    const auto found = all->find(number);
    return found == all->end() ? nullptr : &found->second;
}

Record schema_record(const std::string& subject, int32_t number, const Version& version,
                     const Schema& schema) {
    Json value;
    value["subject"] = subject;
    value["version"] = number;
    value["id"] = version.id;
    add_schema(value, schema);
    value["deleted"] = version.deleted;
    const Json others = parse_object(version.other_members);
    for (auto other = others.begin(); other != others.end(); ++other) {
        value[other.key()] = other.value();
    }
    return {version.key.empty() ? key_text("SCHEMA", subject, number) : version.key,
            to_text(value)};
}

Record schema_tombstone(const Version& version) { return {version.key, std::nullopt}; }

Record delete_subject_record(const std::string& subject, int32_t highest_version) {
    Json value;
    value["subject"] = subject;
    value["version"] = highest_version;
    return {key_text("DELETE_SUBJECT", subject), to_text(value)};
}

Record level_record(const std::string& subject, const std::string& value) {
    return setting_record("CONFIG", "compatibilityLevel", subject, value);
}

Record mode_record(const std::string& subject, const std::string& value) {
    return setting_record("MODE", "mode", subject, value);
}

Record highest_id_record(int32_t id) {
    return {key_text("NOOP", kHighestIdSubject), "{\"id\":" + std::to_string(id) + "}"};
}

}  // namespace millrace::registry

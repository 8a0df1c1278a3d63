// src/table/actions.cc: reading and writing the JSON lines of a Delta log, and replaying them.
#include "millrace/table/actions.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "millrace/base/version.h"

namespace millrace::table {
namespace {

constexpr size_t kActionDepthMax = 128;
/// A larger count is taken for none, so that the sum over all files cannot overflow.
constexpr int64_t kFileRecordsMax = int64_t{1} << 38;

std::optional<boost::json::value> parse_action_json(std::string_view text) {
    boost::json::parse_options options;
    options.max_depth = kActionDepthMax;
    boost::json::error_code error;
    boost::json::value value = boost::json::parse(text, error, {}, options);
    if (error || !value.is_object()) return std::nullopt;
    return value;
}

/// The members of one action. `wrong` gets the name of the first that is missing or mistyped.
class ActionFields {
  public:
    ActionFields(const boost::json::value& value, std::string& wrong)
        : object_(value.if_object()), wrong_(wrong) {}

    const boost::json::value* find(const char* name) const {
        const boost::json::value* value = object_ ? object_->if_contains(name) : nullptr;
        return value == nullptr || value->is_null() ? nullptr : value;
    }
    ActionFields& require(const char* name) {
        if (find(name) == nullptr) refuse(name);
        return *this;
    }
    std::string text(const char* name) {
        const boost::json::value* value = find(name);
        return value == nullptr ? std::string() : text_of(*value, name);
    }
    int64_t number(const char* name) {
        const boost::json::value* value = find(name);
        if (value == nullptr) return 0;
        if (value->is_int64()) return value->get_int64();
        refuse(name);
        return 0;
    }
    bool flag(const char* name) {
        const boost::json::value* value = find(name);
        if (value == nullptr) return false;
        if (value->is_bool()) return value->get_bool();
        refuse(name);
        return false;
    }
    std::vector<std::string> texts(const char* name) {
        std::vector<std::string> result;
        const boost::json::value* value = find(name);
        if (value == nullptr) return result;
        if (!value->is_array()) {
            refuse(name);
            return result;
        }
        for (const boost::json::value& item : value->get_array()) {
            result.push_back(text_of(item, name));
        }
        return result;
    }
    std::map<std::string, std::string> text_map(const char* name) {
        std::map<std::string, std::string> result;
        const boost::json::value* value = find(name);
        if (value == nullptr) return result;
        if (!value->is_object()) {
            refuse(name);
            return result;
        }
        for (const auto& member : value->get_object()) {
            if (member.value().is_null()) continue;
            result[std::string(member.key())] = text_of(member.value(), name);
        }
        return result;
    }
    void refuse(const char* name) {
        if (wrong_.empty()) wrong_ = name;
    }

  private:
    std::string text_of(const boost::json::value& value, const char* name) {
        if (value.is_string()) return {value.get_string().data(), value.get_string().size()};
        refuse(name);
        return {};
    }

    const boost::json::object* object_;
    std::string& wrong_;
};

AddFile read_add_action(const boost::json::value& value, std::string& wrong) {
    ActionFields fields(value, wrong);
    fields.require("path").require("size");
    AddFile add{
        fields.text("path"),       fields.number("size"), WallMs{fields.number("modificationTime")},
        fields.flag("dataChange"), fields.text("stats"),  fields.find("deletionVector") != nullptr};
    if (add.size < 0) fields.refuse("size");
    // Those of other writers are dropped, whatever they are.
    std::string ignored;
    add.tags = ActionFields(value, ignored).text_map("tags");
    std::erase_if(add.tags, [](const auto& tag) { return !tag.first.starts_with("millrace."); });
    return add;
}

/// The protocol lets commitInfo hold anything. Only the dead letters must be well-formed.
CommitInfo read_commit_info(const boost::json::value& value, std::string& wrong) {
    std::string ignored;
    ActionFields fields(value, ignored);
    CommitInfo info{WallMs{fields.number("timestamp")}, fields.text("txnId"),
                    fields.text("operation"), fields.texts("millraceNotes"), std::nullopt};
    info.by_other_engine = !fields.text("engineInfo").starts_with("Millrace");
    info.by_delta_rs = fields.text("engineInfo").starts_with("delta-rs") ||
                       fields.text("clientVersion").starts_with("delta-rs");
    if (const auto* add = fields.find("millraceErrors")) {
        info.dead_letters = read_add_action(*add, wrong);
    }
    return info;
}

void read_action_line(const boost::json::value& line, Actions& actions, std::string& wrong) {
    const ActionFields kinds(line, wrong);
    if (const auto* value = kinds.find("commitInfo")) {
        actions.info = read_commit_info(*value, wrong);
    }
    if (const auto* value = kinds.find("protocol")) {
        ActionFields fields(*value, wrong);
        fields.require("minReaderVersion").require("minWriterVersion");
        actions.protocol = {fields.number("minReaderVersion"), fields.number("minWriterVersion"),
                            fields.texts("readerFeatures"), fields.texts("writerFeatures")};
    }
    if (const auto* value = kinds.find("metaData")) {
        ActionFields fields(*value, wrong);
        fields.require("id").require("schemaString");
        actions.metadata = {fields.text("id"),
                            fields.text("name"),
                            fields.text("description"),
                            fields.text("schemaString"),
                            fields.texts("partitionColumns"),
                            fields.text_map("configuration"),
                            WallMs{fields.number("createdTime")}};
    }
    if (const auto* value = kinds.find("add")) {
        actions.adds.push_back(read_add_action(*value, wrong));
    }
    if (const auto* value = kinds.find("remove")) {
        ActionFields fields(*value, wrong);
        fields.require("path");
        actions.removes.push_back({fields.text("path"), WallMs{fields.number("deletionTimestamp")},
                                   fields.flag("dataChange")});
        if (fields.find("size") != nullptr) actions.removes.back().size = fields.number("size");
    }
    if (const auto* value = kinds.find("txn")) {
        ActionFields fields(*value, wrong);
        fields.require("appId").require("version");
        actions.txns.push_back(
            {fields.text("appId"), fields.number("version"), WallMs{fields.number("lastUpdated")}});
    }
}

std::string action_string(const std::string& text) {
    return boost::json::serialize(boost::json::string_view(text));
}

std::string action_strings(const std::vector<std::string>& texts) {
    std::string out = "[";
    for (const std::string& text : texts) {
        if (out.size() > 1) out += ',';
        out += action_string(text);
    }
    return out + "]";
}

std::string action_map(const std::map<std::string, std::string>& texts) {
    std::string out = "{";
    for (const auto& [key, value] : texts) {
        if (out.size() > 1) out += ',';
        out += fmt::format("{}:{}", action_string(key), action_string(value));
    }
    return out + "}";
}

std::string add_action_text(const AddFile& add) {
    std::string out = fmt::format(
        R"({{"path":{},"partitionValues":{{}},"size":{},"modificationTime":{},"dataChange":{})",
        action_string(add.path), add.size, add.modified.value, add.data_change);
    if (!add.stats.empty()) out += R"(,"stats":)" + action_string(add.stats);
    if (!add.tags.empty()) out += R"(,"tags":)" + action_map(add.tags);
    return out + "}";
}

std::string remove_action_text(const RemoveFile& file) {
    std::string out = fmt::format(R"({{"path":{},"deletionTimestamp":{},"dataChange":{})",
                                  action_string(file.path), file.deleted.value, file.data_change);
    if (file.size) {
        out += fmt::format(R"(,"extendedFileMetadata":true,"partitionValues":{{}},"size":{})",
                           *file.size);
    }
    return out + "}";
}

std::string protocol_action_text(const Protocol& protocol) {
    std::string out = fmt::format(R"({{"minReaderVersion":{},"minWriterVersion":{})",
                                  protocol.reader, protocol.writer);
    if (protocol.reader == 3)
        out += R"(,"readerFeatures":)" + action_strings(protocol.reader_features);
    if (protocol.writer == 7)
        out += R"(,"writerFeatures":)" + action_strings(protocol.writer_features);
    return out + "}";
}

std::string commit_info_text(const CommitInfo& info) {
    // Other writers look at isBlindAppend when they judge a conflict.
    std::string out = fmt::format(
        R"({{"timestamp":{},"operation":{},"operationParameters":{{}},"isBlindAppend":{},)"
        R"("engineInfo":"Millrace/{}","txnId":{})",
        info.timestamp.value, action_string(info.operation), info.operation == kAppendOperation,
        product_version, action_string(info.id));
    if (!info.notes.empty()) out += R"(,"millraceNotes":)" + action_strings(info.notes);
    if (info.dead_letters) out += R"(,"millraceErrors":)" + add_action_text(*info.dead_letters);
    return out + "}";
}

std::string metadata_action_text(const Metadata& metadata) {
    std::string out = R"({"id":)" + action_string(metadata.id);
    if (!metadata.name.empty()) out += R"(,"name":)" + action_string(metadata.name);
    if (!metadata.description.empty()) {
        out += R"(,"description":)" + action_string(metadata.description);
    }
    return out + fmt::format(R"(,"format":{{"provider":"parquet","options":{{}}}},)"
                             R"("schemaString":{},"partitionColumns":{},"createdTime":{},)"
                             R"("configuration":{}}})",
                             action_string(metadata.schema_string),
                             action_strings(metadata.partition_columns), metadata.created.value,
                             action_map(metadata.configuration));
}

}  // namespace

Result<Actions> parse_actions(std::string_view lines) {
    Actions actions;
    for (size_t number = 1; !lines.empty(); ++number) {
        const std::string_view line = lines.substr(0, lines.find('\n'));
        lines.remove_prefix(std::min(lines.size(), line.size() + 1));
        if (line.find_first_not_of(" \t\r") == std::string_view::npos) continue;
        const auto value = parse_action_json(line);
        if (!value) return {Errc::Corrupt, fmt::format("line {} is not a JSON object", number)};
        std::string wrong;
        read_action_line(*value, actions, wrong);
        if (!wrong.empty()) {
            return {Errc::Corrupt, fmt::format("line {} has no valid \"{}\"", number, wrong)};
        }
    }
    return actions;
}

std::string action_lines(const Actions& actions) {
    std::string out;
    const auto line = [&out](const char* kind, const std::string& body) {
        out += fmt::format("{{\"{}\":{}}}\n", kind, body);
    };
    if (actions.info) line("commitInfo", commit_info_text(*actions.info));
    if (actions.protocol) line("protocol", protocol_action_text(*actions.protocol));
    if (actions.metadata) line("metaData", metadata_action_text(*actions.metadata));
    for (const RemoveFile& file : actions.removes)
        line("remove", remove_action_text(file));
    for (const AddFile& file : actions.adds)
        line("add", add_action_text(file));
    for (const Txn& txn : actions.txns) {
        line("txn", fmt::format(R"({{"appId":{},"version":{},"lastUpdated":{}}})",
                                action_string(txn.app_id), txn.version, txn.updated.value));
    }
    return out;
}

void Snapshot::apply(const Actions& actions) {
    if (actions.protocol) protocol = *actions.protocol;
    if (actions.metadata) metadata = *actions.metadata;
    const auto drop = [this](const std::string& path) {
        const auto live = files.find(path);
        if (live == files.end()) return;
        rows -= record_count(live->second).value_or(0);
        files.erase(live);
    };
    for (const RemoveFile& file : actions.removes) {
        drop(file.path);
        removed[file.path] = file;
    }
    for (const AddFile& file : actions.adds) {
        drop(file.path);
        removed.erase(file.path);
        files[file.path] = file;
        rows += record_count(file).value_or(0);
    }
    for (const Txn& entry : actions.txns)
        txns[entry.app_id] = entry;
}

std::optional<int64_t> Snapshot::txn(const std::string& app_id) const {
    const auto found = txns.find(app_id);
    if (found == txns.end()) return std::nullopt;
    return found->second.version;
}

Actions Snapshot::checkpoint(WallMs removed_since) const {
    Actions actions;
    actions.protocol = protocol;
    actions.metadata = metadata;
    for (const auto& [path, file] : removed) {
        if (file.deleted >= removed_since) actions.removes.push_back({path, file.deleted, false});
    }
    for (const auto& [path, file] : files)
        actions.adds.emplace_back(file).data_change = false;
    for (const auto& [id, entry] : txns)
        actions.txns.push_back(entry);
    return actions;
}

std::optional<int64_t> record_count(const AddFile& file) {
    const auto stats = parse_action_json(file.stats);
    if (!stats) return std::nullopt;
    std::string wrong;
    const int64_t count = ActionFields(*stats, wrong).require("numRecords").number("numRecords");
    if (!wrong.empty() || count < 0 || count > kFileRecordsMax) return std::nullopt;
    return count;
}

std::optional<int64_t> parse_last_checkpoint(std::string_view text) {
    const auto value = parse_action_json(text);
    if (!value) return std::nullopt;
    std::string wrong;
    const int64_t version = ActionFields(*value, wrong).require("version").number("version");
    if (!wrong.empty() || version < 0) return std::nullopt;
    return version;
}

}  // namespace millrace::table

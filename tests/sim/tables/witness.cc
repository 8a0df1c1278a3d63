// tests/sim/tables/witness.cc: the invariants of a table's versions.
#include "sim/tables/witness.h"

#include <fmt/core.h>

namespace millrace::sim::tables {

void Witness::look(WallMs expirable) {
    while (true) {
        const std::string key =
            fmt::format("{}/_delta_log/{:020}.json", folder_, snapshot_.version + 1);
        const auto entry = store_.objects.find(key);
        if (entry == store_.objects.end()) break;
        ++snapshot_.version;
        const auto actions = table::parse_actions(entry->second.bytes);
        MILLRACE_ASSERT(actions.ok(), "every entry can be read");
        judge(*actions, expirable);
        snapshot_.apply(*actions);
    }
    for (const auto& [key, rows] : live_) {
        if (!store_.has(key)) violation_("file-missing", key + " is live and not in the store");
    }
}

std::vector<Row> Witness::rows_at(const std::string& key) const {
    const auto found = store_.objects.find(key);
    return found == store_.objects.end() ? std::vector<Row>() : decode_rows(found->second.bytes);
}

void Witness::judge_schema(const table::Metadata& metadata) {
    const int32_t last_id = std::stoi(metadata.configuration.at("millrace.lastColumnId"));
    auto schema = columns::parse_schema_string(metadata.schema_string, last_id);
    MILLRACE_ASSERT(schema.ok(), "every schema can be read");
    if (const Status kept = columns::check_columns(schema_, *schema); !kept.ok()) {
        violation_("column-changed", kept.message());
    }
    std::erase_if(schema->fields, [&](const columns::Field& field) { return field.id > last_id; });
    schema_ = std::move(*schema);
}

void Witness::judge(const table::Actions& actions, WallMs expirable) {
    const std::string where = fmt::format("version {} of {}", snapshot_.version, folder_);
    std::multiset<int64_t> rewritten;
    std::multiset<int64_t> replaced;
    for (const table::RemoveFile& file : actions.removes) {
        const std::string key = fmt::format("{}/{}", folder_, file.path);
        for (const Row& row : live_[key]) {
            if (!file.data_change) replaced.insert(row.id);
            if (!file.data_change || row.timestamp < expirable.value) continue;
            violation_("expired-early", fmt::format("{} removes record {}", where, row.id));
        }
        live_.erase(key);
    }
    for (const table::AddFile& file : actions.adds) {
        const std::string key = fmt::format("{}/{}", folder_, file.path);
        for (const Row& row : live_[key] = rows_at(key)) {
            if (!file.data_change) {
                rewritten.insert(row.id);
            } else if (!ids.insert(row.id).second) {
                violation_("row-twice", fmt::format("{} adds record {} again", where, row.id));
            }
            if (row.column == 0) continue;
            const columns::Field* field = find_column(schema_, row.column);
            if (field == nullptr || field->id != row.field_id ||
                static_cast<int>(field->type.kind) != row.type) {
                violation_("column-unknown",
                           fmt::format("{} has c{} unlike the schema", where, row.column));
            }
        }
    }
    if (rewritten != replaced) violation_("merge-differs", where + " changes rows in a merge");
    if (actions.metadata) judge_schema(*actions.metadata);
    if (actions.info && actions.info->dead_letters) {
        for (const Row& row : rows_at(folder_ + "__errors/" + actions.info->dead_letters->path)) {
            carried.insert(row.id);
        }
    }
}

}  // namespace millrace::sim::tables

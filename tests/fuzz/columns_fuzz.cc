// tests/fuzz/columns_fuzz.cc: any bytes as a schemaString, and as a JSON topic: the first line is
// table.schema, and each further line is a record's value.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/assert.h"
#include "millrace/columns/grouping.h"
#include "millrace/columns/rows.h"
#include "millrace/columns/statistics.h"
#include "millrace/columns/value.h"

namespace {

using namespace millrace;
using namespace millrace::columns;

void check_stored(const Schema& schema) {
    const Result<Schema> again = parse_schema_string(to_schema_string(schema), schema.last_id);
    MILLRACE_ASSERT(again.ok() && *again == schema, "a schema survives its text");
}

void check_layout(const Column& column, const Type& type, size_t length) {
    MILLRACE_ASSERT(column.length == length && column.validity.size() == (length + 7) / 8,
                    "a column has as many values as its parent says");
    size_t inner = length;
    if (column.offsets.size() > 0) {
        MILLRACE_ASSERT(column.offsets.size() == (length + 1) * sizeof(int32_t), "all offsets");
        inner = static_cast<size_t>(column.offsets.at<int32_t>(length));
        MILLRACE_ASSERT(type.nested() || inner == column.values.size(), "no stray bytes");
    }
    for (size_t i = 0; i < type.children.size(); ++i)
        check_layout(column.children[i], type.children[i].type, inner);
}

void check_rows(const Batch& batch, const Schema& schema) {
    Value json;
    for (size_t i = 0; i < schema.fields.size(); ++i) {
        const Column& column = batch.columns[i];
        check_layout(column, schema.fields[i].type, batch.rows);
        for (size_t row = 0; schema.fields[i].id == kValueOrExtraId && row < batch.rows; ++row) {
            if (!column.valid(row)) continue;
            const auto from = static_cast<size_t>(column.offsets.at<int32_t>(row));
            const auto to = static_cast<size_t>(column.offsets.at<int32_t>(row + 1));
            const ByteView extra(column.values.data() + from, to - from);
            MILLRACE_ASSERT(json.parse_json(extra.text()).ok(), "kafka_extra is JSON");
        }
    }
    Statistics statistics(schema);
    statistics.add(batch);
    MILLRACE_ASSERT(json.parse_json(statistics.to_json()).ok(), "stats are JSON");
}

void capture(std::string_view text, Mode mode) {
    std::vector<Record> records;
    while (!text.empty()) {
        const std::string_view line = text.substr(0, text.find('\n'));
        records.emplace_back().value = ByteView(line);
        if (mode != Mode::Append)
            records.back().key = ByteView(records.size() % 2 == 0 ? line : std::string_view("7"));
        text.remove_prefix(std::min(text.size(), line.size() + 1));
    }
    if (records.empty()) return;
    RowOptions options;
    options.format = Format::Json;
    options.mode = mode;
    options.has_one_partition = true;
    if (auto declared = parse_declared(records[0].value->text())) options.declared = *declared;
    Schema schema = initial_schema({Format::Json, mode});
    schema.is_decoding = records.size() % 3 != 0;
    RowBuilder builder(options, schema);
    for (std::span<const Record> left = records; !left.empty();) {
        const Added added = builder.add(left.first(std::min<size_t>(left.size(), 3)));
        left = left.subspan(added.taken);
        check_rows(builder.rows(), schema);
        if (added.stop == Stop::Done) continue;
        builder.clear();
        if (added.stop != Stop::NeedsColumns) continue;
        MILLRACE_ASSERT(add_columns(schema, builder.wanted()), "wanted columns can be added");
        builder.use_schema(schema);
    }
    schema.is_decoding = false;  // it is no part of the schema's text
    check_stored(schema);
    for (const Evidence::Seen& form : builder.evidence().all_of(Sign::Fields))
        MILLRACE_ASSERT(changed_fields(form.detail, form.detail).empty(),
                        "a form keeps its own values");
    MILLRACE_ASSERT(builder.counts().rows + builder.counts().dead_letters == records.size(),
                    "each record gives a row or a dead letter");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const std::string_view text = ByteView(data, size).text();
    if (const Result<Schema> schema = parse_schema_string(text, 0)) check_stored(*schema);
    for (const Mode mode : {Mode::Append, Mode::Upsert, Mode::Debezium})
        capture(text, mode);
    (void)parse_grouping(text);
    return 0;
}

// tests/fuzz/iceberg_metadata_fuzz.cc: any bytes as what the keeper reads besides the Delta log:
// Iceberg's metadata, the statistics of a data file, and its path.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "millrace/base/encoding.h"
#include "table/data_files.h"
#include "table/iceberg_metadata.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace millrace;  // NOLINT(google-build-using-namespace)
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const columns::Schema schema = columns::initial_schema(columns::Format::Json);
    for (const table::ColumnFacts& facts : table::column_facts(text, schema)) {
        if (facts.nulls.value_or(0) < 0) std::abort();
    }
    if (table::is_inside(text) && percent_decoded(text).starts_with("../")) std::abort();

    auto metadata = table::parse_iceberg_metadata(text);
    if (!metadata) return 0;
    // What follows any metadata that was accepted must be read back as it was written.
    table::IcebergSnapshot next = metadata->snapshots.back();
    next.parent = next.id++;
    next.schema_id = metadata->use_schema(schema);
    metadata->add(next, 2, WallMs{0});
    const auto again =
        table::parse_iceberg_metadata(table::iceberg_metadata_text(*metadata, schema));
    const bool at_limit = next.id > int64_t{1} << 60 || next.schema_id == INT32_MAX;
    if (!at_limit && (!again || again->snapshots != metadata->snapshots)) std::abort();
    return 0;
}

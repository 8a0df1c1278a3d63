// tools/cli/records/topic_search.cc: `topic search`: a page of matching records, and the cursor for
// the next page.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <memory>
#include <sstream>

#include "cli/records/record_commands.h"
#include "cli/records/record_filter.h"
#include "cli/records/record_printer.h"
#include "cli/records/record_schemas.h"
#include "cli/records/record_search.h"
#include "cli/text/text_file.h"
#include "cli/wall_clock.h"

namespace millrace::cli {
namespace {

constexpr size_t kCursorBytesMax = size_t{16} << 20;

struct TopicSearchOptions {
    std::string topic;
    std::vector<std::string> conditions;
    std::string contains;
    std::string from = "earliest";
    std::string to = "latest";
    std::string order = "newest";
    std::string cursor;
    DecodeOptions decode;
    int partition = -1;
    int limit = 100;
    int scan_ms = 60'000;
    bool committed = false;
};

/// Nothing for the first page.
std::optional<SearchCursor> given_cursor(const std::string& option) {
    std::string text = option == "-" ? read_text_file("-", kCursorBytesMax) : option;
    while (text.ends_with('\n'))
        text.pop_back();
    if (text.empty()) return std::nullopt;
    return SearchCursor::parse(text);
}

SearchCursor first_cursor(const TopicReader& reader, int32_t only) {
    SearchCursor cursor{reader.topic_id().to_string(), 0, {}};
    for (const int32_t partition : reader.partitions(only))
        cursor.ranges[partition] = std::nullopt;
    return cursor;
}

void check_cursor_topic(const SearchCursor& cursor, const TopicReader& reader,
                        const std::string& topic) {
    if (cursor.topic_id != reader.topic_id().to_string()) {
        throw Failure{
            kConflict,
            fmt::format("the cursor is for another topic, or '{}' was deleted and created again",
                        topic),
            "Start the search again."};
    }
    for (const auto& [partition, range] : cursor.ranges)
        reader.partitions(partition);
}

/// A range is fixed once, so records that are produced during the search do not shift its pages.
void fix_ranges(TopicReader& reader, const LogPlace& from, const LogPlace& to,
                SearchCursor& cursor) {
    std::set<int32_t> unknown;
    for (const auto& [partition, range] : cursor.ranges) {
        if (!range) unknown.insert(partition);
    }
    const Positions lows = reader.offsets_at(from, unknown);
    for (const auto& [partition, high] : reader.offsets_at(to, unknown)) {
        const auto low = lows.find(partition);
        if (low != lows.end()) cursor.ranges[partition] = SearchRange{low->second, high};
    }
}

void print_search_json(const SearchPage& page, const SearchCursor& cursor,
                       const MissingPartitions& missing) {
    std::cout << R"({"apiVersion":"v1","kind":"RecordSearch","items":[)";
    for (size_t i = 0; i < page.records.size(); ++i)
        std::cout << (i == 0 ? "\n" : ",\n") << page.records[i];
    std::cout << fmt::format(
        "],\n"
        R"("searchedOffsets":{},"totalOffsets":{},"more":{},"throttleMs":{},"missing":{},"cursor":{}}})"
        "\n",
        cursor.searched, capped_sum(cursor.searched, cursor.remaining()),
        cursor.ranges.size() > missing.size(), page.throttle_ms, missing_json(missing),
        cursor.ranges.empty() ? "null" : '"' + cursor.to_string() + '"');
}

void print_search_text(const SearchPage& page, const SearchCursor& cursor) {
    for (const std::string& line : page.records)
        std::cout << line;
    std::cout.flush();
    std::cerr << fmt::format("found {}; searched {} of {}\n",
                             counted(static_cast<int64_t>(page.records.size()), "record"),
                             grouped(cursor.searched),
                             counted(capped_sum(cursor.searched, cursor.remaining()), "offset"));
    if (page.throttle_ms > 0)
        std::cerr << fmt::format("a quota throttles this client for {} ms\n", page.throttle_ms);
    if (!cursor.ranges.empty())
        std::cerr << "for the next page, add --cursor " << cursor.to_string() << '\n';
}

void search_topic(Context context, const TopicSearchOptions& options) {
    const int64_t now = now_ms();
    const LogPlace from = parse_place(options.from, now);
    const LogPlace to = parse_place(options.to, now);
    const RecordFilter filter(options.conditions, options.contains);
    const RecordPrinter printer(false, "");
    const std::optional<SearchCursor> given = given_cursor(options.cursor);

    if (!context.has_timeout) context.timeout_ms = kLeaderResponseMs;
    Client client(context);
    TopicReader reader(client, options.topic, options.committed);
    SearchCursor cursor = given ? *given : first_cursor(reader, options.partition);
    check_cursor_topic(cursor, reader, options.topic);
    fix_ranges(reader, from, to, cursor);

    RecordSchemas schemas(context, options.decode, false);
    schemas.use_brokers_of(client);
    SearchQuery query;
    query.newest_first = options.order == "newest";
    query.limit = static_cast<size_t>(options.limit);
    query.scan_ms = options.scan_ms;
    query.matches = [&](const FetchedRecord& found) {
        return filter.matches_all() ||
               filter.matches(schemas.decode(found).applied_to(found.record));
    };
    query.text_of = [&](const FetchedRecord& found) {
        const DecodedParts decoded = schemas.decode(found);
        std::ostringstream text;
        if (context.json()) {
            RecordPrinter::write_json(text, found, decoded);
        } else {
            printer.write_plain(text, found, decoded);
        }
        return std::move(text).str();
    };
    const SearchPage page = search_page(reader, query, cursor);

    MissingPartitions missing = reader.missing();
    std::erase_if(missing, [&](const auto& one) { return !cursor.ranges.contains(one.first); });
    if (context.json()) return print_search_json(page, cursor, missing);
    print_search_text(page, cursor);
    warn_of_missing(options.topic, missing);
}

}  // namespace

void add_topic_search(Command topic, Context& context) {
    Command command =
        topic.add_subcommand("search", "Search a topic's records, one page at a time");
    auto options = std::make_shared<TopicSearchOptions>();
    command->add_option("name", options->topic, "Topic name")->required();
    command
        ->add_option(
            "--where", options->conditions,
            "Find only matching records: key=abc, headers.trace~12, value.user.id=42; repeatable")
        ->type_name("CONDITION")
        .allow_extra_args(false);
    command
        ->add_option("--contains", options->contains,
                     "Find only records with PART in the key, value or headers")
        ->type_name("PART");
    command->add_option(
        "--from", options->from,
        "Start of the range: earliest, an offset, -10 (the last 10 offsets of each partition), "
        "10m (ago), or a date in UTC");
    command->add_option("--to", options->to,
                        "End of the range, exclusive: latest, an offset or a time");
    command->add_option("--order", options->order, "Records to show first")
        ->one_of({"newest", "oldest"});
    command
        ->add_option("-p,--partition", options->partition,
                     "Search only this partition (default: all)")
        ->between(0, INT32_MAX)
        .default_str("");
    command->add_option("-n,--limit", options->limit, "Maximum number of records on the page")
        ->between(1, kSearchRecordsMax);
    command->add_option(
        "--cursor", options->cursor,
        "Continue the search that printed this cursor; - reads it from standard input");
    add_duration_option(command, "--scan-time", options->scan_ms,
                        "End the page after reading for TIME (default: 1m)");
    add_decode_options(command, options->decode);
    command->add_flag("--committed", options->committed, "Use the isolation level read_committed");
    add_connection_options(*command, context,
                           "Skip a leader that does not respond within TIME (default: 3s)");
    command->callback([&context, options] { search_topic(context, *options); });
}

}  // namespace millrace::cli

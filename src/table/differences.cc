// src/table/differences.cc: from evidence and the tags of files to causes and their fixes. Pure.
#include "millrace/table/differences.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/dates.h"
#include "millrace/base/text.h"
#include "millrace/base/utf8.h"
#include "millrace/columns/keyed.h"
#include "millrace/columns/widening.h"
#include "table/data_files.h"
#include "table/features.h"
#include "table/stored_evidence.h"

namespace millrace::table {
namespace {

using columns::Evidence;
using columns::Sign;
using Names = std::set<std::string>;

constexpr size_t kNamesInACauseMax = 8;
constexpr size_t kNameInACauseBytesMax = 200;
constexpr int64_t kEndOfYear9999Ms = 253'402'300'799'999;
/// So many forms of one millisecond are compared with all others.
constexpr size_t kLatestFormsMax = 4;
constexpr std::string_view kNewSnapshot = "Take a new snapshot with the connector";
constexpr std::string_view kNewTable = "Set a new table.name, to build the table again";
/// Timestamps alone are no proof: a clock can be set back, and a snapshot can have a filter.
constexpr std::string_view kIfCountsAgree = "If the source has as many rows as would remain";

std::string names_text(const Names& names) {
    std::string text;
    size_t count = 0;
    for (const std::string& name : names) {
        if (count++ == kNamesInACauseMax)
            return fmt::format("{} and {} more", text, names.size() - kNamesInACauseMax);
        text.append(count > 1 ? ", " : "")
            .append(utf8_repaired(name.substr(0, kNameInACauseBytesMax)));
    }
    return text;
}

Names details_of(const Evidence& evidence, Sign sign) {
    Names names;
    for (const Evidence::Seen& seen : evidence.all_of(sign))
        names.emplace(seen.detail);
    return names;
}

std::string moment(int64_t ms) { return iso_time(WallMs{ms}); }

void add_fields_with_several_types(const std::vector<columns::Field>& fields,
                                   const std::string& prefix, const columns::WidenedIds& widened,
                                   Names& several) {
    std::map<std::string_view, std::string_view> first_names;
    for (const columns::Field& field : fields) {
        // Kafka Connect's description of the payload has defaults of any type.
        if (prefix.empty() && (field.id <= columns::kValueOrExtraId || field.source == "schema"))
            continue;
        add_fields_with_several_types(field.type.innermost().children, prefix + field.name + ".",
                                      widened, several);
        const auto first = first_names.emplace(field.source, field.name).first;
        const auto is_widest = [&](const columns::Field& one) {
            return one.source == field.source &&
                   std::ranges::count(widened, one.id, &std::pair<int32_t, int32_t>::first) == 0;
        };
        if (first->second != field.name && std::ranges::count_if(fields, is_widest) > 1)
            several.insert(prefix + std::string(first->second));
    }
}

class DifferenceSearch {
  public:
    explicit DifferenceSearch(const TableFacts& facts)
        : facts_(facts), seen_(stored_evidence(facts.captured)) {
        for (const auto& [path, file] : facts.rows.files)
            add_tagged_flaws(file, flaws_);
    }

    Differences run() {
        missed_records();
        doubled_rows();
        columns_of_a_field();
        if (!facts_.is_keyed) return std::move(found_);
        rejected_records();
        wrapped_rows();
        rows_of_an_earlier_release();
        key_forms();
        rows_before_a_snapshot();
        migrated_fields();
        undeclared_fields();
        assumed_encodings();
        values_of_rows();
        if (has_unchecked_forms_ || seen_.time_of(Sign::TooMany) || flaws_.time_of(Sign::TooMany)) {
            add("unchecked", {}, "the records have too many different forms to check them all",
                "Compare the table with its source.");
        }
        return std::move(found_);
    }

  private:
    /// `identity` tells this difference from a later one of its kind.
    void add(const char* kind, const std::string& identity, std::string cause, std::string fix) {
        const std::string id = fmt::format(
            "{:08x}",
            crc32c(ByteView(fmt::format("{}/{}/{}", facts_.rows.metadata.id, kind, identity))));
        const bool is_accepted =
            std::ranges::any_of(split_nonempty(facts_.accepted, ','),
                                [&](std::string_view one) { return trimmed(one) == id; });
        found_.push_back({id, kind, std::move(cause), std::move(fix), is_accepted});
    }

    std::string_view format() const {
        const auto& properties = facts_.captured.metadata.configuration;
        const auto found = properties.find("millrace.format");
        return found == properties.end() ? std::string_view() : found->second;
    }

    bool has_field(std::string_view source) const {
        return std::ranges::count(facts_.schema.fields, source, &columns::Field::source) > 0;
    }

    bool has_struct(std::string_view source) const {
        return std::ranges::any_of(facts_.schema.fields, [&](const columns::Field& field) {
            return field.source == source && field.type.kind == columns::Kind::Struct;
        });
    }

    bool has_connect_structs() const { return has_struct("schema") && has_struct("payload"); }

    /// Whether some row was last changed at that time or before.
    bool has_rows_until(int64_t time) {
        if (!oldest_row_) {
            oldest_row_ = INT64_MAX;
            for (const auto& [path, file] : facts_.rows.files)
                oldest_row_ = std::min(*oldest_row_, oldest_record(file).value);
        }
        return *oldest_row_ <= time;
    }

    std::string deletion_until(int64_t time) const {
        return fmt::format(
            "run DELETE FROM {} WHERE kafka_timestamp <= '{}' with Spark or deltalake", facts_.name,
            timestamp_text(std::min(time, kEndOfYear9999Ms) * 1000));
    }

    /// The last snapshot has no row of this time or before.
    std::optional<int64_t> before_the_snapshot() const {
        const std::optional<int64_t> began = seen_.time_of(Sign::SnapshotBegan);
        const std::optional<int64_t> before = seen_.time_of(Sign::BeforeSnapshot);
        return !began || before > began ? before : *began - 1;
    }

    /// After a truncation or a whole snapshot, earlier records add no row.
    bool has_all_rows_since(int64_t time) const {
        const int64_t began = seen_.time_of(Sign::SnapshotBegan).value_or(-1);
        return facts_.is_keyed &&
               (seen_.time_of(Sign::Truncated).value_or(-1) > time ||
                (began > time && seen_.time_of(Sign::SnapshotEnded).value_or(-1) >= began));
    }

    void missed_records() {
        const auto add_unless_mended = [&](Sign sign, const char* kind, const char* cause,
                                           const std::string& fix) {
            const std::optional<int64_t> time = seen_.time_of(sign);
            if (time && !has_all_rows_since(*time))
                add(kind, std::to_string(*time), fmt::format("at {}, {}", moment(*time), cause),
                    fix);
        };
        const std::string send_again =
            facts_.is_keyed ? fmt::format("{}, or produce every key again.", kNewSnapshot)
                            : "Produce the records again, and accept this.";
        if (facts_.is_keyed) {
            add_unless_mended(
                Sign::BeganLate, "begun-late",
                "capture began after the log's first records were deleted, so keys that have "
                "not changed since are missing",
                send_again +
                    " Set cleanup.policy=compact or retention.ms=-1 to keep them in the topic.");
        } else {
            add_unless_mended(
                Sign::BeganLate, "begun-late",
                "capture began after the log's first records were deleted",
                "Produce the records again if the table needs them, and accept this.");
        }
        add_unless_mended(Sign::Skipped, "skipped",
                          "records were deleted from the log before their capture",
                          facts_.is_keyed ? fmt::format("{}.", kNewTable) : send_again);
        add_unless_mended(Sign::Lost, "lost", "the log had lost records that the table has",
                          facts_.is_keyed ? send_again : fmt::format("{}.", kNewTable));
    }

    void doubled_rows() {
        const Names versions = details_of(stored_evidence(facts_.rows), Sign::Doubled);
        if (versions.empty()) return;
        add("doubled", names_text(versions),
            fmt::format("another writer has doubled rows or failed to delete them, in version {}",
                        names_text(versions)),
            "RESTORE the table to the version before, and accept this. Or set a new table.name.");
    }

    /// Without a schema, only a further column shows that the source has converted a field.
    bool has_untyped_rows() const {
        return std::ranges::any_of(seen_.all_of(Sign::Fields), [](const Evidence::Seen& form) {
            return form.detail.ends_with(R"(:""})");
        });
    }

    /// The fields that should have one type. JSON without a schema may mix types, and `migrated`
    /// names the conversions that a source's typed rows show.
    std::vector<columns::Field> fields_of_one_type() const {
        const std::vector<Evidence::Seen> forms = seen_.all_of(Sign::Fields);
        if (forms.empty() && !format().starts_with("registry") && !has_connect_structs()) return {};
        std::vector<columns::Field> fields = facts_.schema.fields;
        if (forms.empty() || has_untyped_rows()) return fields;
        Names converted;
        const std::string_view latest = std::ranges::max(forms, {}, &Evidence::Seen::time).detail;
        for (const Evidence::Seen& form : forms)
            for (std::string& name : columns::retyped_fields(form.detail, latest))
                converted.insert(std::move(name));
        const std::vector<std::string> all = columns::changed_fields("{}", latest);
        const Names present(all.begin(), all.end());
        std::erase_if(fields, [&](const columns::Field& field) {
            return converted.contains(field.source) || !present.contains(field.source);
        });
        return fields;
    }

    /// A declared column may take every value of the events' type, which has a column too.
    void drop_fields_with_a_whole_column(const std::vector<columns::Field>& fields, Names& split) {
        if (seen_.all_of(Sign::Fields).empty() || has_untyped_rows() ||
            stored_evidence(facts_.rows).time_of(Sign::EarlierRelease)) {
            return;
        }
        std::set<std::string_view> nested;
        for (const columns::Field& field : fields)
            if (field.type.nested()) nested.insert(field.source);
        for (const columns::Field& field : fields) {
            const std::optional<int64_t> time = seen_.time_of(Sign::Displaced, field.source);
            if (!nested.contains(field.source) && !(time && has_rows_until(*time)))
                split.erase(field.name);
        }
    }

    void columns_of_a_field() {
        const columns::Widenings widenings = columns::find_widenings(facts_.schema);
        const std::vector<columns::Field> fields = fields_of_one_type();
        Names split(widenings.split.begin(), widenings.split.end());
        add_fields_with_several_types(fields, {}, widenings.ids, split);
        drop_fields_with_a_whole_column(fields, split);
        split.merge(details_of(flaws_, Sign::Split));
        if (!split.empty()) {
            add("split", names_text(split),
                fmt::format("neither the first column nor a widened one has every value of {}",
                            names_text(split)),
                "Query all columns of the field. Or declare a type that holds its values in "
                "table.schema, and set a new table.name.");
        }
        bool is_unwidened = false;
        bool is_unchecked = false;
        for (const auto& [path, file] : facts_.rows.files) {
            is_unwidened |= needs_widening(file, widenings.ids);
            is_unchecked |= facts_.is_keyed && needs_folding(file, {});
        }
        if (!is_unwidened && !is_unchecked) return;
        Names wide;
        for (const columns::Widening& pair : widenings.pairs)
            wide.insert(pair.prefix + pair.wide->name);
        const std::string obstacle = property_against_updates(facts_.rows.metadata);
        add("rewriting", names_text(wide),
            is_unwidened ? fmt::format("older rows lack their value in {}", names_text(wide))
                         : "the files of an older release or of another writer are not checked yet",
            !obstacle.empty()
                ? fmt::format("Remove the table's property {}, which forbids a rewrite.", obstacle)
            : facts_.is_keyed
                ? "Wait until they are rewritten, or raise table.rewrite.bytes.per.second."
                : "Wait until their files are rewritten.");
    }

    void rejected_records() {
        if (!facts_.has_rejected) return;
        add("rejected", std::to_string(facts_.captured.txn("millrace:errors").value_or(0)),
            "records were rejected, so some keys may have an old row",
            fmt::format(
                "Produce them again correctly, and delete their rows from the table {}__errors. "
                "If table.retention.ms has deleted some, accept this.",
                facts_.name));
    }

    /// Release 1.0.0 also kept the rows that such records deleted.
    void wrapped_rows() {
        if (!format().ends_with("+upsert")) return;
        const bool has_events = has_field("op") && has_field("source") && has_struct("after");
        if (!has_connect_structs() && !has_field("__deleted") && !has_events) return;
        add("wrapped", {},
            "the table stores the records of Kafka Connect as they are, so it may have rows that "
            "were deleted",
            fmt::format("Upgrade all brokers. {}.", kNewTable));
    }

    /// Only where the records' forms can make rows wrong: events, and keys that name a schema.
    void rows_of_an_earlier_release() {
        const std::optional<int64_t> time =
            stored_evidence(facts_.rows).time_of(Sign::EarlierRelease);
        if (!time || !has_rows_until(*time) ||
            (!format().ends_with("+debezium") && !has_field(columns::kKeySource))) {
            return;
        }
        add("earlier-release", std::to_string(*time),
            fmt::format("release 1.0.0 wrote rows until {}, and did not look for changed keys, "
                        "migrations or missed records",
                        moment(*time)),
            fmt::format("{}. Or compare the table with its source, and accept this.",
                        kNewSnapshot));
    }

    /// Calls `visit` with each form that some row may still have, and each latest one that differs.
    template <class Visit>
    void each_older_form(Sign sign, const Visit& visit) {
        const std::vector<Evidence::Seen> forms = seen_.all_of(sign);
        if (forms.size() < 2) return;
        const int64_t latest = std::ranges::max(forms, {}, &Evidence::Seen::time).time;
        size_t count = 0;
        for (const Evidence::Seen& newer : forms) {
            if (newer.time != latest) continue;
            if (++count > kLatestFormsMax) {
                has_unchecked_forms_ |= has_rows_until(latest);
                return;
            }
            for (const Evidence::Seen& older : forms)
                if (older.detail != newer.detail && has_rows_until(older.time)) visit(older, newer);
        }
    }

    void key_forms() {
        int64_t until = -1;
        const auto is_in_snapshot = [&, before = before_the_snapshot()](std::string_view form) {
            return seen_.time_of(Sign::SnapshotKeyForm, form) > before;
        };
        each_older_form(Sign::KeyForm, [&](const Evidence::Seen& older,
                                           const Evidence::Seen& newer) {
            // The source has both at once, such as the texts "1.5" and "3.14".
            if (is_in_snapshot(older.detail) && is_in_snapshot(newer.detail)) return;
            // Only a null in a key can make two forms of the same names and types differ.
            const bool is_same = older.detail.starts_with('{') && newer.detail.starts_with('{') &&
                                 columns::changed_fields(older.detail, newer.detail).empty() &&
                                 columns::changed_fields(newer.detail, older.detail).empty();
            if (!is_same) until = std::max(until, older.time);
        });
        if (until < 0) return;
        const Names forms = details_of(seen_, Sign::KeyForm);
        add("key-changed", std::to_string(forms.size()),
            fmt::format("the form of the keys changed after {}, so older rows may be doubled or "
                        "deleted in the source; the forms are {}",
                        moment(until), names_text(forms)),
            fmt::format(
                "{}, or produce every key again. {}, delete the rows whose kafka_timestamp "
                "is before that began. If the keys have several forms on purpose, accept this.",
                kNewSnapshot, kIfCountsAgree));
    }

    void rows_before_a_snapshot() {
        const std::optional<int64_t> before = before_the_snapshot();
        if (!before || !has_rows_until(*before)) return;
        if (seen_.time_of(Sign::SnapshotUncertain) >= before) {
            return add(
                "stale-rows", std::to_string(*before),
                fmt::format("some rows of {} or earlier may be older than the last snapshot, "
                            "but the records' timestamps do not show when it began",
                            moment(*before)),
                fmt::format("Note the time on the clock that sets the records' timestamps. {}, "
                            "and wait for its end. {}, delete the rows whose kafka_timestamp is "
                            "before that time. Accept this if it remains.",
                            kNewSnapshot, kIfCountsAgree));
        }
        add("stale-rows", std::to_string(*before),
            fmt::format("some rows of {} or earlier were not in the snapshot that followed, so the "
                        "source may have deleted them",
                        moment(*before)),
            fmt::format("Wait for the end of the snapshot. {}, {}.", kIfCountsAgree,
                        deletion_until(*before)));
    }

    void migrated_fields() {
        Names fields;
        int64_t until = -1;
        // A replaced column of the key has the same values, or its rows could not be found.
        Names of_key;
        for (const Evidence::Seen& form : seen_.all_of(Sign::KeyForm))
            for (std::string& name : columns::changed_fields("{}", form.detail))
                of_key.insert(std::move(name));
        each_older_form(Sign::Fields, [&](const Evidence::Seen& older,
                                          const Evidence::Seen& newer) {
            std::vector<std::string> changed = columns::changed_fields(older.detail, newer.detail);
            for (std::string& name : columns::replaced_fields(older.detail, newer.detail))
                if (!of_key.contains(name)) changed.push_back(std::move(name));
            fields.insert(changed.begin(), changed.end());
            if (!changed.empty()) until = std::max(until, older.time);
        });
        if (fields.empty()) return;
        add("migrated", std::to_string(until),
            fmt::format(
                "the source added, renamed, converted or may have replaced {} after {}, and older "
                "rows do not have its values",
                names_text(fields), moment(until)),
            fmt::format("{}. If those rows equal the source, accept this.", kNewSnapshot));
    }

    /// Whoever declared the table's types did not know the fields that a migration has brought.
    void undeclared_fields() {
        const std::vector<Evidence::Seen> forms = seen_.all_of(Sign::Undeclared);
        if (forms.empty()) return;
        const Evidence::Seen latest = std::ranges::max(forms, {}, &Evidence::Seen::time);
        if (!has_rows_until(latest.time)) return;
        Names fields;
        for (const Evidence::Seen& form : seen_.all_of(Sign::Fields))
            for (std::string& name : columns::changed_fields(form.detail, latest.detail))
                fields.insert(std::move(name));
        if (fields.empty()) return;
        add("assumed-type", names_text(fields),
            fmt::format("the events have no schema, so the new field {} may be a date, a timestamp "
                        "or a decimal "
                        "that is not decoded",
                        names_text(fields)),
            fmt::format("Declare it in table.schema. {}.", kNewSnapshot));
    }

    void assumed_encodings() {
        const auto with_rows = [&](Sign sign) {
            Names names;
            for (const Evidence::Seen& seen : seen_.all_of(sign))
                if (has_rows_until(seen.time)) names.emplace(seen.detail);
            return names;
        };
        if (const Names fields = with_rows(Sign::GuessedUnit); !fields.empty()) {
            add("assumed-unit", names_text(fields),
                fmt::format("the events do not say the unit of {}, and its values fit several",
                            names_text(fields)),
                fmt::format(
                    "Declare the source's precision in table.schema, such as timestamp(6), or "
                    "timestamp(3) with time.precision.mode=connect. {}.",
                    kNewSnapshot));
        }
        Names decimals = with_rows(Sign::Base64Decimal);
        for (const std::string& field : with_rows(Sign::AmbiguousDecimal)) {
            if (!seen_.time_of(Sign::TextDecimal, field) ||
                seen_.time_of(Sign::Base64Decimal, field))
                decimals.insert(field);
        }
        if (decimals.empty()) return;
        add("assumed-scale", names_text(decimals),
            fmt::format("the events do not say the scale or the encoding of {}",
                        names_text(decimals)),
            fmt::format("Set schemas.enable=true or decimal.handling.mode=string. {}.",
                        kNewSnapshot));
    }

    void values_of_rows() {
        if (const Names fields = details_of(flaws_, Sign::Unavailable); !fields.empty()) {
            add("unavailable", names_text(fields),
                fmt::format(
                    "some rows have __debezium_unavailable_value in {}, because no earlier row "
                    "had the value",
                    names_text(fields)),
                fmt::format("Give the source table REPLICA IDENTITY FULL. {}.", kNewSnapshot));
        }
        Names misfits = details_of(flaws_, Sign::Misfit);
        // An application's [] without a column is no loss. A database tells it from null.
        if (!seen_.all_of(Sign::Fields).empty()) misfits.merge(details_of(flaws_, Sign::Empty));
        if (misfits.empty()) return;
        add("wrong-type", names_text(misfits),
            fmt::format("some rows have their value of {} only in kafka_extra",
                        names_text(misfits)),
            "Correct the producer, or declare a type that holds the values in table.schema. Then "
            "produce those keys again.");
    }

    const TableFacts& facts_;
    Evidence seen_;
    Evidence flaws_;
    std::optional<int64_t> oldest_row_;
    bool has_unchecked_forms_ = false;
    Differences found_;
};

}  // namespace

Differences find_differences(const TableFacts& facts) { return DifferenceSearch(facts).run(); }

}  // namespace millrace::table

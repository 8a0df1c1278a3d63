// src/columns/source_forms.h: notes which fields the rows and keys of a source database have.
//
// A migration changes the source's rows without an event. Only the form of later events shows it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/columns/evidence.h"
#include "millrace/columns/rows.h"
#include "millrace/columns/schema.h"
#include "millrace/columns/value.h"

namespace millrace::columns {

/// Records mostly have the form of the one before, which is remembered.
class SourceForms {
  public:
    /// Both must outlive this object.
    SourceForms(Evidence& evidence, const std::vector<Field>& declared)
        : evidence_(evidence), declared_(declared) {}

    /// The next rows have a schema with these fields.
    void use_fields(const std::vector<Field>& fields);
    /// `has_schema`: that of the last use_fields().
    void note_row(const Node& row, bool has_schema, int64_t time);
    void note_key(const Node& key, int64_t time);
    /// For a key that is not decoded.
    void note_key(std::string_view form, int64_t time);
    /// Before the event's key. `part` is a snapshot_part(). `known` is the table's evidence if that
    /// has all earlier records, and otherwise null.
    void note_snapshot(std::string_view part, const Evidence* known, const Record& record);
    /// ValueColumns::displaced() of a row.
    void note_displaced(const std::vector<std::string_view>& fields, int64_t time);

  private:
    struct Last {
        std::string form;
        int64_t* time = nullptr;  // in evidence_
    };
    void note(Sign sign, Last& last, std::string_view form, int64_t time);
    void note_clock(const Evidence* known, const Record& record);
    void note_snapshot_row(std::string_view part, const Evidence* known, const Record& record);

    Evidence& evidence_;
    const std::vector<Field>& declared_;
    std::string typed_;  // the form of use_fields()
    std::string scratch_;
    Last row_;
    Last undeclared_;  // of row_
    Last key_;
    Last snapshot_key_;
    Last snapshot_row_;
    Last uncertain_;
    Last streamed_;
    /// The partition and the time of the last event, if Sign::Streamed has it.
    std::optional<std::pair<int32_t, int64_t>> previous_;
    /// The partition of the last event, and the latest time of its events.
    std::optional<std::pair<int32_t, int64_t>> newest_;
    bool is_in_snapshot_ = false;
};

}  // namespace millrace::columns

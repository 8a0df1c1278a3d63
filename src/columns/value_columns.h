// src/columns/value_columns.h: puts the fields of one value into their columns or into kafka_extra.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "millrace/columns/batch.h"
#include "millrace/columns/schema.h"
#include "millrace/columns/value.h"

namespace millrace::columns {

/// Writes the columns that are not fixed. The schema and the batch must outlive it.
class ValueColumns {
  public:
    ValueColumns(const Schema& schema, Batch& batch, Format format);

    /// Appends one value to each column. The functions below tell about this row.
    void put(const Node& object);
    void put_nulls();
    /// Takes the row back.
    void undo();

    /// A misfit is a field without a column, and the limits would allow one.
    bool has_new_field() const { return has_new_field_; }
    /// The misfits as a JSON object, or "".
    const std::string& extra() const { return extra_; }
    /// At most kMisfitPathsMax.
    const std::vector<std::string>& misfit_paths() const { return misfit_paths_; }
    /// An estimate of what the buffers grew by.
    size_t bytes() const { return cells_ * sizeof(int64_t) + text_bytes_; }

  private:
    struct Slot {
        const Type* type = nullptr;
        Column* column = nullptr;
        std::string_view source;
        size_t level = 0;
        size_t cells = 1;       // with the members of structs
        bool shadowed = false;  // an earlier sibling has the same source
        std::vector<Slot> children;
        std::unordered_map<std::string_view, size_t> by_source;
        const Node* value = nullptr;  // while the parent's members are matched
    };

    static void add_slot(Slot& parent, const Field& field, Column& column);
    static void match_members(Slot& slot, const Node& object, std::vector<const Node*>& unknown);
    void begin_row();
    /// These return false for a misfit, and may then leave a part of it in the column. Inside an
    /// array or map, `whole` is set: one misfit makes all of it a misfit.
    bool put_value(Slot& slot, const Node& value, bool whole);
    bool put_members(Slot& slot, const Node& object, bool whole);
    bool put_entries(Slot& slot, const Node& value);
    void add_misfit(std::string_view name, const Node& value);

    Slot top_;
    Format format_;
    bool leaves_left_;

    bool has_new_field_ = false;
    size_t cells_ = 0;
    size_t text_bytes_ = 0;
    std::string extra_;
    std::vector<std::string> misfit_paths_;
    std::vector<std::string_view> path_;  // the structs around the current value
    size_t opened_ = 0;                   // how many of them extra_ has begun
};

}  // namespace millrace::columns

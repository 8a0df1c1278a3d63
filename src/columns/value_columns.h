// src/columns/value_columns.h: puts the fields of one value into their columns or into kafka_extra.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "millrace/columns/batch.h"
#include "millrace/columns/keyed.h"
#include "millrace/columns/schema.h"
#include "millrace/columns/value.h"
#include "millrace/columns/widening.h"

namespace millrace::columns {

/// Writes the columns that are not fixed. The schema and the batch must outlive it.
class ValueColumns {
  public:
    ValueColumns(const Schema& schema, Batch& batch, Layout layout);

    /// Appends one value to each column. `object` is null for a tombstone, and `key` for a key
    /// without a schema. The functions below tell about this row.
    void put(const Node* object, const Node* key);
    /// Takes the row back.
    void undo();

    /// What no column has, as a JSON object, or "".
    const std::string& extra() const { return extra_; }
    /// Of the misfits, at most kMisfitPathsMax. {} and [] without a column do not count.
    const std::vector<std::string>& misfit_paths() const { return misfit_paths_; }
    /// Whether a new column could take a value better.
    bool wants_columns() const { return lacks_logical_column_ || !misfit_paths_.empty(); }
    /// A column that has got a value which its field's widest column cannot hold, or null.
    const Widening* split() const { return split_; }
    /// The top-level fields whose first column lacks a value that a further one has. Widening alone
    /// does not count.
    const std::vector<std::string_view>& displaced() const { return displaced_; }
    /// An estimate of what the buffers grew by.
    size_t bytes() const { return cells_ * sizeof(int64_t) + text_bytes_; }

  private:
    struct Slot {
        const Type* type = nullptr;
        Column* column = nullptr;
    };
    struct Place;
    struct Struct {
        Slot slot;
        std::vector<Place> members;
        std::unordered_map<std::string_view, size_t> by_source;
    };
    /// All columns of one path in the records.
    struct Place {
        std::string_view source;
        size_t cells = 0;        // of a null, with the members of structs
        bool is_simple = false;  // one column, for single values as they are
        std::vector<Slot> leaves;
        std::vector<std::tuple<const Column*, const Column*, const Widening*>>
            widened;  // narrow, wide
        std::vector<Slot> arrays;
        std::vector<Slot> maps;
        std::vector<Slot> unused;  // of other writers
        std::unique_ptr<Place> element;
        std::unique_ptr<Place> entry;
        std::unique_ptr<Struct> record;
        std::unique_ptr<Struct> branches;
        const Node* value = nullptr;  // while the parent's members are matched
    };
    /// From an object or array to one of its values.
    struct Step {
        std::string_view name;
        size_t index = 0;
    };
    /// An object or array around the current value.
    struct Frame {
        Step step;  // to it
        Kind kind = Kind::Struct;
        size_t written = 0;  // its members or elements in extra_
    };

    void add_member(Struct& parent, const Field& field, Column& column);
    void add_column(Place& place, const Type& type, Column& column);
    void note_widenings(Place& place, const Slot& leaf) const;
    static void put_null(const Slot& slot);
    static void match_members(Struct& record, const Node& object,
                              std::vector<const Node*>& unknown);
    void put_value(Place& place, const Node* value, Step step);
    /// True: it is Debezium's mark for a top-level field, and has gone into kafka_extra.
    bool puts_mark(std::string_view field, const Node& value);
    void put_any(Place& place, const Node& value, Step step);
    bool put_leaf(const Slot& leaf, const Node& value);
    void put_members(Struct& record, const Node& object, Step step, const Node* key = nullptr);
    void put_as_branch(Struct& branches, const Node& value, Step step);
    bool put_elements(Place& place, const Node& value, Step step);
    bool put_entries(Place& place, const Node& value, Step step);
    bool take_cells(size_t count);
    void leave();
    void begin_extra(Frame& parent, Step step);
    void add_extra(Step step, const Node& value, bool is_misfit);

    Struct top_;
    std::vector<Slot> top_slots_;
    size_t top_cells_ = 0;
    Place* key_place_ = nullptr;
    Format format_;
    bool finds_marks_;
    Widenings widenings_;
    const Widening* split_ = nullptr;
    std::vector<std::string_view> displaced_;

    size_t cells_ = 0;
    size_t text_bytes_ = 0;
    std::string extra_;
    std::vector<std::string> misfit_paths_;
    size_t meanings_placed_ = 0;  // of the current value
    bool lacks_logical_column_ = false;
    std::vector<Frame> frames_;
    size_t opened_ = 0;  // how many of them extra_ has begun
    int held_ = 0;       // above 0: another column has the current value whole
};

}  // namespace millrace::columns

// include/millrace/admin/record_forms.h: how the commands read and print records, for the routes
// that run in the node.
//
// An interface: the app implements it with the code of `produce` and `consume`, so that a route and
// its command agree. Every function may be called from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/base/time.h"
#include "millrace/record/batch_builder.h"

namespace millrace::admin {

/// What a command says when it fails.
struct CommandFailure {
    int exit_code = 1;
    std::string error;
    std::string fix;
    ErrorCode kafka_error = ErrorCode::None;
};

struct PageRecord {
    int64_t offset = 0;
    int64_t timestamp = 0;
    record::RecordView
        view;  // what filters see: once it is decoded, the texts in place of the bytes
    std::string json{};
};

/// The records of a range of offsets, ready to be sent. Streams share a page, and do not change it.
struct RecordPage {
    TopicPartition partition;
    int64_t from = 0;
    int64_t next = 0;
    std::vector<PageRecord> records{};
    std::deque<std::string> viewed{};         // the bytes of the views
    std::optional<CommandFailure> failure{};  // what is at `next` cannot be read

    ByteView keep(std::string_view bytes) { return ByteView(viewed.emplace_back(bytes)); }
};

/// Where a stream starts or ends: one of these, in this order.
struct StreamPlace {
    std::map<int32_t, int64_t> positions{};  // by partition
    std::optional<int64_t> offset{};
    std::optional<int64_t> before_end{};
    int64_t time = -2;  // as in ListOffsets
};

class RecordForms {
  public:
    using Filter = std::function<bool(const record::RecordView&)>;

    virtual ~RecordForms() = default;

    /// Passes the record of one line of `produce --json` to `take`. False if the line is none.
    virtual bool read_line(std::string_view line, WallMs now,
                           const std::function<void(const record::NewRecord&)>& take) const = 0;
    /// Nothing for a text that the command refuses. An empty Filter takes every record.
    virtual std::optional<StreamPlace> place_of(const std::string& text, WallMs now) const = 0;
    virtual std::optional<Filter> filter_of(const std::vector<std::string>& conditions,
                                            const std::string& contains) const = 0;
    /// `subject` is like "orders-0".
    virtual CommandFailure failure_of(ErrorCode error, const std::optional<std::string>& message,
                                      const std::string& subject) const = 0;

    /// Whether the key or the value may name a schema.
    virtual bool may_have_schema(const record::RecordView& view) const = 0;
    /// Fills in the JSON of each record, without decoding.
    virtual void print(RecordPage& page) const = 0;
    /// print() with decoding, on another thread, which then calls `done`. `always` is the mode of
    /// --decode.
    virtual void decode(std::shared_ptr<RecordPage> page, bool always,
                        MoveFunction<void()> done) = 0;
};

}  // namespace millrace::admin

// include/millrace/registry/registry.h: one node's part of the built-in schema registry.
//
// Every node replays the topic _schemas. A request first learns the end of that log and waits until
// the node has read it. A change is appended at exactly the offset up to which the node has read,
// and succeeds when the node reads it back. If another node was first, the request is decided
// again. A request that changes nothing is served from memory while the log is unavailable, unless
// it fails there. Owner: services/registry_service.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/internal_topics.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/registry/route.h"
#include "millrace/worker_link/schema_messages.h"

namespace millrace::registry {

inline constexpr const char* kSchemasTopic = internal_topics::kSchemas;
inline constexpr size_t kOpenRequestsMax = 128;
/// Below the default timeout of commands, so that they can show the cause.
inline constexpr Duration kRequestTimeMax = seconds(8);
/// A request waits this long for the log before it is tried from memory.
inline constexpr Duration kFreshnessWaitMax = seconds(1);
/// No schema is registered beyond these. Records that others wrote are always replayed.
inline constexpr size_t kStateBytesMax = size_t{256} << 20;
inline constexpr size_t kSubjectVersionsMax = 10'000;

struct Record {
    std::string key;
    std::optional<std::string> value;  // nothing: a tombstone
    int64_t offset = -1;               // of a record that was read
};

struct Output {
    struct Append {
        uint64_t attempt = 0;
        int64_t expected_offset = 0;
        std::vector<Record> records;  // one batch
    };

    std::vector<std::pair<uint64_t, Response>> responses;
    /// Find the committed end of the log, and call on_end().
    bool find_end = false;
    /// Ask the parser, and call on_answer().
    std::optional<worker_link::SchemaQuestion> question;
    /// Append if the log ends at the expected offset, and call on_appended().
    std::optional<Append> append;
    Instant wake_at = Instant::never();
};

struct Counts {
    size_t subjects = 0;  // also deleted ones
    size_t schemas = 0;
    uint64_t skipped_records = 0;  // malformed
};

/// Every event takes an empty Output.
class Registry {
  public:
    /// With `has_strict_acls`, Write is not enough to delete a subject or to change its rules.
    explicit Registry(bool has_strict_acls = false);
    ~Registry();

    /// Each `call` is new and above 0, and gets one response.
    void on_request(Instant now, uint64_t call, const Request& request, Rights rights, Output& out);
    /// Forget all records: the log was truncated or created again.
    void on_restart();
    /// A batch could not be read. It may have given out ids, so no change is made until a restart.
    void on_damage(int64_t offset);
    /// Committed records. All those below `next` were delivered.
    void on_records(Instant now, const std::vector<Record>& records, int64_t next, bool caught_up,
                    Output& out);
    void on_end(Instant now, const Result<int64_t>& end, Output& out);
    void on_answer(Instant now, const Result<worker_link::SchemaAnswer>& answer, Output& out);
    /// Errc::Busy: the log ends elsewhere, or the outcome is unknown. Other errors are final.
    void on_appended(Instant now, uint64_t attempt, const Status& status, Output& out);
    void on_timer(Instant now, Output& out);

    Counts counts() const;

  private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace millrace::registry

// include/millrace/table/io.h: the port through which this library reaches the world.
//
// The protocols are sequential functions with one outstanding effect at a time: a blocking call of
// a port. The worker performs it. The simulator runs each function on its own stack and lets others
// run before and after every call. To stop a function, a port answers every call with Cancelled.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/rng.h"
#include "millrace/base/time.h"
#include "millrace/env/object_store.h"

namespace millrace::table {

class Io {
  public:
    virtual ~Io() = default;
    /// Keys are relative to `table.url`.
    virtual env::ObjectResponse store(const env::ObjectRequest& request) = 0;
    /// A few requests that may be performed at once, in any order. One response for each.
    virtual std::vector<env::ObjectResponse> store_all(
        const std::vector<env::ObjectRequest>& requests) {
        std::vector<env::ObjectResponse> responses(requests.size());
        for (size_t i = requests.size(); i-- > 0;)
            responses[i] = store(requests[i]);
        return responses;
    }
    virtual void pause(Duration time) = 0;
    /// The rows of a checkpoint file, as the lines of a log entry.
    virtual Result<std::string> read_checkpoint(std::string_view parquet) = 0;
    virtual Instant now() = 0;
    virtual WallMs wall() = 0;
    /// Makes the names of files: no two generators, on any node, may have the same seed.
    virtual Rng& rng() = 0;
};

}  // namespace millrace::table

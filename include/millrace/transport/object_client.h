// include/millrace/transport/object_client.h: the object store behind a URL.
//
// Cloud stores go through libcurl, which is loaded with the first request. Credentials come from
// the process's environment. Opening does no I/O, so a store that is away or refuses shows in
// the responses.
#pragma once

#include <memory>
#include <string>

#include "millrace/base/time.h"
#include "millrace/env/object_store.h"
#include "millrace/objects/store_url.h"

namespace millrace::transport {

struct ObjectClientOptions {
    /// No new attempt of a request begins later than this after its first failure.
    Duration retry_time = seconds(10);
    /// An attempt ends when no byte has moved for this long.
    Duration stall_time = seconds(10);
};

std::unique_ptr<env::ObjectStore> open_object_store(const objects::StoreUrl& url,
                                                    ObjectClientOptions options = {});

/// A file without a name, for uploads (in a FileSlice) and downloads. It goes with its last owner.
class SpoolFile : public FileSource, public env::ObjectSink {
  public:
    /// The end of the last byte written through write_at.
    virtual uint64_t size() const = 0;
};

Result<std::shared_ptr<SpoolFile>> make_spool_file(const std::string& directory);

}  // namespace millrace::transport

// tools/cli/tier/bucket_access.h: a store for the commands that read all of it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/cli.h"
#include "millrace/objects/store_settings.h"
#include "millrace/tiering/bucket.h"

namespace millrace::cli {

/// Throws a usage error for a bad URL.
objects::StoreSettings settings_of_url(const std::string& url);

class BucketAccess {
  public:
    explicit BucketAccess(const objects::StoreSettings& settings);

    const std::string& location() const { return location_; }
    /// Performs several requests at once. REQUIRES: this object outlives the result.
    tiering::PerformAll performer();
    /// For an error of tiering/bucket.h.
    Failure failure(const Status& status) const;

  private:
    std::vector<env::ObjectResponse> perform(const std::vector<env::ObjectRequest>& requests);

    std::unique_ptr<env::ObjectStore> store_;
    std::string location_;
    std::string fix_;  // the store's advice for the last request that failed
};

}  // namespace millrace::cli

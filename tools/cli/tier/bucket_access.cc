// tools/cli/tier/bucket_access.cc: requests to a store on several threads.
#include "cli/tier/bucket_access.h"

#include <algorithm>
#include <atomic>
#include <thread>

#include "millrace/transport/object_transfer.h"

namespace millrace::cli {
namespace {

constexpr size_t kBucketRequestsAtOnce = 16;

bool is_store_failure(const env::ObjectResponse& response) {
    return !response.ok() && response.outcome != env::ObjectOutcome::NotFound;
}

}  // namespace

objects::StoreSettings settings_of_url(const std::string& url) {
    auto parsed = objects::parse_store_url(url);
    if (!parsed.ok()) {
        throw Failure{kUsage, parsed.status().message(),
                      "Use a URL like abfss://CONTAINER@ACCOUNT/PREFIX, s3://BUCKET/PREFIX, "
                      "gs://BUCKET/PREFIX "
                      "or file:///PATH. Another server goes into ?endpoint=URL."};
    }
    objects::StoreSettings settings;
    settings.url = *std::move(parsed);
    return settings;
}

BucketAccess::BucketAccess(const objects::StoreSettings& settings)
    : store_(transport::open_transfer_store(settings)), location_(settings.url.location()) {}

tiering::PerformAll BucketAccess::performer() {
    return [this](const std::vector<env::ObjectRequest>& requests) { return perform(requests); };
}

std::vector<env::ObjectResponse> BucketAccess::perform(
    const std::vector<env::ObjectRequest>& requests) {
    std::vector<env::ObjectResponse> responses(requests.size());
    std::atomic<size_t> next = 0;
    std::atomic<bool> failed = false;
    const auto work = [&] {
        while (!failed) {
            const size_t i = next++;
            if (i >= requests.size()) return;
            responses[i] = store_->perform(requests[i]);
            if (is_store_failure(responses[i])) failed = true;
        }
    };
    {
        std::vector<std::jthread> helpers;
        for (size_t i = 1; i < std::min(requests.size(), kBucketRequestsAtOnce); ++i) {
            helpers.emplace_back(work);
        }
        work();
    }
    const auto failure = std::ranges::find_if(responses, is_store_failure);
    if (failure == responses.end()) return responses;
    fix_ = failure->fix;
    // The others were not sent: each would be retried for as long.
    for (size_t i = next; i < responses.size(); ++i)
        responses[i] = *failure;
    return responses;
}

Failure BucketAccess::failure(const Status& status) const {
    int code = kFailed;
    if (status.errc() == Errc::Permission) code = kDenied;
    if (status.errc() == Errc::NotFound) code = kNotFound;
    if (status.errc() == Errc::Disconnected) code = kNoConnection;
    const char* usual = "Check the store's URL and its objects, then run the command again.";
    return {code, status.message(), fix_.empty() ? usual : fix_};
}

}  // namespace millrace::cli

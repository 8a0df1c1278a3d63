// src/services/tier/tier_ownership.cc: the driver of tiering::OwnerSearch.
#include "services/tier/tier_ownership.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>

#include "millrace/env/clock.h"
#include "millrace/tiering/audit.h"
#include "millrace/tiering/backups.h"
#include "millrace/tiering/status.h"

namespace millrace::services {
namespace {

constexpr Duration kOwnershipPauseMin = milliseconds(200);
constexpr Duration kOwnershipPauseMax = seconds(30);

}  // namespace

TierOwnership::TierOwnership(TierContext& context)
    : context_(context),
      pause_(kOwnershipPauseMin,
             std::clamp(tier_task_interval(context), kOwnershipPauseMin, kOwnershipPauseMax)) {}

void TierOwnership::stop() {
    alive_.end();
    timer_.cancel();
}

void TierOwnership::list(std::string page) {
    env::ObjectRequest request =
        env::ObjectRequest::list(tiering::metadata_backup_prefix(context_.shard().cluster_id()));
    request.page = std::move(page);
    context_.store().submit(std::move(request), [this, alive = alive_.watch()](
                                                    env::ObjectResponse response, const Buffer&) {
        if (!alive) return;
        if (!response.ok()) return try_again(response.problem, response.fix);
        for (env::ObjectEntry& entry : response.entries) {
            if (tiering::parse_backup_key(entry.key)) listed_.push_back(std::move(entry.key));
            if (listed_.size() > tiering::OwnerSearch::kBackupsMax) listed_.erase(listed_.begin());
        }
        if (!response.next_page.empty()) return list(std::move(response.next_page));
        search_ = tiering::OwnerSearch(std::exchange(listed_, {}));
        read_next();
    });
}

void TierOwnership::read_next() {
    if (search_.next() == nullptr) return conclude();
    context_.store().submit(
        env::ObjectRequest::get(*search_.next()),
        [this, alive = alive_.watch()](const env::ObjectResponse& response, Buffer data) {
            if (alive) on_read(response, std::move(data));
        });
}

void TierOwnership::on_read(const env::ObjectResponse& response, Buffer data) {
    using Found = tiering::OwnerSearch::Found;
    const bool gone = response.outcome == env::ObjectOutcome::NotFound;
    if (gone || response.outcome == env::ObjectOutcome::Invalid ||
        tiering::is_unreadable(response)) {
        search_.on_read(gone ? Found::Gone : Found::Unreadable);
        return read_next();
    }
    if (!response.ok()) return try_again(response.problem, response.fix);
    const auto found = std::make_shared<Found>(Found::Unreadable);
    context_.objects().compute(
        true,
        [found, data = std::move(data), image = context_.shard().image_pointer()] {
            const Result<metadata::ImagePtr> backup = tiering::decode_metadata_backup(data.text());
            if (!backup.ok()) return;
            *found = tiering::is_same_cluster(**backup, *image) ? Found::Own : Found::Foreign;
        },
        [this, alive = alive_.watch(), found] {
            if (!alive) return;
            search_.on_read(*found);
            read_next();
        });
}

void TierOwnership::conclude() {
    const bool was_foreign = std::exchange(foreign_, search_.is_foreign());
    own_ = !foreign_;
    if (own_) return listener_();
    try_again(fmt::format("{} has the backups of another cluster with the id {}, so nothing is "
                          "uploaded or deleted there",
                          context_.store().location(""), context_.shard().cluster_id()),
              tiering::kForeignStoreFix);
    if (!was_foreign) log_error(kLeadingLog, "{}. {}", obstacle_.problem, obstacle_.fix);
}

void TierOwnership::try_again(std::string problem, std::string fix) {
    obstacle_ = {tiering::StepResult::Failed, std::move(problem), std::move(fix)};
    listed_.clear();
    pause_.fail(context_.shard().env().clock.now());
    timer_.arm_if_earlier(context_.shard().env().timers, pause_.until(), [this] { list({}); });
}

}  // namespace millrace::services

// src/services/tier/tier_ownership.h: finds out at the start whether the store is another
// cluster's.
//
// No segment and no backup is written before that is ruled out.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/env/timer.h"
#include "millrace/tiering/ownership.h"
#include "services/tier/tier_leading.h"

namespace millrace::services {

class TierOwnership final : public TierPart {
  public:
    explicit TierOwnership(TierContext& context);

    /// Once true, it stays so.
    bool is_own() const { return own_; }
    bool is_foreign() const { return foreign_; }
    /// Why it is not is_own(). NotYet during the first attempt.
    const tiering::StepOutcome& obstacle() const { return obstacle_; }
    bool protects(const std::string& key) const { return search_.protects(key); }
    /// `listener` is called when it becomes is_own().
    void when_own(std::function<void()> listener) { listener_ = std::move(listener); }

    void start() override { list({}); }
    void stop() override;

  private:
    void list(std::string page);
    void read_next();
    void on_read(const env::ObjectResponse& response, Buffer data);
    void conclude();
    void try_again(std::string problem, std::string fix);

    TierContext& context_;
    std::vector<std::string> listed_;
    tiering::OwnerSearch search_;
    bool own_ = false;
    bool foreign_ = false;
    tiering::StepOutcome obstacle_{tiering::StepResult::NotYet};
    std::function<void()> listener_;
    tiering::RetryPause pause_;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::services

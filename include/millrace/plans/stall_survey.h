// include/millrace/plans/stall_survey.h: finds the reassignments that make no progress, whoever
// began them.
//
// Pure. It judges as the executor does, but watches for a shorter time and changes nothing. The
// driver builds a view for scope(), calls step(), sends Output::calls, passes them to answered()
// and waits until Output::wake.
#pragma once

#include <memory>
#include <string_view>

#include "millrace/plans/cluster_view.h"
#include "millrace/plans/requests.h"

namespace millrace::plans {

class StallSurvey {
  public:
    /// The survey ends earlier when each reassignment has advanced, ended or met an obstacle.
    static constexpr Duration kWatchTime = seconds(5);

    explicit StallSurvey(const std::map<TopicPartition, OngoingReassignment>& ongoing);
    ~StallSurvey();
    StallSurvey(const StallSurvey&) = delete;
    StallSurvey& operator=(const StallSurvey&) = delete;

    ViewScope scope() const;
    Output step(Instant now, const ClusterView& view);
    void answered(Instant now, const Calls& calls);

    bool ended() const;
    const Reasons& stalled() const;

  private:
    struct State;
    std::unique_ptr<State> state_;
};

/// Whether this reason of StoredPlan::stalled says only that the plan's own throttle is slow.
bool is_pace_of_plan(std::string_view reason);

}  // namespace millrace::plans

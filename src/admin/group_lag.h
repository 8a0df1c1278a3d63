// src/admin/group_lag.h: how far groups are behind, in records and in time, from one survey after another.
//
// Pure; owner: the sampler.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "admin/end_history.h"
#include "admin/history.h"
#include "millrace/services/group_survey.h"

namespace millrace::admin {

struct PartitionLag {
    TopicPartition partition;
    int64_t committed = 0;  // of a share group: where it would be if it finished records in order
    int64_t lag = 0;  // records
};
struct GroupLag {
    services::SurveyedGroup group;
    std::vector<PartitionLag> partitions;  // those whose end is known, in order
    int64_t lag = 0;
    int64_t behind_ms = 0;  // of the partition that is furthest behind
    bool knows_time = true;  // not at the first look at records that were there before
};

class GroupLags {
  public:
    void on_survey(int64_t now_ms, services::SurveyedGroups found);
    /// Times for which the next survey should look records up.
    std::map<TopicPartition, int64_t> questions(int64_t now_ms) const;
    const std::vector<GroupLag>& groups() const { return groups_; }
    std::map<std::string, GroupSample> samples() const;
    size_t left_out() const { return left_out_; }
    const services::GroupCounts& coordinated() const { return coordinated_; }

  private:
    std::vector<GroupLag> groups_;
    std::map<TopicPartition, EndHistory> ends_;  // of partitions that groups read
    size_t left_out_ = 0;
    services::GroupCounts coordinated_;
};

}  // namespace millrace::admin

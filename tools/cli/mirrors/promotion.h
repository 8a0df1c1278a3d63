// tools/cli/mirrors/promotion.h: the proof that `mirror promote` waits for.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/mirrors/mirror_client.h"
#include "millrace/mirroring/obstacles.h"

namespace millrace::cli {

bool is_ending(const Json& topic);
std::string partition_name(const Json& topic, const Json& index);

class Promotion {
  public:
    /// Without `topics`: all.
    Promotion(MirrorClient& client, std::string mirror, std::vector<std::string> topics,
              std::vector<std::string> accepted)
        : client_(client),
          mirror_(std::move(mirror)),
          topics_(std::move(topics)),
          accepted_(std::move(accepted)) {}

    /// It gets the state of a verification that is running.
    void show_progress(std::function<void(const Json&)> show) { show_ = std::move(show); }
    /// One attempt. It returns the first obstacle that is not accepted.
    std::optional<Failure> attempt();
    /// After the stop: empty if the source is known to have no further records of these topics.
    /// Accepted ones are added to given_up().
    std::string late_records(const std::vector<std::string>& names);

    const Json& status() const { return status_; }
    /// Null unless a verification has run.
    const Json& report() const { return report_; }
    /// Objects with "obstacle" and "text".
    const Json& given_up() const { return given_up_; }
    /// Pairs of a group and a topic, whose offsets here are not the source's.
    const Json& differing() const { return differing_; }
    /// Of offsets that the source has used and the copy lacks.
    int64_t largest_lag() const { return largest_lag_; }

  private:
    bool accepts(const std::string& obstacle) const;
    /// Nothing if it is accepted.
    std::optional<Failure> named(mirroring::Obstacle obstacle, Failure failure);
    std::optional<Failure> topic_obstacle(const Json& topic);
    std::optional<Failure> look();
    std::optional<Failure> synchronize(bool with_groups);
    std::optional<Failure> verify();
    void give_up_late(const Json& report);

    MirrorClient& client_;
    std::string mirror_;
    std::vector<std::string> topics_;
    std::vector<std::string> accepted_;
    std::function<void(const Json&)> show_;
    Json status_;
    Json ends_;
    Json report_;
    Json given_up_ = Json::array();
    Json differing_ = Json::array();
    int64_t largest_lag_ = 0;
    bool has_topics_ = true;  // that are not stopping yet
    bool has_seen_writes_ = false;
    TimePoint still_since_;
};

}  // namespace millrace::cli

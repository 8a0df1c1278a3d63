// src/coordinator/group_rules.h: rules that consumer, share and streams groups have in common.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "coordinator/group_state.h"
#include "millrace/coordinator/group_coordinator.h"

namespace millrace::coordinator {

struct Refusal {
    ErrorCode error = ErrorCode::None;
    std::string message{};  // empty: the standard message of the error

    bool refused() const { return error != ErrorCode::None; }
    template <class Response>
    void put_into(Response& response) const {
        response.error_code = static_cast<int16_t>(error);
        response.error_message = message.empty() ? std::string(error_code_message(error)) : message;
    }
    template <class Response>
    Response as() const {
        Response response;
        put_into(response);
        return response;
    }
};

Refusal invalid_request(std::string message);
/// GROUP_ID_NOT_FOUND, for a group that is missing or not of the wanted type.
Refusal group_not_found(const GroupState& state, const std::string& id, GroupType wanted);
Refusal unknown_member(const std::string& group, const std::string& member);
Refusal group_full(int32_t max_size);
bool is_blank(const std::string& text);

inline int32_t next_epoch(int32_t epoch) { return epoch == INT32_MAX ? epoch : epoch + 1; }

/// Whether the assignment interval has passed. A target from the future was made before the wall
/// clock went back, or by a coordinator whose clock is ahead. Kafka waits until its time comes.
bool is_target_due(const Tick& tick, int64_t made_ms, int32_t interval_ms);

/// A group's dynamic configs, over the cluster-wide broker configs with the prefix "group.".
/// Must not outlive the image.
class GroupConfigs {
  public:
    GroupConfigs(const metadata::Image& image, const std::string& group);

    /// Null if the key is not set.
    const std::string* text(std::string_view key) const;
    /// Nothing unless the key is set to a number that is not negative.
    std::optional<int64_t> number(std::string_view key) const;
    int32_t bounded(std::string_view key, const BoundedSetting& broker) const;

  private:
    const metadata::ConfigMap& own_;
    const metadata::ConfigMap& cluster_;
};

}  // namespace millrace::coordinator

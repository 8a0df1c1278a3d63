// src/coordinator/group_rules.cc: common refusals, and the lookup of group configs.
#include "coordinator/group_rules.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace millrace::coordinator {

Refusal invalid_request(std::string message) {
    return {ErrorCode::InvalidRequest, std::move(message)};
}

// Ids are cut in messages, because an id alone may be as long as a protocol string can be.
Refusal group_not_found(const GroupState& state, const std::string& id, GroupType wanted) {
    if (state.find(id) == nullptr) {
        return {ErrorCode::GroupIdNotFound, fmt::format("Group {:.1000} not found.", id)};
    }
    return {ErrorCode::GroupIdNotFound,
            fmt::format("Group {:.1000} is not a {} group.", id, group_type_name(wanted))};
}

Refusal unknown_member(const std::string& group, const std::string& member) {
    return {ErrorCode::UnknownMemberId,
            fmt::format("Member {:.1000} is not a member of group {:.1000}.", member, group)};
}

Refusal group_full(int32_t max_size) {
    return {ErrorCode::GroupMaxSizeReached,
            fmt::format("The group already has its maximum of {} members.", max_size)};
}

bool is_blank(const std::string& text) {
    return text.find_first_not_of(" \t") == std::string::npos;
}

bool is_target_due(const Tick& tick, int64_t made_ms, int32_t interval_ms) {
    const int64_t now_ms = tick.wall.value;
    return made_ms == 0 || now_ms < made_ms || now_ms >= made_ms + interval_ms;
}

GroupConfigs::GroupConfigs(const metadata::Image& image, const std::string& group)
    : own_(image.configs.of({metadata::ConfigResource::Group, group})),
      cluster_(image.configs.broker("")) {}

const std::string* GroupConfigs::text(std::string_view key) const {
    if (const auto found = own_.find(key); found != own_.end()) return &found->second;
    if (cluster_.empty()) return nullptr;
    const auto found = cluster_.find(std::string("group.").append(key));
    return found == cluster_.end() ? nullptr : &found->second;
}

std::optional<int64_t> GroupConfigs::number(std::string_view key) const {
    // The text was checked when it was set, but another release may have been less strict.
    const std::string* digits = text(key);
    if (digits == nullptr) return std::nullopt;
    int64_t value = 0;
    const char* end = digits->data() + digits->size();
    const auto parsed = std::from_chars(digits->data(), end, value);
    if (parsed.ec != std::errc() || parsed.ptr != end || value < 0) return std::nullopt;
    return value;
}

int32_t GroupConfigs::bounded(std::string_view key, const BoundedSetting& broker) const {
    return static_cast<int32_t>(std::clamp<int64_t>(number(key).value_or(broker.value), broker.min,
                                                    std::max(broker.min, broker.max)));
}

}  // namespace millrace::coordinator

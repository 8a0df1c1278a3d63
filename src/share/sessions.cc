// src/share/sessions.cc: epochs and partitions of share sessions.
#include "millrace/share/sessions.h"

#include <algorithm>
#include <set>

#include "millrace/base/assert.h"

namespace millrace::share {

namespace {

using PartitionList = std::shared_ptr<const std::vector<PartitionId>>;

PartitionList changed_list(const PartitionList& before, const SessionRequest& request) {
    const auto is_known = [&](const PartitionId& id) {
        return std::ranges::binary_search(*before, id);
    };
    if (before && request.forgotten.empty() && std::ranges::all_of(request.added, is_known)) {
        return before;
    }
    std::set<PartitionId> all(request.added.begin(), request.added.end());
    if (before) {
        all.insert(before->begin(), before->end());
        for (const PartitionId& id : request.forgotten)
            all.erase(id);
    }
    return std::make_shared<const std::vector<PartitionId>>(all.begin(), all.end());
}

}  // namespace

SessionView Sessions::on_request(SessionRequest request) {
    std::pair key(std::move(request.group), std::move(request.member));
    auto found = sessions_.find(key);
    const bool opens = request.epoch == kOpeningEpoch;
    if (found == sessions_.end()) {
        if (!opens) return {ErrorCode::ShareSessionNotFound};
        if (sessions_.size() >= sessions_max_ || !request.has_place)
            return {ErrorCode::ShareSessionLimitReached};
    } else if (request.epoch == kClosingEpoch) {
        return sessions_.extract(found).mapped().view;
    } else if (!opens && request.epoch != found->second.next_epoch) {
        return {ErrorCode::InvalidShareSessionEpoch};
    }
    PartitionList list = changed_list(opens ? nullptr : found->second.view.partitions, request);
    if (list->size() > kSessionPartitionsMax) return {ErrorCode::InvalidRequest};
    if (found == sessions_.end()) {
        last_holder_ += holder_step_;
        found = sessions_.emplace(std::move(key), Entry{{ErrorCode::None, last_holder_}}).first;
    }
    Entry& entry = found->second;
    entry.view.partitions = std::move(list);
    entry.next_epoch = request.epoch == INT32_MAX ? 1 : request.epoch + 1;
    if (opens) entry.connection = request.connection;
    check_invariants();
    return entry.view;
}

void Sessions::check_invariants() const {
    MILLRACE_ASSERT(sessions_.size() <= sessions_max_, "the number of sessions is limited");
    if (!is_verifying()) return;
    std::set<Holder> holders;
    for (const auto& [key, entry] : sessions_) {
        const Holder holder = entry.view.holder;
        MILLRACE_ASSERT(holder != 0 && holder <= last_holder_, "a holder comes from the counter");
        holders.insert(holder);
        MILLRACE_ASSERT(std::ranges::is_sorted(*entry.view.partitions), "partitions ascend");
    }
    MILLRACE_ASSERT(holders.size() == sessions_.size(), "no two sessions have the same holder");
}

std::vector<Holder> Sessions::on_connection_end(uint64_t connection) {
    std::vector<Holder> ended;
    std::erase_if(sessions_, [&](const auto& session) {
        if (session.second.connection != connection) return false;
        ended.push_back(session.second.view.holder);
        return true;
    });
    check_invariants();
    return ended;
}

std::vector<Holder> Sessions::on_disabled() {
    std::vector<Holder> ended;
    for (const auto& [key, entry] : std::exchange(sessions_, {})) {
        ended.push_back(entry.view.holder);
    }
    return ended;
}

}  // namespace millrace::share

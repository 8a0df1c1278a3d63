// src/services/mirror/source_groups.cc: ListGroups and OffsetFetch, and the checks of their lists.
#include "services/mirror/source_groups.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "millrace/base/internal_topics.h"
#include "millrace/wire/gen/find_coordinator_request.h"
#include "millrace/wire/gen/find_coordinator_response.h"
#include "millrace/wire/gen/list_groups_request.h"
#include "millrace/wire/gen/list_groups_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/offset_fetch_request.h"
#include "millrace/wire/gen/offset_fetch_response.h"
#include "services/mirror/source_reads.h"

namespace millrace::services {
namespace {

using broker::SourceClient;

constexpr size_t kSourceGroupsInFlight = 32;
constexpr int16_t kStableOffsetsFrom = 7;
/// Earlier versions of Metadata may have a stale leader epoch (KAFKA-9212).
constexpr int16_t kCoordinatorEpochsFrom = 9;
constexpr int16_t kListOffsetsEpochsFrom = 4;
/// Whoever may describe this group has a wildcard.
constexpr const char* kUnusedGroup = "millrace-mirror-probe-3f9c1e";

/// Its steps run in the order of their definitions. Each waits for all its requests.
class GroupsRead : public std::enable_shared_from_this<GroupsRead> {
  public:
    GroupsRead(SourceClient& client, GroupsWanted wanted,
               MoveFunction<void(Result<SourceGroups>)> done)
        : client_(client), wanted_(std::move(wanted)), done_(std::move(done)) {}

    /// Kafka creates __consumer_offsets for a Metadata request that names it, but not for this one.
    void find_offsets_topic() {
        client_.metadata(
            std::vector<std::string>(), [self = shared_from_this()](const auto& found) {
                if (!found.ok()) return self->done_(found.status());
                wire::ListOffsetsRequest request;
                request.replica_id = -1;
                request.topics.emplace_back().name = internal_topics::kOffsets;
                request.topics[0].partitions.emplace_back().timestamp = OffsetQuestion::kStart;
                self->ask<wire::ListOffsetsResponse>(
                    self->client_.any_broker(), {1, 7}, std::move(request),
                    [&read = *self](const Result<wire::ListOffsetsResponse>& response) {
                        if (response.ok() && !response->topics.empty() &&
                            !response->topics[0].partitions.empty())
                            read.offsets_error_ = response->topics[0].partitions[0].error_code;
                    });
                self->then(&GroupsRead::find_coordinators);
            });
    }

  private:
    using Step = void (GroupsRead::*)();
    struct Group {
        std::string id;
        std::optional<int32_t> broker;  // nothing: no broker has listed it
    };

    template <class Response, class Request, class Take>
    void ask(const SourceClient::Address& to, control::VersionSpan versions, Request request,
             Take take) {
        ++open_;
        client_.call<Response>(
            to, {versions}, as_it_is(std::move(request)),
            [self = shared_from_this(), taken = std::move(take)](const Result<Response>& response) {
                taken(response);
                if (--self->open_ == 0) (*self.*std::exchange(self->next_, nullptr))();
            });
    }
    void then(Step next) {
        if (open_ == 0) return (this->*next)();
        next_ = next;
    }
    void doubt(std::string text, std::string fix) {
        groups_.doubt = std::move(text);
        groups_.fix = std::move(fix);
    }

    void find_coordinators() {
        const bool is_denied = offsets_error_ == wire_error(ErrorCode::TopicAuthorizationFailed);
        if (is_denied) {
            doubt("the source does not show whether all its group coordinators run",
                  "Allow the mirror's principal Describe on the topic __consumer_offsets.");
        }
        // A broker without a replica of that partition may call it unknown, so a proof lists all.
        std::optional<std::vector<std::string>> names = std::vector<std::string>();
        if (offsets_error_ == 0 || offsets_error_ == wire_error(ErrorCode::NotLeaderOrFollower)) {
            names->emplace_back(internal_topics::kOffsets);
        } else if (wanted_.is_for_proof && !is_denied) {
            names.reset();
        }
        client_.survey(names, kSourceWitnesses,
                       [self = shared_from_this()](Result<mirroring::SourceView> view) {
                           if (!view.ok()) return self->done_(view.status());
                           self->view_ = *std::move(view);
                           std::erase_if(self->view_.topics, [](const auto& topic) {
                               return topic.first != internal_topics::kOffsets;
                           });
                           self->find_open_transactions();
                       });
    }

    /// OffsetFetch for all topics omits a partition whose only offset is in an open transaction.
    void find_open_transactions() {
        if (!wanted_.is_for_proof) return list_groups();
        const auto self = shared_from_this();
        const auto compare = [self](const SourceEnds& ends) {
            read_source_offsets(self->client_, self->view_.topics,
                                OffsetQuestion::of_all(OffsetQuestion::kEnd, true),
                                [self, ends](const SourceEnds& stable) {
                                    self->note_open_transactions(ends, stable);
                                    self->confirm_coordinators();
                                    self->then(&GroupsRead::list_groups);
                                });
        };
        read_source_offsets(client_, view_.topics, OffsetQuestion::of_all(OffsetQuestion::kEnd),
                            compare);
    }

    void note_open_transactions(const SourceEnds& ends, const SourceEnds& stable) {
        for (const auto& [topic, described] : view_.topics) {
            for (int32_t i = 0; i < std::ssize(described.partitions); ++i) {
                const TopicPartition name{topic, PartitionIndex(i)};
                const bool is_known = ends.contains(name) && stable.contains(name);
                if (is_known && stable.at(name) >= ends.at(name)) continue;
                in_transactions_.insert(described.partitions[static_cast<size_t>(i)].leader);
                if (is_known && client_.serves(wire::ApiKey::OffsetFetch, kStableOffsetsFrom))
                    continue;
                groups_.problem =
                    (is_known ? "group offsets are in an open transaction in the source's "
                              : "the source does not report the end of ") +
                    name.to_string();
            }
        }
    }

    /// A broker omits the groups of a partition that it does not lead at that moment, without an
    /// error. So each coordinator must lead in the same epoch before and after the listing.
    void confirm_coordinators() {
        if (!wanted_.is_for_proof || view_.topics.empty()) return;
        const bool has_epochs = client_.serves(wire::ApiKey::Metadata, kCoordinatorEpochsFrom) &&
                                client_.serves(wire::ApiKey::ListOffsets, kListOffsetsEpochsFrom);
        const auto& partitions = view_.topics.begin()->second.partitions;
        std::map<int32_t, wire::ListOffsetsRequest> requests;
        for (size_t i = 0; i < partitions.size(); ++i) {
            if (!view_.brokers.contains(partitions[i].leader)) continue;
            auto& topics = requests[partitions[i].leader].topics;
            if (topics.empty()) topics.emplace_back().name = internal_topics::kOffsets;
            auto& asked = topics[0].partitions.emplace_back();
            asked.partition_index = static_cast<int32_t>(i);
            asked.timestamp = OffsetQuestion::kStart;
            if (has_epochs) asked.current_leader_epoch = partitions[i].epoch;
        }
        for (auto& [broker, request] : requests) {
            request.replica_id = -1;
            ask<wire::ListOffsetsResponse>(
                view_.brokers.at(broker), {1, 7}, std::move(request),
                [this](const Result<wire::ListOffsetsResponse>& response) {
                    const auto leads = [](const auto& one) { return one.error_code == 0; };
                    const bool leads_all =
                        response.ok() && response->topics.size() == 1 &&
                        std::ranges::all_of(response->topics[0].partitions, leads);
                    if (!leads_all && groups_.problem.empty())
                        groups_.problem = "a group coordinator of the source is away";
                });
        }
    }

    void list_groups() {
        for (const auto& [topic, described] : view_.topics) {
            bool has_leaders = !described.partitions.empty();
            for (const mirroring::SourcePartition& partition : described.partitions)
                has_leaders = has_leaders && view_.brokers.contains(partition.leader);
            if (!has_leaders) groups_.problem = "a group coordinator of the source is away";
        }
        for (const auto& [id, address] : view_.brokers) {
            ask<wire::ListGroupsResponse>(
                address, {0, 4}, wire::ListGroupsRequest(),
                [this, broker = id](const auto& response) { take_listing(broker, response); });
        }
        if (wanted_.is_for_proof) {
            wire::OffsetFetchRequest probe;
            probe.group_id = kUnusedGroup;
            probe.topics.reset();
            ask<wire::OffsetFetchResponse>(
                client_.any_broker(), {2, kStableOffsetsFrom}, std::move(probe),
                [this](const Result<wire::OffsetFetchResponse>& response) {
                    may_hide_groups_ =
                        !response.ok() ||
                        response->error_code == wire_error(ErrorCode::GroupAuthorizationFailed);
                });
        }
        then(&GroupsRead::confirm_listing);
    }

    void take_listing(int32_t broker, const Result<wire::ListGroupsResponse>& response) {
        if (response.status().errc() == Errc::Unsupported)
            return doubt("the source does not list its groups", "Move their offsets yourself.");
        if (!response.ok() || response->error_code != 0) {
            groups_.problem =
                fmt::format("cannot list the groups of the source's broker {}: {}", broker,
                            response.ok() ? source_error_name(response->error_code)
                                          : response.status().message());
            return;
        }
        size_t count = 0;
        for (const auto& group : response->groups) {
            has_any_group_ = true;
            if (group.protocol_type == "share" || !wanted_.settings.copies_group(group.group_id))
                continue;
            if (++count > kSourceGroupsMax) {
                groups_.problem = fmt::format("the source's broker {} has more than {} groups",
                                              broker, kSourceGroupsMax);
                return;
            }
            wanted_.known.erase(group.group_id);
            left_.push_back({group.group_id, broker});
        }
    }

    void confirm_listing() {
        confirm_coordinators();
        then(&GroupsRead::check_listing);
    }

    void check_listing() {
        const mirroring::HostedService* service =
            mirroring::hosted_service(client_.any_broker().host);
        if (service != nullptr && !service->lists_all_groups) {
            doubt(fmt::format("{} lists only groups that have members", service->name),
                  "Check that the mirror has seen each group running: millrace group list");
        } else if (wanted_.is_for_proof && view_.topics.empty() && has_any_group_ &&
                   groups_.doubt.empty()) {
            doubt("the source does not show whether all its group coordinators run",
                  "Check that this cluster has each group: millrace group list");
        }
        for (const std::string& group : wanted_.known) {
            if (wanted_.settings.copies_group(group)) left_.push_back({group, std::nullopt});
        }
        if (!may_hide_groups_) return read_offsets();
        // Describe on the cluster lists all groups, and DescribeAcls needs the same.
        read_source_acls(client_, {}, [self = shared_from_this()](const auto& acls) {
            if (!acls.ok()) {
                self->doubt(
                    "the source's ACLs may hide groups from the mirror",
                    "Allow the mirror's principal Describe on the cluster, or on all groups.");
            }
            self->read_offsets();
        });
    }

    /// A former coordinator that lags behind still lists the group, and has old offsets.
    void drop_disputed_groups() {
        std::set<std::string> disputed;
        for (size_t i = 1; i < left_.size(); ++i) {
            if (left_[i].id == left_[i - 1].id) disputed.insert(left_[i].id);
        }
        if (disputed.empty()) return;
        groups_.problem = "two brokers of the source coordinate the group " + *disputed.begin();
        std::erase_if(left_, [&](const Group& one) { return disputed.contains(one.id); });
    }

    void read_offsets() {
        // Neighbours are on one broker, which serves one request after the other.
        std::ranges::sort(left_, {}, &Group::id);
        drop_disputed_groups();
        const size_t lanes = kSourceGroupsInFlight * std::max<size_t>(view_.brokers.size(), 1);
        for (size_t i = 0; i < lanes && !left_.empty(); ++i)
            read_next_group();
        then(&GroupsRead::finish);
    }

    void read_next_group() {
        if (left_.empty()) return;
        const Group group = std::move(left_.back());
        left_.pop_back();
        if (group.broker) return fetch(group.id, *group.broker);
        wire::FindCoordinatorRequest request;
        request.key = group.id;
        ask<wire::FindCoordinatorResponse>(
            client_.any_broker(), {0, 3}, std::move(request),
            [this, id = group.id](const Result<wire::FindCoordinatorResponse>& response) {
                if (response.ok() && response->error_code == 0 &&
                    view_.brokers.contains(response->node_id))
                    return fetch(id, response->node_id);
                refuse(id, response.ok() ? response->error_code : int16_t{0}, "no coordinator");
                if (response.ok()) read_next_group();
            });
    }

    void fetch(const std::string& group, int32_t broker) {
        wire::OffsetFetchRequest request;
        request.group_id = group;
        request.topics.reset();
        if (in_transactions_.contains(broker)) {
            request.require_stable = client_.serves(wire::ApiKey::OffsetFetch, kStableOffsetsFrom);
            auto& named = request.topics.emplace();
            for (const auto& [topic, partitions] : wanted_.topics) {
                named.emplace_back().name = topic;
                for (int32_t i = 0; i < partitions; ++i)
                    named.back().partition_indexes.push_back(i);
            }
        }
        ask<wire::OffsetFetchResponse>(
            view_.brokers.at(broker), {2, kStableOffsetsFrom}, std::move(request),
            [this, group, broker](const Result<wire::OffsetFetchResponse>& response) {
                if (!response.ok()) {
                    refuse(group, 0, response.status().message());
                    // Each of its other groups would wait for the same timeout.
                    std::erase_if(left_,
                                  [broker](const Group& one) { return one.broker == broker; });
                } else if (response->error_code == 0) {
                    take_offsets(group, *response);
                } else if (response->error_code != wire_error(ErrorCode::GroupIdNotFound)) {
                    refuse(group, response->error_code, {});
                }
                read_next_group();
            });
    }

    void refuse(const std::string& group, int16_t error, const std::string& otherwise) {
        const std::string text = fmt::format("cannot read the offsets of the group {}: {}", group,
                                             error != 0 ? source_error_name(error) : otherwise);
        if (error != wire_error(ErrorCode::GroupAuthorizationFailed)) {
            if (groups_.problem.empty()) groups_.problem = text;
            return;
        }
        doubt(text, "Allow the mirror's principal Describe on it, or add it to groups.exclude.");
    }

    void take_offsets(const std::string& group, const wire::OffsetFetchResponse& response) {
        for (const auto& topic : response.topics) {
            for (const auto& partition : topic.partitions) {
                if (partition.error_code != 0 && wanted_.topics.contains(topic.name)) {
                    groups_.unsettled[topic.name] =
                        partition.error_code == wire_error(ErrorCode::UnstableOffsetCommit)
                            ? fmt::format("the group {} has offsets for {} in an open transaction",
                                          group, topic.name)
                            : fmt::format("cannot read the offsets of the group {} for {}: {}",
                                          group, topic.name,
                                          source_error_name(partition.error_code));
                }
                if (partition.error_code != 0 || partition.committed_offset < 0) continue;
                if (++offset_count_ > kSourceOffsetsMax) {
                    groups_.problem =
                        fmt::format("the source has more than {} group offsets", kSourceOffsetsMax);
                    return;
                }
                groups_.offsets[group].push_back({topic.name, Uuid(), partition.partition_index,
                                                  partition.committed_offset,
                                                  partition.metadata.value_or("")});
            }
        }
    }

    void finish() { done_(std::move(groups_)); }

    SourceClient& client_;
    GroupsWanted wanted_;
    MoveFunction<void(Result<SourceGroups>)> done_;
    size_t open_ = 0;  // requests of the present step
    Step next_ = nullptr;
    int16_t offsets_error_ = -1;         // of a look at __consumer_offsets
    mirroring::SourceView view_;         // with no other topic
    std::set<int32_t> in_transactions_;  // brokers that may have offsets in open transactions
    bool may_hide_groups_ = false;
    bool has_any_group_ = false;
    std::vector<Group> left_;
    size_t offset_count_ = 0;
    SourceGroups groups_;
};

}  // namespace

void read_source_groups(SourceClient& client, GroupsWanted wanted,
                        MoveFunction<void(Result<SourceGroups>)> done) {
    std::make_shared<GroupsRead>(client, std::move(wanted), std::move(done))->find_offsets_topic();
}

}  // namespace millrace::services

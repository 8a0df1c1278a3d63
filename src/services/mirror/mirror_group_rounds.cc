// src/services/mirror/mirror_group_rounds.cc: MirrorRunner's copy of the source's group offsets.
//
// An exactly-once job commits its input's offsets with its output. If the offsets arrived here
// before that output, a failover would abort the output, and the input would never be processed.
// So offsets wait until the transactional topics have what the source had when they were read.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/broker/mirror_reads.h"
#include "millrace/env/clock.h"
#include "millrace/record/batch_iterator.h"
#include "services/mirror/mirror_runner.h"
#include "services/mirror/mirror_survey.h"

namespace millrace::services {
namespace {

constexpr Duration kHeldOffsetsPause = milliseconds(100);
/// After this time a round ends, and says what its offsets wait for.
constexpr Duration kHeldRoundTime = seconds(4);
/// A transaction that a caught-up copy still has open after this time was not committed before.
constexpr Duration kMarkerTime = seconds(2);
/// Most partitions catch up within this time, and need no read of their last batch.
constexpr Duration kTailDelay = milliseconds(250);
constexpr size_t kTailsAtOnce = 16;

mirroring::HostPort leader_address(const mirroring::SourceView& view, const TopicPartition& name) {
    const auto topic = view.topics.find(name.topic);
    const auto place = static_cast<size_t>(name.partition.value);
    if (topic == view.topics.end() || place >= topic->second.partitions.size()) return {};
    const auto leader = view.brokers.find(topic->second.partitions[place].leader);
    return leader == view.brokers.end() ? mirroring::HostPort() : leader->second;
}

bool is_worth_repeating(const Result<broker::SourceRead>& read) {
    return !read.ok() || read->error == ErrorCode::NotLeaderOrFollower ||
           (read->piece.batches.empty() && read->throttle > Duration());
}

bool begins_with_transaction(const Buffer& batches) {
    record::BatchIterator walk(batches.view());
    return walk.next() && !walk.is_legacy() && walk.header().is_transactional();
}

}  // namespace

std::map<std::string, const metadata::TopicImage*> MirrorRunner::topics_with_groups() const {
    std::map<std::string, const metadata::TopicImage*> topics;
    for (const auto& [topic, mirror] :
         metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
        if (mirror.state == metadata::MirrorState::Mirroring ||
            (mirror.state == metadata::MirrorState::Paused && !group_copies_.served.empty())) {
            topics[topic->name] = topic;
        }
    }
    return topics;
}

void MirrorRunner::run_group_copy() {
    const bool is_requested = !group_copies_.served.empty();
    released_ = is_requested ? std::exchange(to_release_, {}) : std::set<std::string>();
    if (held_ && !held_->is_outdated && !is_requested)
        return await_transactions(context_.shard.env().clock.now() + kHeldRoundTime);
    held_.reset();
    GroupsWanted wanted{settings_, {}, source_groups_, is_requested};
    for (const auto& [name, topic] : topics_with_groups())
        wanted.topics[name] = static_cast<int32_t>(topic->partitions.size());
    read_source_groups(client_, std::move(wanted), [this](Result<SourceGroups> groups) {
        if (!groups.ok()) return end(group_copies_, {groups.status()});
        if (groups->offsets.empty()) return deliver_groups(*std::move(groups), {});
        survey_mirror_topics(context_, topic_ids(),
                             [this, alive = alive_.watch(), read = *std::move(groups)](
                                 const mirroring::Reports& reports) mutable {
                                 if (alive) hold_groups(std::move(read), reports);
                             });
    });
}

void MirrorRunner::hold_groups(SourceGroups groups, const mirroring::Reports& reports) {
    for (const auto& [key, report] : reports) {
        if (report.is_transactional) transactional_.insert(key.first);
    }
    std::vector<std::string> names;
    std::set<Uuid> left;
    for (const auto& [topic, mirror] :
         metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
        if (mirror.is_writable()) continue;
        names.push_back(topic->name);
        if (transactional_.contains(topic->id)) left.insert(topic->id);
    }
    transactional_ = std::move(left);
    if (names.empty()) return deliver_groups(std::move(groups), reports);
    held_ = HeldOffsets{std::move(groups)};
    client_.survey(names, kSourceWitnesses, [this](Result<mirroring::SourceView> view) {
        if (!view.ok() || !held_) {
            held_.reset();
            return end(group_copies_, {view.status()});
        }
        held_->view = *std::move(view);
        read_source_offsets(client_, held_->view.topics,
                            OffsetQuestion::of_all(OffsetQuestion::kEnd), [this](SourceEnds ends) {
                                if (!held_) return;
                                std::erase_if(plain_ends_, [&](const auto& one) {
                                    return !ends.contains(one.first);
                                });
                                held_->ends = std::move(ends);
                                held_->since = context_.shard.env().clock.now();
                                await_transactions(held_->since + kHeldRoundTime);
                            });
    });
}

std::vector<TopicPartition> MirrorRunner::unread_tails(const mirroring::Reports& reports) const {
    std::vector<TopicPartition> names;
    if (!held_) return names;
    const metadata::Image& image = context_.shard.image();
    for (const auto& [name, end] : held_->ends) {
        const metadata::TopicImage* topic = image.topics.find(std::string_view(name.topic));
        if (topic == nullptr || transactional_.contains(topic->id) ||
            topic->partition(name.partition) == nullptr)
            continue;
        const mirroring::PartitionReport* report =
            mirroring::report_of(reports, *topic, name.partition);
        const auto plain = plain_ends_.find(name);
        if (end <= (report == nullptr ? 0 : report->high_watermark) ||
            (plain != plain_ends_.end() && plain->second == end))
            continue;
        names.push_back(name);
        if (names.size() == kTailsAtOnce) break;
    }
    return names;
}

void MirrorRunner::read_tails(const std::vector<TopicPartition>& names, Instant limit) {
    if (!held_) return;
    const auto left = std::make_shared<size_t>(names.size());
    for (const TopicPartition& name : names) {
        const int64_t end = held_->ends.at(name);
        const auto take = [this, name, end, left, limit](const Result<broker::SourceRead>& read) {
            const metadata::TopicImage* topic =
                context_.shard.image().topics.find(std::string_view(name.topic));
            if (is_worth_repeating(read)) {
                // The next round reads the offsets and the leaders again.
                held_.reset();
            } else if (topic != nullptr && begins_with_transaction(read->piece.batches)) {
                transactional_.insert(topic->id);
            } else {
                plain_ends_[name] = end;
            }
            if (--*left > 0) return;
            if (held_) return await_transactions(limit);
            this->end(group_copies_, {{}, false, "group offsets wait for a read of the source"});
        };
        broker::read_source(client_, leader_address(held_->view, name), {name, Offset(end - 1), 1},
                            Duration(), take);
    }
}

std::optional<TopicPartition> MirrorRunner::awaited_partition(
    const mirroring::Reports& reports) const {
    if (!held_) return {};
    const bool are_markers_due = context_.shard.env().clock.now() - held_->since >= kMarkerTime;
    for (const auto& [topic, mirror] :
         metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
        if (!transactional_.contains(topic->id) || mirror.is_writable() ||
            mirror.state == metadata::MirrorState::Failed)
            continue;
        for (const auto& [index, state] : topic->partitions) {
            TopicPartition name{topic->name, index};
            const mirroring::PartitionReport* report = mirroring::report_of(reports, *topic, index);
            if (report == nullptr) return name;
            const auto end = held_->ends.find(name);
            const int64_t needed = end == held_->ends.end() ? -1 : end->second;
            if (needed >= 0 && report->last_stable >= needed) continue;
            if (are_markers_due && report->is_fetching &&
                report->high_watermark >= std::max(needed, report->source_end))
                continue;
            return name;
        }
    }
    return {};
}

void MirrorRunner::await_transactions(Instant limit) {
    const auto check = [this, alive = alive_.watch(), limit](const mirroring::Reports& reports) {
        if (!alive || !held_) return;
        const env::Env& env = context_.shard.env();
        std::optional<TopicPartition> awaited = awaited_partition(reports);
        if (const auto tails = unread_tails(reports); !awaited && !tails.empty()) {
            const Instant now = env.clock.now();
            if (now < limit && now - held_->since >= kTailDelay) return read_tails(tails, limit);
            awaited = tails.front();
        }
        if (!awaited) return deliver_held("", reports);
        const std::string delay = fmt::format(
            "group offsets wait until the transactions of {} are copied", awaited->to_string());
        if (!released_.empty() && !released_.contains(awaited->topic))
            return deliver_held(delay, reports);
        if (env.clock.now() >= limit) return end(group_copies_, {{}, false, delay});
        held_timer_.arm(env.timers, env.clock.now() + kHeldOffsetsPause,
                        [this, limit] { await_transactions(limit); });
    };
    survey_mirror_topics(context_, topic_ids(), check);
}

/// With a `delay`, only the offsets of the released topics.
void MirrorRunner::deliver_held(const std::string& delay, const mirroring::Reports& reports) {
    if (!held_) return;
    if (held_->is_outdated) {
        held_.reset();
        return end(group_copies_, {{}, false, "group offsets wait for a read of the source"});
    }
    SourceGroups groups = std::move(held_->groups);
    held_.reset();
    for (auto& [group, offsets] : groups.offsets) {
        std::erase_if(offsets, [&](const mirroring::GroupOffset& one) {
            if (delay.empty() || released_.contains(one.topic)) return false;
            groups.unsettled[one.topic] = delay;
            return true;
        });
    }
    deliver_groups(std::move(groups), reports);
}

void MirrorRunner::deliver_groups(SourceGroups groups, const mirroring::Reports& reports) {
    const auto running = topics_with_groups();
    if (groups.problem.empty()) source_groups_.clear();
    RoundResult result;
    CopiedOffsets copied;
    for (auto& [group, offsets] : std::exchange(groups.offsets, {})) {
        source_groups_.insert(group);
        for (mirroring::GroupOffset& one : offsets) {
            const auto topic = running.find(one.topic);
            if (topic == running.end() ||
                topic->second->partition(PartitionIndex(one.partition)) == nullptr)
                continue;
            one.topic_id = topic->second->id;
            const mirroring::PartitionReport* report =
                mirroring::report_of(reports, *topic->second, PartitionIndex(one.partition));
            if (report == nullptr) {
                groups.problem =
                    fmt::format("no leader of {}-{} has reported", one.topic, one.partition);
                continue;
            }
            // A new leader's high watermark may be too low.
            if (one.offset > report->high_watermark && !report->is_settled)
                groups.unsettled[one.topic] =
                    fmt::format("the group {} is ahead of the copy", group);
            source_offsets_.on_offset(group, report->high_watermark, one);
            copied[group].push_back(std::move(one));
            ++result.offsets;
        }
    }
    if (groups.problem.empty() && groups.unsettled.empty())
        source_offsets_.on_listing_complete(running.size() == topic_ids().size() &&
                                            groups.doubt.empty());
    if (!groups.doubt.empty()) result.warnings.push_back(groups.doubt + ". " + groups.fix);
    result.obstacle = groups.problem;
    result.gaps = std::move(groups);
    const Instant now = context_.shard.env().clock.now();
    const bool renews = now >= renews_offsets_at_;
    auto done = [this, alive = alive_.watch(), now, renews,
                 so_far = std::move(result)](OffsetsDelivery delivery) mutable {
        constexpr int64_t kSecondsOfAQuarterMinute = 15;
        if (!alive) return;
        for (const std::string& group : delivery.delivered)
            source_offsets_.on_delivered(group);
        if (renews && delivery.problem.empty()) {
            const int64_t minutes = context_.shard.config().number("offsets.retention.minutes");
            renews_offsets_at_ = now + seconds(minutes * kSecondsOfAQuarterMinute);
        }
        if (so_far.obstacle.empty()) so_far.obstacle = delivery.problem;
        so_far.differing = std::move(delivery.differing);
        end(group_copies_, std::move(so_far));
    };
    deliver_group_offsets(context_, copied, renews, std::move(done));
}

}  // namespace millrace::services

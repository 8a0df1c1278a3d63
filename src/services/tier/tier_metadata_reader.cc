// src/services/tier/tier_metadata_reader.cc: the follower, the end offsets, and the saved catalogs.
#include "services/tier/tier_metadata_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"
#include "millrace/env/disk.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "services/tier/tier_catalog_call.h"

namespace millrace::services {
namespace {

constexpr LogChannel kTierReaderLog{"tier"};
constexpr control::VersionSpan kTierEndVersions{5, 7};  // with OFFSET_NOT_AVAILABLE
constexpr Duration kTierEndTimeout = seconds(10);
constexpr Duration kTierEndRetryDelay = milliseconds(500);
constexpr Duration kTierReaderWarningInterval = seconds(60);
/// The catalogs are saved after this many records, plus one for every eight segments in them.
constexpr size_t kUnsavedRecordsMin = 32;
constexpr uint64_t kSavedCatalogsBytesMax = uint64_t{1} << 30;
/// A disk with less free space needs it for logs.
constexpr uint64_t kSavedCatalogsFreeBytesMin = uint64_t{1} << 20;

Result<tiering::Replay> read_saved_catalogs(env::FileSystem& files, const std::string& path) {
    MILLRACE_TRY_ASSIGN(const auto file, files.open(path, env::OpenMode::ReadOnly));
    MILLRACE_TRY_ASSIGN(const uint64_t size, file->size());
    if (size > kSavedCatalogsBytesMax) return {Errc::LimitExceeded, "the file is too large"};
    const Buffer bytes = Buffer::allocate(size);
    MILLRACE_TRY_ASSIGN(const size_t read, file->read_at(0, {bytes.mutable_data(), bytes.size()}));
    return tiering::Replay::load(bytes.text().substr(0, read));
}

/// Not synced: a file that a crash damaged fails its checksum, and the topic is read again.
Status write_saved_catalogs(env::FileSystem& files, const std::string& path,
                            const std::string& bytes) {
    MILLRACE_TRY_ASSIGN(const env::SpaceInfo space, files.space(path.substr(0, path.rfind('/'))));
    if (space.usable_bytes < 2 * bytes.size() + kSavedCatalogsFreeBytesMin) return {};
    const std::string temporary = path + ".tmp";
    MILLRACE_TRY_ASSIGN(const auto file, files.open(temporary, env::OpenMode::CreateOrOpen));
    MILLRACE_TRY(file->truncate(0));
    MILLRACE_TRY(file->write_at(0, ByteView(bytes)));
    return files.rename(temporary, path);
}

Result<Offset> metadata_end_in(const Result<wire::ListOffsetsResponse>& response) {
    if (!response.ok()) return response.status();
    if (response->topics.size() != 1 || response->topics[0].partitions.size() != 1) {
        return {Errc::Corrupt, "the response has no offset"};
    }
    const auto& answer = response->topics[0].partitions[0];
    const auto error = error_code_from(answer.error_code).value_or(ErrorCode::UnknownServerError);
    if (error == ErrorCode::None) return Offset(answer.offset);
    if (error == ErrorCode::TopicAuthorizationFailed) {
        return {Errc::Permission, "the brokers' principal needs Read and Write on this topic"};
    }
    return {Errc::Busy, error_code_name(error)};
}

}  // namespace

TierMetadataReader::TierMetadataReader(const ServiceContext& context, tiering::ReplaySource source,
                                       Listener listener)
    : context_(context),
      listener_(std::move(listener)),
      replay_(std::make_unique<tiering::Replay>(source)) {
    load();
}

TierMetadataReader::~TierMetadataReader() { stop(); }

void TierMetadataReader::stop() {
    alive_.end();
    is_loaded_ = false;
    follower_.reset();
    ask_timer_.cancel();
}

TopicPartition TierMetadataReader::followed() const {
    return {std::string(tiering::kMetadataTopic), replay_->source().index};
}

std::string TierMetadataReader::saved_path() const {
    return fmt::format("{}/remote-segments-{}.catalog", context_.shard.config().metadata_log_dir,
                       replay_->source().index.value);
}

TierMetadataReader::Wait TierMetadataReader::new_wait() const {
    return {context_.shard.env().clock.now()};
}

void TierMetadataReader::load() {
    const env::Env& env = context_.shard.env();
    const auto loaded = std::make_shared<std::optional<Result<tiering::Replay>>>();
    env.background.run([&files = env.files, path = saved_path(),
                        loaded] { loaded->emplace(read_saved_catalogs(files, path)); },
                       [this, alive = alive_.watch(), loaded] {
                           if (!alive) return;
                           Result<tiering::Replay>& saved = **loaded;
                           if (saved.ok() && saved->source() == replay_->source()) {
                               log_debug(kTierReaderLog,
                                         "reading {} from offset {}, after the saved segment lists",
                                         followed().to_string(), saved->position().value);
                               return begin(std::make_unique<tiering::Replay>(*std::move(saved)));
                           }
                           if (!saved.ok() && saved.status().errc() != Errc::NotFound) {
                               log_info(kTierReaderLog, "ignoring {}: {}", saved_path(),
                                        saved.status().message());
                           }
                           begin(std::make_unique<tiering::Replay>(replay_->source()));
                       });
}

void TierMetadataReader::begin(std::unique_ptr<tiering::Replay> replay) {
    replay_ = std::move(replay);
    for (const auto& [id, hosted] : hosted_)
        replay_->host(hosted.name);
    replay_->keep_all(keeps_all_);
    is_loaded_ = true;
    copy_or_follow();
}

void TierMetadataReader::copy_or_follow() {
    if (is_copying_) return;
    const NodeId leader = context_.cluster.leader_of(followed());
    std::set<tiering::PartitionId> wanted = replay_->rereading();
    if (!may_copy_ || leader == kNoNode || leader == context_.shard.config().node_id ||
        (wanted.empty() && !replay_->is_new())) {
        return follow();
    }
    if (replay_->is_new()) {
        for (const auto& [id, hosted] : hosted_)
            wanted.insert(id);
    }
    follower_.reset();
    caught_up_in_.reset();
    is_copying_ = true;
    const CatalogsWanted request{replay_->source().index,
                                 keeps_all_ ? std::nullopt : std::optional(wanted)};
    context_.cluster.call_service(
        leader, {std::string(kCatalogsCall), encode_catalogs_wanted(request)}, kTierEndTimeout,
        [this, alive = alive_.watch(), wanted](const Result<wire::ServiceResponse>& response) {
            if (alive) on_copy(wanted, response);
        });
}

void TierMetadataReader::on_copy(const std::set<tiering::PartitionId>& wanted,
                                 const Result<wire::ServiceResponse>& response) {
    is_copying_ = false;
    if (!response.ok() || response->error != ErrorCode::None) return follow();
    Result<tiering::Replay> copy = tiering::Replay::load(response->body);
    if (!copy.ok() || copy->source() != replay_->source() || copy->is_new()) return follow();
    if (copy->segment_count() > 0) {
        log_info(kTierReaderLog, "copied {} segments of {} from its leader, up to offset {}",
                 copy->segment_count(), followed().to_string(), copy->position().value);
    }
    unsaved_ += kUnsavedRecordsMin + copy->segment_count();
    if (replay_->is_new()) return begin(std::make_unique<tiering::Replay>(*std::move(copy)));
    replay_->adopt(*std::move(copy), wanted);
    // Replicas may have come meanwhile.
    std::ranges::includes(wanted, replay_->rereading()) ? follow() : copy_or_follow();
}

void TierMetadataReader::follow() {
    reached_ = Offset(0);
    caught_up_in_.reset();
    follower_ =
        context_.cluster.follow(followed(), replay_->position(),
                                [this](const broker::FollowUpdate& update) { on_update(update); });
}

void TierMetadataReader::host(const tiering::RemotePartition& name) {
    hosted_[name.id()] = {name};
    waits_[name.id()] = new_wait();
    if (is_loaded_ && replay_->host(name)) copy_or_follow();
    ask_for_end();
}

void TierMetadataReader::unhost(const tiering::PartitionId& id) {
    hosted_.erase(id);
    waits_.erase(id);
    replay_->unhost(id);
}

void TierMetadataReader::keep_all(bool all) {
    if (std::exchange(keeps_all_, all) != all && is_loaded_ && replay_->keep_all(all))
        copy_or_follow();
}

bool TierMetadataReader::is_ready(const tiering::PartitionId& id) const {
    const auto found = hosted_.find(id);
    return found != hosted_.end() && found->second.complete_at;
}

std::optional<Instant> TierMetadataReader::complete_at(const tiering::PartitionId& id) const {
    const auto found = hosted_.find(id);
    return found == hosted_.end() || skipped_batch_ ? std::nullopt : found->second.complete_at;
}

void TierMetadataReader::catch_up(const tiering::PartitionId& id) {
    if (complete_at(id) && waits_.try_emplace(id, new_wait()).second) ask_for_end();
}

std::string TierMetadataReader::why_not_ready() const {
    const std::string name = followed().to_string();
    if (context_.cluster.leader_of(followed()) == kNoNode) return name + " has no leader";
    if (!ask_problem_.empty()) return fmt::format("cannot read {}: {}", name, ask_problem_);
    return fmt::format("the broker is reading {}, at offset {}", name, replay_->position().value);
}

void TierMetadataReader::on_update(const broker::FollowUpdate& update) {
    using Kind = tiering::Replay::Step::Kind;
    News news;
    if (update.damaged != kNoOffset) {
        skipped_batch_ = true;
        note_unreadable(update.damaged, "its batch is damaged", news);
    }
    bool diverged = update.restarted;
    for (const broker::TopicRecord& record : update.records) {
        if (diverged) break;
        tiering::Replay::Step step = replay_->on_record(
            record.offset, record.value ? std::string_view(*record.value) : std::string_view());
        diverged = step.kind == Kind::Diverged;
        ++unsaved_;
        if (step.kind == Kind::Unreadable) {
            note_unreadable(record.offset, step.problem, news);
        } else if (step.kind == Kind::Applied) {
            const tiering::PartitionId id = step.record.partition.id();
            if (step.applied == tiering::Catalog::Applied::Changed && is_ready(id)) {
                news.changed.insert(id);
            }
            news.applied.push_back(std::move(step));
        }
    }
    if (diverged || (update.caught_up && replay_->is_truncated(update.next))) {
        start_over(news);
        return listener_(news);
    }
    reached_ = update.next;
    if (update.caught_up) caught_up_in_ = update.leader_epoch;
    end_waits(news);
    const LeaderEpoch before = std::exchange(read_in_, update.leader_epoch);
    if (before != read_in_ && before != kNoLeaderEpoch) {
        // After an unclean election the log may never reach the end that the last leader named.
        for (auto& [id, wait] : waits_)
            wait = new_wait();
        ask_for_end();
    }
    if (update.caught_up) save();
    listener_(news);
}

void TierMetadataReader::note_unreadable(Offset offset, const std::string& problem, News& news) {
    ++news.unreadable;
    const Instant now = context_.shard.env().clock.now();
    if (now < warn_at_) return;
    warn_at_ = now + kTierReaderWarningInterval;
    log_warn(kTierReaderLog, "skipping the record at offset {} of {}: {}", offset.value,
             followed().to_string(), problem);
}

void TierMetadataReader::start_over(News& news) {
    log_warn(kTierReaderLog, "{} has lost records that this broker had read; reading it again",
             followed().to_string());
    news.applied.clear();
    for (auto& [id, hosted] : hosted_) {
        hosted.complete_at.reset();
        waits_[id] = new_wait();
        news.changed.insert(id);
    }
    unsaved_ = kUnsavedRecordsMin;  // the file has the lost records
    may_copy_ = false;              // the leader's catalogs may have them, too
    begin(std::make_unique<tiering::Replay>(replay_->source()));
    may_copy_ = true;
    ask_for_end();
}

void TierMetadataReader::ask_for_end() {
    if (asking_ || ask_timer_.is_armed()) return;
    for (auto& [id, wait] : waits_) {
        wait.asked = !wait.end;
        asking_ = asking_ || wait.asked;
    }
    if (!asking_) return;
    wire::ListOffsetsRequest request;
    request.replica_id = -1;
    auto& topic = request.topics.emplace_back();
    topic.name = tiering::kMetadataTopic;
    auto& partition = topic.partitions.emplace_back();
    partition.partition_index = replay_->source().index.value;
    partition.timestamp = -1;
    context_.cluster.call_leader<wire::ListOffsetsResponse>(
        followed(), std::move(request), {kTierEndVersions, kTierEndTimeout},
        [](const wire::ListOffsetsResponse& response) {
            return metadata_end_in(response).status().errc() == Errc::Busy;
        },
        [this, alive = alive_.watch()](const Result<wire::ListOffsetsResponse>& response) {
            if (alive) on_end(metadata_end_in(response));
        });
}

void TierMetadataReader::on_end(Result<Offset> end) {
    asking_ = false;
    ask_problem_ = end.status().message();
    if (!end.ok()) {
        const env::Env& env = context_.shard.env();
        ask_timer_.arm(env.timers, env.clock.now() + kTierEndRetryDelay, [this] { ask_for_end(); });
        return;
    }
    for (auto& [id, wait] : waits_) {
        if (wait.asked) wait = {wait.since, false, *end};
    }
    ask_for_end();
    News news;
    end_waits(news);
    if (!news.changed.empty()) listener_(news);
}

void TierMetadataReader::end_waits(News& news) {
    if (!follower_ || replay_->is_truncated(reached_)) return;
    std::erase_if(waits_, [&](const auto& pair) {
        const auto& [id, wait] = pair;
        if (!wait.end || *wait.end > reached_) return false;
        hosted_.at(id).complete_at = wait.since;
        news.changed.insert(id);
        return true;
    });
}

void TierMetadataReader::save() {
    if (saving_ || skipped_batch_ || unsaved_ < kUnsavedRecordsMin) return;
    if (unsaved_ < kUnsavedRecordsMin + replay_->segment_count() / 8) return;
    if (!replay_->can_be_saved()) return;
    unsaved_ = 0;
    saving_ = true;
    const metadata::Image& image = context_.shard.image();
    replay_->prune([&](const Uuid& id) { return image.topics.find(id) != nullptr; });
    const env::Env& env = context_.shard.env();
    const auto status = std::make_shared<Status>();
    env.background.run([&files = env.files, path = saved_path(), bytes = replay_->save(),
                        status] { *status = write_saved_catalogs(files, path, bytes); },
                       [this, alive = alive_.watch(), status] {
                           if (!alive) return;
                           saving_ = false;
                           if (!status->ok()) {
                               log_warn(kTierReaderLog, "cannot save the segment lists: {}",
                                        status->message());
                           }
                       });
}

}  // namespace millrace::services

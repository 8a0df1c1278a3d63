// src/node/registration.cc: registrations and heartbeats as requests, their answers as events.
#include "node/registration.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/log_health.h"
#include "millrace/control/controller_link.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"
#include "millrace/metadata/controller_request.h"
#include "millrace/metadata/features.h"
#include "millrace/metadata/mirror_state.h"
#include "millrace/metadata/pipeline_features.h"
#include "millrace/metadata/repair_claim.h"

namespace millrace::node {

namespace {
constexpr LogChannel kLog{"node"};
/// Kafka's fixed limit of an orderly stop.
constexpr Duration kStopLimit = seconds(300);
/// A refusal that lasts is said so often.
constexpr Duration kSayAgain = seconds(60);
/// The metadata.version from which on heartbeats name cordoned directories (KIP-1066).
constexpr int16_t kCordonsFrom = 30;
/// Elections that may fail before the controllers count as gone.
constexpr int kElectionsMax = 3;

std::vector<wire::BrokerRegistrationRequest::Listener> registration_listeners(
    const config::BrokerConfig& config) {
    std::vector<wire::BrokerRegistrationRequest::Listener> listeners;
    for (const config::Listener& listener : config.advertised_listeners) {
        auto& entry = listeners.emplace_back();
        entry.name = listener.name;
        entry.host = listener.host;
        entry.port = static_cast<uint16_t>(listener.port);
        entry.security_protocol = static_cast<int16_t>(listener.protocol);
    }
    return listeners;
}

const char* cure_of_refusal(ErrorCode error) {
    if (error == ErrorCode::DuplicateBrokerRegistration) {
        return "a broker with this node.id still has a session. After a crash, the session expires automatically. If "
               "another process uses this node.id, give each a unique one";
    }
    if (error == ErrorCode::InconsistentClusterId) {
        return "the cluster id in the log directories differs from that of the controllers. Correct log.dirs or "
               "controller.quorum.bootstrap.servers";
    }
    if (error == ErrorCode::UnsupportedVersion) {
        return "the cluster uses a feature level that this release does not support. Upgrade this node";
    }
    if (error == ErrorCode::InvalidRegistration) {
        return "another broker has registered one of these log directories. Give a copied directory a unique "
               "directory.id";
    }
    return "retrying";
}

Uuid random_uuid(Rng& random) { return Uuid::from_random_bits(random.next(), random.next()); }
}  // namespace

Registration::Registration(broker::Shard& shard, const broker::DirectoryKeeper& dirs, const quorum::QuorumDriver& quorum,
                           Events events)
    : shard_(shard),
      config_(shard.config()),
      dirs_(dirs),
      quorum_(quorum),
      events_(std::move(events)),
      random_(shard.env().seed),
      incarnation_(random_uuid(random_)),
      lifecycle_({milliseconds(config_.broker_heartbeat_interval_ms), kStopLimit}),
      controller_(config_, random_uuid(random_)),
      silence_(milliseconds(config_.leader_silence_timeout_ms)),
      log_ends_(shard, [this](bool is_first) { on_log_ends(is_first); }) {
    shard_.report_silent_leader = [this](NodeId id, BrokerEpoch epoch) {
        on_silent_leader({id, epoch});
    };
}

Registration::~Registration() {
    alive_.end();
    shard_.report_silent_leader = nullptr;
}

void Registration::on_image(const metadata::ImageLoader::Published& published,
                            bool cordons_changed) {
    const bool first = std::exchange(image_offset_, published.image->provenance.offset) == kNoOffset;
    register_controller(published);
    if (!config_.broker_role) return;
    log_ends_.on_image(published.changes);
    const Instant now = shard_.env().clock.now();
    if (cordons_changed) lifecycle_.on_news(now, output_);
    if (first) {
        lifecycle_.on_start(now, output_);
    } else {
        if (control::lacks_directories(published, config_.node_id, incarnation_))
            lifecycle_.on_registration_outdated(now, output_);
        lifecycle_.on_image(now, output_);
    }
    carry_out();
}

void Registration::on_logs_loaded() { log_ends_.start(); }

/// The heartbeat that asks to be unfenced already says which logs have lost records.
void Registration::on_log_ends(bool is_first) {
    if (is_first) {
        lifecycle_.on_logs_loaded(shard_.env().clock.now(), output_);
    } else {
        lifecycle_.on_news(shard_.env().clock.now(), output_);
    }
    carry_out();
}

void Registration::on_directories_changed() {
    lifecycle_.on_news(shard_.env().clock.now(), output_);
    carry_out();
}

void Registration::on_silent_leader(control::SilentLeader leader) {
    const Instant now = shard_.env().clock.now();
    if (!silence_.on_silent(now, leader)) return;
    lifecycle_.on_news(now, output_);
    carry_out();
}

void Registration::stop() {
    lifecycle_.on_stop_wanted(shard_.env().clock.now(), output_);
    carry_out();
    if (lifecycle_.state() != control::BrokerLifecycle::State::PendingControlledShutdown) return;
    const auto& names = config_.controller_listener_names;
    absence_ = std::make_unique<control::ControllerAbsence>(
        shard_.env(),
        control::ControllerAbsence::Settings{
            config_.node_id, names.empty() ? "" : names.front(),
            milliseconds(config_.quorum_election_timeout_ms) * kElectionsMax},
        [this] { return quorum_.status(); },
        [this] {
            lifecycle_.on_controller_absent(output_);
            carry_out();
        });
}

void Registration::carry_out() {
    env::Timers& timers = shard_.env().timers;
    if (lifecycle_.state() == control::BrokerLifecycle::State::Recovery && events_.on_up_to_date) {
        timers.post([this, guard = alive_.watch(),
                     told = std::exchange(events_.on_up_to_date, nullptr)]() mutable {
            if (guard) told();
        });
    }
    const control::LifecycleOutput out = std::exchange(output_, {});
    if (out.wake_at != Instant::never()) {
        timer_.arm(timers, out.wake_at, [this] {
            lifecycle_.on_tick(shard_.env().clock.now(), output_);
            carry_out();
        });
    }
    if (out.became_running) {
        log_info(kLog, "broker {} is registered with epoch {} and serves clients",
                 config_.node_id.value, lifecycle_.broker_epoch());
        events_.on_running();
    }
    // Sent after the current event: the controller may answer at once, in this very thread.
    if (out.send_registration) {
        timers.post([this, guard = alive_.watch()] {
            if (guard) send_registration();
        });
    }
    if (out.send_heartbeat) {
        timers.post([this, guard = alive_.watch()] {
            if (guard) send_heartbeat();
        });
    }
    if (out.may_stop) {
        timers.post([this, guard = alive_.watch()] {
            if (!guard) return;
            absence_.reset();
            events_.on_may_stop();
        });
    }
}

void Registration::register_controller(const metadata::ImageLoader::Published& published) {
    if (!config_.controller_role) return;
    auto request = controller_.on_image(*published.image, published.changes);
    if (controller_.gives_way()) {
        return events_.on_fatal(Status(
            Errc::Busy, fmt::format("another process is also running as controller {}; stopping this process so that "
                                    "the voter cannot vote twice",
                                    config_.node_id.value)));
    }
    if (!request) return;
    shard_.env().timers.post(
        [this, guard = alive_.watch(), request = *std::move(request)]() mutable {
            if (!guard) return;
            shard_.controller().run(
                std::move(request), {},
                Reply<metadata::ControllerResponse>([this, guard](auto response) {
                    if (!guard) return;
                    const auto& answer = std::get<wire::ControllerRegistrationResponse>(response);
                    controller_.on_answer(static_cast<ErrorCode>(answer.error_code));
                }));
        });
}

void Registration::send_registration() {
    wire::BrokerRegistrationRequest request;
    request.broker_id = config_.node_id.value;
    request.cluster_id = dirs_.cluster_id();
    request.incarnation_id = incarnation_;
    request.listeners = registration_listeners(config_);
    for (const auto& [name, range] :
         metadata::supported_features(config_.unstable_feature_versions_enable)) {
        auto& feature = request.features.emplace_back();
        feature.name = name;
        feature.min_supported_version = range.min;
        feature.max_supported_version = range.max;
    }
    metadata::announce_feature(request, metadata::kTopicKeysFeature);
    metadata::announce_feature(request, metadata::kLogEndsFeature);
    metadata::announce_feature(request, metadata::kKeptReplicasFeature);
    metadata::announce_feature(request, metadata::kRelayFeature);
    metadata::announce_feature(request, metadata::kSchemaKeysFeature);
    metadata::announce_feature(request, metadata::kKeyedTablesFeature);
    metadata::announce_feature(request, metadata::kMirrorsFeature);
    metadata::announce_feature(request, metadata::kMirrorNotesFeature);
    if (config_.schema_registry_enable || !config_.schema_registry_url.empty()) {
        metadata::announce_feature(request, metadata::kRegistryFeature);
    }
    if (!config_.table_url.empty()) metadata::announce_feature(request, metadata::kTablesFeature);
    if (config_.remote_log_storage_system_enable) metadata::announce_feature(request, metadata::kTieredFeature);
    request.rack = config_.broker_rack;
    request.log_dirs = dirs_.online_ids();
    request.previous_broker_epoch = dirs_.previous_broker_epoch();
    shard_.controller().run(
        std::move(request), {},
        Reply<metadata::ControllerResponse>([this, guard = alive_.watch()](auto response) {
            if (!guard) return;
            const auto& answer = std::get<wire::BrokerRegistrationResponse>(response);
            const auto error = static_cast<ErrorCode>(answer.error_code);
            note_registration(error);
            lifecycle_.on_registration_answer(shard_.env().clock.now(), error, answer.broker_epoch,
                                              output_);
            carry_out();
        }));
}

/// Said when it changes and once a minute, not at every try.
void Registration::note_registration(ErrorCode error) {
    const Instant now = shard_.env().clock.now();
    const bool again = error == registration_error_ && now < registration_said_ + kSayAgain;
    registration_error_ = error;
    if (error == ErrorCode::None || again) return;
    registration_said_ = now;
    const bool lacks_directory = error == ErrorCode::InvalidRegistration && dirs_.online_ids().empty();
    log_warn(kLog, "registration rejected: {}: {}", error_code_name(error),
             lacks_directory ? "all log directories are offline. Correct the errors above, and start the node again"
                             : cure_of_refusal(error));
}

/// A full directory, too, gets nothing new, and the other brokers see that it has no room.
std::vector<Uuid> Registration::cordoned_directories() const {
    const std::vector<std::string>& paths = shard_.dynamic_settings().cordoned_log_dirs;
    std::vector<Uuid> cordoned;
    for (const auto& dir : shard_.log_dirs().dirs()) {
        const bool full = dir->online && !dir->space.takes(storage::SpaceUse::Records);
        const bool named = std::any_of(paths.begin(), paths.end(), [&](const auto& path) {
            return path == "*" || path == dir->path;
        });
        if (full || named) cordoned.push_back(dir->id);
    }
    return cordoned;
}

void Registration::send_heartbeat() {
    wire::BrokerHeartbeatRequest request;
    request.broker_id = config_.node_id.value;
    request.broker_epoch = lifecycle_.broker_epoch();
    request.current_metadata_offset = image_offset_.value;
    request.want_fence = lifecycle_.want_fence();
    request.want_shut_down = lifecycle_.want_shut_down();
    request.offline_log_dirs = dirs_.offline_ids();
    if (lifecycle_.state() != control::BrokerLifecycle::State::Starting &&
        shard_.image().features.metadata_version() >= kCordonsFrom) {
        request.cordoned_log_dirs = cordoned_directories();
    }
    if (const auto silent = silence_.leaders(shard_.env().clock.now()); !silent.empty()) {
        request.unknown_tags.add(control::encode_silence_report(silent));
    }
    if (events_.claims_repair && events_.claims_repair()) metadata::claim_repair(request);
    if (!log_ends_.report().empty()) request.unknown_tags.add(metadata::encode_log_ends(log_ends_.report()));
    if (const auto kept = broker::kept_replicas(shard_); !kept.empty()) {
        request.unknown_tags.add(metadata::encode_kept_replicas(kept));
    }
    if (!log_ends_.report().empty()) request.unknown_tags.add(metadata::encode_synced_logs(log_ends_.report()));
    if (lifecycle_.state() == control::BrokerLifecycle::State::Running) log_ends_.on_heartbeat();
    shard_.controller().run(
        std::move(request), {},
        Reply<metadata::ControllerResponse>([this, guard = alive_.watch()](auto response) {
            if (!guard) return;
            const auto& answer = std::get<wire::BrokerHeartbeatResponse>(response);
            const auto error = static_cast<ErrorCode>(answer.error_code);
            note_heartbeat(error);
            lifecycle_.on_heartbeat_answer(shard_.env().clock.now(), error, answer.is_caught_up,
                                           answer.is_fenced, answer.should_shut_down, output_);
            carry_out();
        }));
}

/// Said at once and then once a minute: such a broker serves nobody until somebody does something.
void Registration::note_heartbeat(ErrorCode error) {
    const Instant now = shard_.env().clock.now();
    // While no controller leads there is none to refuse anything.
    if (error == ErrorCode::None || error == ErrorCode::NotController) return;
    if (now < heartbeat_said_) return;
    heartbeat_said_ = now + kSayAgain;
    log_warn(kLog, "heartbeat rejected: {}: {}", error_code_name(error),
             error == ErrorCode::StaleBrokerEpoch && lifecycle_.state() != control::BrokerLifecycle::State::Starting
                 ? "this broker was unregistered, or another process has registered with its node.id. Restart this "
                   "broker to rejoin the cluster"
                 : "retrying");
}

}  // namespace millrace::node

// src/node/registration.h: this node's registrations and heartbeats, sent and answered.
//
// Driver of BrokerLifecycle and ControllerRegistration: what they want said goes to the active
// controller, wherever that is, and what follows from the answers to the node. A refusal is told
// to the operator with what helps. Owner: node/node, on the control shard.
// Sources: BrokerLifecycleManager, ControllerRegistrationManager; broker/KAFKA.md 3.1.
#pragma once

#include <memory>

#include "millrace/base/lifetime.h"
#include "millrace/broker/directory_keeper.h"
#include "millrace/broker/shard.h"
#include "millrace/control/broker_lifecycle.h"
#include "millrace/control/controller_absence.h"
#include "millrace/control/controller_registration.h"
#include "millrace/control/silence_report.h"
#include "millrace/env/timer.h"
#include "node/log_end_reporter.h"

namespace millrace::node {

class Registration {
  public:
    struct Events {
        /// The controller says that the metadata here is up to date: log folders may be judged.
        MoveFunction<void()> on_up_to_date;
        MoveFunction<void()> on_running;   // unfenced: clients may be served
        MoveFunction<void()> on_may_stop;  // what could be handed over has been
        MoveFunction<void(const Status&)> on_fatal;
        /// Asked for each heartbeat (metadata/repair_claim.h). May be empty.
        MoveFunction<bool()> claims_repair{};
    };
    /// `shard` is the control shard.
    Registration(broker::Shard& shard, const broker::DirectoryKeeper& dirs, const quorum::QuorumDriver& quorum,
                 Events events);
    ~Registration();
    Registration(const Registration&) = delete;
    Registration& operator=(const Registration&) = delete;

    /// Of the broker, in this start.
    const Uuid& incarnation() const { return incarnation_; }
    int64_t broker_epoch() const { return lifecycle_.broker_epoch(); }

    /// The image is in force here. `cordons_changed`: the controller is to hear of it at once.
    void on_image(const metadata::ImageLoader::Published& published, bool cordons_changed);
    void on_logs_loaded();
    /// A log directory failed, is full, or has room again.
    void on_directories_changed();
    /// The controller is asked to move what this broker leads, for as long as there may be one.
    void stop();

  private:
    void carry_out();
    void register_controller(const metadata::ImageLoader::Published& published);
    void send_registration();
    void note_registration(ErrorCode error);
    void on_silent_leader(control::SilentLeader leader);
    void on_log_ends(bool is_first);
    void send_heartbeat();
    void note_heartbeat(ErrorCode error);
    std::vector<Uuid> cordoned_directories() const;

    broker::Shard& shard_;
    const config::BrokerConfig& config_;
    const broker::DirectoryKeeper& dirs_;
    const quorum::QuorumDriver& quorum_;
    Events events_;
    Rng random_;
    Uuid incarnation_;
    control::BrokerLifecycle lifecycle_;
    control::LifecycleOutput output_;
    control::ControllerRegistration controller_;
    control::SilenceReporter silence_;
    LogEndReporter log_ends_;
    std::unique_ptr<control::ControllerAbsence> absence_;  // from the wish to stop on
    Offset image_offset_ = kNoOffset;             // of the newest in force
    ErrorCode registration_error_ = ErrorCode::None;
    Instant registration_said_;
    Instant heartbeat_said_;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::node

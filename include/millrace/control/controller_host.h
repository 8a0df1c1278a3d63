// include/millrace/control/controller_host.h: runs the controller machine and the metadata loader over the quorum.
//
// Driver: committed batches go to the loader (images for the shard) and, on a standby, to the
// machine; commands go to the machine, its records to the quorum, its replies back.
// Owner: node/node, on the control shard.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/control/controller_link.h"
#include "millrace/control/remote_controller.h"
#include "millrace/control/session_watch.h"
#include "millrace/control/silence_judge.h"
#include "millrace/env/timer.h"
#include "millrace/env/timers.h"
#include "millrace/metadata/controller.h"
#include "millrace/metadata/controller_request.h"
#include "millrace/metadata/delta.h"
#include "millrace/metadata/record.h"
#include "millrace/quorum/quorum_driver.h"

namespace millrace::control {

class ControllerHost final : public ControllerLink, public quorum::QuorumListener {
  public:
    /// How the node sees itself beside the quorum.
    struct Settings {
        std::string client_id;                             // of requests to another controller
        Duration heartbeat_time = milliseconds(2000);      // a heartbeat is worth sending for
        Duration connection_grace{};                       // broker.session.connection.grace.ms
        NodeId self = kNoNode;                             // this node's id
        Duration silence_timeout{};                        // leader.silence.timeout.ms
    };
    struct Events {
        MoveFunction<void(metadata::ImageLoader::Published)> on_publish;
        MoveFunction<void(const Status&)> on_fatal;
        /// An image is not in force on every shard yet: answers wait for it.
        MoveFunction<bool()> images_under_way = [] { return false; };
        MoveFunction<void(MoveFunction<void()> answer)> when_arrived = [](auto) {};
    };
    ControllerHost(const env::Env& env, quorum::QuorumDriver& quorum,
                   metadata::ControllerOptions options, Settings settings, Events events);
    ~ControllerHost() override;

    void run(metadata::ControllerRequest request, metadata::Requester who,
             Reply<metadata::ControllerResponse> reply) override;
    void run_here(metadata::ControllerRequest request, metadata::Requester who,
                  Reply<metadata::ControllerResponse> reply) override;
    void forward(Buffer request, metadata::Requester who, Reply<Result<Buffer>> reply) override;
    void watch_broker(NodeId id, BrokerEpoch epoch, std::function<bool()> connected) override;
    bool active_here() const override { return machine_.active(); }
    /// The node goes away: whoever waits for the controller is answered NOT_CONTROLLER.
    void answer_waiting();
    const metadata::Controller& machine() const { return machine_; }

    void on_load_snapshot(quorum::MetadataSnapshotSource& source) override;
    void on_commit(const std::vector<quorum::MetadataBatch>& batches) override;
    void on_leader(LeaderEpoch epoch, Offset offset) override;
    void on_resign(LeaderEpoch epoch, NodeId leader_id) override;
    void on_snapshot_due() override;
    void on_fatal(const Status& cause) override;

  private:
    metadata::Tick tick() const;
    void carry_out();
    void send(metadata::ControllerReply answer);
    void refuse_waiting();
    Duration time_for(const metadata::ControllerRequest& request) const;
    void run_there(metadata::ControllerRequest request, metadata::Requester who,
                   Reply<metadata::ControllerResponse> reply);
    void read_silence_report(const wire::BrokerHeartbeatRequest& heartbeat);
    void check_silence();
    void carry_out_silence(const SilenceOutput& output);
    void apply_batch(const quorum::MetadataBatch& batch);
    /// Tells the machine who votes, at which kraft.version.
    void learn_quorum();
    void publish();
    void stop_with(std::string_view doing, const Status& cause);

    env::Env env_;
    quorum::QuorumDriver& quorum_;
    metadata::Controller machine_;
    metadata::ImageLoader loader_;
    Settings settings_;
    Events events_;
    RemoteController remote_;
    SessionWatch watch_;
    SilenceJudge silence_;
    env::Timer silence_timer_;
    metadata::ControllerOutput output_;
    std::map<metadata::RequestId, Reply<metadata::ControllerResponse>> waiting_;
    metadata::RequestId next_request_ = 1;
    Offset next_offset_{0};        // of the next record this leader appends
    env::TimerId timer_ = 0;
    bool caught_up_ = false;       // images are published only from then on
    bool stopped_ = false;
    bool writing_snapshot_ = false;  // on another thread
    Lifetime alive_;
};

}  // namespace millrace::control

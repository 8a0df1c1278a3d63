// tests/sim/secure_load.cc: all loads of secured listeners, and clients that only connect.
#include "sim/secure_load.h"

#include <utility>

#include "net/connection.h"

namespace millrace::sim {

namespace {

constexpr Duration kKnockMax = seconds(4);
constexpr Duration kClosedWithin = net::kHandshakeTimeMax + seconds(2);

struct Stranger final : Peer {
    void on_bytes(std::string_view) override {}
    void on_closed() override {}
};

/// A connection without a finished handshake is closed in time, by a paused process afterwards.
void expect_end(World& world, Process& process, const std::shared_ptr<Connection>& connection, Duration time) {
    world.after(time, [&world, &process, connection] {
        if (connection->closed()) return;
        if (process.paused()) return expect_end(world, process, connection, seconds(2));
        world.fail(kExitLiveness, "tls", "a connection hangs half way through its handshake for ever");
    });
}

}  // namespace

SecureGround::SecureGround(World& world, Cluster& cluster, const Certificates::Options& tls)
    : sockets(world, cluster), certificates(world, cluster.size(), tls) {
    for (Process* process : cluster.all_servers()) {
        process->certificates = &certificates;
        process->disk().give_descriptors();
    }
}

SecureLoad::SecureLoad(World& world, Cluster& cluster, const ClusterWatch& watch, SecureGround& ground,
                       int replication_factor)
    : world_(world),
      cluster_(cluster),
      ground_(ground),
      logins_(world, cluster),
      quotas_(world, cluster, watch, replication_factor) {
    if (!ground.certificates.knows_clients()) return;
    access_ = std::make_unique<AccessLoad>(world, cluster, replication_factor);
}

void SecureLoad::begin() {
    quotas_.begin();
    logins_.begin();
    if (access_) access_->begin();
    active_ = true;
    ground_.sockets.has_trouble = true;
    ground_.certificates.begin();
    if (ground_.certificates.knows_clients()) knock();
}

/// The first bytes of a handshake, and then nothing.
void SecureLoad::knock() {
    static Stranger stranger;
    Caller caller{&stranger};
    caller.has_socket = true;
    Process& process = *cluster_.server_for({});
    if (const std::shared_ptr<Connection> connection = process.connect(caller)) {
        connection->send(std::string("\x01\0", 2));
        expect_end(world_, process, connection, kClosedWithin);
    }
    world_.after(Duration{1} + world_.random_delay(kKnockMax), [this] {
        if (active_) knock();
    });
}

void SecureLoad::end() {
    active_ = false;
    ground_.sockets.end_trouble();
    ground_.certificates.end();
    quotas_.end();
    logins_.end();
    if (access_) access_->end();
}

void SecureLoad::finish() {
    quotas_.finish();
    logins_.finish();
    if (access_) access_->finish();
}

}  // namespace millrace::sim

// tests/sim/secure_load.h: what a run with secured listeners adds (--secure).
//
// TLS on the listeners that the seed draws, certificates that are replaced, rights, passwords and quotas
// that change under load, and strangers who knock and say nothing.
#pragma once

#include <memory>
#include <string>

#include "sim/access_load.h"
#include "sim/certificates.h"
#include "sim/cluster.h"
#include "sim/login_load.h"
#include "sim/quota_load.h"
#include "sim/sockets.h"

namespace millrace::sim {

/// Sockets and certificates of a run. Outlives its nodes.
struct SecureGround {
    SecureGround(World& world, Cluster& cluster, const Certificates::Options& tls);
    Sockets sockets;
    Certificates certificates;
};

class SecureLoad {
  public:
    SecureLoad(World& world, Cluster& cluster, const ClusterWatch& watch, SecureGround& ground,
               int replication_factor);
    /// REQUIRES: no faults yet.
    void begin();
    /// With the last fault.
    void end();
    /// REQUIRES: sound nodes, after end().
    void finish();

  private:
    void knock();

    World& world_;
    Cluster& cluster_;
    SecureGround& ground_;
    std::unique_ptr<AccessLoad> access_;  // where certificates tell clients apart
    LoginLoad logins_;
    QuotaLoad quotas_;
    bool active_ = false;
};

}  // namespace millrace::sim

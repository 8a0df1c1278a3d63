// tests/sim/login_load.h: users who log in by SCRAM while their passwords change, come and go.
//
// Once every node that runs has the newest password, every listener accepts it and no other. Without one,
// no client is accepted. While a change is on its way either is right.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "sim/client.h"
#include "sim/cluster.h"

namespace millrace::sim {

class LoginLoad {
  public:
    LoginLoad(World& world, Cluster& cluster);
    void begin();
    /// No more changes.
    void end() { changing_ = false; }
    /// REQUIRES: sound nodes, after end(). Exactly the expected clients are accepted.
    void finish();

  private:
    struct User {
        int password = 0;   // the newest; those before it are old
        std::string salt;   // by which its credential is known again
        bool exists = false;
    };
    struct Attempt {
        std::string user;
        int password;
        uint64_t change;
        bool settled;
    };

    void change();
    void carry_out(const std::string& name, const User& wanted);
    bool settled();
    void try_often();
    Attempt draw_attempt();
    void log_in(const Attempt& attempt, MoveFunction<void(const Status&)> done);
    void judge(const Attempt& attempt, const Status& outcome);

    World& world_;
    Cluster& cluster_;
    Rng rng_;
    Client operator_;
    std::map<std::string, User> users_;
    uint64_t changes_ = 0;
    bool under_way_ = false;
    bool lost_ = false;
    bool changing_ = false;
    uint64_t verdicts_ = 0;
};

}  // namespace millrace::sim

// tests/sim/share/session.h: a share consumer's fetches and acknowledgements at one broker.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "millrace/wire/gen/share_fetch_response.h"
#include "sim/share/ledger.h"

namespace millrace::sim::share {

/// What the sessions of one consumer share.
struct ConsumerState {
    enum class Phase : uint8_t { Running, Leaving, Gone };
    std::string member;
    Phase phase = Phase::Running;
    Instant hung_until{};
    /// The assigned partitions, with the brokers that it takes for their leaders.
    std::map<int32_t, Process*> leaders;

    int16_t version = 2;
    bool record_limit = false;  // the acquire mode
    int32_t max_records = 0;
    int32_t max_bytes = 0;
    int64_t think_max_ms = 0;
    uint64_t trouble_percent = 0;  // of records that it does not accept at once
};

/// It has one request under way at a time, and opens a new session when one ends.
class Session {
  public:
    Session(Stage& stage, Ledger& ledger, ConsumerState& consumer, Process& broker);
    void disconnect() { client_.reset(); }

  private:
    struct Decision {
        std::shared_ptr<Delivery> delivery;
        Ack ack;
    };
    void think();
    void act();
    void forget();
    Ack draw_ack();
    void decide(bool closing);
    template <class Request>
    Request make_request(int32_t epoch, const std::set<int32_t>& added);
    void fetch(const std::set<int32_t>& wanted);
    void acknowledge(int32_t epoch);
    void repeat_epoch();
    template <class Response>
    bool is_served(const std::optional<Response>& response);
    void on_fetched(const wire::ShareFetchResponse& response);
    void on_acknowledged(int32_t partition, int16_t error);
    int32_t take_records(const wire::ShareFetchResponse::PartitionData& data);
    void say(int32_t partition, const std::string& text);

    Stage& stage_;
    Ledger& ledger_;
    ConsumerState& consumer_;
    Process& broker_;
    Rng rng_;
    Client client_;
    std::shared_ptr<SessionLife> life_;
    int32_t epoch_ = 0;
    std::set<int32_t> partitions_;
    std::map<std::pair<int32_t, int64_t>, std::shared_ptr<Delivery>> held_;

    // Of the request under way.
    Instant sent_at_{};
    std::map<int32_t, Term> terms_;
    std::map<int32_t, std::vector<Decision>> decisions_;
    int32_t max_records_ = 0;
    bool renews_ = false;
    bool connected_ = false;
};

}  // namespace millrace::sim::share

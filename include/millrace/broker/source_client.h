// include/millrace/broker/source_client.h: requests to the source cluster of a mirror.
//
// Every connection begins with ApiVersions and Metadata, which give the broker's versions and its
// cluster id. Callbacks run on the shard, never inside the call that took them, and not after the
// client is destroyed. A callback may destroy the client.
//
// Failures: Permission (the login or TLS failed), InvalidInput (mirror.allowed.hosts, or unusable
// credentials), AlreadyExists (another cluster), Unsupported (no common version); all others say
// that the broker cannot be reached.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/env/env.h"
#include "millrace/metadata/mirror_state.h"
#include "millrace/mirroring/source_view.h"
#include "millrace/wire/gen/metadata_response.h"

namespace millrace::broker {

class SourceClient {
  public:
    static constexpr Duration kCallTime = seconds(15);
    static constexpr size_t kBrokersMax = 4'096;
    using Address = mirroring::HostPort;

    struct Call {
        control::VersionSpan versions;
        Duration timeout = kCallTime;
        /// A fetch has a connection of its own. It fails if that was closed, because the source
        /// may have changed meanwhile.
        bool is_fetch = false;
    };

    /// With an empty `source_cluster_id`, the first broker that responds decides it.
    SourceClient(Shard& shard, const metadata::MirrorLink& link);
    ~SourceClient();
    SourceClient(const SourceClient&) = delete;
    SourceClient& operator=(const SourceClient&) = delete;

    /// `Request make(int16_t version)` is called when the request is sent.
    template <class Response, class Make>
    void call(const Address& to, Call options, Make make,
              MoveFunction<void(Result<Response>)> done) {
        const auto api = static_cast<wire::ApiKey>(Response::kApiKey);
        auto encode = [made = std::move(make)](wire::Writer& writer, int16_t version) {
            made(version).encode(writer, version);
        };
        send(to, {api, options, std::move(encode),
                  [then = std::move(done)](const Result<Buffer>& frame, int16_t version) mutable {
                      then(decode_response<Response>(frame, version));
                  }});
    }

    /// Asks one broker after the other. Nothing: all topics. The response may have more topics than
    /// were asked for. No topic is created.
    void metadata(std::optional<std::vector<std::string>> topics,
                  MoveFunction<void(Result<wire::MetadataResponse>)> done);

    /// metadata(), and then the same from `others` further brokers, which take turns. It waits only
    /// briefly for those. The most current of them is asked first from then on.
    void survey(const std::optional<std::vector<std::string>>& topics, size_t others,
                MoveFunction<void(Result<mirroring::SourceView>)> done);

    /// As of the last metadata() or survey().
    const std::map<int32_t, Address>& brokers() const { return brokers_; }
    /// The broker that has responded to it.
    Address any_broker() const { return preferred_.value_or(Address()); }
    /// Empty if the source has none.
    std::string cluster_id() const { return cluster_id_.value_or(""); }
    /// Whether the broker that responded last has this version of a request.
    bool serves(wire::ApiKey api, int16_t version) const;
    /// Of the fetch connection; zero before its first request.
    Duration round_trip(const Address& to) const;
    /// Fails the fetches that are open at this broker.
    void cancel_fetch(const Address& to);

  private:
    struct Pending {
        wire::ApiKey api;
        Call options;
        std::function<void(wire::Writer&, int16_t)> encode;
        Responded done;
        bool was_repeated = false;
    };
    struct Connection {
        std::optional<control::ServedVersions> versions;  // nothing until the greeting has ended
        std::vector<Pending> waiting;                     // for the greeting
        Duration round_trip;
    };
    struct Search;
    struct Survey;

    env::PeerAddress peer(const Address& to, bool is_fetch) const;
    Status check_host(const std::string& host) const;
    void send(const Address& to, Pending pending);
    void greet(const env::PeerAddress& to);
    void ask_cluster_id(const env::PeerAddress& to, control::ServedVersions versions);
    Status check_cluster_id(const env::PeerAddress& to,
                            const Result<wire::MetadataResponse>& response);
    void end_greeting(const env::PeerAddress& to, Result<control::ServedVersions> versions);
    void transmit(const env::PeerAddress& to, const control::ServedVersions& versions,
                  Pending pending);
    void fail_later(Pending pending, Status why);
    void search_on(const std::shared_ptr<Search>& search);
    std::vector<Address> next_witnesses(size_t count);
    void end_survey(Survey& survey);

    env::Env env_;
    std::string client_id_;
    std::vector<Address> bootstrap_;
    Result<security::JavaRegex> allowed_hosts_;
    Result<uint32_t> login_;
    std::optional<std::string> cluster_id_;
    std::map<int32_t, Address> brokers_;
    std::optional<Address> preferred_;
    std::map<env::PeerAddress, Connection> connections_;
    int32_t next_correlation_ = 1;
    size_t surveys_ = 0;
    Lifetime alive_;
};

}  // namespace millrace::broker

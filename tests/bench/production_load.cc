// tests/bench/production_load.cc: many topics with few busy partitions, their producers and a group
// for each.
//
// The topics are --topic followed by -0, -1 and so on. The first --busy partitions of each get
// records. Producers are idempotent and have one request in flight for each broker. A group has one
// consumer, which keeps a fetch session over all partitions of its topic with each broker, and
// commits its offsets. It sends no heartbeats. The run ends after --seconds, when the groups have
// read every record. With --requests-per-second, requests leave on a fixed schedule, and are timed
// from their place in it.
#include <cstdio>
#include <map>
#include <optional>
#include <set>

#include "bench/load_client.h"
#include "millrace/base/error_code.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/find_coordinator_request.h"
#include "millrace/wire/gen/find_coordinator_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/metadata_request.h"
#include "millrace/wire/gen/metadata_response.h"
#include "millrace/wire/gen/offset_commit_request.h"
#include "millrace/wire/gen/offset_commit_response.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::bench {
namespace {

constexpr int64_t kSecondNanos = 1'000'000'000;

void require_no_error(const char* api, int16_t error) {
    if (error != 0) die(std::string(api) + ": error code " + std::to_string(error));
}

template <class Response>
Response decoded(wire::Reader& reader, int16_t version) {
    Response response;
    if (!response.decode(reader, version)) die(Response::kName);
    return response;
}

template <class Response, class Request>
Response ask_and_wait(Client& client, size_t connection, int16_t version, const Request& request) {
    std::optional<Response> response;
    client.ask(connection, version, request,
               [&](wire::Reader& reader) { response = decoded<Response>(reader, version); });
    while (!response)
        client.turn(1000);
    return *std::move(response);
}

class Production {
  public:
    explicit Production(const Options& options) : options_(options) {
        Client first({static_cast<int>(options.number("port", 9092))}, options.text("ca", ""));
        Rng rng(1);
        for (int64_t i = 0; i < options.number("topics", 20); ++i) {
            add_topic(first, options.text("topic", "bench") + "-" + std::to_string(i), rng);
        }
        client_.emplace(ports_, options.text("ca", ""));
        for (Consumer& consumer : consumers_)
            find_ends(consumer);
    }

    void run() {
        for (Consumer& consumer : consumers_)
            fetch(consumer);
        for (size_t i = 0; i < groups_.size(); ++i)
            commit_later(groups_[i], kSecondNanos * static_cast<int64_t>(i) / 20);
        const Meter meter(options_);
        const int64_t begin = nanos_now();
        end_ = begin + options_.number("seconds", 8) * kSecondNanos;
        const int64_t rate = options_.number("requests-per-second", 0);
        if (rate == 0) {
            for (Producer& producer : producers_)
                produce(producer, std::nullopt);
        }
        Rng rng(2);
        for (int64_t planned = begin; rate > 0 && planned < end_; client_->turn(1)) {
            for (const int64_t now = nanos_now(); planned <= now; planned += kSecondNanos / rate) {
                produce(producers_[rng.below(producers_.size())], planned);
            }
        }
        while (records_read_ < records_sent_ || produce_us_.count() < requests_)
            client_->turn(1000);
        std::printf(
            R"({"mode":"production","requests":%zu,"bytes":%.0f,"mb_per_s":%.2f,"requests_per_s":%.0f,)"
            R"("p50_us":%.1f,"p99_us":%.1f,%s)"
            "\n",
            requests_, plain_bytes_, plain_bytes_ / meter.seconds() / 1e6,
            static_cast<double>(requests_) / meter.seconds(), produce_us_.quantile(0.5),
            produce_us_.quantile(0.99), meter.tail().c_str());
    }

  private:
    struct Batch {
        Buffer bytes;  // all producers share them; ask() copies them
        BatchStamp stamp;
        size_t plain_bytes;
    };
    /// What one broker leads of one topic.
    struct Share {
        wire::ProduceRequest request;
        std::vector<Batch> batches;
    };
    /// One connection of a producer.
    struct Producer {
        size_t connection;
        int64_t id;
        const Share* share;
        std::vector<int32_t> sequences;
    };
    struct Group {
        std::string topic;
        size_t coordinator = 0;  // connection
        std::map<int32_t, int64_t> offsets{};
    };
    /// One connection of a group's consumer.
    struct Consumer {
        size_t connection;
        Group* group;
        std::set<int32_t> changed;  // since the last Fetch
        int32_t session = 0;
        int32_t epoch = 0;
    };

    size_t add_connection(int port) {
        ports_.push_back(port);
        return ports_.size() - 1;
    }

    void add_topic(Client& first, const std::string& name, Rng& rng) {
        wire::MetadataRequest request;
        request.topics.emplace().emplace_back().name = name;
        const auto metadata = ask_and_wait<wire::MetadataResponse>(first, 0, 9, request);
        Group& group =
            groups_.emplace_back(Group{name, add_connection(coordinator_port(first, name))});
        const auto producers =
            static_cast<size_t>(options_.number("producers", 500) / options_.number("topics", 20));
        for (const auto& broker : metadata.brokers) {
            std::set<int32_t> led;
            for (const auto& partition : metadata.topics.at(0).partitions) {
                if (partition.leader_id == broker.node_id) led.insert(partition.partition_index);
            }
            if (!led.empty()) consumers_.push_back({add_connection(broker.port), &group, led});
            const Share& share = shares_.emplace_back(share_of(name, led, rng));
            for (size_t i = 0; i < producers && !share.batches.empty(); ++i) {
                producers_.push_back({add_connection(broker.port),
                                      producer_id(groups_.size() * producers + i), &share,
                                      std::vector<int32_t>(share.batches.size())});
            }
        }
    }

    static int coordinator_port(Client& first, const std::string& group) {
        wire::FindCoordinatorRequest request;
        request.key = group;
        for (const int64_t until = nanos_now() + 120 * kSecondNanos; nanos_now() < until;
             first.turn(50)) {
            const auto response = ask_and_wait<wire::FindCoordinatorResponse>(first, 0, 3, request);
            if (response.error_code == 0) return response.port;
        }
        die("no coordinator");
    }

    Share share_of(const std::string& name, const std::set<int32_t>& led, Rng& rng) const {
        Share share;
        share.request.acks = -1;
        share.request.timeout_ms = 60'000;
        auto& topic = share.request.topic_data.emplace_back();
        topic.name = name;
        for (const int32_t partition : led) {
            if (partition >= options_.number("busy", 10)) break;
            size_t plain_bytes = 0;
            const Buffer bytes = make_batch(options_, rng, &plain_bytes);
            share.batches.push_back({bytes, BatchStamp(bytes.view()), plain_bytes});
            auto& data = topic.partition_data.emplace_back();
            data.index = partition;
            data.records.emplace(bytes);
        }
        return share;
    }

    void find_ends(Consumer& consumer) {
        wire::ListOffsetsRequest request;
        request.replica_id = -1;
        auto& topic = request.topics.emplace_back();
        topic.name = consumer.group->topic;
        for (const int32_t partition : consumer.changed) {
            auto& entry = topic.partitions.emplace_back();
            entry.partition_index = partition;
            entry.timestamp = -1;
        }
        const auto response =
            ask_and_wait<wire::ListOffsetsResponse>(*client_, consumer.connection, 6, request);
        for (const auto& partition : response.topics.at(0).partitions) {
            require_no_error("ListOffsets", partition.error_code);
            consumer.group->offsets[partition.partition_index] = partition.offset;
        }
    }

    void produce(Producer& producer, std::optional<int64_t> planned) {
        for (size_t i = 0; i < producer.sequences.size(); ++i) {
            const Batch& batch = producer.share->batches[i];
            const int32_t before = producer.sequences[i];
            batch.stamp.write(batch.bytes.mutable_data(), producer.id, producer.sequences[i]);
            records_sent_ += producer.sequences[i] - before;
            plain_bytes_ += static_cast<double>(batch.plain_bytes);
        }
        ++requests_;
        client_->ask(
            producer.connection, 9, producer.share->request,
            [this, &producer, planned, sent = planned.value_or(nanos_now())](wire::Reader& reader) {
                const auto response = decoded<wire::ProduceResponse>(reader, 9);
                for (const auto& partition : response.responses.at(0).partition_responses) {
                    require_no_error("Produce", partition.error_code);
                }
                const int64_t now = nanos_now();
                produce_us_.add(static_cast<double>(now - sent) / 1000);
                if (!planned && now < end_) produce(producer, std::nullopt);
            });
    }

    void fetch(Consumer& consumer) {
        wire::FetchRequest request;
        request.max_wait_ms = 500;
        request.min_bytes = 1;
        request.max_bytes = 50 << 20;
        request.session_id = consumer.session;
        request.session_epoch = consumer.epoch++;
        for (const int32_t partition : std::exchange(consumer.changed, {})) {
            if (request.topics.empty()) request.topics.emplace_back().topic = consumer.group->topic;
            auto& entry = request.topics[0].partitions.emplace_back();
            entry.partition = partition;
            entry.fetch_offset = consumer.group->offsets.at(partition);
            entry.partition_max_bytes = 1 << 20;
        }
        client_->ask(consumer.connection, 12, request, [this, &consumer](wire::Reader& reader) {
            const auto response = decoded<wire::FetchResponse>(reader, 12);
            require_no_error("Fetch", response.error_code);
            if (response.session_id == 0) die("Fetch: the broker made no session");
            consumer.session = response.session_id;
            for (const auto& topic : response.responses) {
                for (const auto& partition : topic.partitions)
                    take(consumer, partition);
            }
            fetch(consumer);
        });
    }

    /// The last batch may be cut off; it comes again with the next answer.
    void take(Consumer& consumer, const wire::FetchResponse::PartitionData& partition) {
        require_no_error("Fetch", partition.error_code);
        if (!partition.records || partition.records->empty()) return;
        int64_t& offset = consumer.group->offsets.at(partition.partition_index);
        const Buffer bytes = *partition.records->flatten();
        for (record::BatchIterator walk(bytes); walk.next();) {
            if (walk.batch().base_offset().value != offset) die("Fetch: a gap in the offsets");
            offset += walk.batch().record_count();
            records_read_ += walk.batch().record_count();
        }
        consumer.changed.insert(partition.partition_index);
    }

    /// All partitions every five seconds, as Java's consumer does.
    void commit_later(Group& group, int64_t nanos) {
        client_->after(nanos, [this, &group] {
            wire::OffsetCommitRequest request;
            request.group_id = group.topic;
            auto& topic = request.topics.emplace_back();
            topic.name = group.topic;
            for (const auto& [partition, offset] : group.offsets) {
                auto& entry = topic.partitions.emplace_back();
                entry.partition_index = partition;
                entry.committed_offset = offset;
            }
            client_->ask(group.coordinator, 8, request, [this, &group](wire::Reader& reader) {
                const int16_t error = decoded<wire::OffsetCommitResponse>(reader, 8)
                                          .topics.at(0)
                                          .partitions.at(0)
                                          .error_code;
                const auto code = error_code_from(error);
                if (!code || !error_code_retriable(*code)) require_no_error("OffsetCommit", error);
                commit_later(group, 5 * kSecondNanos);
            });
        });
    }

    const Options& options_;
    std::vector<int> ports_;  // of each connection
    std::deque<Group> groups_;
    std::deque<Share> shares_;
    std::vector<Producer> producers_;
    std::vector<Consumer> consumers_;
    std::optional<Client> client_;
    int64_t end_ = 0;
    int64_t records_sent_ = 0;
    int64_t records_read_ = 0;
    double plain_bytes_ = 0;
    size_t requests_ = 0;
    Sample produce_us_;
};

}  // namespace

void run_production(const Options& options) { Production(options).run(); }

}  // namespace millrace::bench

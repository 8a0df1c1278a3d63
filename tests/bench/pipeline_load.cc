// tests/bench/pipeline_load.cc: many keyed producers and their consumers on a cluster.
//
// Keys spread a producer's records over all partitions, so a request carries many small batches.
// Each producer and each consumer has one connection to every broker. The run ends when the
// consumers have read every record.
#include <cstdio>
#include <map>
#include <ranges>
#include <sstream>

#include "bench/load_client.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::bench {
namespace {

constexpr int16_t kProduceVersion = 9;
constexpr int16_t kFetchVersion = 12;
constexpr size_t kBatchesOfRequest = 24;
constexpr int kRecordsOfBatch = 8;
constexpr size_t kValueBytes = 230;
constexpr int32_t kFetchBytes = 1 << 20;

/// The partitions that each port leads, from --leaders P0,P1,...
std::map<int, std::vector<int32_t>> partitions_by_port(const Options& options) {
    std::map<int, std::vector<int32_t>> led;
    std::istringstream ports(options.text("leaders", "9092"));
    int32_t partition = 0;
    for (std::string port; std::getline(ports, port, ',');)
        led[std::stoi(port)].push_back(partition++);
    return led;
}

Buffer keyed_batch(int32_t partition) {
    record::BatchBuilder builder;
    builder.start({});
    const std::string value(kValueBytes, 'v');
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    for (int i = 0; i < kRecordsOfBatch; ++i) {
        const std::string key =
            "user-" + std::to_string(1'000'000 + partition * kRecordsOfBatch + i);
        record::NewRecord record;
        record.timestamp =
            WallMs{std::chrono::duration_cast<std::chrono::milliseconds>(now).count()};
        record.key = ByteView(key);
        record.value = ByteView(value);
        builder.append(record);
    }
    return builder.finish();
}

void check_error(const char* api, int16_t error) {
    if (error != 0) die(std::string(api) + ": error code " + std::to_string(error));
}

const std::vector<wire::ProduceRequest::PartitionProduceData>& batches_of(
    const wire::ProduceRequest& request) {
    return request.topic_data[0].partition_data;
}

Buffer bytes_of(const wire::ProduceRequest::PartitionProduceData& data) {
    return *data.records.value_or(BufferChain()).flatten();
}

class Pipeline {
  public:
    explicit Pipeline(const Options& options) : topic_(options.text("topic", "bench")) {
        const auto producers = static_cast<size_t>(options.number("producers", 50));
        const auto consumers = static_cast<size_t>(options.number("consumers", 4));
        for (const auto& [port, partitions] : partitions_by_port(options)) {
            const std::vector<wire::ProduceRequest> requests = requests_for(partitions);
            for (const auto& data : requests | std::views::transform(batches_of) | std::views::join)
                stamps_.emplace(data.index, BatchStamp(bytes_of(data).view()));
            for (size_t i = 0; i < producers; ++i)
                producers_.push_back({add_connection(port), requests, i});
            for (size_t i = 0; i < std::min(consumers, partitions.size()); ++i) {
                consumers_.push_back({add_connection(port), {}});
                for (size_t at = i; at < partitions.size(); at += consumers)
                    consumers_.back().offsets[partitions[at]] = options.number("start-offset", 0);
            }
        }
        bytes_wanted_ = static_cast<uint64_t>(options.number("mebibytes", 512)) << 20;
    }

    void run(const Options& options) {
        Client client(ports_);
        client_ = &client;
        const Meter meter(options);
        for (Consumer& consumer : consumers_)
            fetch(consumer);
        for (Producer& producer : producers_)
            produce(producer);
        while (bytes_read_ < bytes_sent_ || produce_us_.count() < requests_)
            client.turn(1000);
        const auto bytes = static_cast<double>(bytes_sent_);
        std::printf(
            R"({"mode":"pipeline","requests":%zu,"bytes":%.0f,"mb_per_s":%.1f,"p99_us":%.1f,%s)"
            "\n",
            requests_, bytes, bytes / meter.seconds() / 1e6, produce_us_.quantile(0.99),
            meter.tail().c_str());
        client_ = nullptr;
    }

  private:
    struct Producer {
        size_t connection;
        std::vector<wire::ProduceRequest> requests;  // sent in turn
        size_t next;
        std::map<int32_t, int32_t> sequences{};  // by partition
    };
    struct Consumer {
        size_t connection;
        std::map<int32_t, int64_t> offsets;
    };

    size_t add_connection(int port) {
        ports_.push_back(port);
        return ports_.size() - 1;
    }

    /// Together they have one batch for each partition.
    std::vector<wire::ProduceRequest> requests_for(const std::vector<int32_t>& partitions) const {
        std::vector<wire::ProduceRequest> requests((partitions.size() + kBatchesOfRequest - 1) /
                                                   kBatchesOfRequest);
        for (wire::ProduceRequest& request : requests) {
            request.acks = -1;
            request.timeout_ms = 30'000;
            request.topic_data.emplace_back().name = topic_;
        }
        for (size_t i = 0; i < partitions.size(); ++i) {
            auto& data =
                requests[i / kBatchesOfRequest].topic_data[0].partition_data.emplace_back();
            data.index = partitions[i];
            data.records.emplace(keyed_batch(partitions[i]));
        }
        return requests;
    }

    void produce(Producer& producer) {
        if (bytes_sent_ >= bytes_wanted_) return;
        const wire::ProduceRequest& request =
            producer.requests[producer.next++ % producer.requests.size()];
        // All producers share the bytes of a batch; ask() copies them.
        for (const auto& data : batches_of(request)) {
            const Buffer batch = bytes_of(data);
            stamps_.at(data.index)
                .write(batch.mutable_data(), producer_id(producer.connection),
                       producer.sequences[data.index]);
            bytes_sent_ += batch.size();
        }
        ++requests_;
        client_->ask(producer.connection, kProduceVersion, request,
                     [this, &producer, sent = nanos_now()](wire::Reader& reader) {
                         wire::ProduceResponse response;
                         if (!response.decode(reader, kProduceVersion)) die("Produce");
                         for (const auto& partition : response.responses.at(0).partition_responses)
                             check_error("Produce", partition.error_code);
                         produce_us_.add(static_cast<double>(nanos_now() - sent) / 1000);
                         produce(producer);
                     });
    }

    void fetch(Consumer& consumer) {
        wire::FetchRequest request;
        request.max_wait_ms = 500;
        request.min_bytes = 1;
        request.max_bytes = 50 * kFetchBytes;
        auto& topic = request.topics.emplace_back();
        topic.topic = topic_;
        for (const auto& [partition, offset] : consumer.offsets) {
            auto& entry = topic.partitions.emplace_back();
            entry.partition = partition;
            entry.fetch_offset = offset;
            entry.partition_max_bytes = kFetchBytes;
        }
        client_->ask(
            consumer.connection, kFetchVersion, request, [this, &consumer](wire::Reader& reader) {
                wire::FetchResponse response;
                if (!response.decode(reader, kFetchVersion)) die("Fetch");
                check_error("Fetch", response.error_code);
                for (const auto& partition : response.responses.at(0).partitions) {
                    check_error("Fetch", partition.error_code);
                    if (partition.records)
                        take(*partition.records, consumer.offsets.at(partition.partition_index));
                }
                fetch(consumer);
            });
    }

    /// The last batch may be cut off; it comes again with the next answer.
    void take(const BufferChain& records, int64_t& offset) {
        const Buffer bytes = *records.flatten();
        for (record::BatchIterator walk(bytes); walk.next();) {
            if (walk.batch().base_offset().value != offset) die("Fetch: a gap in the offsets");
            offset += kRecordsOfBatch;
            bytes_read_ += walk.batch().size_bytes();
        }
    }

    std::string topic_;
    std::vector<int> ports_;                // of each connection
    std::map<int32_t, BatchStamp> stamps_;  // by partition
    std::vector<Producer> producers_;
    std::vector<Consumer> consumers_;
    Client* client_ = nullptr;
    uint64_t bytes_wanted_ = 0;
    uint64_t bytes_sent_ = 0;
    uint64_t bytes_read_ = 0;
    size_t requests_ = 0;
    Sample produce_us_;
};

}  // namespace

void run_pipeline(const Options& options) { Pipeline(options).run(options); }

}  // namespace millrace::bench

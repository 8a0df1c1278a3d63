// tests/bench/share_load.cc: share consumers that accept all they get.
//
// The group must start at offset 0. With --rate the topic must be empty, and a second thread
// produces to it.
#include <cstdio>
#include <thread>

#include "bench/load_client.h"
#include "millrace/wire/gen/produce_response.h"
#include "millrace/wire/gen/share_fetch_request.h"
#include "millrace/wire/gen/share_fetch_response.h"

namespace millrace::bench {
namespace {

constexpr int16_t kFetchVersion = 2;
constexpr int16_t kProduceVersion = 9;
constexpr int8_t kAccept = 1;
constexpr int64_t kSecondNanos = 1'000'000'000;

int port_of(const Options& options) { return static_cast<int>(options.number("port", 9092)); }

void require_success(const char* what, int16_t error) {
    if (error != 0) die(std::string(what) + " returned error " + std::to_string(error));
}

/// Record n goes to partition n mod `partitions`, so its offset says when it was due.
struct Schedule {
    int64_t records;
    int64_t partitions;
    int64_t rate;
    int64_t begin;

    int64_t due(int64_t number) const { return begin + number * kSecondNanos / rate; }
};

void produce_paced(const Options& options, const Schedule& schedule) {
    Client client(port_of(options), 1);
    Rng rng(1);
    const Buffer batch = make_batch(options, rng);
    for (int64_t number = 0; number < schedule.records; ++number) {
        const auto frame =
            produce_frame(options, batch, static_cast<int>(number % schedule.partitions));
        client.send(0, ByteView(frame.data(), frame.size()), wire::ApiKey::Produce, kProduceVersion,
                    [](wire::Reader& reader) {
                        wire::ProduceResponse response;
                        if (!response.decode(reader, kProduceVersion)) die("Produce");
                        require_success(
                            "Produce",
                            response.responses.at(0).partition_responses.at(0).error_code);
                    });
        std::this_thread::sleep_for(std::chrono::nanoseconds(schedule.due(number) - nanos_now()));
        client.turn(0);
    }
    while (client.in_flight(0) > 0)
        client.turn(100);
}

wire::ShareFetchRequest first_request(const Options& options, size_t member, int32_t partition) {
    const auto topic_id = Uuid::parse(options.text("topic-id", ""));
    if (!topic_id) die("--topic-id");
    wire::ShareFetchRequest request;
    request.group_id = options.text("name", "bench");
    request.member_id = "member-" + std::to_string(member);
    request.max_wait_ms = 500;
    request.min_bytes = 1;
    request.max_bytes = 1 << 20;
    request.max_records = request.batch_size = 500;
    auto& topic = request.topics.emplace_back();
    topic.topic_id = *topic_id;
    topic.partitions.emplace_back().partition_index = partition;
    return request;
}

/// Each has a connection and one partition. A fetch acknowledges what the one before it acquired.
class ShareConsumers {
  public:
    ShareConsumers(const Options& options, const Schedule& schedule)
        : client_(port_of(options), static_cast<size_t>(options.number("consumers", 16))),
          schedule_(schedule) {
        for (size_t member = 0; member < client_.connections(); ++member) {
            const auto partition =
                static_cast<int32_t>(static_cast<int64_t>(member) % schedule.partitions);
            requests_.push_back(first_request(options, member, partition));
            fetch(member);
        }
    }

    /// Until all records are delivered or the time is reached; returns their number.
    int64_t consume_until(int64_t end) {
        while (delivered_ < schedule_.records && nanos_now() < end)
            client_.turn(100);
        return delivered_;
    }

    Sample& delays_us() { return delays_us_; }

  private:
    void fetch(size_t member) {
        auto& request = requests_[member];
        client_.ask(member, kFetchVersion, request, [this, member](wire::Reader& reader) {
            wire::ShareFetchResponse response;
            if (!response.decode(reader, kFetchVersion)) die("ShareFetch");
            require_success("ShareFetch", response.error_code);
            for (const auto& topic : response.responses) {
                for (const auto& partition : topic.partitions)
                    accept(member, partition);
            }
            fetch(member);
        });
        ++request.share_session_epoch;
        request.topics[0].partitions[0].acknowledgement_batches.clear();
    }

    void accept(size_t member, const wire::ShareFetchResponse::PartitionData& partition) {
        require_success("a partition", partition.error_code);
        require_success("an acknowledgement", partition.acknowledge_error_code);
        for (const auto& range : partition.acquired_records) {
            if (range.delivery_count != 1) die("a record was delivered twice");
            auto& batch =
                requests_[member].topics[0].partitions[0].acknowledgement_batches.emplace_back();
            batch.first_offset = range.first_offset;
            batch.last_offset = range.last_offset;
            batch.acknowledge_types.push_back(kAccept);
            delivered_ += range.last_offset - range.first_offset + 1;
            const int64_t now = nanos_now();
            for (int64_t offset = range.first_offset;
                 schedule_.rate > 0 && offset <= range.last_offset; ++offset) {
                const int64_t number = offset * schedule_.partitions + partition.partition_index;
                if (number < schedule_.records / 5)
                    continue;  // sessions and share partitions are still new
                delays_us_.add(static_cast<double>(now - schedule_.due(number)) / 1e3);
            }
        }
    }

    Client client_;
    Schedule schedule_;
    std::vector<wire::ShareFetchRequest> requests_;
    int64_t delivered_ = 0;
    Sample delays_us_;
};

}  // namespace

void run_share(const Options& options) {
    const Schedule schedule{options.number("records", 0), options.number("partitions", 1),
                            options.number("rate", 0), nanos_now()};
    ShareConsumers consumers(options, schedule);
    const Meter meter(options);
    std::jthread producer;
    if (schedule.rate > 0) producer = std::jthread([&] { produce_paced(options, schedule); });
    const int64_t delivered =
        consumers.consume_until(nanos_now() + options.number("seconds", 60) * kSecondNanos);
    if (delivered < (schedule.rate > 0 ? schedule.records : 1)) die("records did not arrive");
    std::printf(
        "{\"mode\":\"share\",\"requests\":%lld,\"records_per_s\":%.1f,\"p50_us\":%.1f,\"p99_us\":%."
        "1f,%s\n",
        static_cast<long long>(delivered), static_cast<double>(delivered) / meter.seconds(),
        consumers.delays_us().quantile(0.5), consumers.delays_us().quantile(0.99),
        meter.tail().c_str());
}

}  // namespace millrace::bench

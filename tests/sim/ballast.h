// tests/sim/ballast.h: topics whose partitions have uneven sizes, and a producer that checks R5.
//
// The producer writes a small record to every partition about once a second, so a damaged replica
// soon leaves the ISR. It writes without a pause at the start of a move. The model does not know
// these records.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/metadata/image.h"
#include "millrace/plans/plan_state.h"
#include "sim/client.h"
#include "sim/cluster.h"
#include "sim/coverage.h"

namespace millrace::sim {

class Ballast {
  public:
    static constexpr const char* kTopic = "ballast";
    static bool owns(std::string_view topic) { return topic.starts_with(kTopic); }

    /// `disturbed`: the run has stopped or damaged that broker.
    Ballast(World& world, Cluster& cluster, Coverage& coverage, std::function<bool(int)> disturbed);
    void on_image(const metadata::ImagePtr& image);

    /// One attempt each, from outside of events. Without `replicas` the controller places.
    bool create(const std::string& topic, int32_t partitions, int16_t factor,
                const std::vector<int32_t>& replicas = {});
    bool remove(const std::string& topic);
    /// Writes that many batches to the partition, and gives up at an error.
    void load(const plans::TopicPartition& name, int64_t batches, size_t batch_bytes);
    bool is_loading() const { return loading_ > 0; }
    /// Starts the producer, on kTopic.
    void start();
    void stop() { stopped_ = true; }

  private:
    /// The outcome is nothing if no response came.
    using Written = MoveFunction<void(std::optional<ErrorCode>)>;
    struct Probe {
        int32_t leader = -1;
        Instant leads_since{};
        bool moving = false;
        int burst = 0;  // records that are left to write without a pause
    };
    void write(Client& client, const plans::TopicPartition& name, size_t bytes, Written done);
    void probe_later(int32_t partition);
    void probe(int32_t partition);
    void judge(int32_t partition, int broker, Instant sent, ErrorCode error);

    World& world_;
    Cluster& cluster_;
    Coverage& coverage_;
    std::function<bool(int)> disturbed_;
    Client client_;
    Client prober_;
    metadata::ImagePtr image_ = metadata::empty_image();
    std::map<int32_t, Probe> probes_;
    int loading_ = 0;
    bool stopped_ = true;
};

}  // namespace millrace::sim

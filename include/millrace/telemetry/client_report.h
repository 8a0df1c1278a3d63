// include/millrace/telemetry/client_report.h: what one client told of itself last, ready for a page of metrics.
//
// Immutable once it is made, so that shards hand it to each other without a copy.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"

namespace millrace::telemetry {

/// Points of one push that are looked at; Java's clients send some hundred.
inline constexpr size_t kPointsMax = 10'000;
/// A name, or the labels of a sample, beyond this are left out.
inline constexpr size_t kSampleTextMax = 1'024;
/// The client id, the group id and the other texts that describe a client are cut to this: a page repeats the ids in
/// every series.
inline constexpr size_t kClientTextMax = 256;

/// A client as its connection shows it.
struct TelemetryClient {
    Uuid instance_id;  // the client's own name for itself, which it got from a broker
    std::string client_id;
    std::string software_name;
    std::string software_version;
    std::string address;  // numeric, without the port
    uint16_t port = 0;
    std::string principal;
};

/// Texts are the report's.
struct ClientSample {
    const char* name = nullptr;  // "clients_org_apache_kafka_producer_record_send_total"
    bool is_counter = false;
    double value = 0;
    std::vector<std::pair<const char*, std::string_view>> labels;  // beside those that name the client
};

class ClientReport {
  public:
    /// Of a MetricsData (OTLP), or null when it is none. `before`: this client's last one, for sums that say only
    /// what was added; may be null.
    static std::shared_ptr<const ClientReport> make(TelemetryClient client, ByteView metrics,
                                                    const ClientReport* before, Instant received);

    const TelemetryClient& client() const { return client_; }
    Instant received() const { return received_; }
    /// What the client says of itself: group_id, client_rack, transactional_id and the like.
    const std::vector<std::pair<std::string, std::string>>& attributes() const { return attributes_; }
    size_t size() const { return samples_.size(); }
    /// By name, then labels; each pair of them once.
    ClientSample sample(size_t index) const;
    /// Points that were left out, being too many or too long.
    uint64_t left_out() const { return left_out_; }
    /// Memory that it takes.
    size_t bytes() const;

  private:
    friend class ReportMaker;
    /// In text_: the name, a zero, then names and values of labels in turn, a zero behind each.
    struct Sample {
        uint32_t at = 0;
        uint16_t name_size = 0;
        uint16_t labels_size = 0;
        bool is_counter = false;
        bool is_delta = false;
        double value = 0;
    };
    std::string_view key_of(const Sample& sample) const {
        return std::string_view(text_).substr(sample.at, size_t{sample.name_size} + 1 + sample.labels_size);
    }

    TelemetryClient client_;
    Instant received_{};
    std::vector<std::pair<std::string, std::string>> attributes_;
    std::string text_;
    std::vector<Sample> samples_;
    uint64_t left_out_ = 0;
};

}  // namespace millrace::telemetry

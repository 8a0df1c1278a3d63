// src/telemetry/client_report.cc: what one client told of itself last, ready for a page of metrics.
#include "millrace/telemetry/client_report.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <optional>
#include <span>

#include "millrace/base/utf8.h"
#include "telemetry/metric_name.h"
#include "telemetry/otlp.h"

namespace millrace::telemetry {
namespace {

/// Labels that the page gives to every sample of a client, and to the line that says who it is.
constexpr std::string_view kOfSamples[] = {"client_id", "client_instance_id", "group_id"};
constexpr std::string_view kOfClients[] = {"client_id", "client_instance_id", "client_software_name",
                                           "client_software_version", "client_source_address", "principal"};

void append_text(std::string& out, std::string_view value) {
    const std::string repaired = utf8_repaired(value);
    std::copy_if(repaired.begin(), repaired.end(), std::back_inserter(out), [](char c) { return c != '\0'; });
    out += '\0';
}

std::string shortened(std::string_view text) { return utf8_repaired(text.substr(0, kClientTextMax)); }

/// Sorted, each name once, and none that is taken.
std::vector<std::pair<std::string, std::string_view>> labels_of(const std::vector<OtlpAttribute>& attributes,
                                                                std::span<const std::string_view> taken) {
    std::vector<std::pair<std::string, std::string_view>> labels;
    for (const OtlpAttribute& attribute : attributes) {
        std::string name;
        append_label_name(name, attribute.key);
        if (std::find(taken.begin(), taken.end(), name) != taken.end()) continue;
        labels.emplace_back(std::move(name), attribute.value);
    }
    std::stable_sort(labels.begin(), labels.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
    const auto same_name = [](const auto& a, const auto& b) { return a.first == b.first; };
    labels.erase(std::unique(labels.begin(), labels.end(), same_name), labels.end());
    return labels;
}

}  // namespace

class ReportMaker {
  public:
    explicit ReportMaker(ClientReport& report) : report_(report) {}

    /// Sums that went on growing by what was pushed are here, too, when this push has nothing to add.
    void keep_deltas(const ClientReport& before) {
        for (ClientReport::Sample sample : before.samples_) {
            if (!sample.is_delta) continue;
            const std::string_view key = before.key_of(sample);
            sample.at = static_cast<uint32_t>(report_.text_.size());
            report_.text_ += key;
            report_.samples_.push_back(sample);
        }
    }

    void add(const OtlpPoint& point) {
        std::string& text = report_.text_;
        const size_t begin = text.size();
        append_metric_name(text, point.metric, point.is_counter);
        const size_t name_size = text.size() - begin;
        text += '\0';
        const size_t labels_begin = text.size();
        for (const auto& [name, value] : labels_of(point.attributes, kOfSamples)) {
            text.append(name) += '\0';
            append_text(text, value);
        }
        const size_t labels_size = text.size() - labels_begin;
        if (name_size > kSampleTextMax || labels_size > kSampleTextMax) {
            text.resize(begin);
            report_.left_out_ += 1;
            return;
        }
        report_.samples_.push_back({static_cast<uint32_t>(begin), static_cast<uint16_t>(name_size),
                                    static_cast<uint16_t>(labels_size), point.is_counter, point.is_delta,
                                    point.value});
    }

    /// Sorts, and makes one of samples that say the same: the last one, or the sum of what was added.
    void finish() {
        std::vector<ClientReport::Sample>& samples = report_.samples_;
        std::stable_sort(samples.begin(), samples.end(), [this](const auto& a, const auto& b) {
            return report_.key_of(a) < report_.key_of(b);
        });
        size_t kept = 0;
        for (const ClientReport::Sample& sample : samples) {
            if (kept > 0 && report_.key_of(samples[kept - 1]) == report_.key_of(sample)) {
                const double before = sample.is_delta ? samples[kept - 1].value : 0;
                samples[kept - 1] = sample;
                samples[kept - 1].value += before;
            } else {
                samples[kept++] = sample;
            }
        }
        // Sums that are told no more stay, so that there may be more than one push can bring.
        report_.left_out_ += kept - std::min(kept, kPointsMax);
        samples.resize(std::min(kept, kPointsMax));
        samples.shrink_to_fit();
        report_.text_.shrink_to_fit();
    }

  private:
    ClientReport& report_;
};

std::shared_ptr<const ClientReport> ClientReport::make(TelemetryClient client, ByteView metrics,
                                                       const ClientReport* before, Instant received) {
    std::optional<OtlpMetrics> told = read_otlp_metrics(metrics, kPointsMax);
    if (!told) return nullptr;
    const auto report = std::make_shared<ClientReport>();
    for (std::string* text : {&client.client_id, &client.software_name, &client.software_version, &client.principal}) {
        shortened(*text).swap(*text);
    }
    report->client_ = std::move(client);
    report->received_ = received;
    report->left_out_ = told->left_out;
    for (auto& [name, value] : labels_of(told->resource, kOfClients)) {
        if (name.size() + value.size() > kSampleTextMax) continue;
        report->attributes_.emplace_back(std::move(name), shortened(value));
    }
    ReportMaker maker(*report);
    if (before != nullptr) maker.keep_deltas(*before);
    for (const OtlpPoint& point : told->points) maker.add(point);
    maker.finish();
    return report;
}

ClientSample ClientReport::sample(size_t index) const {
    const Sample& sample = samples_[index];
    const char* at = text_.data() + sample.at;
    ClientSample out{at, sample.is_counter, sample.value, {}};
    at += sample.name_size + 1;
    for (const char* const end = at + sample.labels_size; at < end;) {
        const char* const name = at;
        at += std::strlen(at) + 1;
        const std::string_view value(at);
        at += value.size() + 1;
        out.labels.emplace_back(name, value);
    }
    return out;
}

size_t ClientReport::bytes() const {
    size_t bytes = sizeof *this + text_.capacity() + samples_.capacity() * sizeof(Sample) +
                   attributes_.capacity() * sizeof(std::pair<std::string, std::string>);
    for (const auto& [name, value] : attributes_) bytes += name.size() + value.size();
    return bytes + client_.client_id.size() + client_.software_name.size() + client_.software_version.size() +
           client_.principal.size();
}

}  // namespace millrace::telemetry

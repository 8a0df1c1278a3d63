// src/admin/metric_page.cc: names and lines of metrics.
#include "admin/metric_page.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <iterator>

#include "millrace/base/text.h"

namespace millrace::admin {
namespace {

constexpr size_t kRoomAround = 1'024;  // for the head of the answer, and a last metric

/// "kafka.server" is kafka_server, "current-leader" current_leader.
std::string words(std::string_view text, bool lower) {
    std::string out;
    for (const char c : text) {
        out += c == '.' || c == '-' ? '_' : lower ? to_lower(c) : c;
    }
    return out;
}

/// Beans whose metrics are attributes are written like their attributes, in lower case.
bool has_attributes(const Metric& metric) { return !is_upper(metric.type[0]); }

/// Strimzi's rules join the words of the types they know.
std::string strimzi_type(std::string_view type) {
    std::string name = words(type, true);
    if (type.starts_with("raft-") || type.starts_with("broker-")) std::erase(name, '_');
    return name;
}

std::string strimzi_name(const Metric& metric) {
    constexpr std::string_view kRate = "PerSec";
    constexpr std::string_view kPercent = "Percent";
    std::string_view name = metric.name;
    std::string_view ending;
    if (metric.is_counter && !name.ends_with("-total")) ending = "_total";
    if (metric.is_counter && name.ends_with(kRate)) name.remove_suffix(kRate.size());
    if (name.ends_with(kPercent)) {
        name.remove_suffix(kPercent.size());
        ending = "_percent";
    }
    return fmt::format("{}_{}_{}{}", words(metric.domain, true), strimzi_type(metric.type), words(name, true), ending);
}

/// `attribute`: of a bean that has a name, "Count" or "Value".
std::string msk_name(const Metric& metric, std::string_view attribute) {
    return fmt::format("{}_{}_{}", words(metric.domain, false), words(metric.type, false),
                       has_attributes(metric) ? words(metric.name, false) : std::string(attribute));
}

bool is_escaped(char c) { return c == '\\' || c == '"' || c == '\n'; }

void append_label(std::string& out, std::string_view name, std::string_view value) {
    out += out.empty() ? '{' : ',';
    out.append(name) += "=\"";
    for (const char c : value) {
        if (c == '\\' || c == '"') out += '\\';
        if (c == '\n') {
            out += "\\n";
        } else {
            out += c;
        }
    }
    out += '"';
}

std::string label_text(const Metric& metric, Dialect dialect, const Labels& labels) {
    std::string text;
    const bool by_name = dialect == Dialect::Msk && metric.domain[0] != '\0' && !has_attributes(metric);
    if (by_name) append_label(text, "name", metric.name);
    for (const auto& [label, value] : labels) append_label(text, label, value);
    return text.empty() ? text : text + "}";
}

/// Counters and summaries have endings of their own. Where Kafka has chosen one for something else, its type is left
/// open, as promtool wants it.
const char* type_of_gauge(std::string_view name) {
    constexpr std::string_view kTaken[] = {"_total", "_count", "_sum", "_bucket"};
    const auto is_ending = [name](std::string_view ending) { return name.ends_with(ending); };
    return std::any_of(std::begin(kTaken), std::end(kTaken), is_ending) ? "untyped" : "gauge";
}

/// Who gets room first.
enum class Rank : uint8_t { Node, Group, Topic, Partition, GroupPartition, Client };

Rank rank_of(const Labels& labels) {
    bool group = false;
    bool topic = false;
    bool partition = false;
    for (const auto& label : labels) {
        const std::string_view name = label.first;
        if (name == "client_instance_id") return Rank::Client;
        group = group || name == "consumergroup" || name == "group_id" || name == "group";
        topic = topic || name == "topic" || name == "topic_name";
        partition = partition || name == "partition" || name == "partition_id";
    }
    if (partition) return group ? Rank::GroupPartition : Rank::Partition;
    return topic ? Rank::Topic : group ? Rank::Group : Rank::Node;
}

}  // namespace

void MetricPage::fill(const std::function<void()>& add_all) {
    static_assert(static_cast<size_t>(Rank::Client) + 1 == kRanks);
    only_counts_ = true;
    add_all();
    only_counts_ = false;
    for (size_t& kept : kept_) {
        kept = std::min(kept, series_left_);
        series_left_ -= kept;
    }
    add_all();
}

bool MetricPage::take_bytes(const Metric& metric, const Labels& labels, size_t series) {
    constexpr size_t kAroundLabel = 4;
    constexpr size_t kAroundName = 32;  // the value, or the fixed words of a family's head
    const bool is_of_client = rank_of(labels) == Rank::Client;
    size_t& left = is_of_client ? client_bytes_left_ : long_bytes_left_;
    size_t bytes = 0;
    for (const auto& [name, value] : labels) bytes += std::strlen(name) + value.size() + kAroundLabel;
    if (!is_of_client && bytes <= kLongLabelsBytes) return true;
    if (bytes > left) return false;
    for (const auto& [name, value] : labels) {
        bytes += static_cast<size_t>(std::count_if(value.begin(), value.end(), is_escaped));
    }
    const size_t name_bytes = std::strlen(metric.name) + kAroundName;
    bytes = (bytes + name_bytes) * series;
    if (is_of_client && !families_.contains(metric.name)) bytes += 2 * name_bytes + std::strlen(metric.help);
    const bool fits = bytes <= left;
    left = fits ? left - bytes : 0;
    return fits;
}

bool MetricPage::take_room(const Metric& metric, const Labels& labels, size_t series) {
    size_t& kept = kept_[static_cast<size_t>(rank_of(labels))];
    if (only_counts_) {
        kept += series;
        return false;
    }
    size_t& room = kept >= series ? kept : series_left_;
    if (room < series || !take_bytes(metric, labels, series)) {
        dropped_ += series;
        return false;
    }
    room -= series;
    return true;
}

void MetricPage::add_meter(const Metric& metric, const Labels& labels, double count) {
    if (!take_room(metric, labels, 1 + kMeterWindows.size())) return;
    const std::string text = label_text(metric, dialect_, labels);
    const std::string counted = msk_name(metric, "Count");
    const Meter& meter = meters_->read(counted + text, count);
    add_line(counted, metric, "untyped", counted + text, meter.count);
    for (size_t i = 0; i < kMeterWindows.size(); ++i) {
        const std::string name = msk_name(metric, kMeterWindows[i].attribute);
        add_line(name, metric, "untyped", name + text, meter.rates[i]);
    }
}

void MetricPage::add_line(const std::string& family, const Metric& metric, const char* type,
                          const std::string& series, double value) {
    Family& lines = families_[family];
    if (lines.head.empty()) lines.head = fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", family, metric.help, type);
    fmt::format_to(std::back_inserter(lines.lines), "{} {}\n", series, value);
}

void MetricPage::add(const Metric& metric, const Labels& labels, double value) {
    const bool is_bean = metric.domain[0] != '\0';
    const bool for_msk = is_bean && dialect_ == Dialect::Msk;
    if (for_msk && meters_ != nullptr && std::string_view(metric.name).ends_with("PerSec")) {
        return add_meter(metric, labels, value);
    }
    if (!take_room(metric, labels, 1)) return;
    const std::string name = !is_bean  ? metric.name
                             : for_msk ? msk_name(metric, metric.is_counter ? "Count" : "Value")
                                       : strimzi_name(metric);
    // MSK's names hold several metrics each, and the exporter there leaves their type open.
    const char* const type = for_msk ? "untyped" : metric.is_counter ? "counter" : type_of_gauge(name);
    add_line(name, metric, type, name + label_text(metric, dialect_, labels), value);
}

void MetricPage::add(const Metric& metric, const Labels& labels, uint64_t count,
                     const std::vector<Quantile>& quantiles) {
    if (!take_room(metric, labels, quantiles.size() + 1)) return;
    const bool is_kafkas = *metric.domain != '\0';
    if (dialect_ == Dialect::Msk && is_kafkas) {
        const std::string text = label_text(metric, dialect_, labels);
        for (const Quantile& quantile : quantiles) {
            const std::string name = msk_name(metric, quantile.percentile);
            add_line(name, metric, "untyped", name + text, quantile.value);
        }
        const std::string name = msk_name(metric, "Count");
        return add_line(name, metric, "untyped", name + text, static_cast<double>(count));
    }
    const std::string name = is_kafkas ? strimzi_name(metric) : metric.name;
    for (const Quantile& quantile : quantiles) {
        Labels with_part = labels;
        with_part.emplace_back("quantile", quantile.part);
        add_line(name, metric, "summary", name + label_text(metric, dialect_, with_part), quantile.value);
    }
    add_line(name, metric, "summary", name + "_count" + label_text(metric, dialect_, labels),
             static_cast<double>(count));
}

std::string MetricPage::take_text() {
    size_t size = kRoomAround;
    for (const auto& [name, family] : families_) size += family.head.size() + family.lines.size();
    std::string out;
    out.reserve(size);
    while (!families_.empty()) {
        const auto family = families_.begin();
        (out += family->second.head) += family->second.lines;
        families_.erase(family);
    }
    return out;
}

}  // namespace millrace::admin

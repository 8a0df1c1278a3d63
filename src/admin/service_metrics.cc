// src/admin/service_metrics.cc: the series that the background services report.
#include <map>
#include <string_view>
#include <utility>

#include "admin/metrics.h"
#include "millrace/broker/service_port.h"

namespace millrace::admin {

void add_service_metrics(MetricPage& page, const MetricSource& source) {
    if (source.control.services == nullptr) return;
    std::map<std::string_view, std::pair<Metric, double>> sums;
    for (const broker::ServiceMetric& series : source.control.services->metrics()) {
        const Labels labels(series.labels.begin(), series.labels.end());
        const Metric metric{series.of_topic ? "kafka.server" : "",
                            series.of_topic ? "BrokerTopicMetrics" : "", series.name,
                            series.is_counter, series.help};
        page.add(metric, labels, series.value);
        // MSK's dashboards ask for the bean without a topic.
        if (series.of_topic && page.dialect() == Dialect::Msk) {
            sums.try_emplace(series.name, metric, 0.0).first->second.second += series.value;
        }
    }
    for (const auto& [name, sum] : sums)
        page.add(sum.first, {}, sum.second);
}

}  // namespace millrace::admin

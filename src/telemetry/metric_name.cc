// src/telemetry/metric_name.cc: names of clients' metrics and attributes, as Prometheus takes them.
#include "telemetry/metric_name.h"

#include "millrace/base/text.h"

namespace millrace::telemetry {
namespace {

constexpr std::string_view kPrefix = "clients_";
constexpr std::string_view kCounterEnding = "_total";

char plain(char c) { return is_alphanumeric(c) ? c : '_'; }

}  // namespace

void append_metric_name(std::string& out, std::string_view name, bool is_counter) {
    out += kPrefix;
    for (const char c : name) out += plain(c);
    if (is_counter && !out.ends_with(kCounterEnding)) out += kCounterEnding;
}

void append_label_name(std::string& out, std::string_view key) {
    const size_t begin = out.size();
    if (key.empty() || is_digit(key.front())) out += '_';
    for (const char c : key) {
        if (plain(c) == '_' && out.size() == begin + 1 && out.back() == '_') continue;
        out += plain(c);
    }
}

}  // namespace millrace::telemetry

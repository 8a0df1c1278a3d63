// tools/cli/cluster/rack_file.cc: reads the topology file, and edits one line of a config file.
#include "cli/cluster/rack_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <sstream>

#include "cli/cli.h"
#include "cli/text/number_text.h"
#include "cli/text/output.h"
#include "millrace/base/json_limits.h"

namespace millrace::cli {
namespace {

constexpr const char* kShape =
    "Use a clusterTopology.json that has hostGroups.workernode[] with fqdn, faultDomain and updateDomain.";
constexpr JsonLimits kTopologyLimits{size_t{16} << 20, kJsonDepthMax, kJsonObjectKeysMax};

/// The number, also as 1.0 or "1"; nothing where there is none or it is no whole number.
std::optional<int64_t> whole_number(const Json& value) {
    if (value.is_number_integer()) return number_of<int64_t>(value.dump());
    if (value.is_string()) return number_of<int64_t>(value.get<std::string>());
    if (!value.is_number_float()) return std::nullopt;
    const double number = value.get<double>();
    constexpr double kMost = 1e9;
    if (number != std::floor(number) || std::abs(number) > kMost) return std::nullopt;
    return static_cast<int64_t>(number);
}

/// A domain of a worker; nothing for -1, which says that nobody knows it.
std::optional<int64_t> domain_of(const Json& worker, const char* name, const std::string& path) {
    const auto found = worker.find(name);
    const auto domain = found == worker.end() ? std::nullopt : whole_number(*found);
    if (domain && *domain >= -1) return *domain < 0 ? std::nullopt : domain;
    const std::string host = worker["fqdn"].get<std::string>();
    if (found == worker.end() || found->is_null())
        throw Failure{kUsage, fmt::format("{}: worker {} has no {}", path, host, name), kShape};
    throw Failure{kUsage,
                  fmt::format("{}: the {} of worker {} is {}, which is not a valid domain number", path, name, host,
                              found->dump()),
                  kShape};
}

Json parse_json(const std::string& text, const std::string& path) {
    if (text.find_first_not_of(" \t\n") == std::string::npos)
        throw Failure{kUsage, path + " is empty", kShape};
    if (const std::string limit = exceeded_json_limit(text, kTopologyLimits); !limit.empty())
        throw Failure{kUsage, path + " " + limit, kShape};
    try {
        return Json::parse(text);
    } catch (const nlohmann::json::exception& error) {
        const std::string what = error.what();
        const size_t at = what.find("at line ");
        throw Failure{kUsage,
                      fmt::format("{} is not valid JSON{}", path,
                                  at == std::string::npos ? "" : ": " + what.substr(at + 3)),
                      kShape};
    }
}

/// The key of a line of properties or YAML, in YAML with those that it stands below; nothing for
/// comments.
class KeyReader {
  public:
    explicit KeyReader(bool yaml) : yaml_(yaml) {}

    std::string next(const std::string& line) {
        begin_ = line.find_first_not_of(yaml_ ? " " : " \t");
        if (begin_ == std::string::npos || line[begin_] == '#') return "";
        if (!yaml_) {
            if (line[begin_] == '!') return "";
            return line.substr(begin_, line.find_first_of("=: \t", begin_) - begin_);
        }
        while (!above_.empty() && above_.back().first >= begin_)
            above_.pop_back();
        size_t colon = line.find(':', begin_);
        while (colon != std::string::npos && colon + 1 < line.size() && line[colon + 1] != ' ')
            colon = line.find(':', colon + 1);
        if (colon == std::string::npos) return "";
        written_ = line.substr(begin_, colon - begin_);
        std::string key = written_;
        if (key.size() > 1 && (key.front() == '"' || key.front() == '\''))
            key = key.substr(1, key.size() - 2);
        if (!above_.empty()) key = above_.back().second + "." + key;
        const size_t value = line.find_first_not_of(' ', colon + 1);
        if (value == std::string::npos || line[value] == '#') above_.emplace_back(begin_, key);
        return key;
    }

    /// The line just read with another value.
    std::string with(const std::string& value) const {
        return yaml_ ? std::string(begin_, ' ') + written_ + ": " + value : "broker.rack=" + value;
    }

  private:
    bool yaml_;
    size_t begin_ = 0;
    std::string written_;
    std::vector<std::pair<size_t, std::string>> above_;  // indent and whole key
};

}  // namespace

std::vector<TopologyHost> parse_topology(const std::string& text, const std::string& path) {
    const Json json = parse_json(text, path);
    const Json* workers = nullptr;
    if (json.is_object() && json.contains("hostGroups") && json["hostGroups"].is_object() &&
        json["hostGroups"].contains("workernode")) {
        workers = &json["hostGroups"]["workernode"];
    }
    if (workers == nullptr || !workers->is_array())
        throw Failure{kUsage, path + " lists no workers", kShape};
    std::vector<TopologyHost> hosts;
    std::map<std::string, size_t> positions;
    for (const Json& worker : *workers) {
        if (!worker.is_object() || !worker.contains("fqdn") || !worker["fqdn"].is_string())
            throw Failure{kUsage,
                          fmt::format("{}: hostGroups.workernode[{}] has no fqdn", path, hosts.size()),
                          kShape};
        TopologyHost& host = hosts.emplace_back(TopologyHost{worker["fqdn"].get<std::string>(), ""});
        const auto fault = domain_of(worker, "faultDomain", path);
        const auto update = domain_of(worker, "updateDomain", path);
        if (fault && update) host.rack = fmt::format("FD{}UD{}", *fault, *update);
        const auto [first, is_new] = positions.emplace(host.host, hosts.size() - 1);
        if (is_new || hosts[first->second].rack == host.rack) continue;
        throw Failure{kUsage,
                      fmt::format("{}: hostGroups.workernode[{}] and [{}] give {} different domains",
                                  path, first->second, hosts.size() - 1, host.host),
                      "Remove the incorrect entry."};
    }
    return hosts;
}

void require_racks(const std::vector<TopologyHost>& hosts, const std::string& path) {
    std::string names;
    size_t count = 0;
    for (const TopologyHost& host : hosts) {
        if (!host.rack.empty()) continue;
        names += (names.empty() ? "" : ", ") + host.host;
        ++count;
    }
    if (count == 0) return;
    throw Failure{kUsage,
                  fmt::format("{}: the fault or update domain is unknown (-1) for {}", path, names),
                  fmt::format("Add --skip-unknown to continue with the other {}. Then set the rack of {} manually: "
                              "millrace rack set FD0UD0 -c FILE",
                              hosts.size() - count, count == 1 ? "the skipped host" : "the skipped hosts")};
}

bool same_host(const std::string& a, const std::string& b) {
    if (a == b) return true;
    const bool one_short = a.find('.') == std::string::npos || b.find('.') == std::string::npos;
    return one_short && a.substr(0, a.find('.')) == b.substr(0, b.find('.'));
}

std::string with_rack(const std::string& text, bool yaml, const std::string& rack) {
    constexpr std::string_view kMark = "\xEF\xBB\xBF";
    if (text.find('\n') == std::string::npos && text.find('\r') != std::string::npos) {  // lines end in CR alone
        std::string lines = text;
        std::replace(lines.begin(), lines.end(), '\r', '\n');
        lines = with_rack(lines, yaml, rack);
        std::replace(lines.begin(), lines.end(), '\n', '\r');
        return lines;
    }
    const bool marked = text.starts_with(kMark);
    const char* end = "\n";  // of the line at hand
    KeyReader keys(yaml);
    std::istringstream in(marked ? text.substr(kMark.size()) : text);
    std::string out(marked ? kMark : "");
    bool done = false;
    for (std::string line; std::getline(in, line);) {
        end = line.ends_with('\r') ? "\r\n" : "\n";
        if (line.ends_with('\r')) line.pop_back();
        const std::string key = keys.next(line);
        if (key == "broker.rack") {
            if (!done) out += keys.with(rack) + end;
            done = true;
            continue;
        }
        out += line + end;
    }
    return done ? out : out + (yaml ? "broker.rack: " : "broker.rack=") + rack + end;
}

std::string checked_with_rack(const std::string& path, const std::string& text,
                              const std::string& rack, const ReadConfig& read) {
    const ConfigText before = read(path, text);
    if (!before.unreadable.empty()) {
        throw Failure{kConflict, before.unreadable,
                      fmt::format("Correct the file, then check it: millrace config check {}", path)};
    }
    for (const char* key : {"broker.fault.domain", "broker.update.domain"}) {
        if (before.values.contains(key)) {
            throw Failure{kConflict, fmt::format("{} derives the rack from {}", path, key),
                          "Change broker.fault.domain and broker.update.domain in that file instead."};
        }
    }
    if (const auto source = before.values.find("broker.domain.source");
        source != before.values.end() && source->second != "none") {
        throw Failure{kConflict, fmt::format("{} takes the rack from the instance metadata", path),
                      "Remove broker.domain.source from that file first."};
    }
    std::string edited = with_rack(text, before.yaml, rack);
    const ConfigText after = read(path, edited);
    std::map<std::string, std::string> wanted = before.values;
    wanted["broker.rack"] = rack;
    const bool as_before = std::includes(before.faults.begin(), before.faults.end(),
                                         after.faults.begin(), after.faults.end());
    if (!after.unreadable.empty() || after.yaml != before.yaml || after.values != wanted ||
        !as_before) {
        throw Failure{kConflict,
                      fmt::format("{} is unchanged: broker.rack cannot be set to {} without affecting the rest of "
                                  "the file",
                                  path, rack),
                      fmt::format("Set broker.rack manually, on a line of its own. Then check the file: millrace "
                                  "config check {}",
                                  path)};
    }
    return edited;
}

}  // namespace millrace::cli

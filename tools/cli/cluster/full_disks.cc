// tools/cli/cluster/full_disks.cc: what the brokers say of their directories, and the commands
// that help.
#include "cli/cluster/full_disks.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "cli/client/config_request.h"
#include "cli/client/reassign_client.h"
#include "cli/plans/cordon.h"
#include "cli/text/output.h"
#include "millrace/base/text.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/describe_log_dirs_request.h"
#include "millrace/wire/gen/describe_log_dirs_response.h"

namespace millrace::cli {
namespace {

constexpr size_t kTopicsNamedMax = 3;
/// A broker that does not answer by then is left out.
constexpr int kSilentMs = 2'000;

/// Those that an operator has cordoned; nothing when the broker does not show its configs.
std::optional<std::set<std::string>> named_dirs(Client& client, int32_t broker) {
    std::set<std::string> paths;
    const auto response = client.ask_node<wire::DescribeConfigsResponse>(
        broker, configs_request(kBrokerResource, {std::to_string(broker)}, {kCordoned}));
    for (const auto& result : response.results) {
        if (result.error_code != 0) return std::nullopt;
        for (const auto& config : result.configs) {
            for (const std::string& path : split(config.value.value_or(""), ',')) {
                paths.emplace(trimmed_end(trimmed(path, " "), " /"));
            }
        }
    }
    return paths;
}

std::vector<std::pair<int64_t, std::string>> largest_topics(
    const wire::DescribeLogDirsResponse::DescribeLogDirsResult& dir) {
    std::map<std::string, int64_t> sizes;
    for (const auto& topic : dir.topics) {
        if (topic.name.starts_with("__")) continue;
        for (const auto& partition : topic.partitions) sizes[topic.name] += partition.partition_size;
    }
    std::vector<std::pair<int64_t, std::string>> largest;
    for (const auto& [name, bytes] : sizes) {
        if (bytes > 0) largest.emplace_back(bytes, name);
    }
    std::sort(largest.rbegin(), largest.rend());
    largest.resize(std::min(largest.size(), kTopicsNamedMax));
    return largest;
}

/// False when the broker does not show enough to tell.
bool add_full_disks(Client& client, int32_t broker, FullDisks& disks) {
    std::vector<FullDisk>& out = disks.found;
    wire::DescribeLogDirsRequest request;  // without partitions: there may be very many
    auto response = client.ask_node<wire::DescribeLogDirsResponse>(broker, request);
    if (response.error_code != 0 || response.results.empty()) return false;
    const bool suspect = std::any_of(response.results.begin(), response.results.end(),
                                     [](const auto& result) { return result.is_cordoned; });
    if (!suspect) return true;
    disks.any_cordoned = true;
    const auto named = named_dirs(client, broker);
    if (!named) return false;
    request.topics.reset();
    response = client.ask_node<wire::DescribeLogDirsResponse>(broker, request);
    for (const auto& result : response.results) {
        if (!result.is_cordoned || result.error_code != 0) continue;
        if (named->contains("*") || named->contains(result.log_dir)) continue;
        out.push_back({broker, result.log_dir, result.total_bytes, result.usable_bytes,
                       largest_topics(result)});
        for (const auto& topic : result.topics) {
            for (const auto& partition : topic.partitions) out.back().log_bytes += partition.partition_size;
        }
    }
    return true;
}

}  // namespace

std::string FullDisk::text() const {
    std::string text = fmt::format("broker {}: log directory {} rejects produce requests: {} free of {}", broker, path,
                                   bytes_text(usable_bytes), bytes_text(total_bytes));
    for (size_t i = 0; i < topics.size(); ++i) {
        text += fmt::format("{}{} {}", i == 0 ? "; largest topics: " : ", ", topics[i].second,
                            bytes_text(topics[i].first));
    }
    return text;
}

std::string FullDisk::cure() const {
    if (usable_bytes > total_bytes / 2) {
        return "The disk has free space. Check its free inodes (df -i), its quota and log.dir.min.free.bytes. Writes "
               "resume automatically.";
    }
    if (topics.empty()) return "Free up space on the disk. Writes resume automatically.";
    constexpr int64_t kSmallPart = 20;
    if (log_bytes < (total_bytes - usable_bytes) / kSmallPart) {
        return fmt::format("Delete other files from the disk; the logs use only {}. Writes resume automatically.",
                           bytes_text(log_bytes));
    }
    const std::string& topic = topics.front().second;
    return fmt::format("Free up space on the disk; writes resume automatically. Only whole segments are deleted. "
                       "Lower the retention: millrace topic alter {0} -c retention.ms=3600000; or delete all records: "
                       "millrace topic trim {0} --before latest; or delete the topic: millrace topic delete {0}",
                       topic);
}

FullDisks full_disks(Client& client, const std::vector<int32_t>& brokers) {
    FullDisks disks;
    for (const int32_t broker : brokers) {
        try {
            client.renew(kSilentMs);
            if (!add_full_disks(client, broker, disks)) disks.unknown.push_back(broker);
        } catch (const Failure& failure) {
            if (failure.exit_code != kNoConnection && failure.exit_code != kNotFound) throw;
            disks.silent.push_back(broker);
            client.forget_connections();
        }
        client.renew();
    }
    return disks;
}

}  // namespace millrace::cli

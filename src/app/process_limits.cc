// src/app/process_limits.cc: affinity, and the limits of the control groups (cgroups(7)).
#include "app/process_limits.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <fstream>
#include <limits>
#include <string>
#include <vector>

namespace millrace::app {

namespace {

uint32_t of_affinity() {
    constexpr size_t kSetsMax = 1024;  // of 1,024 CPUs each
    // EINVAL: the kernel's mask is larger than the one given.
    for (std::vector<cpu_set_t> sets(1); sets.size() <= kSetsMax; sets.resize(sets.size() * 2)) {
        const size_t bytes = sets.size() * sizeof(cpu_set_t);
        if (::sched_getaffinity(0, bytes, sets.data()) == 0) {
            return static_cast<uint32_t>(CPU_COUNT_S(bytes, sets.data()));
        }
        if (errno != EINVAL) break;
    }
    return 1;
}

constexpr uint64_t kMiB = 1U << 20;

uint32_t whole_cores(double quota, double period) {
    return quota > 0 && period > 0 ? static_cast<uint32_t>(std::ceil(quota / period)) : UINT32_MAX;
}

/// "max 100000" or "150000 100000".
uint32_t cores_of_second_version(const std::string& directory) {
    std::ifstream file(directory + "/cpu.max");
    double quota = 0;  // stays, where the text is "max"
    double period = 0;
    file >> quota >> period;
    return whole_cores(quota, period);
}

uint32_t cores_of_first_version(const std::string& directory) {
    std::ifstream quota_file(directory + "/cpu.cfs_quota_us");
    std::ifstream period_file(directory + "/cpu.cfs_period_us");
    double quota = 0;  // -1: no limit
    double period = 0;
    quota_file >> quota;
    period_file >> period;
    return whole_cores(quota, period);
}

/// Of a file with one number, or "max".
uint64_t bytes_in(const std::string& path) {
    std::ifstream file(path);
    uint64_t bytes = 0;
    return file >> bytes ? bytes : UINT64_MAX;
}

/// Above memory.high the kernel slows the process down.
uint64_t memory_of_second_version(const std::string& directory) {
    return std::min(bytes_in(directory + "/memory.max"), bytes_in(directory + "/memory.high"));
}

uint64_t memory_of_first_version(const std::string& directory) {
    return bytes_in(directory + "/memory.limit_in_bytes");
}

/// The least of what the groups on the way to the root allow: each may have a limit.
template <class Limit>
Limit lowest(const std::string& root, std::string group, Limit (*limit_of)(const std::string&)) {
    Limit limit = limit_of(root);
    while (!group.empty() && group != "/") {
        limit = std::min(limit, limit_of(root + group));
        group.resize(group.find_last_of('/'));
    }
    return limit;
}

template <class Limit>
Limit of_groups(const std::string& controller, Limit (*of_first_version)(const std::string&),
                Limit (*of_second_version)(const std::string&)) {
    std::ifstream groups("/proc/self/cgroup");
    Limit limit = std::numeric_limits<Limit>::max();
    for (std::string line; std::getline(groups, line);) {  // hierarchy:controllers:/path
        const size_t first = line.find(':');
        const size_t second = line.find(':', first + 1);
        if (second == std::string::npos) continue;
        const std::string controllers = "," + line.substr(first + 1, second - first - 1) + ",";
        const std::string group = line.substr(second + 1);
        if (controllers == ",,") {
            limit = std::min(limit, lowest("/sys/fs/cgroup", group, of_second_version));
        } else if (controllers.find("," + controller + ",") != std::string::npos) {
            limit = std::min(limit, lowest("/sys/fs/cgroup/" + controller, group, of_first_version));
        }
    }
    return limit;
}

}  // namespace

uint32_t core_count() {
    return std::max(1U, std::min(of_affinity(),
                                 of_groups("cpu", cores_of_first_version, cores_of_second_version)));
}

uint64_t memory_limit_bytes() {
    const auto there = static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                       static_cast<uint64_t>(::sysconf(_SC_PAGE_SIZE));
    const uint64_t limit = of_groups("memory", memory_of_first_version, memory_of_second_version);
    return limit < there ? limit : 0;  // "none" is a large number in the first version
}

uint64_t cache_within(uint64_t memory_limit) {
    if (memory_limit == 0) return 0;
    const uint64_t others = memory_limit / 4 + 64 * kMiB;
    return std::max(memory_limit - std::min(memory_limit, others), memory_limit / 4);
}

}  // namespace millrace::app

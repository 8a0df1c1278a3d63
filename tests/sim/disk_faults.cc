// tests/sim/disk_faults.cc: the faults, and the state of a directory by the manual's thresholds.
#include "sim/disk_faults.h"

#include <algorithm>

#include <fmt/format.h>

namespace millrace::sim {

namespace {

constexpr double kRejectsAbovePercent = 90;  // at the default of log.dir.min.free.bytes
constexpr uint64_t kFilledCapacity = uint64_t{4} << 30;
constexpr uint64_t kTightCapacityMin = 1U << 20;

}  // namespace

void DiskFaults::fail_second_directory(int broker) {
    Process& process = cluster_.node(broker);
    const std::string directory = process.log_dirs().at(1);
    world_.say(fmt::format("nemesis: {} of node {} fails", directory, broker));
    State& fault = faults_[broker][directory] = State::Tight;
    process.disk().set_hook(
        [directory, &fault](support::DiskOp op, const std::string& path) -> std::optional<Status> {
            if (!path.starts_with(directory)) return std::nullopt;
            // A real file system answers these from memory, and the watch uses them too.
            if (op != support::DiskOp::Stat && op != support::DiskOp::List) fault = State::Failed;
            return Status(Errc::IoError, "a dead device: " + path);
        });
}

void DiskFaults::fill(int broker, const std::string& directory) {
    world_.say(fmt::format("nemesis: {} of node {} is full", directory, broker));
    faults_[broker][directory] = State::Full;
    cluster_.node(broker).volumes().resize(directory, {{kFilledCapacity, kFilledCapacity}});
}

void DiskFaults::fill_device(int broker) {
    Process& process = cluster_.node(broker);
    for (const std::string& directory : process.log_dirs())
        fill(broker, directory);
    process.disk().set_capacity_bytes(process.disk().used_bytes());
}

void DiskFaults::tighten(int broker, const std::string& directory, uint64_t percent) {
    Volumes& volumes = cluster_.node(broker).volumes();
    const uint64_t own = volumes.logs_bytes(directory, true);
    const uint64_t capacity = std::max(own * 3, kTightCapacityMin);
    world_.say(fmt::format("nemesis: {} of node {} is {}% full; its replicas have {} of {} bytes",
                           directory, broker, percent, own, capacity));
    faults_[broker][directory] = State::Tight;
    volumes.resize(directory, {{capacity, capacity * percent / 100 - own}});
}

void DiskFaults::mend() {
    for (auto& [broker, directories] : faults_) {
        Process& process = cluster_.node(broker);
        for (auto& [directory, fault] : directories) {
            fault = state(broker, directory);
            process.volumes().resize(directory, std::nullopt);
        }
        process.disk().clear_faults();
    }
}

DiskFaults::State DiskFaults::state(int broker, const std::string& directory) const {
    if (!touches(broker) || !faults_.at(broker).contains(directory)) return State::Sound;
    const State fault = faults_.at(broker).at(directory);
    if (fault != State::Tight) return fault;
    const double used = cluster_.node(broker).volumes().used_percent(directory, true);
    return used > kRejectsAbovePercent ? State::Full : State::Tight;
}

DiskFaults::State DiskFaults::state_of_replica(int broker, const std::string& folder) const {
    if (!touches(broker)) return State::Sound;
    if (const auto directory = directory_of(broker, folder)) return state(broker, *directory);
    State worst = State::Sound;
    for (const auto& [directory, fault] : faults_.at(broker))
        worst = std::max(worst, state(broker, directory));
    return worst;
}

bool DiskFaults::has_sound_directory(int broker) const {
    return !touches(broker) || faults_.at(broker).size() < cluster_.node(broker).log_dirs().size();
}

/// A failed directory keeps its folders. It is the last one, so a newer copy is found first.
std::optional<std::string> DiskFaults::directory_of(int broker, const std::string& folder) const {
    Process& process = cluster_.node(broker);
    for (const std::string& directory : process.log_dirs()) {
        if (process.disk().peek_last_name(directory, folder, "") == folder) return directory;
    }
    return std::nullopt;
}

uint64_t DiskFaults::bytes_of(int broker, const std::string& folder) const {
    const auto directory = directory_of(broker, folder);
    return directory ? cluster_.node(broker).volumes().log_bytes(*directory + "/" + folder) : 0;
}

double DiskFaults::lasting_percent(int broker, const std::string& directory) const {
    return cluster_.node(broker).volumes().used_percent(directory, false);
}

}  // namespace millrace::sim

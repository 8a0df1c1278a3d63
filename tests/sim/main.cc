// tests/sim/main.cc: the command line of the simulator: one seed, many seeds, determinism.
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "millrace/base/assert.h"
#include "sim/damage/file_faults.h"
#include "sim/run.h"
#include "sim/tables/run.h"
#include "sim/world.h"

namespace millrace::sim {

const char* damage::file_fault_names() { return MILLRACE_FILE_FAULTS; }

namespace {

constexpr int kExitUsage = 2;
constexpr int kNodesMax = 7;
constexpr int kShardsMax = 16;
constexpr int kSteadyHoursMax = 24 * 7;
constexpr rlim_t kSeedSecondsMax = 120;  // of processor time: a run that hangs is a crash

std::string commit_of_tree() {
    std::string text = "unknown";
    if (FILE* pipe = ::popen("git -C '" MILLRACE_SOURCE_DIR "' rev-parse --short HEAD 2>/dev/null",
                             "r")) {
        char line[64] = "";
        if (std::fgets(line, sizeof line, pipe) != nullptr) text = std::string(line, std::strcspn(line, "\n"));
        ::pclose(pipe);
    }
    return text;
}

struct Options {
    uint64_t first = 1;
    uint64_t count = 1;
    bool one = true;
    bool trace = false;
    bool check_determinism = false;
    bool crash_steps = false;
    bool zoo = false;
    std::vector<std::string> zoo_names;  // these faults only; none: all
    std::string plant;  // the name of a planted fault
    double hours = 0;   // of real time; 0: as many seeds as were asked for
    int64_t steady_hours = 0;  // of virtual time
    uint64_t step = 0;    // this step only
    uint64_t stride = 1;  // every so many steps
    std::string seeds_file;
    Groups groups = Groups::Drawn;
    bool quiet = false;
    int nodes = 0;      // of a cluster; 0: the lone node
    int shards = 1;     // of each node
    bool secure = false;  // a cluster with TLS, rights and quotas
    bool balancer = false;  // a cluster with domains and the balancer
    bool dedup = false;  // a cluster with a de-duplicated topic
    bool tables = false;  // the writers of a table on a failing object store
    bool tiered = false;  // a cluster with tiered topics
    bool share = false;  // a cluster with share and streams groups
    bool damage = false;  // a cluster with lost and corrupt copies
    bool recovery = false;  // a cluster that loses its quorum
    bool mirror = false;  // two clusters with a mirror
    bool repair = false;  // a cluster whose faults last
    bool here = false;  // no process of its own, for debuggers
};

void print(uint64_t seed, const RunReport& report, int nodes) {
    if (nodes > 0) {
        std::printf("nodes=%d elections=%llu quorum=%llu voters=%llu ", nodes,
                    static_cast<unsigned long long>(report.elections),
                    static_cast<unsigned long long>(report.quorum_elections),
                    static_cast<unsigned long long>(report.voter_changes));
    }
    std::printf("seed=%llu ok hash=%016llx events=%llu acked=%llu read=%llu commits=%llu processes=%llu "
                "virtual=%.1fs\n",
                static_cast<unsigned long long>(seed),
                static_cast<unsigned long long>(report.hash),
                static_cast<unsigned long long>(report.events),
                static_cast<unsigned long long>(report.acked_records),
                static_cast<unsigned long long>(report.read_records),
                static_cast<unsigned long long>(report.commits),
                static_cast<unsigned long long>(report.processes),
                static_cast<double>(report.virtual_ms) / 1000.0);
    std::fflush(stdout);
}

/// Runs `work` in a process of its own: an assert or a leak of one seed does not touch the next.
/// Returns the exit code; a signal counts as a crash. `result` gets what `work` returned.
uint64_t virtual_ms = 0;  // of the last run
Coverage coverage;        // likewise

template <class Work>
int in_child(uint64_t& result, Work work, rlim_t seconds_max = kSeedSecondsMax) {
    int ends[2];
    if (::pipe(ends) != 0) return kExitCrash;
    std::fflush(stdout);
    const pid_t child = ::fork();
    if (child == 0) {
        ::close(ends[0]);
        const rlimit limit{seconds_max, seconds_max};
        ::setrlimit(RLIMIT_CPU, &limit);
        const uint64_t values[2] = {work(), virtual_ms};
        std::fflush(stdout);
        const bool written = ::write(ends[1], values, sizeof values) == sizeof values &&
                             ::write(ends[1], &coverage, sizeof coverage) == sizeof coverage;
        ::_exit(written ? 0 : kExitCrash);
    }
    ::close(ends[1]);
    uint64_t values[2] = {0, 0};
    if (::read(ends[0], values, sizeof values) == sizeof values) {
        result = values[0];
        virtual_ms = values[1];
    } else {
        result = virtual_ms = 0;
    }
    if (::read(ends[0], &coverage, sizeof coverage) != sizeof coverage) coverage = {};
    ::close(ends[0]);
    int status = 0;
    ::waitpid(child, &status, 0);
    return WIFEXITED(status) ? WEXITSTATUS(status) : kExitCrash;
}

/// Ends the process if an invariant breaks.
uint64_t run_table_seed(uint64_t seed, const Options& options, const std::string& commit) {
    const tables::Report report = tables::run_seed(seed, tables::find_fault(options.plant), options.trace);
    virtual_ms = static_cast<uint64_t>(report.virtual_ms);
    if (!report.invariant.empty()) {
        std::printf("FAIL seed=%llu commit=%s --tables %s %s\n", static_cast<unsigned long long>(seed),
                    commit.c_str(), report.invariant.c_str(), report.failure.c_str());
        std::fflush(stdout);
        ::_exit(report.liveness ? kExitLiveness : kExitSafety);
    }
    if (options.quiet) return report.hash;
    std::printf("seed=%llu ok hash=%016llx events=%llu", static_cast<unsigned long long>(seed),
                static_cast<unsigned long long>(report.hash), static_cast<unsigned long long>(report.events));
    for (const auto& [name, count] : report.exercised) {
        std::printf(" %s=%lld", name.c_str(), static_cast<long long>(count));
    }
    std::printf(" virtual=%.1fs\n", static_cast<double>(report.virtual_ms) / 1000.0);
    return report.hash;
}

int run_one(uint64_t seed, Groups groups, const Options& options, const std::string& commit) {
    uint64_t hash = 0;
    const PlantedFault* fault = find_fault(options.plant);
    std::optional<Duration> steady;
    if (options.steady_hours > 0) steady = seconds(options.steady_hours * 3600);
    const rlim_t seconds_max = kSeedSecondsMax * static_cast<rlim_t>(steady ? 3 + options.steady_hours : 1);
    const auto work = [&] {
        if (options.tables) return run_table_seed(seed, options, commit);
        const RunReport report =
            options.tiered ? run_tiered_seed(seed, options.trace, commit, options.shards, fault)
            : options.share ? run_share_seed(seed, options.trace, commit, options.shards, fault)
            : options.damage ? run_damage_seed(seed, options.trace, commit, options.shards, fault)
            : options.recovery ? run_recovery_seed(seed, options.trace, commit, options.shards, fault)
            : options.mirror ? run_mirror_seed(seed, options.trace, commit, options.shards, fault)
            : options.repair ? run_repair_seed(seed, options.trace, commit, options.shards, fault)
            : options.balancer || steady
                ? run_balancer_seed(seed, options.trace, commit, options.shards, fault, steady)
            : options.nodes > 0
                ? run_cluster_seed(seed, options.nodes, options.trace, commit, groups,
                                   options.shards, fault, options.secure, options.dedup)
                : run_seed(seed, options.trace, commit, groups, options.shards, fault);
        if (!options.quiet) print(seed, report, options.nodes);
        virtual_ms = static_cast<uint64_t>(report.virtual_ms);
        coverage = report.coverage;
        return report.hash;
    };
    if (options.here) return work() == 0 ? kExitCrash : 0;
    int code = in_child(hash, work, seconds_max);
    if (code == kExitCrash) {
        std::printf("FAIL seed=%llu commit=%s crash\n", static_cast<unsigned long long>(seed),
                    commit.c_str());
    }
    if (code != 0 || !options.check_determinism) return code;
    uint64_t again = 0;
    code = in_child(again, work, seconds_max);
    if (code == 0 && again == hash) return 0;
    std::printf("FAIL seed=%llu commit=%s non-determinism: %016llx, then %016llx\n",
                static_cast<unsigned long long>(seed), commit.c_str(),
                static_cast<unsigned long long>(hash), static_cast<unsigned long long>(again));
    return kExitNonDeterminism;
}

/// A seed and what a line of the seeds file says beside it.
struct Seed {
    uint64_t number = 0;
    Groups groups = Groups::Drawn;
    int nodes = 0;
    int shards = 1;
    bool secure = false;
    bool balancer = false;
    bool dedup = false;
    bool tables = false;
    bool tiered = false;
    bool share = false;
    bool damage = false;
    bool recovery = false;
    bool mirror = false;
    bool repair = false;
};

int run_seeds(const std::vector<Seed>& seeds, Options options, const std::string& commit) {
    int worst = 0;
    size_t failed = 0;
    Coverage total;
    const bool only_balancer = options.balancer;
    const bool only_tiered = options.tiered;
    const bool only_share = options.share;
    const bool only_repair = options.repair;
    const bool only_damage = options.damage;
    for (const Seed& seed : seeds) {
        options.balancer = seed.balancer;
        options.tables = seed.tables;
        options.tiered = seed.tiered;
        options.share = seed.share;
        options.damage = seed.damage;
        options.recovery = seed.recovery;
        options.mirror = seed.mirror;
        options.repair = seed.repair;
        options.nodes = seed.nodes;
        options.shards = seed.shards;
        options.secure = seed.secure;
        options.dedup = seed.dedup;
        const int code = run_one(seed.number, seed.groups, options, commit);
        total.add(coverage);
        if (code == 0) continue;
        ++failed;
        if (worst == 0) worst = code;
    }
    if (!total.text().empty()) std::printf("exercised: %s\n", total.text().c_str());
    const std::string missing =
        only_tiered     ? total.missing(seeds.size(), Covered::SegmentUploaded, Covered::BrokerStaysLost)
        : only_repair   ? total.missing(seeds.size(), Covered::BrokerStaysLost, Covered::Delivered)
        : only_share    ? total.missing(seeds.size(), Covered::Delivered, Covered::TwoFiles)
        : only_damage   ? total.missing(seeds.size(), Covered::TwoFiles, Covered::Count)
        : only_balancer ? total.missing(seeds.size(), Covered::PlanDone, Covered::SegmentUploaded)
                        : "";
    if (!missing.empty()) {
        std::printf("FAIL commit=%s never exercised: %s\n", commit.c_str(), missing.c_str());
        if (worst == 0) worst = kExitLiveness;
    }
    std::printf("%zu seeds, %zu failed\n", seeds.size(), failed);
    return worst;
}

/// Seeds from `first` on until the time is over; progress every minute.
int run_hours(Options options, const std::string& commit) {
    constexpr int kProgressEvery = 60;
    const std::time_t start = std::time(nullptr);
    const auto end = start + static_cast<std::time_t>(options.hours * 3600);
    std::time_t said = start;
    uint64_t seeds = 0;
    uint64_t failed = 0;
    double virtual_hours = 0;
    int worst = 0;
    options.quiet = true;
    for (uint64_t seed = options.first; std::time(nullptr) < end; ++seed) {
        const int code = run_one(seed, options.groups, options, commit);
        ++seeds;
        virtual_hours += static_cast<double>(virtual_ms) / 3.6e6;
        if (code != 0) ++failed;
        if (worst == 0) worst = code;
        if (std::time(nullptr) - said < kProgressEvery) continue;
        said = std::time(nullptr);
        std::printf("%ld s: %llu seeds, %llu failed, %.1f virtual hours, last seed %llu\n",
                    static_cast<long>(said - start), static_cast<unsigned long long>(seeds),
                    static_cast<unsigned long long>(failed), virtual_hours,
                    static_cast<unsigned long long>(seed));
        std::fflush(stdout);
    }
    std::printf("%llu seeds, %llu failed, %.1f virtual hours\n",
                static_cast<unsigned long long>(seeds), static_cast<unsigned long long>(failed),
                virtual_hours);
    return worst;
}

/// Planted faults, all unless some are named, with seeds from 1 on until one finds it.
int run_zoo(Options options, const std::string& commit) {
    constexpr uint64_t kSeedsMax = 60;
    size_t planted = 0;
    size_t found = 0;
    for (const PlantedFault& fault : planted_faults()) {
        const auto& names = options.zoo_names;
        const bool wanted = std::find(names.begin(), names.end(), fault.name) != names.end();
        if (!names.empty() && !wanted) continue;
        ++planted;
        options.plant = fault.name;
        options.quiet = true;
        options.nodes = fault.nodes;
        const Groups groups = fault.groups ? Groups::On : Groups::Drawn;
        const int shards = fault.shards > 0 ? fault.shards : options.shards;
        uint64_t seed = 0;
        int code = 0;
        while (code == 0 && seed < kSeedsMax) {
            uint64_t hash = 0;
            ++seed;
            code = in_child(hash, [&] {
                if (options.trace == false) std::freopen("/dev/null", "w", stdout);
                World::only_invariant = fault.invariant;
                if (fault.tiered) return run_tiered_seed(seed, false, commit, shards, &fault).hash;
                if (fault.share) return run_share_seed(seed, false, commit, shards, &fault).hash;
                if (fault.damage) return run_damage_seed(seed, false, commit, shards, &fault).hash;
                if (fault.recovery) return run_recovery_seed(seed, false, commit, shards, &fault).hash;
                if (fault.mirror) return run_mirror_seed(seed, false, commit, shards, &fault).hash;
                if (fault.repair) return run_repair_seed(seed, false, commit, shards, &fault).hash;
                if (fault.balancer) return run_balancer_seed(seed, false, commit, shards, &fault).hash;
                return options.nodes > 0
                           ? run_cluster_seed(seed, options.nodes, false, commit, groups, shards, &fault).hash
                           : run_seed(seed, false, commit, groups, shards, &fault).hash;
            });
        }
        if (code != 0) ++found;
        std::printf("%-22s %-9s %3llu  %s\n", fault.name,
                    code == 0                ? "NOT FOUND"
                    : code != kExitCrash && *fault.invariant != '\0' ? fault.invariant
                    : code == kExitLiveness ? "liveness"
                    : code == kExitSafety   ? "safety"
                                            : "crash",
                    static_cast<unsigned long long>(seed), fault.text);
        std::fflush(stdout);
    }
    for (const tables::Fault& fault : tables::faults()) {
        const auto& names = options.zoo_names;
        if (!names.empty() && std::find(names.begin(), names.end(), fault.name) == names.end()) continue;
        ++planted;
        uint64_t seed = 0;
        uint64_t broke = 0;
        while (broke == 0 && seed < kSeedsMax) {
            ++seed;
            in_child(broke, [&] { return uint64_t{tables::run_seed(seed, &fault).invariant.size()}; });
        }
        if (broke != 0) ++found;
        std::printf("%-22s %-9s %3llu  %s\n", fault.name, broke == 0 ? "NOT FOUND" : fault.invariant,
                    static_cast<unsigned long long>(seed), fault.text);
    }
    std::printf("%zu planted faults, %zu found\n", planted, found);
    return found == planted ? 0 : kExitSafety;
}

int run_crash_steps(const Options& options, const std::string& commit) {
    uint64_t steps = 0;
    int worst = in_child(steps, [&] { return run_crash_step(0, true, false, commit); });
    if (worst != 0) return worst;
    uint64_t first = 1;
    if (options.step > 0) first = steps = options.step;
    size_t runs = 0;
    size_t failed = 0;
    for (uint64_t step = first; step <= steps; step += options.stride) {
        for (const bool machine : {true, false}) {
            uint64_t made = 0;
            const int code = in_child(
                made, [&] { return run_crash_step(step, machine, options.trace, commit); });
            ++runs;
            if (code == 0) continue;
            if (code == kExitCrash) {
                std::printf("FAIL step=%llu machine=%d commit=%s crash\n",
                            static_cast<unsigned long long>(step), machine ? 1 : 0,
                            commit.c_str());
            }
            ++failed;
            if (worst == 0) worst = code;
        }
    }
    std::printf("%llu steps, %zu runs, %zu failed\n", static_cast<unsigned long long>(steps), runs,
                failed);
    return worst;
}

int shards_of(const std::string& word) {
    if (word == "several") return kSeveralShards;
    return word == "any" ? kAnyShards : std::atoi(word.c_str());
}

std::vector<Seed> seeds_of_file(const std::string& path) {
    std::vector<Seed> seeds;
    std::ifstream file(path);
    std::string line;
    while (std::getline(file, line)) {
        if (line.empty() || line[0] == '#') continue;
        std::istringstream words(line);
        Seed seed;
        words >> seed.number;
        for (std::string word; words >> word;) {
            if (word == "no-groups") seed.groups = Groups::Off;
            if (word == "groups") seed.groups = Groups::On;
            if (word == "secure") seed.secure = true;
            if (word == "dedup") seed.dedup = true;
            if (word == "balancer") seed.balancer = true;
            if (word == "tables") seed.tables = true;
            if (word == "tiered") seed.tiered = true;
            if (word == "share") seed.share = true;
            if (word == "damage") seed.damage = true;
            if (word == "recovery") seed.recovery = true;
            if (word == "mirror") seed.mirror = true;
            if (word == "repair") seed.repair = true;
            if (word.starts_with("nodes=")) seed.nodes = std::atoi(word.c_str() + 6);
            if (word.starts_with("shards=")) seed.shards = shards_of(word.substr(7));
        }
        seeds.push_back(seed);
    }
    return seeds;
}

int usage() {
    std::fprintf(stderr,
                 "usage: millrace_sim --seed N [--trace] [--here] [--check-determinism]\n"
                 "                    [--groups | --no-groups]\n"
                 "       millrace_sim --seeds FROM COUNT | FROM-TO [--quiet] [--check-determinism]\n"
                 "       millrace_sim --hours H [--seed FIRST] [--nodes N]\n"
                 "       millrace_sim --zoo [FAULT...] | --plant FAULT with --seed or --seeds\n"
                 "       millrace_sim --nodes N with --seed or --seeds: a cluster of N nodes\n"
                 "       millrace_sim --nodes N --secure ...: with TLS, rights and quotas\n"
                 "       millrace_sim --nodes N --dedup ...: with a topic that drops duplicates\n"
                 "       millrace_sim --balancer with --seed, --seeds or --hours: domains and the balancer\n"
                 "       millrace_sim --tables with --seed, --seeds or --hours: the writers of a table\n"
                 "       millrace_sim --tiered with --seed, --seeds or --hours: tiered storage\n"
                 "       millrace_sim --share with --seed, --seeds or --hours: share and streams groups\n"
                 "       millrace_sim --damage with --seed, --seeds or --hours: lost and corrupt copies\n"
                 "       millrace_sim --recovery with --seed, --seeds or --hours: a lost quorum\n"
                 "       millrace_sim --mirror with --seed, --seeds or --hours: two clusters with a mirror\n"
                 "       millrace_sim --repair with --seed, --seeds or --hours: repair while the faults last\n"
                 "       millrace_sim --steady HOURS with --seed or --seeds: the balancer under unchanged load\n"
                 "       millrace_sim --shards N | any | several with any of these: threads of each node\n"
                 "       millrace_sim --seeds-file FILE\n"
                 "       millrace_sim --crash-steps [--stride N] | --step N [--trace]\n"
                 "exit codes: 10 crash, 11 safety, 12 liveness, 13 non-determinism\n");
    return kExitUsage;
}

bool parse(int argc, char** argv, Options& options) {
    for (int i = 1; i < argc; ++i) {
        const std::string word = argv[i];
        const auto number = [&] { return std::strtoull(argv[++i], nullptr, 0); };
        if (word == "--trace") {
            options.trace = true;
        } else if (word == "--here") {
            options.here = true;
        } else if (word == "--secure") {
            options.secure = true;
        } else if (word == "--dedup") {
            options.dedup = true;
        } else if (word == "--tables") {
            options.tables = true;
        } else if (word == "--tiered") {
            options.tiered = true;
        } else if (word == "--share") {
            options.share = true;
        } else if (word == "--damage") {
            options.damage = true;
        } else if (word == "--recovery") {
            options.recovery = true;
        } else if (word == "--mirror") {
            options.mirror = true;
        } else if (word == "--repair") {
            options.repair = true;
        } else if (word == "--balancer") {
            options.balancer = true;
        } else if (word == "--steady" && i + 1 < argc) {
            options.steady_hours = static_cast<int64_t>(number());
            if (options.steady_hours < 1 || options.steady_hours > kSteadyHoursMax) return false;
        } else if (word == "--quiet") {
            options.quiet = true;
        } else if (word == "--groups") {
            options.groups = Groups::On;
        } else if (word == "--no-groups") {
            options.groups = Groups::Off;
        } else if (word == "--check-determinism") {
            options.check_determinism = true;
        } else if (word == "--nodes" && i + 1 < argc) {
            options.nodes = static_cast<int>(number());
            if (options.nodes < 1 || options.nodes > kNodesMax) return false;
        } else if (word == "--shards" && i + 1 < argc) {
            options.shards = shards_of(argv[++i]);
            if (options.shards < kSeveralShards || options.shards > kShardsMax) return false;
        } else if (word == "--seed" && i + 1 < argc) {
            options.first = number();
        } else if (word == "--seeds" && i + 1 < argc) {
            options.one = false;
            const std::string range = argv[i + 1];
            options.count = number();
            if (const size_t dash = range.find('-'); dash != std::string::npos && dash > 0) {
                options.first = options.count;
                const uint64_t last = std::strtoull(range.c_str() + dash + 1, nullptr, 0);
                options.count = last < options.first ? 0 : last - options.first + 1;
            } else if (i + 1 < argc && argv[i + 1][0] != '-') {
                options.first = options.count;
                options.count = number();
            }
        } else if (word == "--zoo") {
            options.zoo = true;
            while (i + 1 < argc && argv[i + 1][0] != '-') {
                options.zoo_names.emplace_back(argv[++i]);
                const std::string& name = options.zoo_names.back();
                if (find_fault(name) == nullptr && tables::find_fault(name) == nullptr) return false;
            }
        } else if (word == "--plant" && i + 1 < argc) {
            options.plant = argv[++i];
            if (tables::find_fault(options.plant) != nullptr) {
                options.tables = true;
            } else if (find_fault(options.plant) == nullptr) {
                return false;
            } else if (find_fault(options.plant)->tiered) {
                options.tiered = true;
            } else if (find_fault(options.plant)->share) {
                options.share = true;
            } else if (find_fault(options.plant)->damage) {
                options.damage = true;
            } else if (find_fault(options.plant)->recovery) {
                options.recovery = true;
            } else if (find_fault(options.plant)->mirror) {
                options.mirror = true;
            } else if (find_fault(options.plant)->repair) {
                options.repair = true;
            }
        } else if (word == "--hours" && i + 1 < argc) {
            options.hours = std::strtod(argv[++i], nullptr);
        } else if (word == "--crash-steps") {
            options.crash_steps = true;
        } else if (word == "--stride" && i + 1 < argc) {
            options.stride = number();
        } else if (word == "--step" && i + 1 < argc) {
            options.crash_steps = true;
            options.step = number();
        } else if (word == "--seeds-file" && i + 1 < argc) {
            options.seeds_file = argv[++i];
        } else {
            return false;
        }
    }
    return true;
}

int main_of(int argc, char** argv) {
    start_verifying();
    Options options;
    if (argc < 2 || !parse(argc, argv, options)) return usage();
    if ((options.secure || options.dedup) && options.nodes == 0) options.nodes = 3;
    const std::string commit = commit_of_tree();
    if (options.zoo) return run_zoo(options, commit);
    if (options.hours > 0) return run_hours(options, commit);
    if (options.crash_steps) return run_crash_steps(options, commit);
    std::vector<Seed> seeds;
    if (!options.seeds_file.empty()) {
        seeds = seeds_of_file(options.seeds_file);
    } else {
        for (uint64_t i = 0; i < options.count; ++i) {
            seeds.push_back({options.first + i, options.groups, options.nodes, options.shards, options.secure,
                             options.balancer, options.dedup});
            seeds.back().tables = options.tables;
            seeds.back().tiered = options.tiered;
            seeds.back().share = options.share;
            seeds.back().damage = options.damage;
            seeds.back().recovery = options.recovery;
            seeds.back().mirror = options.mirror;
            seeds.back().repair = options.repair;
        }
    }
    return run_seeds(seeds, options, commit);
}

}  // namespace
}  // namespace millrace::sim

int main(int argc, char** argv) { return millrace::sim::main_of(argc, argv); }

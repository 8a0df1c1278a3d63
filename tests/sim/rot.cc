// tests/sim/rot.cc: choosing a bit, flipping it, and reading the damaged partition back.
#include "sim/rot.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "millrace/base/endian.h"
#include "millrace/base/error_code.h"
#include "millrace/base/log.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/storage/meta_properties.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"

namespace millrace::sim {

namespace {
constexpr uint64_t kOwnStream = 0x9e3779b97f4a7c15ULL;  // the other phases draw as if this were not
constexpr uint64_t kListingStream = 0x6c697374ULL;
const std::string kMetadataFolder = "/d0/__cluster_metadata-0";
constexpr const char* kSyncedMark = "/synced-below.deleted";
Rot* listening = nullptr;  // the log's sink is a plain function

bool ends_with_any(const std::string& name, std::initializer_list<const char*> suffixes) {
    return std::any_of(suffixes.begin(), suffixes.end(),
                       [&](const char* suffix) { return name.ends_with(suffix); });
}
}  // namespace

Rot::Rot(World& world, Process& process, Model& model, Nemesis& nemesis, uint64_t seed)
    : world_(world), process_(process), model_(model), nemesis_(nemesis), rng_(seed ^ kOwnStream),
      lists_files_(Rng(seed ^ kListingStream).chance(1, 4)), client_(world, process, "reader") {
    client_.timeouts_fail = true;
    client_.timeout = seconds(20);
}

Rot::~Rot() {
    process_.kill(Crash::Process);  // the run is over, and the model ends before the process
    listening = nullptr;
}

void Rot::listen() {
    listening = this;
    set_log_sink([](LogLevel level, const LogChannel& channel, std::string_view line) {
        if (listening == nullptr) return;
        listening->world_.say(std::string("  [") + channel.name + "] " + std::string(line));
        if (level >= LogLevel::Warn) listening->reports_.emplace_back(line);
    });
}

std::string Rot::victim_folder() const {
    return victim_.topic == nullptr ? "__cluster_metadata-0"
                                    : victim_.topic->partitions[victim_.partition]->name();
}

bool Rot::reported() const {
    const std::string folder = victim_folder();
    return std::any_of(reports_.begin(), reports_.end(), [&](const std::string& line) {
        return line.find(folder) != std::string::npos;
    });
}

std::vector<Rot::Victim> Rot::files_of_partitions() {
    std::vector<Victim> files;
    for (TopicModel* topic : model_.live_topics()) {
        for (size_t i = 0; i < topic->partitions.size(); ++i) {
            for (const std::string& dir : process_.log_dirs()) {
                const std::string folder = dir + "/" + topic->partitions[i]->name();
                const auto entries = world_.disk().list(folder);
                if (!entries.ok()) continue;
                for (const env::DirectoryEntry& entry : *entries) {
                    files.push_back({folder + "/" + entry.name, topic, i, 0, 0});
                }
            }
        }
    }
    return files;
}

std::vector<Rot::Victim> Rot::files_of_metadata() {
    std::vector<Victim> files;
    const auto entries = world_.disk().list(kMetadataFolder);
    if (!entries.ok()) return files;
    for (const env::DirectoryEntry& entry : *entries) {
        files.push_back({kMetadataFolder + "/" + entry.name, nullptr, 0, 0, 0});
    }
    return files;
}

uint64_t Rot::byte_of_batch(const std::string& bytes) {
    std::vector<std::pair<uint64_t, uint64_t>> batches;  // position, size
    record::BatchIterator walk{ByteView(bytes)};
    uint64_t at = 0;
    while (walk.next()) {
        batches.emplace_back(at, walk.batch().size_bytes());
        at += walk.batch().size_bytes();
    }
    const auto [position, size] = batches[rng_.below(batches.size())];
    victim_.offset = record::BatchView(ByteView(bytes).sub(position, size)).base_offset().value;
    // No checksum covers the offset and the epoch.
    return position + rng_.below(rng_.chance(1, 3) ? record::kCrcAt : size);
}

bool Rot::pick() {
    static constexpr const char* kSuffixes[] = {".log",       ".log",     ".log",
                                                ".index",     ".timeindex", ".snapshot",
                                                "-checkpoint", ".metadata"};
    const std::string suffix = kSuffixes[rng_.below(std::size(kSuffixes))];
    std::vector<Victim> files = rng_.chance(1, 5) ? files_of_metadata() : files_of_partitions();
    std::erase_if(files, [&](const Victim& file) {
        const bool fits = file.path.ends_with(suffix) ||
                          (file.topic == nullptr && suffix != ".log" &&
                           ends_with_any(file.path, {".checkpoint", kSyncedMark}));
        return !fits || world_.disk().contents(file.path).empty();
    });
    if (files.empty()) return false;
    victim_ = files[rng_.below(files.size())];
    const std::string bytes = world_.disk().contents(victim_.path);
    const bool batches = ends_with_any(victim_.path, {".log", ".checkpoint"});
    victim_.byte = batches ? byte_of_batch(bytes) : rng_.below(bytes.size());
    return true;
}

void Rot::list_files(const std::string& folder, std::vector<Victim>& files) {
    const auto entries = world_.disk().list(folder);
    if (!entries.ok()) return;
    for (const env::DirectoryEntry& entry : *entries) {
        const std::string path = folder + "/" + entry.name;
        if (entry.is_directory) list_files(path, files);
        if (!world_.disk().peek(path, 0, 1).empty()) files.push_back({path, nullptr, 0, 0, 0});
    }
}

/// Leaves to pick() the files that hold records or a log's identity, and the commonest others.
bool Rot::pick_listed() {
    std::vector<Victim> files;
    for (const std::string& dir : process_.log_dirs()) list_files(dir, files);
    std::erase_if(files, [](const Victim& file) {
        return ends_with_any(file.path, {".log", ".metadata", ".checkpoint", ".index", ".timeindex",
                                         ".snapshot", "leader-epoch-checkpoint"});
    });
    if (files.empty()) return false;
    victim_ = files[rng_.below(files.size())];
    victim_.byte = rng_.below(world_.disk().contents(victim_.path).size());
    return true;
}

/// No other node can say what its identity or its vote was, so it may refuse to start.
bool Rot::start_with_listed() {
    start();
    if (process_.up()) {
        // As in Kafka, a second directory whose meta.properties does not parse stays offline.
        const auto identities = storage::MetaPropertiesEnsemble::load(world_.disk(), process_.log_dirs());
        if (victim_.path.ends_with("/meta.properties") && !identities.error_log_dirs.empty()) return false;
        Verifier(world_, process_, model_, "after a flipped bit").verify();
        return true;
    }
    const std::string name = victim_.path.substr(victim_.path.rfind('/') + 1);
    const bool named = process_.last_error().find(name) != std::string::npos;
    world_.check(named && (name == "meta.properties" || name == "quorum-state"), "I9",
                 "the node does not start, and says: " + process_.last_error());
    return false;
}

bool Rot::is_known_as_synced() {
    if (victim_.topic != nullptr || !victim_.path.ends_with(".log")) return false;
    const std::string mark = world_.disk().contents(kMetadataFolder + kSyncedMark);
    const size_t line = mark.find('\n');  // the version comes first
    return line != std::string::npos &&
           victim_.offset < std::strtoll(mark.c_str() + line, nullptr, 10);
}

void Rot::start() {
    nemesis_.start_process();
    nemesis_.excuse_the_next_end();
    world_.run_until([this] { return process_.up() || process_.state() == Process::State::Down; },
                     seconds(60));
}

bool Rot::strike() {
    if (rng_.chance(1, 2)) {  // else the files are those of a clean stop
        nemesis_.start_process();
        world_.run_until([this] { return process_.up(); }, seconds(60));
        process_.kill(Crash::Process);
    }
    if (!(lists_files_ ? pick_listed() : pick())) return false;
    const int bit = static_cast<int>(rng_.below(8));
    world_.title += " rot=" + victim_.path + ":" + std::to_string(victim_.byte) + "." + std::to_string(bit);
    world_.say("bit " + std::to_string(bit) + " of byte " + std::to_string(victim_.byte) + " of " +
               victim_.path + " flips");
    world_.disk().flip_bit(victim_.path, victim_.byte, bit);
    const bool known_as_synced = is_known_as_synced();
    listen();
    if (lists_files_) return start_with_listed();
    start();
    if (!process_.up()) {
        const bool named = process_.last_error().find(victim_folder()) != std::string::npos;
        world_.check(victim_.topic == nullptr && named, "I9",
                     "the node does not start, and says: " + process_.last_error());
        return false;
    }
    // Seed 121: all topics were behind the last snapshot. Only what the last start wrote may be cut
    // like a torn tail, and nobody misses that.
    world_.check(!known_as_synced, "I9", "the node starts without metadata that it had synced");
    const bool harmless = victim_.topic == nullptr ||
                          ends_with_any(victim_.path, {"index", ".snapshot", "-checkpoint"});
    model_.has_flipped_epoch = victim_.path.ends_with("leader-epoch-checkpoint");
    if (!harmless) model_.rotten.insert(victim_folder());
    Verifier(world_, process_, model_, "after a flipped bit").verify();
    if (!harmless) read_damaged();
    return harmless && victim_.topic != nullptr;
}

void Rot::lost(int64_t offset, const std::string& why) {
    world_.check(reported(), "I9", victim_folder() + " at " + std::to_string(offset) + ": " + why +
                                       ", and the node's log does not say so");
}

int64_t Rot::log_start() {
    broker::Partition* here = process_.partition(
        victim_.topic->id, PartitionIndex(static_cast<int32_t>(victim_.partition)));
    return here == nullptr || here->offline() ? -1 : here->log().log_start_offset().value;
}

void Rot::read_damaged() {
    PartitionModel& model = *victim_.topic->partitions[victim_.partition];
    bool told = false;  // of the bytes before `offset`
    for (int64_t offset = model.log_start(); offset < model.visible_end();) {
        wire::FetchRequest request;
        request.session_epoch = -1;
        request.max_bytes = 20'000;
        auto& asked = request.topics.emplace_back();
        asked.topic = victim_.topic->name;
        auto& partition = asked.partitions.emplace_back();
        partition.partition = static_cast<int32_t>(victim_.partition);
        partition.fetch_offset = offset;
        partition.partition_max_bytes = static_cast<int32_t>(rng_.between(1, 20'000));
        const auto answer = client_.call_now<wire::FetchResponse>(request, 12);
        if (!answer || answer->error_code != 0) return lost(offset, "Fetch has no answer");
        const auto& data = answer->responses.at(0).partitions.at(0);
        const auto error = static_cast<ErrorCode>(data.error_code);
        if (error == ErrorCode::CorruptMessage) {
            told = true;
            ++offset;
            continue;
        }
        // Deleted or retained out before the bit flipped: that start is no loss.
        const int64_t start = log_start();
        if (error == ErrorCode::OffsetOutOfRange && offset < start &&
            (model.retention || start <= model.delete_asked())) {
            offset = start;
            continue;
        }
        // Offline, cut, or set aside: all there is to know stands in the node's log.
        if (error != ErrorCode::None) return lost(offset, error_code_name(error));
        const Result<Buffer> records = data.records ? data.records->flatten() : Buffer();
        if (records->empty()) return lost(offset, "the log ends here");
        record::BatchIterator first(records->view());
        if (told && first.next() && first.batch().valid_crc()) {
            offset = std::max(offset, first.batch().base_offset().value);
        }
        const int64_t next = model.on_fetch(offset, data.high_watermark, data.log_start_offset,
                                            {kNoLife, 0, 0}, records->view());
        told = next == offset;  // by the checksum
        offset = std::max(next, offset + (told ? 1 : 0));
    }
}

}  // namespace millrace::sim

// tests/sim/tables/stage.cc: what the processes of a table simulation do, and the lies of their
// ports.
#include "sim/tables/stage.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>

#include "millrace/base/crc32c.h"

namespace millrace::sim::tables {
namespace {

constexpr int64_t kFirstWallMs = 1'800'000'000'000;
constexpr int64_t kSkewMaxMs = 120'000;

/// The lines without the offsets of partitions.
std::string without_offsets(std::string_view lines) {
    table::Actions actions = *table::parse_actions(lines);
    std::erase_if(actions.txns,
                  [](const table::Txn& txn) { return !txn.app_id.starts_with("millrace:errors"); });
    return table::action_lines(actions);
}

}  // namespace

Stage::Stage(uint64_t seed, const Fault* planted, bool tracing)
    : rng(seed),
      fault(planted),
      trace(tracing),
      store(rng.next()),
      rows("orders", store, [this](const char* name, const auto& text) { violate(name, text); }),
      dead_letters("orders__errors", store,
                   [this](const char* name, const auto& text) { violate(name, text); }) {}

WallMs Stage::wall() const { return WallMs{kFirstWallMs + now}; }

void Stage::event(const std::string& who, const std::string& text) {
    ++report.events;
    report.hash = report.hash * 0x100000001b3 + crc32c(ByteView(text)) + static_cast<uint64_t>(now);
    if (trace) std::puts(fmt::format("{:>10} {} {}", now, who, text).c_str());
}

void Stage::violate(const char* invariant, const std::string& text) {
    if (!report.invariant.empty()) return;
    if (fault != nullptr && std::string_view(fault->invariant) != invariant) return;
    report.invariant = invariant;
    report.failure = fmt::format("at {} ms, event {}: {}", now, report.events, text);
}

void Stage::look() {
    const WallMs expirable{
        settings.retention_ms < 0 ? 0 : wall().value - settings.retention_ms + kSkewMaxMs + 1};
    rows.look(expirable);
    dead_letters.look(expirable);
}

void Stage::captured(int32_t partition, const table::LedPartition& led, int64_t offset) {
    const PartitionLog& log = *logs[partition];
    if (log.epoch != led.leader_epoch) return;  // the node refuses a mark of another epoch
    int64_t& hold = holds[partition];
    for (hold = std::max(hold, log.start); hold < std::min(offset, std::ssize(log.records));
         ++hold) {
        const Record& record = log.records[static_cast<size_t>(hold)];
        if (record.kind == Record::Kind::Aborted) continue;
        if ((record.kind == Record::Kind::Row ? rows.ids : rows.carried).contains(record.id)) {
            continue;
        }
        violate("captured-early", fmt::format("offset {} of partition {} is reported as captured, "
                                              "and record {} is not in the table",
                                              hold, partition, record.id));
    }
}

Process::Process(Stage& stage, std::string name, Role role)
    : stage_(stage),
      name_(std::move(name)),
      rng_(stage.rng.fork()),
      skew_(rng_.between(-kSkewMaxMs, kSkewMaxMs)),
      source_(leads),
      fiber_([this, role] {
          while (!stage_.over) {
              killed = false;
              cached_.clear();
              if (role == Role::Node) live_as_node();
              if (role == Role::OtherWriter) live_as_other_writer();
          }
      }) {
    source_.wait = [this] { return take_time(); };
    source_.file_rows = static_cast<size_t>(rng_.between(3, 40));
    source_.turn_records = static_cast<size_t>(rng_.between(20, 200));
    source_.epochs_never_end = stage.lies(Lie::EpochUnchecked);
    source_.reads_aborted = stage.lies(Lie::AbortedRead);
}

bool Process::sleep(int64_t ms) {
    if (!alive()) return false;
    wake_ = stage_.now + ms;
    fiber_.yield();
    return alive();
}

bool Process::take_time() {
    return sleep(rng_.between(0, stage_.interval / (rng_.chance(1, 50) ? 4 : 100)));
}

env::ObjectResponse Process::store(const env::ObjectRequest& request) {
    if (!take_time()) return env::ObjectResponse::failure(env::ObjectOutcome::Cancelled, "killed");
    stage_.store.now = stage_.wall();
    env::ObjectResponse response = perform(request);
    constexpr const char* kVerbs[] = {"get", "head", "put", "remove", "list"};
    stage_.event(name_,
                 fmt::format("{} {} -> {}", kVerbs[static_cast<int>(request.verb)], request.key,
                             response.ok()                                      ? "done"
                             : response.outcome == env::ObjectOutcome::NotFound ? "absent"
                             : response.outcome == env::ObjectOutcome::Conflict ? "exists"
                             : response.outcome == env::ObjectOutcome::Unclear  ? "unclear"
                                                                                : "failed"));
    if (request.verb == env::ObjectVerb::Put || request.verb == env::ObjectVerb::Remove) {
        stage_.look();
        if (request.key.ends_with(".json") &&
            request.key.find("/_delta_log/") != std::string::npos) {
            if (request.verb == env::ObjectVerb::Remove) ++stage_.report.exercised["cleaned"];
            if (response.outcome == env::ObjectOutcome::Conflict)
                ++stage_.report.exercised["races"];
            if (response.outcome == env::ObjectOutcome::Unclear)
                ++stage_.report.exercised["unclear"];
        }
    }
    if (take_time()) return response;
    return env::ObjectResponse::failure(env::ObjectOutcome::Cancelled, "killed");
}

env::ObjectResponse Process::perform(const env::ObjectRequest& request) {
    support::FakeObjectStore& store = stage_.store;
    if (stage_.fault == nullptr) return store.perform(request);
    const bool in_log = request.key.find("/_delta_log/") != std::string::npos;
    const bool entry = in_log && request.key.ends_with(".json");
    const bool get = request.verb == env::ObjectVerb::Get;
    if (stage_.lies(Lie::UploadUnwritten) && request.file.file && rng_.chance(1, 20)) return {};
    if (stage_.lies(Lie::DeadLettersUnseen) && request.verb == env::ObjectVerb::Head &&
        request.key.starts_with("orders__errors/part-")) {
        return env::ObjectResponse::failure(env::ObjectOutcome::NotFound, "a lie");
    }
    store.ignores_conditions = stage_.lies(Lie::PutOverwrites) && entry;
    env::ObjectResponse response = store.perform(request);
    store.ignores_conditions = false;
    if (request.verb == env::ObjectVerb::Put && response.outcome != env::ObjectOutcome::Conflict) {
        stage_.authors[request.key] = name_;
    }
    if (stage_.lies(Lie::OffsetsUnseen) && source_.ended && get && entry && response.ok() &&
        stage_.authors[request.key] != name_ && !cached_.contains(request.key)) {
        response.bytes = without_offsets(response.bytes);
    }
    if (!get || !in_log) return response;
    if (stage_.lies(Lie::CleaningUnseen) && cached_.contains(request.key)) {
        return cached_[request.key];
    }
    if (response.ok() || !entry) cached_[request.key] = response;
    return response;
}

Result<std::string> Process::read_checkpoint(std::string_view parquet) {
    ++stage_.report.exercised["loaded-checkpoints"];
    return std::string(parquet);
}

Result<std::string> Process::write_checkpoint(std::string_view lines) {
    if (stage_.lies(Lie::CheckpointWithoutOffsets)) return without_offsets(lines);
    return std::string(lines);
}

table::Merged Process::merge(const std::vector<table::MergeSource>& sources,
                             const columns::Schema& /*schema*/, const std::string& target) {
    table::Merged merged;
    std::vector<Row> rows;
    for (size_t i = 0; i < sources.size(); ++i) {
        const env::ObjectResponse response = store(env::ObjectRequest::get(sources[i].key));
        if (!response.ok()) {
            merged.status = table::failure(response);
            if (response.outcome == env::ObjectOutcome::NotFound) merged.bad_source = i;
            return merged;
        }
        for (const Row& row : decode_rows(response.bytes))
            rows.push_back(row);
    }
    merged.stats = stats_of(rows);
    if (stage_.lies(Lie::MergeDropsRow) && !rows.empty()) rows.pop_back();
    const std::string text = encode_rows(rows);
    merged.size = std::ssize(text);
    const env::ObjectResponse response = store(env::ObjectRequest::put(target, text));
    if (!response.ok()) merged.status = table::failure(response);
    return merged;
}

void Process::live_as_node() {
    table::Table table(table_settings());
    table::Keeper keeper;
    const Duration interval = milliseconds(stage_.interval);
    while (sleep(rng_.between(1, stage_.interval / 2))) {
        const std::vector<table::LedPartition> led = led_partitions(leads);
        if (table.next_turn(led, interval) <= now()) {
            const Status status = table.turn(*this, led, source_);
            source_.ended = false;
            if (!alive()) break;
            stage_.event(name_, "turn: " + status.to_string());
            if (!status.ok()) ++stage_.report.exercised["pauses"];
            const table::Progress progress = table.progress(led);
            for (const table::LedPartition& partition : led) {
                const auto found = progress.captured.find(partition.partition);
                if (found == progress.captured.end()) continue;
                stage_.captured(partition.partition, partition, found->second);
            }
            for (const std::string& note : table.take_notes())
                stage_.event(name_, note);
        }
        if (leads.contains(0) && keeper.next_round(table, stage_.settings) <= now()) {
            const Status status = keeper.round(*this, table, *this, stage_.settings);
            stage_.event(name_, "keeper: " + status.to_string());
        }
    }
    const table::Progress progress = table.progress({});
    auto& exercised = stage_.report.exercised;
    exercised["commits"] += progress.commits;
    exercised["given-up"] += progress.turns_given_up;
    exercised["offsets-skipped"] += progress.offsets_skipped;
    exercised["offsets-repeated"] += progress.offsets_repeated;
    exercised["merges"] += keeper.progress().merges;
    exercised["checkpoints"] += keeper.progress().checkpoints;
    exercised["files-expired"] += keeper.progress().files_expired;
    exercised["objects-deleted"] += keeper.progress().objects_deleted;
}

void Process::live_as_other_writer() {
    const table::TableSettings settings = table_settings();
    table::DeltaLog log(settings.name, settings.owner);
    while (sleep(rng_.between(1, stage_.interval * 12))) {
        if (!log.refresh(*this).ok() || log.snapshot().version < 0) continue;
        const uint64_t choice = rng_.below(8);
        if (choice == 0) {
            add_foreign_column(log);
        } else if (choice < 4) {
            optimize(log);
        } else {
            clean_log(log);
        }
    }
}

void Process::optimize(table::DeltaLog& log) {
    const WallMs began = wall();
    table::Actions actions;
    actions.info.emplace().operation = "OPTIMIZE";
    std::vector<table::MergeSource> sources;
    for (const auto& [path, file] : log.snapshot().files) {
        if (sources.size() == 5) break;
        sources.push_back({log.key(path), std::nullopt});
        actions.removes.push_back({path, began, false});
    }
    if (sources.size() < 2) return;
    const std::string path = fmt::format("part-00000-{}-c000.parquet", table::random_uuid(rng_));
    const table::Merged merged = merge(sources, log.schema(), log.key(path));
    if (!merged.status.ok()) return;
    actions.adds.push_back({path, merged.size, began, false, merged.stats});
    const auto while_live = [&](const table::Snapshot& snapshot) -> std::optional<table::Actions> {
        for (const table::RemoveFile& file : actions.removes) {
            if (!snapshot.files.contains(file.path)) return std::nullopt;
        }
        return actions;
    };
    if (log.commit(*this, while_live, began).ok()) ++stage_.report.exercised["foreign-merges"];
}

void Process::add_foreign_column(table::DeltaLog& log) {
    const std::string name = fmt::format("\"c{}\"", rng_.between(1, 12));
    const auto unless_there =
        [&](const table::Snapshot& snapshot) -> std::optional<table::Actions> {
        table::Actions actions;
        std::string& schema = actions.metadata.emplace(snapshot.metadata).schema_string;
        if (schema.find(name) != std::string::npos) return std::nullopt;
        schema.insert(schema.rfind(']'),
                      R"(,{"name":)" + name + R"(,"type":"double","nullable":true,"metadata":{}})");
        return actions;
    };
    if (log.commit(*this, unless_there, wall()).ok()) ++stage_.report.exercised["foreign-columns"];
}

/// As with a log retention of zero, so that cleaning meets every step of a commit.
void Process::clean_log(table::DeltaLog& log) {
    if (!std::ranges::includes(stage_.dead_letters.ids, stage_.rows.carried)) return;
    const int64_t version = log.snapshot().version;
    const std::string lines = table::action_lines(log.snapshot().checkpoint(WallMs{}));
    if (!store(env::ObjectRequest::put(log.checkpoint_key(version), lines)).ok()) return;
    const std::string hint = fmt::format(R"({{"version":{},"size":1}})", version);
    if (!store(env::ObjectRequest::put(log.last_checkpoint_key(), hint)).ok()) return;
    for (const std::string& key : stage_.store.keys(log.key("_delta_log/"))) {
        if (key >= log.checkpoint_key(version)) break;
        if (!store(env::ObjectRequest::remove(key)).ok()) break;
    }
}

}  // namespace millrace::sim::tables

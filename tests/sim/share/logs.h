// tests/sim/share/logs.h: what is committed in the queue, the dead letters and the share state.
//
// It reads the leaders' disks after every event, before compaction or pruning can remove anything.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/record/batch_iterator.h"
#include "sim/share/stage.h"

namespace millrace::sim::share {

struct Record {
    enum class Kind : uint8_t { Visible, InTransaction, Aborted, Marker };
    Kind kind = Kind::Visible;
    std::string key;
    std::string value;
    Instant committed_at{};
    bool has_commit_marker = false;  // in a leader's log, above its high watermark
};

struct QueueLog {
    std::vector<Record> records;  // by offset
    int64_t start = 0;            // the highest that any leader had
    std::map<std::string, int64_t> last_of_key;
    std::map<int64_t, std::vector<size_t>> open_transactions;  // offsets by producer id
};

/// One share partition in __share_group_state, replayed offset by offset with Kafka's rules.
struct StoredState {
    struct Entry {
        int16_t delivery_count = 0;
        int8_t state = 0;  // 0 is available
        friend auto operator<=>(const Entry&, const Entry&) = default;
    };
    Entry at(int64_t offset) const;
    bool is_finished(int64_t offset) const { return offset < start || at(offset).state != 0; }

    int64_t start = -1;
    int32_t leader_epoch = 0;
    std::map<int64_t, Entry> entries;
    int32_t state_partition = -1;  // with the next: where its last snapshot is
    int64_t snapshot_offset = -1;
};

class Logs {
  public:
    using GroupPartition = std::pair<std::string, int32_t>;

    Logs(Stage& stage, bool compacted) : stage_(stage), compacted_(compacted) {}
    void after_event();
    const QueueLog& queue(int32_t partition) const {
        return queue_.at(static_cast<size_t>(partition));
    }
    bool may_be_compacted(int32_t partition, int64_t offset) const;

    std::map<GroupPartition, StoredState> stored;
    /// The values of dead letters, by the offsets of their records.
    std::map<GroupPartition, std::map<int64_t, std::optional<std::string>>> dead_letters;
    /// An operator resets offsets or deletes the group, so the stored state may go back.
    bool resetting = false;

  private:
    using Learn = void (Logs::*)(int32_t, const record::BatchView&, const record::RecordView&);
    void look_at(Process& process, broker::Partition& leader);
    void learn_unreplicated_commits(Process& process, broker::Partition& leader);
    void follow(Process& process, broker::Partition& leader, Learn learn);
    void learn_record(int32_t partition, const record::BatchView& batch,
                      const record::RecordView& view);
    void learn_letter(int32_t partition, const record::BatchView& batch,
                      const record::RecordView& view);
    void learn_state(int32_t partition, const record::BatchView& batch,
                     const record::RecordView& view);
    void check_progress(const GroupPartition& name, const StoredState& before,
                        const StoredState& after);
    void check_pruning(int32_t partition, int64_t log_start);

    Stage& stage_;
    bool compacted_;
    std::array<QueueLog, kPartitionsMax> queue_;
    std::map<std::pair<Uuid, int32_t>, int64_t> next_;
    std::map<int32_t, int64_t> pruned_to_;
};

}  // namespace millrace::sim::share

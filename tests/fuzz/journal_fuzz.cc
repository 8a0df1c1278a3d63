// tests/fuzz/journal_fuzz.cc: any bytes in a journal's heads, groups and entries.
//
// The input is a list of steps that build a journal with valid checksums, and then spoil it. A
// replay either succeeds and leaves no journal, or refuses. It creates no segment.
#include <cstdio>
#include <cstdlib>
#include <string>

#include "millrace/storage/journal.h"
#include "millrace/storage/topic_id_file.h"
#include "storage/journal_format.h"
#include "support/sim_disk.h"

namespace millrace::storage {
namespace {

constexpr Uuid kFuzzedId{1, 2};
constexpr size_t kFuzzedBlocks = 8;

void expect_of_journal(bool holds, const char* what) {
    if (holds) return;
    fprintf(stderr, "invariant broken: %s\n", what);
    abort();
}

class JournalBuilder {
  public:
    explicit JournalBuilder(ByteView input) : input_(input) {}

    std::string build() {
        for (size_t i = 0; i < kJournalHeads; ++i)
            write_journal_head(block(i * (kFuzzedBlocks - 1)),
                               {kFuzzedId, kFuzzedId, file_.size(), byte() % 3});
        size_t groups = 0;
        while (!input_.empty()) {
            const uint8_t step = byte() % 8;
            if (step < 3) add_append();
            if (step == 3) add_release();
            if (step == 4 && byte() % 4 == 0) entries_.append(take(byte()).text());
            if (step == 5 || step == 6) add_group(groups++);
            if (step == 7) spoil();
        }
        file_.resize(size_);
        return file_;
    }

  private:
    ByteView take(size_t size) {
        const ByteView taken = input_.sub(0, std::min(size, input_.size));
        input_ = input_.from(taken.size);
        return taken;
    }
    uint8_t byte() { return input_.empty() ? 0 : take(1)[0]; }
    uint8_t* block(size_t index) {
        return reinterpret_cast<uint8_t*>(file_.data()) + index * kJournalBlockBytes;
    }
    uint8_t* grow(size_t size) {
        entries_.resize(entries_.size() + size);
        return reinterpret_cast<uint8_t*>(entries_.data()) + entries_.size() - size;
    }

    void add_append() {
        AppendEntry entry;
        entry.chain = byte() % 4;
        entry.topic_id = kFuzzedId;
        entry.topic = byte() % 8 == 0 ? "../t" : "t";
        entry.partition = PartitionIndex(byte() % 2);
        entry.segment_base = Offset(byte() % 2);
        entry.position = uint64_t{byte()} * 40;
        entry.next_offset = Offset(byte());
        entry.batches = take(byte() % 32);
        write_append_header(grow(append_header_bytes(entry.topic)), entry);
        entries_.append(entry.batches.text());
    }
    void add_release() { write_release(grow(kReleaseBytes), byte() % 4); }
    void add_group(size_t number) {
        entries_.resize(std::min(entries_.size(), kJournalBlockBytes - kGroupHeaderBytes));
        uint8_t* const group = block(1 + number % (kFuzzedBlocks - kJournalHeads));
        std::ranges::copy(entries_, group + kGroupHeaderBytes);
        const uint8_t choice = byte();
        const int64_t sequence = choice == 0   ? INT64_MAX
                                 : choice < 32 ? choice - 8
                                               : static_cast<int64_t>(number);
        seal_group(group, kFuzzedId, sequence, entries_.size());
        entries_.clear();
    }
    void spoil() {
        const size_t start = byte() % kFuzzedBlocks * kJournalBlockBytes;
        const size_t at = start + byte();
        const uint8_t bits = byte();
        block(0)[at] ^= bits;
        if (bits % 16 == 0) size_ = at;
    }

    ByteView input_;
    std::string file_ = std::string(kFuzzedBlocks * kJournalBlockBytes, '\0');
    size_t size_ = file_.size();
    std::string entries_;
};

void replay_any_journal(ByteView input) {
    support::SimDisk disk;
    disk.put("/data/t-0/partition.metadata", topic_id_text(kFuzzedId));
    disk.put("/data/t-0/00000000000000000000.log", "old");
    disk.put("/t-0/partition.metadata", topic_id_text(kFuzzedId));
    disk.put("/t-0/00000000000000000000.log", "outside");
    disk.put("/data/journal-0.wal", JournalBuilder(input).build());
    expect_of_journal(disk.make_directories("/data/" + std::string(kJournalGuard)).ok(), "a guard");
    const Result<JournalReplay> replayed = replay_journals(disk, "/data", kFuzzedId, WallMs{1000});
    if (replayed.ok()) {
        expect_of_journal(!disk.stat("/data/journal-0.wal").value(),
                          "a replay removes the journal");
    } else {
        expect_of_journal(replayed.status().errc() == Errc::InvalidInput,
                          "only a refusal ends a replay");
        expect_of_journal(disk.contents("/data/t-0/00000000000000000000.log") == "old",
                          "a refusal changes nothing");
    }
    expect_of_journal(disk.contents("/t-0/00000000000000000000.log") == "outside",
                      "a replay stays in its directory");
    expect_of_journal(!disk.stat("/data/t-0/00000000000000000001.log").value(),
                      "a replay creates no segment");
}

}  // namespace
}  // namespace millrace::storage

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    millrace::storage::replay_any_journal({data, size});
    return 0;
}

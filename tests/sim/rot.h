// tests/sim/rot.h: one bit of a lone node's disk flips while it is down, and it starts again.
//
// What a client is told must still be what was written, or it must be told that it is not: by an
// error, or by the checksum of the batch. What is missing must be in the node's log, by name.
// A quarter of the seeds flip a bit in any other file that a listing finds, which must cost nothing.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/admin.h"
#include "sim/model.h"
#include "sim/nemesis.h"
#include "sim/process.h"

namespace millrace::sim {

class Rot {
  public:
    Rot(World& world, Process& process, Model& model, Nemesis& nemesis, uint64_t seed);
    ~Rot();
    Rot(const Rot&) = delete;
    Rot& operator=(const Rot&) = delete;

    /// REQUIRES: the node is down after a clean stop, no client works.
    /// True if the node runs and has lost nothing.
    bool strike();

  private:
    struct Victim {
        std::string path;
        TopicModel* topic = nullptr;  // null: a file of the node
        size_t partition = 0;
        uint64_t byte = 0;
        int64_t offset = 0;  // of the batch that is hit, if it is one
    };
    bool pick();
    void list_files(const std::string& folder, std::vector<Victim>& files);
    bool pick_listed();
    bool start_with_listed();
    std::vector<Victim> files_of_partitions();
    std::vector<Victim> files_of_metadata();
    /// A byte of a random batch that its length, magic or checksum protects.
    uint64_t byte_of_batch(const std::string& bytes);
    std::string victim_folder() const;
    /// A batch of the metadata log that the node remembers to have synced: it may not be cut.
    bool is_known_as_synced();
    bool reported() const;
    void start();
    void listen();
    void read_damaged();
    int64_t log_start();
    void lost(int64_t offset, const std::string& why);

    World& world_;
    Process& process_;
    Model& model_;
    Nemesis& nemesis_;
    Rng rng_;
    bool lists_files_;
    Client client_;
    Victim victim_;
    std::vector<std::string> reports_;  // what the node has logged as a warning or worse
};

}  // namespace millrace::sim

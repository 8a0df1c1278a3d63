// tests/sim/mirror/client_view.h: all that clients can read from one cluster, and M8.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "sim/mirror/side.h"

namespace millrace::sim::mirror {

using NamePairs = std::set<std::pair<std::string, std::string>>;

struct ClientView {
    std::map<TopicPartition, LogView> uncommitted;
    std::map<TopicPartition, LogView> committed;
    std::map<std::pair<std::string, TopicPartition>, int64_t> offsets;  // -1: none
    std::map<std::string, metadata::ConfigMap> configs;
    std::set<metadata::AclImage> acls;  // without those of the mirror's principal
};

/// Heals the cluster first. With `is_final`, it waits for the markers of ended transactions.
ClientView read_view(Side& side, bool is_final);

/// The last record of each key that has a value.
Records last_values(const Records& records);

/// What a former source keeps after a failback, as the manual and the commands' output say.
struct Kept {
    ClientView before;             // the failback; empty without one
    std::set<std::string> starts;  // topics
    NamePairs configs;             // a topic and a key
    NamePairs offsets;             // a group and a topic
};

/// Empty if clients read the same. The ACLs count only `with_acls`.
std::string difference(const ClientView& source, const ClientView& copy, const Kept& kept,
                       bool with_acls);

}  // namespace millrace::sim::mirror

// tools/cli/mirrors/mirror_commands.h: the parts of `millrace mirror`.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/mirrors/mirror_client.h"

namespace millrace::cli {

/// create, alter and failback.
void add_mirror_setup_commands(Command mirror, Context& context);
/// promote and failover.
void add_mirror_stop_commands(Command mirror, Context& context);

/// The packed login of a --source-config file. Throws Failure.
std::string read_source_login(const std::string& path);

/// The topics of a status that have these names. Without names: all. Throws for an unknown name.
std::vector<Json> chosen_topics(const Json& status, const std::vector<std::string>& names);
std::vector<std::string> mirror_topic_names(const std::vector<Json>& topics);

/// One line for each range of offsets that a failback or a resync removes.
std::string removed_text(const Json& removed);
/// The same list as the broker takes it back, short enough for all partitions of a cluster.
Json confirmed_offsets(const Json& removed);

/// Waits until each of these topics is `done`, and its leaders know its state. Returns that status.
Json await_mirror_topics(MirrorClient& client, const std::string& mirror,
                         const std::vector<std::string>& names,
                         const std::function<bool(const Json& topic)>& done);

}  // namespace millrace::cli

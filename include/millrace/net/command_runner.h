// include/millrace/net/command_runner.h: runs commands of this program beside a node.
//
// Port: admin/command_runner.h, which has the limits. Processes are started on a thread of their own,
// their output is read on the control shard, and only as fast as somebody takes it.
#pragma once

#include <memory>
#include <string>

#include "millrace/admin/command_runner.h"

namespace millrace::net {

class Runtime;

/// Owned by the run of a node; called on the control shard. Destroying it ends what still runs.
/// `program`: the path of what becomes the processes.
std::unique_ptr<admin::CommandRunner> make_command_runner(Runtime& runtime, std::string program = "/proc/self/exe");

/// Called first in main(): in a process that a runner started, appends the command's private words to the
/// arguments. Any other command line stays as it is.
void add_private_words(int& argc, char**& argv);

}  // namespace millrace::net

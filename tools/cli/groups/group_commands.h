// tools/cli/groups/group_commands.h: what the files of `group` commands share.
#pragma once

#include "cli/groups/group_client.h"

namespace millrace::cli {

void add_group_describe(Command group, Context& context);
void add_group_lag(Command group, Context& context);
void add_group_reset(Command group, Context& context);
void add_group_delete(Command group, Context& context);

/// Groups whose offsets mean something: not those of Kafka Connect, for example.
bool has_offsets(const GroupListing& listing);
/// Describes, or fails with did-you-mean when there is no such group.
GroupDescription describe_known(GroupClient& groups, const std::string& name);

}  // namespace millrace::cli

// include/millrace/coordinator/group_steps.h: work that a group coordinator leaves to its caller.
//
// The coordinator is pure, so it cannot reach share coordinators or the controller. It returns such
// a request beside its response. The caller sends it and reports the outcome in a second command.
// If that report never comes, a later heartbeat asks again.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "millrace/base/uuid.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/delete_share_group_state_request.h"
#include "millrace/wire/gen/initialize_share_group_state_request.h"

namespace millrace::coordinator {

/// A step without topics needs no work.
template <class Response, class Step>
struct WithStep {
    Response response;
    Step step{};
};
template <class Response>
using ThenInitialize = WithStep<Response, wire::InitializeShareGroupStateRequest>;
template <class Response>
using ThenDelete = WithStep<Response, wire::DeleteShareGroupStateRequest>;
template <class Response>
using ThenCreate = WithStep<Response, wire::CreateTopicsRequest>;

/// The response to the commands below.
struct StepResult {
    int16_t error_code = 0;
};

struct ShareStateInitialized {
    wire::InitializeShareGroupStateRequest step;
    bool succeeded = false;  // for all partitions
};

struct ShareStateDeleted {
    std::string group_id;
    std::set<Uuid> topics;
};

/// Precedes DeleteGroups, and is answered by ThenDelete<StepResult>. Does nothing unless the group
/// is a share group.
struct PrepareGroupDeletion {
    std::string group_id;
};

struct InternalTopicsCreated {
    std::string group_id;
    std::map<std::string, std::string> errors;  // by topic; empty text for success
};

}  // namespace millrace::coordinator

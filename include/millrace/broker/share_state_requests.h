// include/millrace/broker/share_state_requests.h: the APIs 83 to 87, as one call for each
// partition.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/share/state.h"

namespace millrace::broker {

class Shard;

using StateDone = MoveFunction<void(share::StateResult)>;

/// Asks the key's share coordinator if it is in this node; otherwise the result is NOT_COORDINATOR.
/// `done` may be called from inside this call.
void ask_share_coordinator(Shard& here, share::StateCall call, StateDone done);

/// Runs `ask(StateCall, StateDone)` for each partition of the request, then `done(Response)`.
template <class Response, class Request, class Ask>
void for_each_state_call(share::StateOperation operation, const Request& request, const Ask& ask,
                         MoveFunction<void(Response)> done) {
    struct Gathered {
        Response response;
        MoveFunction<void(Response)> done;
        size_t missing = 1;
        void release() {
            if (--missing == 0) done(std::move(response));
        }
    };
    const auto all = std::make_shared<Gathered>();
    all->done = std::move(done);
    all->response.results.reserve(request.topics.size());
    for (const auto& topic : request.topics) {
        auto& results = all->response.results.emplace_back();
        results.topic_id = topic.topic_id;
        results.partitions.reserve(topic.partitions.size());
        for (const auto& asked : topic.partitions) {
            auto* answer = &results.partitions.emplace_back();
            answer->partition = asked.partition;
            ++all->missing;
            share::ShareKey key{request.group_id,
                                {topic.topic_id, PartitionIndex(asked.partition)}};
            ask(share::StateCall{operation, std::move(key), share::state_from(asked)},
                StateDone([all, answer](const share::StateResult& result) {
                    answer->error_code = static_cast<int16_t>(result.error);
                    if (result.error == ErrorCode::None) {
                        share::state_into(*answer, result.state);
                    } else {
                        answer->error_message =
                            result.message.value_or(error_code_message(result.error));
                    }
                    all->release();
                }));
        }
    }
    all->release();
}

}  // namespace millrace::broker

// tests/fuzz/digest_call_fuzz.cc: any bytes as the requests and responses of log.digest.
#include "broker/repair/digest_call.h"
#include "millrace/base/assert.h"
#include "millrace/storage/digest_rounds.h"

namespace millrace::broker {
namespace {

/// Pairs of bytes overwrite a valid message, so that most inputs get past its first fields.
std::string overwritten_digest_call(std::string message, ByteView input) {
    for (size_t i = 0; i + 1 < input.size && i < input.size % 16; i += 2)
        message[input.data[i] % message.size()] = static_cast<char>(input.data[i + 1]);
    return message;
}

void exchange_any_digests(ByteView input) {
    const storage::DigestGoal goal{{Offset(5), Offset(300)}, false, Offset(300), 4};
    const DigestRequest request{.kind = DigestRequest::Kind::Urgent, .goal = goal};
    for (const std::string& bytes :
         {std::string(input.text()), overwritten_digest_call(request.encode(), input)}) {
        const auto decoded = DigestRequest::decode(bytes);
        MILLRACE_ASSERT(!decoded || DigestRequest::decode(decoded->encode()) == decoded,
                        "a request is stable");
    }
    const DigestResponse own{DigestResponse::State::Done,
                             100,
                             goal.end,
                             {goal, goal.offsets, std::vector<uint64_t>(goal.buckets())}};
    for (const std::string& bytes :
         {std::string(input.text()), overwritten_digest_call(own.encode(), input)}) {
        const DigestResponse other = DigestResponse::decode(bytes);
        if (other.state != DigestResponse::State::Done) continue;
        const std::vector<storage::DigestRounds::Answer> answers{
            {NodeId(1), own.digest, own.log_end}, {NodeId(2), other.digest, other.log_end}};
        storage::DigestRounds rounds(goal, 8);
        while (rounds.verdict() == storage::DigestRounds::Verdict::Running) {
            MILLRACE_ASSERT(rounds.goal().is_valid(), "replicas accept each goal");
            rounds.on_round(answers);
        }
    }
}

void exchange_any_prefixes(ByteView input) {
    DigestResponse own{DigestResponse::State::Described};
    own.prefix = {.end = Offset(9), .log_end = Offset(20)};
    own.prefix.transactions[ProducerId(1)] = {Offset(4), true};
    own.prefix.producers[ProducerId(1)] = {Offset(5), WallMs{7}};
    const DigestResponse other =
        DigestResponse::decode(overwritten_digest_call(own.encode(), input));
    if (other.state != DigestResponse::State::Described) return;
    MILLRACE_ASSERT(DigestResponse::decode(other.encode()).encode() == other.encode(),
                    "a prefix is stable");
    const std::vector<storage::PrefixRounds::Answer> answers{{NodeId(1), own.prefix},
                                                             {NodeId(2), other.prefix}};
    storage::PrefixRounds rounds;
    for (size_t round = 0; !rounds.done(); ++round) {
        MILLRACE_ASSERT(round < answers.size(), "each replica causes one round at most");
        rounds.on_round(answers);
    }
}

}  // namespace
}  // namespace millrace::broker

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    millrace::broker::exchange_any_digests({data, size});
    millrace::broker::exchange_any_prefixes({data, size});
    return 0;
}

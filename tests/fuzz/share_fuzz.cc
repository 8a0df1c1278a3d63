// tests/fuzz/share_fuzz.cc: any bytes as a log, as a share state record, and as events of a share
// partition whose stored state is arbitrary.
#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "millrace/coordinator/share_coordinator.h"
#include "millrace/share/deliveries.h"

namespace {

using namespace millrace;

void list_as_log(ByteView input) {
    const auto batches = share::list_batches({Buffer::copy_of(input), {}}, {{ProducerId(0), 0}});
    if (batches.ok() && batches->back().position + batches->back().bytes > input.size) std::abort();
}

void replay_as_state(ByteView input) {
    coordinator::ShareStates states;
    uint8_t key[24] = {};  // type, empty group id, topic id, partition
    for (key[1] = 0; key[1] < 2; ++key[1]) {
        const Status status = states.replay({Offset(0), {}, {key, sizeof key}, input});
        if (status.ok() && states.entries.size() != 1) std::abort();
    }
}

void run_as_events(ByteView input) {
    size_t at = 0;
    const auto next = [&](int bound) { return at < input.size ? input[at++] % bound : 0; };
    share::StoredState stored{0, 0, next(16)};
    for (int i = next(4); i > 0; --i) {
        stored.batches.push_back({next(32) - 1, next(32),
                                  static_cast<share::RecordState>(next(7) - 1),
                                  static_cast<int16_t>(next(9) - 1)});
    }
    const share::Rules rules{seconds(3), 4, 12, true, next(2) == 0};
    share::Counts counts;
    share::Deliveries machine(stored, true, rules, counts);
    for (Instant now; at < input.size; now = now + seconds(next(2))) {
        const int64_t start = machine.start();
        const auto holder = static_cast<share::Holder>(next(2)) + 1;
        if (const auto from = machine.next_offset()) {
            const int64_t last = *from + next(8);
            const share::LogBatch batch{std::max<int64_t>(last - next(8), 0), last, 0, 1,
                                        next(5) > 0};
            share::Budget budget{next(8), 1, next(4), next(2) == 0};
            share::Acquisition taken;
            machine.on_fetch(now, holder, {&batch, 1}, budget, taken);
        }
        share::AckBatch ack{start + next(8) - 2, next(16) == 1 ? INT64_MAX : start + next(8), {}};
        for (int i = next(4); i > 0; --i)
            ack.types.push_back(static_cast<int8_t>(next(6)));
        if (share::are_well_formed({&ack, 1}, true)) machine.on_acknowledge(now, holder, {&ack, 1});
        machine.on_tick(now);
        machine.on_dead_letters_done(machine.dead_letters(2), true);
        for (const auto& batch : machine.next_write().value_or(share::StoredState()).batches) {
            if (batch.state == share::RecordState::Acquired || batch.first > batch.last)
                std::abort();
        }
        if (next(2) == 0) machine.on_stored(machine.revision());
        if (machine.start() < start || machine.acquired() > machine.in_flight()) std::abort();
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    list_as_log({data, size});
    replay_as_state({data, size});
    run_as_events({data, size});
    return 0;
}

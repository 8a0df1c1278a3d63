// tests/sim/share/ledger.cc: judges each delivery when it arrives, and each record at the end.
#include "sim/share/ledger.h"

#include <fmt/core.h>

#include <algorithm>

namespace millrace::sim::share {

bool SessionLife::is_open() const {
    const auto link = connection.lock();
    return !closed && link != nullptr && !link->closed();
}

void Ledger::fail(const char* invariant, int32_t partition, int64_t offset,
                  const std::string& text) {
    std::string history;
    for (const auto& delivery : partitions_[partition].accounts[offset].deliveries) {
        history += fmt::format(
            "; delivery {} to {} by node {} in epoch {}, requested at {:.3f}", delivery->count,
            delivery->session->member, delivery->session->broker->site().number,
            delivery->term.leader_epoch, static_cast<double>(delivery->requested_at.nanos) / 1e9);
    }
    stage_.world.fail(
        kExitSafety, invariant,
        fmt::format("{} queue-{} offset {} {}{}", group_.name, partition, offset, text, history));
}

bool Ledger::lock_lasts(const Delivery& delivery) {
    return stage_.world.now() < delivery.locked_until && delivery.session->is_open() &&
           stage_.term(*delivery.session->broker, kQueue, delivery.partition) == delivery.term &&
           stage_.is_newest(delivery.term, kQueue, delivery.partition);
}

void Ledger::on_delivery(const std::shared_ptr<Delivery>& delivery) {
    Account& account = partitions_[delivery->partition].accounts[delivery->offset];
    account.deliveries.push_back(delivery);
    stage_.coverage.add(delivery->count > 1 ? Covered::Redelivered : Covered::Delivered);
    check_record(*delivery);
    if (std::ranges::count_if(account.deliveries,
                              [this](const auto& one) { return is_held(*one); }) > 1) {
        fail("S2", delivery->partition, delivery->offset, "is held twice");
    }
    if (account.promise) check_promise(*delivery, *account.promise);
    if (delivery->count < 1 || delivery->count > group_.delivery_limit) {
        fail("S4", delivery->partition, delivery->offset,
             fmt::format("passes the limit of {}", group_.delivery_limit));
    }
}

void Ledger::check_record(const Delivery& delivery) {
    const auto require = [&](bool holds, const char* text) {
        if (!holds) fail("S5", delivery.partition, delivery.offset, text);
    };
    const QueueLog& log = logs_.queue(delivery.partition);
    require(delivery.offset < std::ssize(log.records), "is above the high watermark");
    require(delivery.offset >= partitions_[delivery.partition].first, "is below the start offset");
    const Record& record = log.records[static_cast<size_t>(delivery.offset)];
    if (delivery.value) {
        require(*delivery.value == record.value, "has another value than the log");
        const bool is_decided =
            record.kind == Record::Kind::InTransaction && record.has_commit_marker;
        require(!group_.read_committed || record.kind == Record::Kind::Visible || is_decided,
                "is of an open or aborted transaction");
    } else if (record.kind != Record::Kind::Marker) {
        require(logs_.may_be_compacted(delivery.partition, delivery.offset),
                "is acquired without its record");
        stage_.coverage.add(Covered::CompactedGap);
    }
}

void Ledger::check_promise(const Delivery& delivery, const Promise& promise) {
    if (delivery.requested_at < promise.since) return;
    if (!promise.finished && delivery.count > promise.delivery_count) return;
    // Acquiring writes nothing, so a deposed leader delivers until it learns of its successor.
    if (delivery.term.leader_epoch < promise.leader_epoch) {
        return stage_.coverage.add(Covered::DeposedDelivery);
    }
    if (promise.finished)
        fail("S3", delivery.partition, delivery.offset,
             "returns after a confirmed acknowledgement");
    fail("S4", delivery.partition, delivery.offset,
         "has no higher count than at its confirmed release");
}

void Ledger::check_lock_count(int32_t partition) {
    int64_t held = 0;
    for (const auto& [offset, account] : partitions_[partition].accounts) {
        if (account.deliveries.empty() || offset < logs_.queue(partition).start) continue;
        const Delivery& last = *account.deliveries.back();
        if (!last.value || !is_held(last)) continue;
        if (++held == group_.locks_max) stage_.coverage.add(Covered::LocksFull);
        if (held > group_.locks_max + kBatchRecordsMax)
            fail("S5", partition, offset, "is beyond the limit of locks");
    }
}

void Ledger::on_lost_fetch(int32_t partition) {
    partitions_[partition].lost_fetches.push_back(stage_.world.now());
}

void Ledger::on_ack_sent(Delivery& delivery, Ack ack) {
    Account& account = partitions_[delivery.partition].accounts[delivery.offset];
    account.accept_sent |= ack == Ack::Accept;
    account.reject_sent |= ack == Ack::Reject;
    delivery.given_up = ack != Ack::Renew;
}

void Ledger::on_ack_confirmed(Delivery& delivery, Ack ack, Instant sent_at) {
    constexpr std::array kCounters = {Covered::AckedGap, Covered::Accepted, Covered::Released,
                                      Covered::Rejected, Covered::Renewed};
    stage_.coverage.add(kCounters.at(static_cast<size_t>(ack)));
    // The broker ignores acknowledgements of deleted records.
    if (delivery.offset < logs_.queue(delivery.partition).start) return;
    if (ack == Ack::Renew) {
        if (lock_lasts(delivery)) delivery.locked_until = sent_at + milliseconds(group_.lock_ms);
        return;
    }
    // Another replica may still have a record that this one has compacted.
    if (ack == Ack::Gap) return;
    const StoredState& stored = logs_.stored[{group_.name, delivery.partition}];
    const bool finished = ack != Ack::Release;
    if (finished && !stored.is_finished(delivery.offset)) {
        fail("S3", delivery.partition, delivery.offset,
             "has a confirmed acknowledgement that is not committed");
    }
    auto& promise = partitions_[delivery.partition].accounts[delivery.offset].promise;
    if (promise && promise->finished) return;
    if (!finished && !lock_lasts(delivery)) return;
    promise = Promise{stage_.world.now(), stored.leader_epoch, delivery.count, finished};
}

int64_t Ledger::lost_since(int32_t partition, Instant time) {
    // A broker may still run a fetch for a moment after its connection has closed.
    constexpr Duration kFetchOutlives = milliseconds(100);
    return std::ranges::count_if(partitions_[partition].lost_fetches,
                                 [&](Instant lost) { return lost + kFetchOutlives >= time; });
}

bool Ledger::may_be_exhausted(int32_t partition, int64_t offset) {
    const Record& record = logs_.queue(partition).records[static_cast<size_t>(offset)];
    const auto& deliveries = partitions_[partition].accounts[offset].deliveries;
    const int64_t attempts = std::ssize(deliveries) + lost_since(partition, record.committed_at);
    for (const auto& delivery : deliveries) {
        if (delivery->count > attempts)
            fail("S4", partition, offset, "has a count above its deliveries");
    }
    return attempts >= group_.delivery_limit;
}

void Ledger::verify_record(int32_t partition, int64_t offset) {
    const QueueLog& log = logs_.queue(partition);
    const Record& record = log.records[static_cast<size_t>(offset)];
    const Account& account = partitions_[partition].accounts[offset];
    const bool exhausted = may_be_exhausted(partition, offset);
    const bool removed = offset < log.start || logs_.may_be_compacted(partition, offset);
    const bool hidden = group_.read_committed && record.kind == Record::Kind::Aborted;
    const auto& letters = logs_.dead_letters[{group_.name, partition}];
    const auto letter = letters.find(offset);
    if (letter != letters.end()) {
        if (!group_.dead_letters || (!account.reject_sent && !exhausted)) {
            fail("S6", partition, offset, "has a dead letter without a reason");
        }
        const bool has_copy = group_.copies && !removed && record.kind != Record::Kind::Marker;
        if (letter->second ? !group_.copies || *letter->second != record.value : has_copy) {
            fail("S6", partition, offset, "has a dead letter with a wrong value");
        }
    }
    if (hidden) stage_.coverage.add(Covered::AbortedSkipped);
    if (removed && account.deliveries.empty()) stage_.coverage.add(Covered::RemovedUndelivered);
    if (removed || hidden || record.kind == Record::Kind::Marker) return;
    if (!logs_.stored[{group_.name, partition}].is_finished(offset)) {
        fail("S1", partition, offset, "is unfinished although the lag is 0");
    }
    if (account.accept_sent) return;
    if (!account.reject_sent) {
        if (!exhausted)
            fail("S1", partition, offset,
                 "was neither accepted, rejected nor delivered up to the limit");
        stage_.coverage.add(Covered::Exhausted);
    }
    if (group_.dead_letters && letter == letters.end())
        fail("S6", partition, offset, "has no dead letter");
}

void Ledger::verify() {
    for (int32_t partition = 0; partition < kPartitionsMax; ++partition) {
        const int64_t end = std::ssize(logs_.queue(partition).records);
        for (int64_t offset = partitions_[partition].first; offset < end; ++offset) {
            verify_record(partition, offset);
        }
    }
}

void Ledger::restart_at(int32_t partition, int64_t offset) {
    partitions_[partition] = {offset, {}, {}};
    logs_.dead_letters.erase({group_.name, partition});
}

}  // namespace millrace::sim::share

// src/broker/mirror/mirror_reports.cc: asks every shard for the partitions that it leads.
#include "millrace/broker/mirror_reports.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "broker/mirror/mirror_host.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/unconfirmed_offsets.h"

namespace millrace::broker {
namespace {

using MirrorReports = std::vector<mirroring::PartitionReport>;

constexpr size_t kReportedTransactionsMax = 16;

mirroring::PartitionReport mirror_report_of(Shard& shard, Partition& partition) {
    const storage::Log& log = partition.log();
    mirroring::PartitionReport report{partition.topic_id(), partition.name().partition.value,
                                      partition.leader_epoch().value};
    report.log_start = log.log_start_offset().value;
    report.log_end = log.log_end_offset().value;
    report.high_watermark = partition.high_watermark().value;
    report.is_settled =
        report.high_watermark == report.log_end && !partition.leader()->awaits_first_fetch();
    report.kept_end = partition.kept_end().value;
    report.last_stable = std::min(log.last_stable_offset().value, report.high_watermark);
    const storage::LogDamage& damage = storage::damage_of(log);
    if (damage.impairs()) {
        const auto missing = damage.missing.next(log.log_start_offset());
        report.damaged_from = missing ? missing->begin.value : report.log_start;
    }
    report.is_doubted = damage.needs_repair() || storage::unconfirmed_of(log).is_reported();
    const auto& mirror = partition.settings().mirror;
    if (!mirror) return report;
    report.state = mirror->state;
    if (!mirror->is_writable()) {
        for (const mirroring::OpenTransaction& open : open_transactions_of(partition))
            report.transactions.push_back(open.first_offset.value);
    }
    const std::optional<Offset> stop = mirror->stop_offset(partition.name().partition);
    if (mirror->state == metadata::MirrorState::Truncating) {
        report.has_done_its_part = !stop || log.log_end_offset() <= *stop;
    } else {
        report.has_done_its_part = stop && report.transactions.empty() &&
                                   log.log_end_offset() >= *stop + mirror->offset_gap;
    }
    if (const MirrorHost* host = shard.mirrors()) host->add_to_report(partition, report);
    report.transactions.resize(std::min(report.transactions.size(), kReportedTransactionsMax));
    return report;
}

}  // namespace

void collect_mirror_reports(Shard& here, std::vector<Uuid> topics,
                            MoveFunction<void(MirrorReports)> done) {
    const auto work =
        [ids = std::make_shared<const std::vector<Uuid>>(std::move(topics))](Shard& shard) {
            MirrorReports reports;
            for (const Uuid& id : *ids) {
                const metadata::TopicImage* topic = shard.image().topics.find(id);
                for (int32_t index = 0; topic != nullptr && index < std::ssize(topic->partitions);
                     ++index) {
                    Partition* partition = shard.partition(id, PartitionIndex(index));
                    if (partition == nullptr || !partition->is_leader()) continue;
                    reports.push_back(mirror_report_of(shard, *partition));
                }
            }
            return reports;
        };
    here.shards().call_all<MirrorReports>(
        work, [then = std::move(done)](std::vector<MirrorReports> shards) mutable {
            MirrorReports all;
            for (MirrorReports& reports : shards)
                std::ranges::move(reports, std::back_inserter(all));
            then(std::move(all));
        });
}

}  // namespace millrace::broker

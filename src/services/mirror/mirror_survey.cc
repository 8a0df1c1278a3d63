// src/services/mirror/mirror_survey.cc: the call mirror.report, on both sides.
//
// The response is binary: int8 version, then the fields of each report in their order. Version 2
// has the fields that release 1.0.0 lacks. A request asks for it with "format": 2.
#include "services/mirror/mirror_survey.h"

#include <map>
#include <set>

#include "millrace/broker/mirror_reports.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::services {
namespace {

using mirroring::PartitionReport;

constexpr Duration kMirrorSurveyTime = seconds(3);
constexpr size_t kSurveyTopicsPerCall = 20'000;  // the limit of a request's bytes
constexpr int8_t kFirstReportsVersion = 1;
constexpr int8_t kReportsVersion = 2;
constexpr size_t kReportedProblemBytesMax = 300;

}  // namespace

std::string encode_reports(const std::vector<PartitionReport>& reports, int8_t version) {
    wire::Writer out;
    out.i8(version);
    for (const PartitionReport& one : reports) {
        out.uuid(one.topic_id);
        out.i32(one.partition);
        out.i32(one.leader_epoch);
        out.i8(one.state ? static_cast<int8_t>(*one.state) : int8_t{-1});
        for (const bool flag : {one.is_settled, one.has_done_its_part, one.is_fetching})
            out.boolean(flag);
        for (const int64_t number : {one.log_start, one.log_end, one.high_watermark, one.source_end,
                                     one.lag_ms, one.skipped, one.kept_end}) {
            out.varlong(number);
        }
        out.array_count(one.transactions.size(), true);
        for (const int64_t offset : one.transactions)
            out.varlong(offset);
        out.string(std::string_view(one.problem).substr(0, kReportedProblemBytesMax), true);
        if (version == kFirstReportsVersion) continue;
        for (const int64_t number :
             {one.last_stable, one.current_ms, one.last_end, one.last_time, one.damaged_from})
            out.varlong(number);
        out.boolean(one.is_doubted);
        out.boolean(one.is_transactional);
    }
    return std::string(out.finish_flat().text());
}

void decode_reports(const std::string& body, mirroring::Reports& reports) {
    wire::Reader in{ByteView(body)};
    const int8_t version = in.i8();
    if (version != kFirstReportsVersion && version != kReportsVersion) return;
    while (in.ok() && in.remaining() > 0) {
        PartitionReport one;
        one.topic_id = in.uuid();
        one.partition = in.i32();
        one.leader_epoch = in.i32();
        if (const int8_t state = in.i8(); state >= 0) {
            one.state = static_cast<metadata::MirrorState>(state);
        }
        for (bool* flag : {&one.is_settled, &one.has_done_its_part, &one.is_fetching})
            *flag = in.boolean();
        for (int64_t* number : {&one.log_start, &one.log_end, &one.high_watermark, &one.source_end,
                                &one.lag_ms, &one.skipped, &one.kept_end}) {
            *number = in.varlong();
        }
        for (int32_t left = in.array_count(true, 1, 0); left > 0 && in.ok(); --left)
            one.transactions.push_back(in.varlong());
        one.problem = in.string(true);
        if (version == kReportsVersion) {
            for (int64_t* number : {&one.last_stable, &one.current_ms, &one.last_end,
                                    &one.last_time, &one.damaged_from})
                *number = in.varlong();
            one.is_doubted = in.boolean();
            one.is_transactional = in.boolean();
        }
        if (in.ok()) mirroring::add_report(reports, std::move(one));
    }
}

void survey_mirror_topics(const MirrorContext& context, const std::vector<Uuid>& topics,
                          MoveFunction<void(mirroring::Reports)> done) {
    std::map<NodeId, std::vector<std::string>> asked;
    for (const Uuid& id : topics) {
        const metadata::TopicImage* topic = context.shard.image().topics.find(id);
        if (topic == nullptr) continue;
        std::set<NodeId> leaders;
        for (const auto& [index, partition] : topic->partitions)
            leaders.insert(partition->leader);
        for (const NodeId leader : leaders)
            asked[leader].push_back(id.to_string());
    }
    asked.erase(kNoNode);
    const auto all = Gathering<mirroring::Reports>::begin(std::move(done));
    if (asked.erase(context.shard.config().node_id) > 0) {
        all->add_part();
        broker::collect_mirror_reports(context.shard, topics,
                                       [all](std::vector<PartitionReport> reports) {
                                           for (PartitionReport& report : reports)
                                               mirroring::add_report(all->state, std::move(report));
                                           all->end_part();
                                       });
    }
    for (auto& [node, ids] : asked) {
        while (!ids.empty()) {
            MirrorJson part = MirrorJson::array();
            for (; !ids.empty() && part.size() < kSurveyTopicsPerCall; ids.pop_back())
                part.push_back(ids.back());
            all->add_part();
            context.cluster.call_service(
                node,
                {"mirror.report",
                 mirror_body({{"topics", std::move(part)}, {"format", kReportsVersion}})},
                kMirrorSurveyTime, [all](const Result<ServiceResponse>& response) {
                    if (response.ok() && response->error == ErrorCode::None) {
                        decode_reports(response->body, all->state);
                    }
                    all->end_part();
                });
        }
    }
    all->close();
}

void serve_mirror_report(const MirrorContext& context, const MirrorJson& body, Respond respond) {
    std::set<Uuid> topics;
    for (const MirrorJson& id : array_in(body, "topics")) {
        if (id.is_string()) topics.insert(Uuid::parse(id.get<std::string>()).value_or(Uuid()));
    }
    broker::collect_mirror_reports(
        context.shard, {topics.begin(), topics.end()},
        [version = field_in(body, "format").is_null() ? kFirstReportsVersion : kReportsVersion,
         then = std::move(respond)](const std::vector<PartitionReport>& reports) mutable {
            then({ErrorCode::None, encode_reports(reports, version)});
        });
}

}  // namespace millrace::services

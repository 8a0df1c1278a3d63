// tests/sim/mirror/zoo.cc: planted faults of mirrors.
#include <algorithm>

#include "cli/mirrors/mirror_client.h"
#include "millrace/base/endian.h"
#include "millrace/metadata/mirror_change.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/service_call.h"
#include "sim/liar.h"
#include "sim/mirror/acls.h"
#include "sim/mirror/side.h"
#include "sim/zoo.h"

namespace millrace::sim {
namespace mirror {
namespace {

constexpr int8_t kSetOnTopic = 1;

/// Alters the records that one cluster fetches from the other.
class SourceLiar final : public Meddler {
  public:
    explicit SourceLiar(Buffer (*alter)(const Buffer&))
        : inner_(lie_back<wire::FetchResponse>(
              Who::Nodes, [alter](int, wire::FetchResponse& response) {
                  for (auto& topic : response.responses) {
                      for (auto& one : topic.partitions) {
                          if (one.records)
                              one.records = BufferChain(alter(*one.records->flatten()));
                      }
                  }
              })) {}
    bool on_request(int, Process&, std::string&, std::string&) override { return false; }
    void on_answer(int from, Process& to, std::string_view request, std::string& answer) override {
        if ((from > kSecondSites) != (to.site().number > kSecondSites))
            inner_->on_answer(from, to, request, answer);
    }

  private:
    std::unique_ptr<Meddler> inner_;
};

Buffer without_second_batch(const Buffer& records) {
    record::BatchIterator walk(records.view());
    if (!walk.next() || !walk.next() || walk.header().is_transactional()) return records;
    return Buffer::copy_of(std::string(records.text().substr(0, walk.start()))
                               .append(records.text().substr(walk.valid_bytes())));
}

Buffer with_other_values(const Buffer& records) {
    for (record::BatchIterator walk(records.view()); walk.next();) {
        const record::BatchView batch = walk.header();
        if (batch.is_compressed() || batch.is_control() || batch.record_count() == 0) continue;
        records.mutable_data()[walk.valid_bytes() - 2] = 'x';
        store_big(records.mutable_data() + walk.start() + record::kCrcAt, batch.compute_crc());
    }
    return records;
}

std::unique_ptr<Meddler> offsets_unlimited() {
    return lie_in<wire::DescribeClusterRequest>(Who::Nodes, [](int, auto& request) {
        Result<wire::ServiceRequest> call = wire::find_service_request(request.unknown_tags);
        if (!call.ok() || call->name != "mirror.offsets") return;
        cli::Json body = cli::Json::parse(call->body);
        for (cli::Json& entry : body["offsets"])
            entry[3] = entry[3].get<int64_t>() + 20;
        request.unknown_tags = {};
        request.unknown_tags.add(wire::encode_service_request({call->name, body.dump()}));
    });
}

std::unique_ptr<Meddler> altered_steps(void (*alter)(metadata::MirrorStep&)) {
    return lie_in<wire::IncrementalAlterConfigsRequest>(Who::Nodes, [alter](int, auto& request) {
        std::optional<metadata::MirrorChange> change = metadata::read_mirror_change(request);
        if (!change) return;
        std::ranges::for_each(change->steps, alter);
        request = metadata::mirror_request(*change);
    });
}

void forget_gap(metadata::MirrorStep& step) {
    if (step.kind == metadata::MirrorStep::Kind::Stop) step.number = 0;
}

bool is_failback(const metadata::MirrorStep& step) {
    return step.kind == metadata::MirrorStep::Kind::FailBack ||
           step.kind == metadata::MirrorStep::Kind::KeepingFailBack;
}

void cut_nothing(metadata::MirrorStep& step) {
    if (is_failback(step)) std::ranges::fill(step.offsets, -1);
}

std::unique_ptr<Meddler> open_offsets_unseen() {
    return lie_in<wire::OffsetFetchRequest>(
        Who::Nodes, [](int, auto& request) { request.require_stable = false; });
}

/// A new leader takes a time in the future for the present.
void forget_absence(metadata::MirrorStep& step) {
    if (step.kind == metadata::MirrorStep::Kind::Note && step.values.contains("current.ms"))
        step.values["current.ms"] = "9000000000000";
}

void drop_denials(metadata::MirrorStep& step) { std::erase_if(step.acls, is_denial); }

std::unique_ptr<Meddler> defaults_uncopied() {
    return lie_back<wire::DescribeConfigsResponse>(Who::Nodes, [](int, auto& response) {
        for (auto& result : response.results)
            std::erase_if(result.configs,
                          [](const auto& one) { return one.config_source != kSetOnTopic; });
    });
}

void follow_start(metadata::MirrorStep& step) {
    if (is_failback(step)) step.values["kept.start"] = "";
}

void adopt_nothing(metadata::MirrorStep& step) {
    if (step.kind == metadata::MirrorStep::Kind::AdoptAcls) step.names.clear();
}

}  // namespace
}  // namespace mirror

std::vector<PlantedFault> mirror_faults() {
    using namespace mirror;
    using Made = std::unique_ptr<Meddler>;
    const auto found_by = [](const char* invariant, PlantedFault fault) {
        fault.mirror = true;
        fault.invariant = invariant;
        return fault;
    };
    return {
        found_by("M1", {"mirror-alters", "a mirror changes a value",
                        []() -> Made { return std::make_unique<SourceLiar>(with_other_values); }}),
        found_by("M2",
                 {"mirror-skips", "a mirror leaves out a batch",
                  []() -> Made { return std::make_unique<SourceLiar>(without_second_batch); }}),
        found_by("M4", {"gap-forgotten", "a failover leaves no offset gap",
                        [] { return altered_steps(forget_gap); }}),
        found_by("M5", {"offsets-unlimited", "a copied group offset may pass the end",
                        offsets_unlimited}),
        found_by("", {"failback-uncut", "a failback keeps the records that were lost",
                      [] { return altered_steps(cut_nothing); }}),
        found_by("M8", {"open-offsets-unseen", "a promotion ignores offsets in open transactions",
                        open_offsets_unseen}),
        found_by("M9", {"absence-forgotten", "a new leader takes a compacted copy for current",
                        [] { return altered_steps(forget_absence); }}),
        found_by("M8", {"defaults-uncopied", "a mirror copies only the configs set on a topic",
                        defaults_uncopied}),
        found_by("M10", {"denials-dropped", "a topic is created without its denials",
                         [] { return altered_steps(drop_denials); }}),
        found_by("M11", {"start-followed", "a failback deletes what the other cluster has deleted",
                         [] { return altered_steps(follow_start); }}),
        found_by("M8", {"revoked-acl-returns", "a failback keeps the ACLs that were revoked",
                        [] { return altered_steps(adopt_nothing); }})};
}

}  // namespace millrace::sim

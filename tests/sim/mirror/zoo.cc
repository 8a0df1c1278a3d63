// tests/sim/mirror/zoo.cc: planted faults of mirrors.
#include <nlohmann/json.hpp>

#include "millrace/base/endian.h"
#include "millrace/metadata/mirror_change.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/service_call.h"
#include "sim/liar.h"
#include "sim/mirror/side.h"
#include "sim/zoo.h"

namespace millrace::sim {
namespace mirror {
namespace {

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
        nlohmann::json body = nlohmann::json::parse(call->body);
        for (nlohmann::json& entry : body["offsets"])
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

void cut_nothing(metadata::MirrorStep& step) {
    if (step.kind == metadata::MirrorStep::Kind::FailBack) std::ranges::fill(step.offsets, -1);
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
                      [] { return altered_steps(cut_nothing); }})};
}

}  // namespace millrace::sim

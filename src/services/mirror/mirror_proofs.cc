// src/services/mirror/mirror_proofs.cc: MirrorRunner's verifications, and what it stores for the
// next leaders.
#include <algorithm>
#include <utility>

#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "services/mirror/mirror_verification.h"

namespace millrace::services {
namespace {

constexpr LogChannel kMirrorProofLog{"mirror"};
constexpr Backoff kMirrorProbeBackoff{seconds(1), seconds(60)};

}  // namespace

void MirrorRunner::serve_verify(const MirrorJson& body, Respond respond) {
    using Scope = VerifyOptions::Scope;
    if (!field_in(body, "job").is_null())
        return verifications_.poll(number_in(field_in(body, "job")), std::move(respond));
    const std::string scope = text_in(body, "scope");
    VerifyOptions options{scope == "full"   ? Scope::Full
                          : scope == "ends" ? Scope::Ends
                                            : Scope::Samples};
    for (const MirrorJson& name : array_in(body, "topics")) {
        if (name.is_string()) options.topics.insert(name.get<std::string>());
    }
    options.is_for_promotion = field_in(body, "promotes") == true;
    options.restarts = field_in(body, "restarts") == true;
    const auto drawn = static_cast<int64_t>(context_.shard.rng().below(INT32_MAX));
    options.seed = static_cast<uint64_t>(number_in(field_in(body, "seed"), drawn));
    options.throttle = number_in(field_in(body, "throttle"), settings_.throttle_bytes);
    verifications_.start(std::make_unique<Verification>(context_, *this, std::move(options)),
                         std::move(respond));
}

void MirrorRunner::serve_compare(const MirrorJson& body, Respond respond) {
    if (!field_in(body, "job").is_null())
        return comparisons_.poll(number_in(field_in(body, "job")), std::move(respond));
    comparisons_.start(make_record_check(context_, link_, body), std::move(respond));
}

void MirrorRunner::probe_failures(const mirroring::SourceTopics& source) {
    VerifyOptions options{VerifyOptions::Scope::Failures};
    for (const auto& [topic, mirror] :
         metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
        const auto there = source.find(topic->name);
        if (mirror.state == metadata::MirrorState::Failed &&
            mirroring::may_be_false(mirror.failure) && there != source.end() &&
            there->second.partitions.size() >= topic->partitions.size())
            options.topics.insert(topic->name);
    }
    const Instant now = context_.shard.env().clock.now();
    if (options.topics.empty() && now >= probes_at_) probes_ = 0;
    if (options.topics.empty() || now < probes_at_ || !leads_) return;
    probes_at_ = Instant::never();
    probe_ = std::make_unique<Verification>(context_, *this, std::move(options));
    probe_->start([this] {
        probes_at_ = context_.shard.env().clock.now() + kMirrorProbeBackoff.after(++probes_);
        std::vector<metadata::MirrorStep> steps = probe_->recoveries();
        for (const metadata::MirrorStep& step : steps) {
            log_info(kMirrorProofLog, "mirror {}: the source continues the topic {}, which was {}",
                     link_.name, step.topic, step.failure.reason);
        }
        submit_mirror_steps(context_.shard, link_.name, std::move(steps),
                            [](const std::vector<StepOutcome>&) {});
    });
}

void MirrorRunner::store_notes(const mirroring::Reports& reports) {
    if (!leads_ || is_noting_) return;
    const metadata::Image& image = context_.shard.image();
    std::vector<metadata::MirrorStep> steps;
    for (const auto& [topic, mirror] : metadata::topics_of_mirror(image, link_.name)) {
        if (mirror.is_writable() || mirroring::is_in_transition(mirror.state)) continue;
        const auto settings = context_.shard.settings_for(topic->name);
        const config::TopicConfig& config = settings->topic;
        const metadata::MirrorNotes before =
            metadata::mirror_notes_of(image.configs.topic(topic->name));
        const metadata::MirrorNotes after = mirroring::updated_notes(
            before, *topic, reports,
            {context_.shard.env().clock.wall(), config.cleanup_compact,
             config.cleanup_delete ? config.retention_ms : -1, config.delete_retention_ms});
        if (auto step = metadata::note_step(*topic, before, after))
            steps.push_back(*std::move(step));
    }
    is_noting_ = true;
    submit_mirror_steps(context_.shard, link_.name, std::move(steps),
                        [this, alive = alive_.watch()](const std::vector<StepOutcome>&) {
                            if (alive) is_noting_ = false;
                        });
}

}  // namespace millrace::services

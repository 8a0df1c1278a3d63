// src/services/mirror/mirror_setup.h: the call mirror.setup: create, alter and failback.
//
// It connects to the source first, and stores nothing unless that works. Owner: the mirror service.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/mirroring/progress.h"
#include "services/mirror/mirror_context.h"
#include "services/mirror/source_reads.h"

namespace millrace::services {

/// For a source that cannot be used; see SourceClient.
ServiceResponse source_refusal(const Status& status);
ServiceResponse step_refusal(const StepOutcome& outcome);
ServiceResponse unknown_mirror(const std::string& name);
/// Empty if the leaders can cut the topic there. -1 is no cut.
std::string why_not_cut(const metadata::TopicImage& topic, const std::vector<int64_t>& offsets,
                        const mirroring::Reports& reports);

class MirrorSetup {
  public:
    /// `respond` is called once. It must not destroy the setup before it returns.
    MirrorSetup(MirrorContext context, Respond respond)
        : context_(context), respond_(std::move(respond)) {}
    void start(const MirrorJson& body);

  private:
    std::optional<ServiceResponse> read_request(const MirrorJson& body);
    void on_topics(Result<mirroring::SourceTopics> topics);
    void list_topics();
    void list_principals();
    std::optional<ServiceResponse> plan_cut(const std::string& name,
                                            const mirroring::SourceTopic& source);
    void check_cuts();
    void store();

    MirrorContext context_;
    Respond respond_;
    std::string mode_;
    bool is_dry_run_ = false;
    std::optional<metadata::MirrorLink> stored_;
    metadata::MirrorLink link_;
    mirroring::Settings settings_;
    std::unique_ptr<broker::SourceClient> client_;
    mirroring::SourceTopics topics_;
    std::vector<metadata::MirrorStep> cuts_;
    MirrorJson result_;
    Lifetime alive_;
};

}  // namespace millrace::services

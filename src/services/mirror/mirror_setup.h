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

/// Offsets that a failback or a resync removes, as its dry run lists them.
MirrorJson offsets_json(const std::string& topic, int32_t partition, int64_t begin, int64_t end);
/// A refusal if `removed` has offsets that `listed` lacks. That maps each topic to arrays of a
/// partition, its first and its last offset. Release 1.0.0 sends no list.
std::optional<ServiceResponse> refuse_unlisted(const MirrorJson& removed, const MirrorJson& listed);
ServiceResponse mirror_conflict(const std::string& message, const std::string& fix);

class MirrorSetup {
  public:
    /// `respond` is called once. It must not destroy the setup before it returns.
    MirrorSetup(MirrorContext context, Respond respond)
        : context_(context), respond_(std::move(respond)) {}
    void start(const MirrorJson& body);

  private:
    std::optional<ServiceResponse> read_request(const MirrorJson& body);
    void on_topics(Result<mirroring::SourceView> view);
    void list_topics();
    void list_principals();
    void store();

    // mirror_failback.cc
    void read_reversed();
    bool is_repeated() const;
    void plan_cuts(const MirrorJson& reversed);
    std::optional<ServiceResponse> plan_cut(const std::string& name,
                                            const mirroring::SourceTopic& source);
    void check_cuts(const SourceEnds& starts, const mirroring::Reports& reports);
    void describe_cut(metadata::MirrorStep& step, const SourceEnds& starts,
                      const mirroring::Reports& reports);
    std::optional<ServiceResponse> adopt_acls(const Result<std::vector<metadata::AclImage>>& acls);

    MirrorContext context_;
    Respond respond_;
    std::string mode_;
    bool is_dry_run_ = false;
    std::optional<metadata::MirrorLink> stored_;
    metadata::MirrorLink link_;
    mirroring::Settings settings_;
    std::unique_ptr<broker::SourceClient> client_;
    mirroring::SourceTopics topics_;
    std::vector<mirroring::HostPort> witnesses_;
    MirrorJson request_;
    std::optional<mirroring::Settings> reversed_;  // of the source's mirror, in a failback
    std::vector<std::string> adopted_acls_;
    std::vector<metadata::MirrorStep> cuts_;
    MirrorJson result_;
    Lifetime alive_;
};

}  // namespace millrace::services

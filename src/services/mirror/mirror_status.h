// src/services/mirror/mirror_status.h: the state of one mirror at one moment, as JSON and as
// metrics.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "millrace/mirroring/progress.h"
#include "services/mirror/mirror_context.h"
#include "services/mirror/source_reads.h"

namespace millrace::services {

struct MirrorView {
    /// Offsets and the lag are -1 while they are unknown.
    struct Partition {
        int64_t source_end = -1;
        bool is_source_end_fresh = false;
        bool is_checked = false;  // its last records equal the source's
        int64_t start = 0;
        int64_t end = -1;
        int64_t lag = -1;
        int64_t lag_ms = 0;
        int64_t skipped = 0;
        std::vector<int64_t> transactions{};
    };
    struct Topic {
        std::string name;
        Uuid id{};
        metadata::MirrorTopic mirror{};
        bool is_in_effect = true;  // every leader has this state
        int64_t epochs = 0;        // the sum of its leader epochs
        int64_t late = 0;          // offsets that the source has after the stop
        std::string problem{};
        std::vector<Partition> partitions{};
    };

    std::string name;
    std::string source;
    std::string source_cluster_id;
    Status connection;
    std::vector<Topic> topics{};
    std::vector<std::string> warnings{};
    std::optional<Duration> remaining{};
    MirrorJson verification{};  // the last one that this broker has run; null without one

    /// Of the topics that are not stopped.
    int64_t lag() const;
    int64_t lag_ms() const;
    /// The part of the source's offsets that is copied, from 0 to 1.
    double progress() const;
};

/// `known` has the last known ends of the source, and gets the new ones. `existing`: topics that
/// the mirror would copy, and whose names are taken.
MirrorView make_mirror_view(const metadata::Image& image, const metadata::MirrorLink& link,
                            const mirroring::Reports& reports, const SourceEnds& fresh,
                            SourceEnds& known, const std::set<std::string>& existing);

/// An item of `mirror status`. Its field "detail" is for the command alone.
MirrorJson mirror_json(const MirrorView& view);
void add_mirror_metrics(const MirrorView& view, std::vector<ServiceMetric>& out);

}  // namespace millrace::services

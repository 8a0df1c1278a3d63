// tools/cli/cluster/unknowns.h: the parts of a cluster that a report could not read, mostly for
// lack of an ACL.
#pragma once

#include <string>
#include <vector>

namespace millrace::cli {

struct Unknowns {
    bool topics = false;  // the user may not describe all topics: counts cover the others
    bool quorum = false;
    bool log_dirs = false;
    bool reassignments = false;
    bool min_isr = false;

    /// For "unknown" of -o json.
    std::vector<std::string> keys() const;
    /// "unknown: quorum, log directories"; empty when all is known.
    std::string text() const;
    /// "HEALTHY", and what that does not cover.
    std::string healthy_text() const;
};

}  // namespace millrace::cli

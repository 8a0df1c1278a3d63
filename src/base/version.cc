// src/base/version.cc: the version that CMake defines, and the commit that the program states.
#include "millrace/base/version.h"

namespace millrace {
namespace {

constexpr const char* kUnknownCommit = "unknown";

const char*& stated_commit() {
    static const char* commit = kUnknownCommit;
    return commit;
}

}  // namespace

const char* const product_version = MILLRACE_VERSION;

void set_build_commit(const char* commit) { stated_commit() = commit; }

const char* build_commit() { return stated_commit(); }

std::string version_with_commit() {
    const std::string commit = build_commit();
    return product_version + (commit == kUnknownCommit ? "" : "+" + commit);
}

}  // namespace millrace

// include/millrace/base/version.h: which release and which commit this program is.
#pragma once

#include <string>

namespace millrace {

/// "1.0.0", from CMakeLists.txt.
extern const char* const product_version;

/// Only the programs link this (the target millrace_commit), so that a new commit links no test
/// again. Each passes it to set_build_commit() first.
extern const char* const linked_commit;
void set_build_commit(const char* commit);
/// Abbreviated; "unknown" for a source tree without Git.
const char* build_commit();

/// "1.0.0+6c73c76e", or the version alone if the commit is unknown.
std::string version_with_commit();

}  // namespace millrace

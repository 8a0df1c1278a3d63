// tests/unit/verifying.cc: linked into every unit test, so that all invariants are checked there.
#include "millrace/base/assert.h"

namespace {

[[maybe_unused]] const bool verifying = (millrace::start_verifying(), true);

}  // namespace

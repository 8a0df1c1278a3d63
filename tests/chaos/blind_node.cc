// tests/chaos/blind_node.cc: the planted fault of the program millrace-blind, for `sweep.py
// --blind`.
#include "millrace/storage/log_damage.h"

namespace {
[[gnu::constructor]] void plant() { millrace::storage::switch_off_file_checks(); }
}  // namespace

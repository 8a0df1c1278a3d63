// src/table/stored_evidence.h: reads back what tag_flaws() has written.
#pragma once

#include "millrace/table/differences.h"

namespace millrace::table {

void add_tagged_flaws(const AddFile& file, columns::Evidence& flaws);

}  // namespace millrace::table

// src/admin/records/record_page.h: the batches of one read as a page of records. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "millrace/admin/record_forms.h"
#include "millrace/record/abort_filter.h"

namespace millrace::admin {

/// A page takes no further record once its records have this many bytes.
inline constexpr size_t kPageBytes = 128U << 10;
/// Deep in a large batch a page grows up to this, so that the batch is not decompressed very often.
inline constexpr size_t kLargePageBytes = 2U << 20;

/// Adds the records from `page.from` on, without their JSON, and sets `page.next`. It leaves out
/// control batches and the `aborted` transactions. A batch that cannot be read ends the page with a
/// failure.
void fill_page(RecordPage& page, ByteView batches, std::vector<record::AbortedFrom> aborted);

/// Whether `batches` hold so little that a shard may make their page between two requests.
bool is_small_read(ByteView batches);

size_t memory_of(const RecordPage& page);

}  // namespace millrace::admin

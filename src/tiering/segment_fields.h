// src/tiering/segment_fields.h: the two halves of a segment's record. Saved catalogs use them too.
#pragma once

#include "millrace/tiering/segment.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::tiering {

/// The readers latch an error in `reader` for values that are out of range.
void write_partition_fields(wire::Writer& writer, const RemotePartition& partition);
RemotePartition read_partition_fields(wire::Reader& reader);
void write_segment_fields(wire::Writer& writer, const RemoteSegment& segment);
RemoteSegment read_segment_fields(wire::Reader& reader);

}  // namespace millrace::tiering

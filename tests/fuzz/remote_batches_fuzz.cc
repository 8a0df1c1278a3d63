// tests/fuzz/remote_batches_fuzz.cc: any bytes as a remote segment and as a transaction index.
//
// The first three bytes choose the request. The result must not depend on how the bytes are cut
// into buffers, and returned batches must be whole, checked and in order.
#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "millrace/record/batch_iterator.h"
#include "millrace/tiering/batch_scan.h"

namespace {

using namespace millrace;
using namespace millrace::tiering;

void require(bool holds) {
    if (!holds) std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size < 3) return 0;
    const Buffer bytes = Buffer::copy_of(ByteView(data + 3, size - 3));
    ScanRequest request;
    request.segment.end = Offset(1000);
    request.segment.size = static_cast<int32_t>(bytes.size());
    request.from = Offset(data[1] % 16);
    request.upper = Offset(1001);
    request.at.offset = (data[0] & 1U) != 0 ? kNoOffset : Offset(0);
    request.irregular = (data[0] & 2U) != 0;
    request.foreign = (data[0] & 4U) != 0;
    request.min_one_batch = (data[0] & 8U) != 0;
    if ((data[0] & 16U) != 0) request.time = WallMs{int64_t{data[1]} << 33U};
    request.max_bytes = (data[0] & 32U) != 0 ? 300 : 100'000;

    const Scan whole = scan_batches(BufferChain(bytes), request);
    BufferChain pieces;
    while (pieces.size() < bytes.size()) {
        const size_t left = bytes.size() - pieces.size();
        pieces.append(bytes.slice(pieces.size(), std::min(left, size_t{data[2]} + 8)));
    }
    const Scan cut = scan_batches(pieces, request);
    const Buffer records = *whole.records.flatten();
    require(whole.end != Scan::End::More && whole.end == cut.end);
    require(whole.next.position == cut.next.position && records == *cut.records.flatten());
    record::BatchIterator batches(records.view());
    for (Offset next = request.from; batches.next(); next = batches.header().next_offset()) {
        require(batches.valid_crc() && batches.header().last_offset() >= next);
    }
    require(batches.valid_bytes() == records.size());

    std::vector<RemoteAbort> aborts;
    const bool parsed =
        collect_aborts(bytes, request.from, request.upper, Offset(500), aborts).ok();
    require(parsed || aborts.empty());
    return 0;
}

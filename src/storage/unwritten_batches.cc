// src/storage/unwritten_batches.cc: the last batches of a log, which have their offsets and are not in its file yet.
#include "storage/unwritten_batches.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "millrace/base/assert.h"

namespace millrace::storage {
namespace {

/// That a log keeps room for.
constexpr size_t kPartsKeptMax = 32;

}  // namespace

size_t UnwrittenBatches::read_at(uint64_t position, MutableByteView out) const {
    MILLRACE_ASSERT(position >= begin_.position, "what lies before is in the file");
    uint64_t skip = position - begin_.position;
    size_t done = 0;
    for (const Buffer& part : parts_) {
        if (done == out.size) break;
        const auto from = static_cast<size_t>(std::min<uint64_t>(skip, part.size()));
        const size_t size = std::min(part.size() - from, out.size - done);
        std::memcpy(out.data + done, part.data() + from, size);
        skip -= from;
        done += size;
    }
    return done;
}

void UnwrittenBatches::drop(uint64_t position) {
    MILLRACE_ASSERT(parts_.empty() || (position <= begin_.position && under_way_ == nullptr), "all of them go");
    parts_ = {};
    bytes_ = 0;
}

Status UnwrittenBatches::write(env::File& file) {
    MILLRACE_ASSERT(under_way_ == nullptr, "a file is written in its order");
    if (parts_.size() == 1) {
        const ByteView only = parts_.front().view();
        MILLRACE_TRY(file.write_parts_at(begin_.position, {&only, 1}));
    } else {
        const std::vector<ByteView> views(parts_.begin(), parts_.end());
        MILLRACE_TRY(file.write_parts_at(begin_.position, views));
    }
    parts_.clear();
    bytes_ = 0;
    if (parts_.capacity() > kPartsKeptMax) parts_.shrink_to_fit();
    return {};
}

void UnwrittenBatches::begin_write(env::File& file, Offset end, MoveFunction<void()> done) {
    MILLRACE_ASSERT(under_way_ == nullptr && !parts_.empty(), "one write at a time, of something");
    under_way_ = std::make_unique<UnderWay>();
    under_way_->count = parts_.size();
    under_way_->end = {end, begin_.position + bytes_};
    under_way_->write = file.write_async(begin_.position, parts_, std::move(done));
}

Status UnwrittenBatches::finish_write() {
    const std::unique_ptr<UnderWay> ended = std::move(under_way_);
    MILLRACE_ASSERT(ended != nullptr, "a write is under way");
    MILLRACE_TRY(ended->write->finish());
    parts_.erase(parts_.begin(), parts_.begin() + static_cast<std::ptrdiff_t>(ended->count));
    parts_.shrink_to_fit();
    bytes_ -= static_cast<size_t>(ended->end.position - begin_.position);
    begin_ = ended->end;
    return {};
}

}  // namespace millrace::storage

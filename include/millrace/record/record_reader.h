// include/millrace/record/record_reader.h: the records of a batch, in bounded memory.
//
// Every reader of batches that a client or a store has written uses this class.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "millrace/record/batch_iterator.h"

namespace millrace::record {

class BatchBuilder;

/// Reads one batch after the other. Of a compressed batch it holds the codec's window and at most
/// one record. The batch's bytes must stay until its last record is read.
class RecordReader {
  public:
    static constexpr size_t kWholeBatchBytesMax = size_t{16} << 20;
    /// next_key() gives a digest in place of a longer key.
    static constexpr size_t kWholeKeyBytesMax = size_t{1} << 20;

    enum class End : uint8_t {
        Complete,
        Malformed,  // or the codec refuses the payload
        TooLarge,   // the batch is above kInflatedBytesMax, or a record above this reader's limit
    };

    /// next() holds a compressed record of up to kRebuiltRecordBytesMax.
    RecordReader();
    explicit RecordReader(size_t record_bytes_max);
    ~RecordReader();
    RecordReader(const RecordReader&) = delete;
    RecordReader& operator=(const RecordReader&) = delete;

    void start(const BatchView& batch);
    /// start(), but decompresses the batch at once, so that keep() copies nothing. False: it
    /// decompresses to more than `bytes_max`, and is read as a stream.
    bool start_whole(const BatchView& batch, size_t bytes_max = kWholeBatchBytesMax);

    /// False at the end. The views of `out` are valid until the next call.
    bool next(RecordView& out);
    /// Makes the views of the last record valid for as long as `kept` and the batch's bytes.
    void keep(RecordView& record, std::vector<Buffer>& kept) const;

    /// next() for records of any size. `out.value` only says whether there is one, and the headers
    /// may be missing. Equal keys give equal bytes.
    bool next_key(RecordView& out);
    /// What next_key() gives for this key. Valid until the next call.
    ByteView short_key(ByteView key);
    /// Appends the next record, of any size, to `builder`. `batch` is the one being read.
    /// REQUIRES: its offset is above that of the builder's last record.
    bool copy_next(const BatchView& batch, BatchBuilder& builder);

    /// REQUIRES: the last read returned false.
    End end() const;
    /// The same in words: Corrupt for Malformed, and LimitExceeded for TooLarge.
    Status status() const;

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace millrace::record

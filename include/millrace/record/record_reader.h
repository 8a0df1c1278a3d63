// include/millrace/record/record_reader.h: the whole records of one batch after the other, in
// bounded memory.
#pragma once

#include <cstdint>
#include <memory>

#include "millrace/record/batch_iterator.h"

namespace millrace::record {

/// Unlike BatchRecords it holds only the codec's window and one record, and it is reused.
class RecordReader {
  public:
    enum class End : uint8_t {
        Complete,
        Malformed,  // or the codec refuses the payload
        TooLarge,   // kInflatedBytesMax, or kRebuiltRecordBytesMax of one compressed record
    };

    RecordReader();
    ~RecordReader();
    RecordReader(const RecordReader&) = delete;
    RecordReader& operator=(const RecordReader&) = delete;

    /// REQUIRES: the batch's bytes stay until the last next().
    void start(const BatchView& batch);
    /// False at the end. The views of `out` are valid until the next call.
    bool next(RecordView& out);
    /// REQUIRES: next() returned false.
    End end() const;

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace millrace::record

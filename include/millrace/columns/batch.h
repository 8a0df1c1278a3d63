// include/millrace/columns/batch.h: rows as column buffers in Apache Arrow's memory layout.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <vector>

namespace millrace::columns {

/// Growing bytes that are not initialised first.
class ColumnBuffer {
  public:
    const uint8_t* data() const { return data_.get(); }
    uint8_t* data() { return data_.get(); }
    size_t size() const { return size_; }
    void append(const void* bytes, size_t count) {
        if (count > capacity_ - size_) grow(count);
        if (count > 0) std::memcpy(data_.get() + size_, bytes, count);
        size_ += count;
    }
    template <class T>
    [[gnu::always_inline]] void push(T value) {
        if (sizeof value > capacity_ - size_) grow(sizeof value);
        std::memcpy(data_.get() + size_, &value, sizeof value);
        size_ += sizeof value;
    }
    template <class T>
    T at(size_t index) const {
        T value;
        std::memcpy(&value, data_.get() + index * sizeof value, sizeof value);
        return value;
    }
    void truncate(size_t size) { size_ = size; }
    /// Keeps the memory only if much of it was used.
    void clear();

  private:
    void grow(size_t count);
    std::unique_ptr<uint8_t[]> data_;
    size_t size_ = 0;
    size_t capacity_ = 0;
};

/// The values of one Field. The children are those of its Type.
struct Column {
    size_t length = 0;
    ColumnBuffer validity;  // a bit for each value, the lowest first
    ColumnBuffer offsets;   // String, Binary, Array, Map: length + 1 times int32
    ColumnBuffer values;    // bits, numbers of the type's width, or the strings' bytes
    std::vector<Column> children;

    bool valid(size_t index) const { return (validity.data()[index / 8] >> (index % 8) & 1) != 0; }
};

struct Batch {
    std::vector<Column> columns;  // one for each field of the schema
    size_t rows = 0;
    size_t bytes = 0;  // an estimate of the buffers' sizes
};

}  // namespace millrace::columns

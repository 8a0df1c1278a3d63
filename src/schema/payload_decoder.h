// src/schema/payload_decoder.h: what the decoders of all schema languages share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/columns/value.h"
#include "schema/formats.h"

namespace millrace::schema {

/// REQUIRES: at most eight bytes.
inline uint64_t little_endian(std::string_view bytes) {
    uint64_t bits = 0;
    for (size_t i = 0; i < bytes.size(); ++i)
        bits |= uint64_t{static_cast<uint8_t>(bytes[i])} << (8 * i);
    return bits;
}

/// Of a record or message without fields.
columns::Type presence_type();
columns::Type json_text_type();

/// `plain`, in all decoders: the value becomes JSON, not columns. A union is then its branch, and
/// nothing inside is JSON text.
class PayloadDecoder : public Decoder {
  public:
    const columns::Type& type() const final { return type_; }
    Status decode(std::string_view payload, columns::ValueSink& sink) final;
    Result<std::string> json(std::string_view payload) final;

  protected:
    /// `type` is that of the value which read() hands over. Nothing: the value is always null.
    void set_type(std::optional<columns::Type> type);
    bool is_wrapped() const { return wrapped_; }
    /// Hands one value to sink(). False after fail().
    virtual bool read(std::string_view payload, bool plain) = 0;

    columns::ValueSink& sink() { return *sink_; }
    /// These return false. A caller whose part has failed adds its own place.
    bool fail(std::string problem);
    bool failed_in(std::string_view field);
    bool failed_in(size_t index);
    /// Counts a value. Some take no bytes, so the size of the payload does not bound their number.
    bool may_read(size_t depth) {
        return (++values_ <= values_max_ && depth <= kDepthMax && !sink_->overflowed()) ||
               exceeded(depth);
    }
    /// For a list that states its length first.
    bool may_read_list(uint64_t count) { return count <= values_max_ - values_ || exceeded(0); }

    void put_float(float value, bool plain);
    /// REQUIRES: nanos is from 0 to 999,999,999. A column keeps whole microseconds.
    void put_time(int64_t seconds, int64_t nanos, bool plain);

  private:
    Status run(std::string_view payload, columns::ValueSink& sink, bool plain);
    bool exceeded(size_t depth);

    columns::Type type_;
    bool wrapped_ = false;  // in a struct with the field "value"
    columns::ValueSink* sink_ = nullptr;
    size_t values_ = 0;
    size_t values_max_ = 0;
    std::string problem_;
    std::string place_;
};

}  // namespace millrace::schema

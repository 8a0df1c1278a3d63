// include/millrace/columns/value_sink.h: the events by which a decoder hands over one typed value.
//
// A struct and a map are both objects: begin_object, then key and a value for each member, then
// end_object. A member that is left out is null. Views need to live only during the call. A decoder
// that fails may stop anywhere. columns/value.h has the sink that keeps a value and prints it.
#pragma once

#include <cstdint>
#include <string_view>

namespace millrace::columns {

struct Logical;

__extension__ using Int128 = __int128;

class ValueSink {
  public:
    virtual ~ValueSink() = default;

    virtual void null() = 0;
    virtual void boolean(bool value) = 0;
    virtual void integer(int64_t value) = 0;
    virtual void real(double value) = 0;
    /// unscaled / 10^scale, with a scale of 0 to 38. Also for uint64.
    virtual void decimal(Int128 unscaled, int scale) = 0;
    /// A number as JSON spells it. It is converted exactly, to whatever type its column has.
    virtual void number(std::string_view json) = 0;
    /// Need not be checked: what is not UTF-8 is taken as bytes. RFC 3339 text fits a timestamp
    /// column, and ISO text a date column.
    virtual void text(std::string_view value) = 0;
    virtual void bytes(std::string_view value) = 0;
    virtual void timestamp(int64_t micros) = 0;
    virtual void date(int32_t days) = 0;

    virtual void begin_object() = 0;
    /// The field's source name, or a map's key as text.
    virtual void key(std::string_view name) = 0;
    virtual void end_object() = 0;
    virtual void begin_array() = 0;
    virtual void end_array() = 0;

    /// The one value between these is for a string column, as JSON text; a null stays null. Pairs
    /// may be nested: only the outermost counts.
    virtual void begin_json_text() = 0;
    virtual void end_json_text() = 0;

    /// The one value between these, which is not null, has a logical type. A column takes it
    /// converted or as it was written, whichever fits.
    virtual void begin_converted() = 0;
    virtual void end_converted(const Logical& logical) = 0;
    /// The one value between these, which is not null, is that branch of a union.
    virtual void begin_branch(std::string_view name) = 0;
    virtual void end_branch() = 0;

    /// The value has exceeded the sink's limits and further events are ignored. Ask in loops whose
    /// length the input's size does not bound.
    virtual bool overflowed() const = 0;
};

}  // namespace millrace::columns

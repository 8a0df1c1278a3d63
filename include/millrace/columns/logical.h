// include/millrace/columns/logical.h: values whose schema gives them a meaning beyond their type.
#pragma once

#include <cstdint>
#include <string_view>

#include "millrace/columns/schema.h"

namespace millrace::columns {

enum class Meaning : uint8_t {
    None,
    Days,  // this and the next three: a whole number, since 1970
    Millis,
    Micros,
    Nanos,
    TimeText,
    /// Two's complement as bytes or in Base64, a number, or an object with `value` and `scale`.
    Decimal,
    DecimalText,  // the same, for a string column
    CivilDate,    // an object with `year`, `month` and `day`
    DayMillis,    // this and the next two: a whole number, since midnight
    DayMicros,
    DayNanos,
    NumberText,  // a number, or a string that mostly holds one
};

struct Logical {
    Meaning meaning = Meaning::None;
    int precision = 0;  // both of decimals
    int scale = 0;
    bool is_of_connect = false;  // some numbers stand for PostgreSQL's infinity

    /// One that no column can hold becomes exact text.
    static Logical decimal(int precision, int scale);
    /// By the schema names of Kafka Connect and Debezium. The parameters may be empty.
    static Logical of_connect(std::string_view name, std::string_view precision,
                              std::string_view scale);

    explicit operator bool() const { return meaning != Meaning::None; }
    /// REQUIRES: it has a meaning.
    Type column_type() const;
};

/// The column of Meaning::DecimalText.
Type digits_type();

inline constexpr std::string_view kConnectPrecision = "connect.decimal.precision";

}  // namespace millrace::columns

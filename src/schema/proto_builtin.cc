// src/schema/proto_builtin.cc: the files that a schema may import without a reference.
//
// Protobuf's own come from the library. Of the others, which Confluent's serializers take for
// known, only the names and numbers of the fields are here.
#include <fmt/core.h>
#include <google/protobuf/any.pb.h>
#include <google/protobuf/api.pb.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/empty.pb.h>
#include <google/protobuf/field_mask.pb.h>
#include <google/protobuf/source_context.pb.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/timestamp.pb.h>
#include <google/protobuf/type.pb.h>
#include <google/protobuf/unknown_field_set.h>
#include <google/protobuf/wrappers.pb.h>

#include "schema/proto.h"

namespace millrace::schema {
namespace {

struct BuiltinProto {
    std::string_view path;  // its folder is the package
    std::string_view body;
};

constexpr BuiltinProto kBuiltinProtos[] = {
    {"confluent/meta.proto", R"(import "google/protobuf/descriptor.proto";
        message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3;
            repeated Rule rules = 4; }
        message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
        extend google.protobuf.FileOptions { Meta file_meta = 1088; }
        extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
        extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
        extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; })"},
    {"confluent/type/decimal.proto",
     "message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }"},
    {"confluent/types/decimal.proto", R"(import public "confluent/type/decimal.proto";)"},
    {"confluent/type/variant.proto", "message Variant { bytes metadata = 1; bytes value = 2; }"},
    {"google/type/calendar_period.proto", R"(enum CalendarPeriod { CALENDAR_PERIOD_UNSPECIFIED = 0;
        DAY = 1; WEEK = 2; FORTNIGHT = 3; MONTH = 4; QUARTER = 5; HALF = 6; YEAR = 7; })"},
    {"google/type/color.proto", R"(import "google/protobuf/wrappers.proto";
        message Color { float red = 1; float green = 2; float blue = 3;
            google.protobuf.FloatValue alpha = 4; })"},
    {"google/type/date.proto", "message Date { int32 year = 1; int32 month = 2; int32 day = 3; }"},
    {"google/type/datetime.proto", R"(import "google/protobuf/duration.proto";
        message DateTime { int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4;
            int32 minutes = 5; int32 seconds = 6; int32 nanos = 7;
            oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } }
        message TimeZone { string id = 1; string version = 2; })"},
    {"google/type/dayofweek.proto", R"(enum DayOfWeek { DAY_OF_WEEK_UNSPECIFIED = 0; MONDAY = 1;
        TUESDAY = 2; WEDNESDAY = 3; THURSDAY = 4; FRIDAY = 5; SATURDAY = 6; SUNDAY = 7; })"},
    {"google/type/decimal.proto", "message Decimal { string value = 1; }"},
    {"google/type/expr.proto", R"(message Expr { string expression = 1; string title = 2;
        string description = 3; string location = 4; })"},
    {"google/type/fraction.proto",
     "message Fraction { int64 numerator = 1; int64 denominator = 2; }"},
    {"google/type/interval.proto", R"(import "google/protobuf/timestamp.proto";
        message Interval { google.protobuf.Timestamp start_time = 1;
            google.protobuf.Timestamp end_time = 2; })"},
    {"google/type/latlng.proto", "message LatLng { double latitude = 1; double longitude = 2; }"},
    {"google/type/money.proto",
     "message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }"},
    {"google/type/month.proto", R"(enum Month { MONTH_UNSPECIFIED = 0; JANUARY = 1; FEBRUARY = 2;
        MARCH = 3; APRIL = 4; MAY = 5; JUNE = 6; JULY = 7; AUGUST = 8; SEPTEMBER = 9; OCTOBER = 10;
        NOVEMBER = 11; DECEMBER = 12; })"},
    {"google/type/phone_number.proto", R"(message PhoneNumber {
        message ShortCode { string region_code = 1; string number = 2; }
        oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; })"},
    {"google/type/postal_address.proto", R"(message PostalAddress { int32 revision = 1;
        string region_code = 2; string language_code = 3; string postal_code = 4;
        string sorting_code = 5; string administrative_area = 6; string locality = 7;
        string sublocality = 8; repeated string address_lines = 9; repeated string recipients = 10;
        string organization = 11; })"},
    {"google/type/quaternion.proto",
     "message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }"},
    {"google/type/timeofday.proto", R"(message TimeOfDay { int32 hours = 1; int32 minutes = 2;
        int32 seconds = 3; int32 nanos = 4; })"},
};

/// The values of a length-delimited field. Options of a schema's own pool stay encoded.
std::vector<std::string> encoded_values(const pb::UnknownFieldSet& fields, int number) {
    std::vector<std::string> values;
    for (int i = 0; i < fields.field_count(); ++i) {
        const pb::UnknownField& field = fields.field(i);
        if (field.number() == number && field.type() == pb::UnknownField::TYPE_LENGTH_DELIMITED)
            values.push_back(field.length_delimited());
    }
    return values;
}

std::vector<std::string> encoded_values(const std::string& message, int number) {
    pb::UnknownFieldSet fields;
    return fields.ParseFromString(message) ? encoded_values(fields, number)
                                           : std::vector<std::string>();
}

/// From `params` of the option confluent.field_meta. Empty if there is none.
std::string field_parameter(const pb::FieldDescriptor& field, const std::string& name) {
    constexpr int kFieldMetaNumber = 1088;
    for (const std::string& meta :
         encoded_values(field.options().unknown_fields(), kFieldMetaNumber)) {
        for (const std::string& entry : encoded_values(meta, 2)) {
            const std::vector<std::string> value = encoded_values(entry, 2);
            if (encoded_values(entry, 1) == std::vector{name} && !value.empty()) return value[0];
        }
    }
    return {};
}

}  // namespace

columns::Logical proto_meaning_of(const pb::FieldDescriptor& field) {
    const pb::Descriptor& message = *field.message_type();
    if (message.full_name() == "google.type.Date") return {columns::Meaning::CivilDate};
    const bool is_decimal = message.full_name() == "confluent.type.Decimal";
    if (const std::string scale = is_decimal ? field_parameter(field, "scale") : "";
        !scale.empty()) {
        std::string precision = field_parameter(field, "precision");
        if (precision.empty())
            precision = field_parameter(field, std::string(columns::kConnectPrecision));
        return columns::Logical::of_connect("org.apache.kafka.connect.data.Decimal", precision,
                                            scale);
    }
    const bool has_own_scale = message.name() == "VariableScaleDecimal" &&
                               message.FindFieldByName("scale") != nullptr &&
                               message.FindFieldByName("value") != nullptr;
    return {is_decimal || has_own_scale ? columns::Meaning::DecimalText : columns::Meaning::None};
}

const pb::FileDescriptor* library_proto(std::string_view path) {
    // A static link keeps only the files whose messages are named somewhere.
    for (const pb::Descriptor* message :
         {pb::Any::descriptor(), pb::Api::descriptor(), pb::FileOptions::descriptor(),
          pb::Duration::descriptor(), pb::Empty::descriptor(), pb::FieldMask::descriptor(),
          pb::SourceContext::descriptor(), pb::Struct::descriptor(), pb::Timestamp::descriptor(),
          pb::Type::descriptor(), pb::BoolValue::descriptor()}) {
        if (message->file()->name() == path) return message->file();
    }
    return nullptr;
}

std::string builtin_proto(std::string_view path) {
    for (const BuiltinProto& file : kBuiltinProtos) {
        if (file.path != path) continue;
        std::string package(path.substr(0, path.rfind('/')));
        if (const size_t slash = package.find('/'); slash != std::string::npos)
            package[slash] = '.';
        return fmt::format(R"(syntax = "proto3"; package {}; {})", package, file.body);
    }
    return {};
}

}  // namespace millrace::schema

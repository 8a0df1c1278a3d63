// src/schema/payload_decoder.cc: the frame around decoding one payload.
#include "schema/payload_decoder.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>

namespace millrace::schema {
namespace {

constexpr std::string_view kWrapperField = "value";
/// A value may take no bytes, as a null in Avro or an absent field in Protobuf does.
constexpr size_t kValuesPerByteMax = 256;
constexpr size_t kValuesWithoutBytesMax = 16'384;

void complete_type(columns::Type& type) {
    using columns::Kind;
    const bool has_form = type.kind == Kind::String || type.kind == Kind::Struct;
    if (has_form && type.form == columns::Form::Unknown) type.form = columns::Form::Plain;
    for (columns::Field& child : type.children) {
        if (type.kind != Kind::Map || &child != &type.children.front()) complete_type(child.type);
    }
}

}  // namespace

columns::Type presence_type() {
    return columns::Type::wrapped(columns::Type::of(columns::Kind::Boolean));
}

columns::Type json_text_type() {
    return columns::Type::wrapped(columns::Type::of(columns::Kind::String));
}

void PayloadDecoder::set_type(std::optional<columns::Type> type) {
    if (type) complete_type(*type);
    wrapped_ = !type || type->kind != columns::Kind::Struct;
    type_ = wrapped_ ? columns::Type::struct_of({}) : std::move(*type);
    if (wrapped_ && type)
        type_.children.push_back(columns::Field::wanted(std::string(kWrapperField), *type));
}

Status PayloadDecoder::run(std::string_view payload, columns::ValueSink& sink, bool plain) {
    sink_ = &sink;
    values_ = 0;
    values_max_ = std::min(columns::kValueNodesMax,
                           kValuesWithoutBytesMax + kValuesPerByteMax * payload.size());
    place_.clear();
    const bool ok = read(payload, plain);
    sink_ = nullptr;
    if (ok) return {};
    if (place_.empty()) return {Errc::Corrupt, problem_};
    if (place_.front() == '.') place_.erase(0, 1);
    return {Errc::Corrupt, fmt::format("{}, at {}", problem_, quoted_name(place_))};
}

Status PayloadDecoder::decode(std::string_view payload, columns::ValueSink& sink) {
    if (!wrapped_) return run(payload, sink, false);
    sink.begin_object();
    sink.key(kWrapperField);
    MILLRACE_TRY(run(payload, sink, false));
    sink.end_object();
    return {};
}

Result<std::string> PayloadDecoder::json(std::string_view payload) {
    columns::Value value;
    MILLRACE_TRY(run(payload, value, true));
    if (!value.complete()) return {Errc::Corrupt, "the decoded value is too large"};
    return value.to_json();
}

bool PayloadDecoder::fail(std::string problem) {
    problem_ = std::move(problem);
    return false;
}

bool PayloadDecoder::failed_in(std::string_view field) {
    place_.insert(0, fmt::format(".{}", field.substr(0, columns::kSourceNameBytesMax)));
    return false;
}

bool PayloadDecoder::failed_in(size_t index) {
    place_.insert(0, fmt::format("[{}]", index));
    return false;
}

bool PayloadDecoder::exceeded(size_t depth) {
    return fail(
        depth > kDepthMax
            ? fmt::format("the payload is nested deeper than {} levels", kDepthMax)
            : fmt::format("the payload has more than {} values, or is too large when decoded",
                          values_max_));
}

void PayloadDecoder::put_float(float value, bool plain) {
    // As a double, 0.1f would be printed as 0.10000000149011612.
    if (plain && std::isfinite(value)) return sink().number(fmt::format("{}", value));
    sink().real(static_cast<double>(value));
}

void PayloadDecoder::put_time(int64_t seconds, int64_t nanos, bool plain) {
    constexpr int64_t kFirstSecond = -62'135'596'800;  // of the year 1
    constexpr int64_t kLastSecond = 253'402'300'799;   // of the year 9999
    constexpr size_t kDateAndTimeBytes = 19;
    if (seconds < kFirstSecond || seconds > kLastSecond) {
        // A text that fits no timestamp column, so that the value is kept as a misfit.
        return sink().text(fmt::format("{} s and {} ns after 1970", seconds, nanos));
    }
    const int64_t micros = seconds * 1'000'000 + nanos / 1000;
    if (!plain || nanos % 1000 == 0) return sink().timestamp(micros);
    columns::Node node;
    node.tag = columns::Tag::Timestamp;
    node.integer = micros;
    std::string json;
    columns::append_json(json, node);
    sink().text(fmt::format("{}.{:09}Z", json.substr(1, kDateAndTimeBytes), nanos));
}

}  // namespace millrace::schema

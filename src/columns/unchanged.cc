// src/columns/unchanged.cc: the forms of the mark. Source: Debezium's connector for
// PostgreSQL, 3.7.
#include "millrace/columns/unchanged.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>

#include "columns/change_events.h"
#include "columns/inference.h"
#include "columns/scalars.h"
#include "millrace/base/encoding.h"

namespace millrace::columns {
namespace {

constexpr std::string_view kMarkTexts[] = {
    kUnchangedMark, "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==",
    "5f5f646562657a69756d5f756e617661696c61626c655f76616c7565",
    "b68a35a7-17ad-35b3-af2a-ae46edb4545a",
    R"({"__debezium_unavailable_value":"__debezium_unavailable_value"})"};
/// The points (-99999999, -99999999) and (179.999999, 89.999999), as WKB in Base64.
constexpr std::string_view kMarkGeometries[] = {"AQEAACDmEAAAAAAA/IPXl8EAAAD8g9eXwQ==",
                                                "AQEAACDmEAAADCHn/f9/ZkAYQs77/39WQA=="};

/// A decimal gives its unscaled value, since an event without a schema lacks the scale.
std::optional<double> element_number(const Node& element) {
    const Node* node = &as_produced(element);
    if (node->tag == Tag::Object) node = node->member("value");
    if (node == nullptr) return {};
    if (node->tag == Tag::Integer) return static_cast<double>(node->integer);
    if (node->tag == Tag::Real) return node->real;
    double number = 0;
    if (node->tag == Tag::Number || node->tag == Tag::Decimal) {
        std::from_chars(node->data, node->data + node->size, number);
        return number;
    }
    if (node->tag != Tag::Text && node->tag != Tag::Bytes) return {};
    const std::optional<std::string> bytes =
        node->tag == Tag::Text ? parse_base64(node->text()) : std::string(node->text());
    if (!bytes) return {};
    for (const char byte : *bytes)
        number = number * 256 + static_cast<uint8_t>(byte);
    return number;
}

bool has_bytes_of_mark(const Node& array) {
    constexpr double kTolerance = 1e-9;
    const Node* at = &array + 1;
    double factor = 0;
    for (const char byte : kUnchangedMark) {
        const std::optional<double> number =
            at == array.next() ? std::nullopt : element_number(*at);
        if (!number || !std::isfinite(*number) || *number < byte) return false;
        if (factor == 0) factor = std::pow(10, std::round(std::log10(*number / byte)));
        if (std::abs(*number / factor - byte) > kTolerance) return false;
        at = at->next();
    }
    return at == array.next();
}

bool is_mark_geometry(const Node& object) {
    const Node* const member = object.member("wkb");
    const Node* const wkb = member == nullptr ? nullptr : &as_produced(*member);
    if (wkb == nullptr || (wkb->tag != Tag::Text && wkb->tag != Tag::Bytes) ||
        wkb->size > kMarkGeometries[0].size()) {
        return false;
    }
    const std::string text =
        wkb->tag == Tag::Text ? std::string(wkb->text()) : encode_base64(ByteView(wkb->text()));
    return std::ranges::count(kMarkGeometries, text) > 0;
}

}  // namespace

bool is_mark_text(std::string_view text) {
    return text.size() >= kUnchangedMark.size() && std::ranges::count(kMarkTexts, text) > 0;
}

bool is_disguised_mark(const Node& value) {
    if (value.tag < Tag::Object) return false;
    const Node& node = as_produced(value);
    if (node.tag == Tag::Text || node.tag == Tag::Bytes) return is_mark_text(node.text());
    if (node.tag == Tag::Array)
        return node.size >= kUnchangedMark.size() && has_bytes_of_mark(node);
    return node.tag == Tag::Object &&
           ((node.size == 2 && (&node)[1].text() == kUnchangedMark) || is_mark_geometry(node));
}

ExtraMembers extra_members(std::string_view extra) {
    ExtraMembers members;
    Value value;
    if (extra.empty() || !value.parse_json(extra).ok() || value.root().tag != Tag::Object)
        return members;
    const Node& object = value.root();
    for (const Node* name = &object + 1; name != object.next(); name = name[1].next())
        append_json(members[std::string(name->text())] = {}, name[1]);
    return members;
}

std::string extra_text(const ExtraMembers& members) {
    std::string text;
    for (const auto& [name, json] : members) {
        append_json_string(text += text.empty() ? '{' : ',', name);
        text.append(":").append(json);
    }
    return text.empty() ? text : text + '}';
}

bool is_mark_json(std::string_view json) {
    if (json.starts_with('[')) json = json.substr(1, json.size() - 2);
    return json.size() > 2 && json.starts_with('"') &&
           is_mark_text(json.substr(1, json.size() - 2));
}

bool has_only_empty_values(std::string_view json) {
    Value value;
    return value.parse_json(json).ok() && value_content(value.root(), 1) == Content::Empty;
}

}  // namespace millrace::columns

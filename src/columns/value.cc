// src/columns/value.cc: keeps a decoder's events as nodes, and prints nodes as JSON.
#include "millrace/columns/value.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "columns/scalars.h"
#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "millrace/base/utf8.h"
#include "millrace/columns/logical.h"

namespace millrace::columns {
namespace {

constexpr size_t kTextBlockBytes = size_t{64} << 10;

void append_real(std::string& out, double value) {
    if (!std::isfinite(value)) {
        out += std::isnan(value) ? "\"NaN\"" : value > 0 ? "\"Infinity\"" : "\"-Infinity\"";
        return;
    }
    char digits[32];
    out.append(digits, std::to_chars(digits, digits + sizeof digits, value).ptr);
}

/// Outside the years 1 to 9999, the number of days or microseconds.
void append_time(std::string& out, const Node& node) {
    const int64_t value = node.integer;
    if (node.tag == Tag::Date && value >= kFirstDay && value <= kLastDay)
        append_json_string(out, date_text(value));
    else if (node.tag == Tag::Timestamp && value >= kFirstMicros && value <= kLastMicros)
        append_json_string(out, timestamp_text(value));
    else
        out += std::to_string(value);
}

void append_nested(std::string& out, const Node& node, JsonTexts texts) {
    const bool object = node.tag != Tag::Array;
    out += object ? '{' : '[';
    for (const Node* at = &node + 1; at != node.next(); at = at->next()) {
        if (at != &node + 1) out += ',';
        if (object) {
            append_json_string(out, at->text());
            out += ':';
            ++at;
        }
        append_json(out, *at, texts);
    }
    out += object ? '}' : ']';
}

}  // namespace

const Node* Node::member(std::string_view name) const {
    if (tag != Tag::Object) return nullptr;
    const Node* found = nullptr;
    for (const Node* key = this + 1; key != next(); key = key[1].next())
        if (key->text() == name) found = key + 1;
    return found;
}

void append_json_string(std::string& out, std::string_view text) {
    out += '"';
    for (const char c : text) {
        if (c == '"' || c == '\\') {
            out += '\\';
            out += c;
        } else if (static_cast<uint8_t>(c) >= ' ') {
            out += c;
        } else if (c == '\n' || c == '\t' || c == '\r') {
            out += c == '\n' ? "\\n" : c == '\t' ? "\\t" : "\\r";
        } else {
            const auto byte = static_cast<uint8_t>(c);
            out.append("\\u00").append(hex_text({&byte, 1}));
        }
    }
    out += '"';
}

void append_json(std::string& out, const Node& node, JsonTexts texts) {
    switch (node.tag) {
        case Tag::Null: out += "null"; break;
        case Tag::Boolean: out += node.integer != 0 ? "true" : "false"; break;
        case Tag::Integer: out += std::to_string(node.integer); break;
        case Tag::Real: append_real(out, node.real); break;
        case Tag::Number:
        case Tag::Decimal: out += node.text(); break;
        case Tag::Text: append_json_string(out, node.text()); break;
        case Tag::Bytes:
            (out += '"') += encode_base64(ByteView(node.text()));
            out += '"';
            break;
        case Tag::Timestamp:
        case Tag::Date: append_time(out, node); break;
        case Tag::Object:
        case Tag::Branch:
        case Tag::Array: append_nested(out, node, texts); break;
        case Tag::Converted: {
            const bool is_as_written = node.converted().tag == Tag::Null ||
                                       node.precision == static_cast<uint8_t>(Meaning::NumberText);
            append_json(out, is_as_written ? node.original() : node.converted());
            break;
        }
        case Tag::JsonText:
            append_json(out, texts == JsonTexts::AsValues ? node.original() : node.converted());
            break;
    }
}

void Value::clear() {
    nodes_.clear();
    open_.clear();
    if (blocks_.size() == 1 && blocks_.front().capacity() <= kTextBlockBytes)
        blocks_.front().clear();
    else
        blocks_.clear();
    kept_bytes_ = 0;
    json_text_depth_ = 0;
    overflowed_ = false;
}

std::string Value::to_json() const {
    std::string out;
    if (complete()) append_json(out, root());
    return out;
}

const char* Value::keep(std::string_view value) {
    if (blocks_.empty() || blocks_.back().capacity() - blocks_.back().size() < value.size())
        blocks_.emplace_back().reserve(std::max(kTextBlockBytes, value.size()));
    std::vector<char>& block = blocks_.back();
    block.insert(block.end(), value.begin(), value.end());
    return block.data() + block.size() - value.size();
}

Node* Value::push(Tag tag) {
    overflowed_ |= nodes_.size() >= kValueNodesMax;
    if (overflowed_) return nullptr;
    Node& node = nodes_.emplace_back();
    node.tag = tag;
    return &node;
}

void Value::push_integer(Tag tag, int64_t value) {
    if (Node* node = push(tag)) node->integer = value;
}

void Value::push_text(Tag tag, std::string_view value) {
    kept_bytes_ += value.size();
    overflowed_ |= kept_bytes_ > kValueBytesMax;
    if (Node* node = push(tag)) {
        node->data = keep(value);
        node->size = static_cast<uint32_t>(value.size());
    }
}

void Value::begin_nested(Tag tag) {
    overflowed_ |= open_.size() >= kValueDepthMax;
    if (push(tag) != nullptr) open_.push_back(static_cast<uint32_t>(nodes_.size() - 1));
}

void Value::end_nested() {
    if (overflowed_) return;
    MILLRACE_ASSERT(!open_.empty(), "an end without a begin");
    nodes_[open_.back()].size = static_cast<uint32_t>(nodes_.size() - open_.back() - 1);
    open_.pop_back();
}

void Value::null() { push(Tag::Null); }
void Value::boolean(bool value) { push_integer(Tag::Boolean, value ? 1 : 0); }
void Value::integer(int64_t value) { push_integer(Tag::Integer, value); }
void Value::timestamp(int64_t micros) { push_integer(Tag::Timestamp, micros); }
void Value::date(int32_t days) { push_integer(Tag::Date, days); }
void Value::bytes(std::string_view value) { push_text(Tag::Bytes, value); }
void Value::begin_object() { begin_nested(Tag::Object); }
void Value::end_object() { end_nested(); }
void Value::begin_array() { begin_nested(Tag::Array); }
void Value::end_array() { end_nested(); }

void Value::real(double value) {
    if (Node* node = push(Tag::Real)) node->real = value;
}

void Value::decimal(Int128 unscaled, int scale) {
    push_text(Tag::Decimal, decimal_text(unscaled, scale));
}

void Value::number(std::string_view json) {
    if (is_number(json))
        push_text(Tag::Number, json);
    else
        text(json);
}

void Value::text(std::string_view value) {
    push_text(is_ascii(value) || is_utf8(value) ? Tag::Text : Tag::Bytes, value);
}

void Value::key(std::string_view name) {
    if (is_ascii(name))
        push_text(Tag::Text, name);
    else
        push_text(Tag::Text, utf8_repaired(name));
}

void Value::begin_json_text() {
    if (json_text_depth_++ == 0) begin_nested(Tag::JsonText);
}

void Value::end_json_text() {
    if (--json_text_depth_ > 0 || overflowed_) return;
    const size_t start = open_.back();
    MILLRACE_ASSERT(start + 1 < nodes_.size(), "JSON text needs a value");
    if (nodes_[start + 1].tag == Tag::Null) {
        nodes_.resize(start);
        open_.pop_back();
        return null();
    }
    std::string json;
    append_json(json, nodes_[start + 1]);
    push_text(Tag::Text, json);
    end_nested();
}

void Value::begin_converted() { begin_nested(Tag::Converted); }

void Value::end_converted(const Logical& logical) {
    if (overflowed_) return;
    MILLRACE_ASSERT(open_.back() + 1 < nodes_.size(), "a logical type needs a value");
    nodes_[open_.back()].precision = static_cast<uint8_t>(logical.meaning);
    nodes_[open_.back()].scale = static_cast<uint8_t>(logical.scale);
    push_meaning(logical, nodes_[open_.back() + 1]);
    end_nested();
}

void Value::begin_branch(std::string_view name) {
    begin_nested(Tag::Branch);
    key(name);
}

void Value::end_branch() { end_nested(); }

}  // namespace millrace::columns

// include/millrace/columns/value.h: one value, parsed from JSON or received from a decoder.
//
// The value is a flat list of nodes in document order, and is reused from record to record. Numbers
// of JSON stay text until their column is known, so that nothing is rounded on the way.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/columns/value_sink.h"

namespace millrace::columns {

inline constexpr size_t kValueBytesMax = size_t{32} << 20;
inline constexpr size_t kValueNodesMax = size_t{1} << 20;
inline constexpr size_t kValueDepthMax = 256;

enum class Tag : uint8_t {
    Null,
    Boolean,    // integer
    Integer,    // integer
    Real,       // real
    Number,     // text(), as JSON spells it
    Decimal,    // text(), the same; from a decoder, so never a time
    Text,       // text(), UTF-8
    Bytes,      // text()
    Timestamp,  // integer
    Date,       // integer
    Object,     // followed by a Text and a value for each member
    Array,      // followed by its elements
    // Only from decoders:
    Branch,     // like an Object with one member
    Converted,  // followed by original() and converted(), which is Null if that failed
    JsonText,   // the same; converted() is a Text
};

enum class JsonDialect : uint8_t {
    Strict,     // RFC 8259
    Produced,   // also a byte order mark, NaN and Infinity; half a surrogate pair is U+FFFD
    Commented,  // also comments, as in C++
};

struct Node {
    Tag tag = Tag::Null;
    /// Both of a converted() Decimal. A converted() Integer has unit_digits() as its scale. A
    /// Converted has its Meaning as its precision, and the scale of its logical type.
    uint8_t precision = 0;
    uint8_t scale = 0;
    uint32_t size = 0;  // from Object on: the nodes inside. Otherwise the bytes of text().
    union {
        const char* data = nullptr;
        int64_t integer;
        double real;
    };

    static constexpr Node empty_object() {
        Node node;
        node.tag = Tag::Object;
        return node;
    }
    static constexpr Node true_value() {
        Node node;
        node.tag = Tag::Boolean;
        node.integer = 1;
        return node;
    }
    const Node& original() const { return this[1]; }
    const Node& converted() const { return this[size]; }
    std::string_view text() const { return {data, size}; }
    /// The node after this value.
    const Node* next() const { return this + 1 + (tag >= Tag::Object ? size : 0); }
    /// An object's last member of that name, or nullptr.
    const Node* member(std::string_view name) const;
};

/// How append_json() prints a JsonText.
enum class JsonTexts : uint8_t { AsStrings, AsValues };
/// Appends the value as JSON. Bytes are Base64, times RFC 3339, NaN and infinities strings.
void append_json(std::string& out, const Node& node, JsonTexts texts = JsonTexts::AsStrings);
/// Appends UTF-8 text in quotes.
void append_json_string(std::string& out, std::string_view text);

class Value final : public ValueSink {
  public:
    /// Replaces the value by a document in UTF-8, which must outlive the nodes.
    /// Corrupt or LimitExceeded, with the position and nothing of the text.
    Status parse_json(std::string_view json, JsonDialect dialect = JsonDialect::Strict);
    /// The index of the byte at which the last parse_json() failed.
    size_t failed_at() const { return failed_at_; }
    /// Call before a decoder's first event.
    void clear();
    /// One whole value has arrived, within the limits.
    bool complete() const { return !nodes_.empty() && open_.empty() && !overflowed_; }
    /// REQUIRES: complete().
    const Node& root() const { return nodes_.front(); }
    std::string to_json() const;

    void null() override;
    void boolean(bool value) override;
    void integer(int64_t value) override;
    void real(double value) override;
    void decimal(Int128 unscaled, int scale) override;
    void number(std::string_view json) override;
    void text(std::string_view value) override;
    void bytes(std::string_view value) override;
    void timestamp(int64_t micros) override;
    void date(int32_t days) override;
    void begin_object() override;
    void key(std::string_view name) override;
    void end_object() override;
    void begin_array() override;
    void end_array() override;
    void begin_json_text() override;
    void end_json_text() override;
    void begin_converted() override;
    void end_converted(const Logical& logical) override;
    void begin_branch(std::string_view name) override;
    void end_branch() override;
    bool overflowed() const override { return overflowed_; }

  private:
    friend class JsonParser;
    Node* push(Tag tag);
    void push_integer(Tag tag, int64_t value);
    void push_text(Tag tag, std::string_view value);
    void begin_nested(Tag tag);
    void end_nested();
    /// One node. `original` is invalid afterwards.
    void push_meaning(const Logical& logical, const Node& original);
    const char* keep(std::string_view value);

    std::vector<Node> nodes_;
    std::vector<uint32_t> open_;             // objects and arrays that have not ended
    std::vector<std::vector<char>> blocks_;  // copied text; a block never grows past its capacity
    size_t kept_bytes_ = 0;
    size_t json_text_depth_ = 0;
    size_t failed_at_ = 0;
    bool overflowed_ = false;
};

}  // namespace millrace::columns

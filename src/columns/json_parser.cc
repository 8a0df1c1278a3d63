// src/columns/json_parser.cc: JSON text to the nodes of a Value.
//
// Strings without escapes and all numbers point into the text. Nothing is read outside it.
#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>
#include <limits>
#include <utility>

#include "columns/scalars.h"
#include "millrace/base/utf8.h"
#include "millrace/columns/value.h"

namespace millrace::columns {

class JsonParser {
  public:
    JsonParser(Value& out, std::string_view json, JsonDialect dialect)
        : out_(out),
          begin_(json.data()),
          at_(begin_),
          end_(begin_ + json.size()),
          dialect_(dialect) {}

    Status run() {
        constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
        if (dialect_ != JsonDialect::Strict && rest().starts_with(kByteOrderMark))
            at_ += kByteOrderMark.size();
        if (value(0)) {
            peek();
            if (at_ == end_) return {};
            fail("text follows the value");
        }
        out_.failed_at_ = static_cast<size_t>(at_ - begin_);
        return {errc_, std::string(problem_) + " at byte " + std::to_string(at_ - begin_)};
    }

  private:
    bool fail(const char* problem, Errc errc = Errc::Corrupt) {
        problem_ = problem;
        errc_ = errc;
        return false;
    }

    /// Passes over white space. Returns the next character, or 0 at the end.
    [[gnu::always_inline]] char peek() {
        if (at_ != end_ && *at_ > ' ' && *at_ != '/') [[likely]]
            return *at_;
        return skip_space();
    }

    char skip_space() {
        for (; at_ != end_; ++at_) {
            const char c = *at_;
            if (c == '/' && skip_comment()) continue;
            if (c > ' ' || (c != ' ' && c != '\n' && c != '\t' && c != '\r')) return c;
        }
        return 0;
    }

    /// Moves to the comment's last character.
    [[gnu::cold, gnu::noinline]] bool skip_comment() {
        if (dialect_ != JsonDialect::Commented) return false;
        size_t last = std::string_view::npos;
        if (rest().starts_with("//")) last = std::min(rest().find('\n'), rest().size() - 1);
        const size_t closing =
            rest().starts_with("/*") ? rest().find("*/", 2) : std::string_view::npos;
        if (closing != std::string_view::npos) last = closing + 1;
        if (last != std::string_view::npos) at_ += last;
        return last != std::string_view::npos;
    }

    [[gnu::always_inline]] bool take(char c) {
        if (peek() != c) return false;
        ++at_;
        return true;
    }

    std::string_view rest() const { return {at_, static_cast<size_t>(end_ - at_)}; }

    [[gnu::always_inline, gnu::flatten]] void add(Tag tag, const char* data, size_t size) {
        Node& node = out_.nodes_.emplace_back();
        node.tag = tag;
        node.size = static_cast<uint32_t>(size);
        node.data = data;
    }

    [[gnu::always_inline]] bool value(size_t depth) {
        static_assert(kValueNodesMax == 1'048'576 && kValueDepthMax == 256, "in the messages");
        if (out_.nodes_.size() >= kValueNodesMax)
            return fail("more than 1048576 names and values", Errc::LimitExceeded);
        switch (peek()) {
            case '"': ++at_; return string();
            case '{': return nested(Tag::Object, depth);
            case '[': return nested(Tag::Array, depth);
            case 't': return word("true", Tag::Boolean, 1);
            case 'f': return word("false", Tag::Boolean, 0);
            case 'n': return word("null", Tag::Null, 0);
            default: break;
        }
        const char* const after = skip_number(at_, end_);
        if (after == nullptr) return not_finite();
        add(Tag::Number, at_, static_cast<size_t>(after - at_));
        at_ = after;
        return true;
    }

    [[gnu::cold]] bool not_finite() {
        constexpr double kInfinity = std::numeric_limits<double>::infinity();
        constexpr std::pair<std::string_view, double> kWords[] = {
            {"NaN", std::numeric_limits<double>::quiet_NaN()},
            {"Infinity", kInfinity},
            {"-Infinity", -kInfinity}};
        for (const auto& [spelled, meaning] : kWords) {
            if (dialect_ != JsonDialect::Produced || !rest().starts_with(spelled)) continue;
            word(spelled, Tag::Real, 0);
            out_.nodes_.back().real = meaning;
            return true;
        }
        return fail("expected a value");
    }

    bool word(std::string_view spelled, Tag tag, int64_t meaning) {
        if (!rest().starts_with(spelled)) return fail("expected a value");
        at_ += spelled.size();
        add(tag, nullptr, 0);
        out_.nodes_.back().integer = meaning;
        return true;
    }

    bool nested(Tag tag, size_t depth) {
        if (depth == kValueDepthMax) return fail("more than 256 levels", Errc::LimitExceeded);
        const bool object = tag == Tag::Object;
        const char closing = object ? '}' : ']';
        const size_t index = out_.nodes_.size();
        add(tag, nullptr, 0);
        ++at_;
        if (take(closing)) return true;
        do {
            if (object) {
                if (!take('"')) return fail("expected a name in double quotes");
                if (!string()) return false;
                if (!take(':')) return fail("expected ':'");
            }
            if (!value(depth + 1)) return false;
        } while (take(','));
        if (!take(closing)) return fail(object ? "expected ',' or '}'" : "expected ',' or ']'");
        out_.nodes_[index].size = static_cast<uint32_t>(out_.nodes_.size() - index - 1);
        return true;
    }

    /// Moves to the next quote, backslash, control character or byte above ASCII.
    [[gnu::always_inline]] void skip_plain() {
        const char* at = at_;
        if constexpr (std::endian::native == std::endian::little) {
            constexpr uint64_t kEach = 0x0101010101010101;
            for (; end_ - at >= 8; at += 8) {
                uint64_t bytes = 0;
                std::memcpy(&bytes, at, sizeof bytes);
                // A subtraction sets a byte's high bit if the byte is too small. Its borrow can
                // only mislead about later bytes.
                const uint64_t special =
                    (bytes | (bytes - kEach * ' ') | ((bytes ^ (kEach * '"')) - kEach) |
                     ((bytes ^ (kEach * '\\')) - kEach)) &
                    (kEach * 0x80);
                if (special != 0) {
                    at_ = at + std::countr_zero(special) / 8;
                    return;
                }
            }
        }
        while (at != end_ && static_cast<int8_t>(*at) >= ' ' && *at != '"' && *at != '\\')
            ++at;
        at_ = at;
    }

    /// After the opening quote.
    [[gnu::always_inline]] bool string() {
        const char* const start = at_;
        skip_plain();
        if (at_ == end_ || *at_ != '"') return unusual_string(start);
        add(Tag::Text, start, static_cast<size_t>(at_++ - start));
        return true;
    }

    /// `pending`: the first byte that has not been copied to unescaped_.
    [[gnu::noinline]] bool unusual_string(const char* pending) {
        unescaped_.clear();
        for (; at_ != end_ && *at_ != '"'; skip_plain()) {
            if (*at_ == '\\') {
                unescaped_.append(pending, at_);
                if (!escape()) return false;
                pending = at_;
            } else if (static_cast<uint8_t>(*at_) < ' ') {
                return fail("a control character in a string");
            } else {
                const Utf8Piece piece = utf8_piece(rest());
                if (!piece.character) return fail("invalid UTF-8");
                at_ += piece.bytes;
            }
        }
        if (at_ == end_) return fail("an unfinished string");
        if (unescaped_.empty()) {
            add(Tag::Text, pending, static_cast<size_t>(at_ - pending));
        } else {
            unescaped_.append(pending, at_);
            add(Tag::Text, out_.keep(unescaped_), unescaped_.size());
        }
        ++at_;
        return true;
    }

    /// Takes \uXXXX.
    bool code_unit(uint32_t& unit) {
        if (end_ - at_ < 6 || !rest().starts_with("\\u")) return false;
        if (std::from_chars(at_ + 2, at_ + 6, unit, 16).ptr != at_ + 6) return false;
        at_ += 6;
        return true;
    }

    bool escape() {
        constexpr std::string_view kLetters = "\"\\/bfnrt";
        constexpr std::string_view kMeanings = "\"\\/\b\f\n\r\t";
        if (const size_t i = end_ - at_ < 2 ? kLetters.size() : kLetters.find(at_[1]);
            i < kLetters.size()) {
            unescaped_ += kMeanings[i];
            at_ += 2;
            return true;
        }
        uint32_t code = 0;
        if (!code_unit(code)) return fail("an invalid escape");
        if (code >= 0xD800 && code <= 0xDFFF) {
            const char* const after_high = at_;
            uint32_t low = 0;
            if (code < 0xDC00 && code_unit(low) && low >= 0xDC00 && low <= 0xDFFF) {
                code = 0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00);
            } else if (dialect_ == JsonDialect::Produced) {
                code = 0xFFFD;
                at_ = after_high;
            } else {
                return fail("half of a surrogate pair");
            }
        }
        append_character(unescaped_, code);
        return true;
    }

    Value& out_;
    const char* const begin_;
    const char* at_;
    const char* const end_;
    const JsonDialect dialect_;
    std::string unescaped_;
    const char* problem_ = "";
    Errc errc_ = Errc::Corrupt;
};

Status Value::parse_json(std::string_view json, JsonDialect dialect) {
    clear();
    failed_at_ = 0;
    if (json.size() > kValueBytesMax)
        return {Errc::LimitExceeded, "more than " + std::to_string(kValueBytesMax) + " bytes"};
    Status status = JsonParser(*this, json, dialect).run();
    if (!status.ok()) nodes_.clear();
    return status;
}

}  // namespace millrace::columns

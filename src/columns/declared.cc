// src/columns/declared.cc: parses table.schema, a list of columns as Spark SQL spells it.
#include <algorithm>
#include <utility>

#include "columns/type_names.h"
#include "millrace/base/text.h"
#include "millrace/base/utf8.h"
#include "millrace/columns/schema.h"

namespace millrace::columns {
namespace {

constexpr std::pair<std::string_view, std::string_view> kSparkSynonyms[] = {
    {"tinyint", "byte"}, {"smallint", "short"}, {"int", "integer"},     {"bigint", "long"},
    {"real", "float"},   {"dec", "decimal"},    {"numeric", "decimal"},
};

class DeclaredParser {
  public:
    explicit DeclaredParser(std::string_view text) : text_(text) {}

    Result<std::vector<Field>> run() {
        if (!is_utf8(text_)) return refuse("expected UTF-8");
        if (at_end()) return std::vector<Field>{};
        MILLRACE_TRY_ASSIGN(std::vector<Field> list, fields(1));
        if (!at_end()) return refuse("expected ','");
        return list;
    }

  private:
    Status refuse(const std::string& problem) const {
        return {Errc::InvalidInput, problem + " at character " + std::to_string(at_ + 1)};
    }

    /// Passes over white space.
    bool at_end() {
        at_ = std::min(text_.find_first_not_of(" \t\r\n", at_), text_.size());
        return at_ == text_.size();
    }

    bool take(char c) {
        if (at_end() || text_[at_] != c) return false;
        ++at_;
        return true;
    }

    Status expect(char c) {
        return take(c) ? Status() : refuse(std::string("expected '") + c + "'");
    }

    std::string word() {
        at_end();
        const size_t start = at_;
        at_ = std::min(text_.find_first_of(" \t\r\n,:<>()`", at_), text_.size());
        return std::string(text_.substr(start, at_ - start));
    }

    Result<std::string> name() {
        if (!take('`')) {
            std::string plain = word();
            if (plain.empty()) return refuse("expected a column name");
            return plain;
        }
        std::string quoted;
        while (at_ < text_.size()) {
            const char c = text_[at_++];
            if (c == '`') {
                if (!text_.substr(at_).starts_with('`')) return quoted;
                ++at_;
            }
            quoted += c;
        }
        return refuse("expected '`'");
    }

    Result<std::vector<Field>> fields(size_t level) {
        std::vector<Field> list;
        do {
            MILLRACE_TRY_ASSIGN(std::string source, name());
            if (source.size() > kSourceNameBytesMax) return refuse("a name is too long");
            for (const Field& earlier : list)
                if (earlier.source == source) return refuse("'" + source + "' is declared twice");
            take(':');
            MILLRACE_TRY_ASSIGN(Type declared, type(level));
            list.push_back(Field::wanted(std::move(source), std::move(declared)));
        } while (take(','));
        return list;
    }

    Result<Type> type(size_t level) {
        if (level > kLevelsMax)
            return refuse("more than " + std::to_string(kLevelsMax) + " levels");
        std::string spelled = lower_case(word());
        if (spelled != "struct" && spelled != "array" && spelled != "map")
            return primitive(std::move(spelled));
        MILLRACE_TRY(expect('<'));
        MILLRACE_TRY_ASSIGN(Type whole_type, inside(spelled, level + 1));
        MILLRACE_TRY(expect('>'));
        return whole_type;
    }

    Result<Type> inside(std::string_view nested, size_t level) {
        if (nested == "struct") {
            MILLRACE_TRY_ASSIGN(std::vector<Field> members, fields(level));
            return Type::struct_of(std::move(members));
        }
        MILLRACE_TRY_ASSIGN(Type first, type(level));
        if (nested == "array") return Type::array_of(std::move(first));
        if (first.kind != Kind::String) return refuse("the keys of a map must be of type string");
        MILLRACE_TRY(expect(','));
        MILLRACE_TRY_ASSIGN(Type second, type(level));
        return Type::map_of(std::move(second));
    }

    Result<Type> primitive(std::string spelled) {
        if (spelled.empty()) return refuse("expected a type");
        if (++leaves_ > kLeafColumnsMax)
            return refuse("more than " + std::to_string(kLeafColumnsMax) + " columns");
        const size_t start = at_ - spelled.size();
        for (const auto& [synonym, meaning] : kSparkSynonyms)
            if (spelled == synonym) spelled = meaning;
        if (take('(')) {
            const size_t close = text_.find(')', at_);
            if (close == std::string_view::npos) return refuse("expected ')'");
            const std::string_view arguments = text_.substr(at_, close - at_);
            spelled.append("(").append(arguments);
            spelled += arguments.find(',') == std::string_view::npos ? ",0)" : ")";
            at_ = close + 1;
        }
        if (std::optional<Type> known = primitive_named(spelled)) return std::move(*known);
        for (int digits = 0; digits <= 9; ++digits) {
            if (spelled != "timestamp(" + std::to_string(digits) + ",0)") continue;
            Type counted = Type::of(Kind::Timestamp);
            counted.form = unit_form(digits);
            return counted;
        }
        const std::string_view written = text_.substr(start, at_ - start);
        at_ = start;
        return refuse("unknown type '" + std::string(trimmed_end(written)) + "'");
    }

    std::string_view text_;
    size_t at_ = 0;
    size_t leaves_ = 0;
};

}  // namespace

Result<std::vector<Field>> parse_declared(std::string_view text) {
    return DeclaredParser(text).run();
}

}  // namespace millrace::columns

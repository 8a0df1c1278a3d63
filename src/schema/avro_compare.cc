// src/schema/avro_compare.cc: whether Avro's schema resolution succeeds for all data of a writer.
#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "schema/avro.h"

namespace millrace::schema {
namespace {

bool avro_promotes(AvroKind from, AvroKind to) {
    const auto is_text = [](AvroKind kind) {
        return kind == AvroKind::Bytes || kind == AvroKind::String;
    };
    return (from >= AvroKind::Int && from < to && to <= AvroKind::Double) ||
           (is_text(from) && is_text(to));
}

/// 0 if the reader's type is not for the writer's. A union takes the branch with the highest.
int avro_match(const AvroType& reader, const AvroType& writer) {
    if (reader.kind != writer.kind) return avro_promotes(writer.kind, reader.kind) ? 1 : 0;
    if (reader.full_name == writer.full_name) return 3;
    const auto names_writer = [&](const Node* alias) {
        return avro_full_name(text_of(alias), reader.space()) == writer.full_name;
    };
    const bool known =
        reader.name() == writer.name() ||
        std::ranges::any_of(elements_of(reader.json->member("aliases")), names_writer);
    return known ? 2 : 0;
}

std::string avro_type_name(const AvroType& type) {
    if (!type.named()) return type.full_name;
    return fmt::format("{} {}", kAvroKindNames[static_cast<size_t>(type.kind)],
                       quoted_name(type.full_name));
}

class AvroComparison {
  public:
    Findings findings;

    void compare(const AvroType& reader, const AvroType& writer, const std::string& path,
                 size_t depth) {
        if (!findings.may_go_on(++depth)) return;
        if (writer.kind == AvroKind::Union) {
            for (const AvroField& branch : writer.fields)
                compare(reader, *branch.type, path, depth);
        } else if (reader.kind == AvroKind::Union) {
            compare_branch(reader, writer, path, depth);
        } else if (avro_match(reader, writer) == 0) {
            report(path, fmt::format("is written as {} and read as {}", avro_type_name(writer),
                                     avro_type_name(reader)));
        } else if (!reader.named() || seen_.emplace(reader.index, writer.index).second) {
            compare_parts(reader, writer, path, depth);
        }
    }

  private:
    void report(const std::string& path, std::string_view problem) {
        findings.add(fmt::format("{} {}", path.empty() ? "the value" : "field " + quoted_name(path),
                                 problem));
    }

    void compare_branch(const AvroType& reader, const AvroType& writer, const std::string& path,
                        size_t depth) {
        findings.steps += reader.fields.size();
        const auto match = [&](const AvroField& branch) {
            return avro_match(*branch.type, writer);
        };
        const auto best = std::ranges::max_element(reader.fields, {}, match);
        if (best != reader.fields.end() && match(*best) > 0)
            return compare(*best->type, writer, path, depth);
        report(path, fmt::format("may be written as {}, which the reader's union lacks",
                                 avro_type_name(writer)));
    }

    void compare_parts(const AvroType& reader, const AvroType& writer, const std::string& path,
                       size_t depth) {
        findings.steps += writer.fields.size() + reader.symbols.size() + writer.symbols.size();
        if (reader.items != nullptr) compare(*reader.items, *writer.items, path + "[]", depth);
        if (reader.kind == AvroKind::Record) compare_fields(reader, writer, path, depth);
        if (reader.kind == AvroKind::Enum && reader.json->member("default") == nullptr) {
            const std::set<std::string_view> known(reader.symbols.begin(), reader.symbols.end());
            for (const std::string_view symbol : writer.symbols) {
                if (known.contains(symbol)) continue;
                report(path, fmt::format("may be {}, which the reader's enum lacks; add the symbol "
                                         "or a default",
                                         quoted_name(symbol)));
            }
        }
        if (reader.size != writer.size) {
            report(path, fmt::format("is written with {} bytes and read with {}", writer.size,
                                     reader.size));
        }
        if (reader.logical == AvroLogical::Decimal && writer.logical == AvroLogical::Decimal &&
            (reader.scale != writer.scale || reader.precision < writer.precision)) {
            report(path,
                   fmt::format("is written as decimal({},{}) and read as decimal({},{})",
                               writer.precision, writer.scale, reader.precision, reader.scale));
        }
    }

    void compare_fields(const AvroType& reader, const AvroType& writer, const std::string& path,
                        size_t depth) {
        std::map<std::string_view, const AvroType*> written;
        for (const AvroField& field : writer.fields)
            written[field.name] = field.type;
        for (const AvroField& field : reader.fields) {
            if (!findings.may_go_on(depth)) return;
            auto found = written.find(field.name);
            for (const Node* alias : elements_of(field.json->member("aliases"))) {
                if (found == written.end()) found = written.find(text_of(alias));
            }
            const std::string inner =
                fmt::format("{:.1000}{}{}", path, path.empty() ? "" : ".", field.name);
            if (found != written.end()) {
                compare(*field.type, *found->second, inner, depth);
            } else if (field.json->member("default") == nullptr) {
                report(inner, "is not written and has no default");
            }
        }
    }

    std::set<std::pair<size_t, size_t>> seen_;  // named types: compared, or being compared
};

}  // namespace

std::vector<std::string> avro_cannot_read(const AvroType& reader, const AvroType& writer) {
    AvroComparison comparison;
    comparison.compare(reader, writer, "", 0);
    return std::move(comparison.findings.sentences);
}

}  // namespace millrace::schema

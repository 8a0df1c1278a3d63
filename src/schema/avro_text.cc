// src/schema/avro_text.cc: the canonical text of an Avro schema.
//
// Unlike the specification's Parsing Canonical Form, it keeps defaults, documentation and all other
// members: a schema that differs in them is another version.
#include <algorithm>
#include <set>
#include <utility>

#include "schema/avro.h"

namespace millrace::schema {
namespace {

class AvroPrinter {
  public:
    explicit AvroPrinter(bool sorted) : sorted_(sorted) {}

    std::string out;

    void print(const AvroType& type, std::string_view space) {
        if (type.named() && (type.referenced || !printed_.insert(type.index).second))
            return print_name(type, space);
        if (type.kind == AvroKind::Union) return print_list(type, space);
        if (type.kind <= AvroKind::String && members_of(type.json).size() <= 1)
            return columns::append_json_string(out, type.full_name);
        Members rest = members_by_name(type.json);
        out += "{\"type\":";
        append_compact(out, *rest.extract("type").mapped(), sorted_);
        if (type.named()) {
            begin_member(rest, "name");
            columns::append_json_string(out, type.name());
            rest.erase("namespace");
            if (type.space() != space) {
                begin_member(rest, "namespace");
                columns::append_json_string(out, type.space());
            }
            copy_member(rest, "doc");
        }
        if (type.kind == AvroKind::Record) {
            begin_member(rest, "fields");
            print_list(type, type.space());
        } else if (type.items != nullptr) {
            begin_member(rest, type.kind == AvroKind::Array ? "items" : "values");
            print(*type.items, space);
        } else if (type.named()) {
            for (const char* name : {"symbols", "default", "size"})
                copy_member(rest, name);
        }
        end_object(rest);
    }

  private:
    using Members = std::map<std::string_view, const Node*>;

    void print_name(const AvroType& type, std::string_view space) {
        columns::append_json_string(out, type.space() == space ? type.name() : type.full_name);
    }

    /// The branches of a union, or the fields of a record.
    void print_list(const AvroType& type, std::string_view space) {
        const char* separator = "";
        out += '[';
        for (const AvroField& field : type.fields) {
            out += std::exchange(separator, ",");
            if (field.json == nullptr) {
                print(*field.type, space);
                continue;
            }
            Members rest = members_by_name(field.json);
            out += "{\"name\":";
            append_compact(out, *rest.extract("name").mapped(), sorted_);
            begin_member(rest, "type");
            print(*field.type, space);
            for (const char* name : {"doc", "default", "order", "aliases"})
                copy_member(rest, name);
            end_object(rest);
        }
        out += ']';
    }

    void begin_member(Members& rest, std::string_view name) {
        rest.erase(name);
        out += ',';
        columns::append_json_string(out, name);
        out += ':';
    }

    void copy_member(Members& rest, std::string_view name) {
        const auto found = rest.find(name);
        if (found == rest.end()) return;
        const Node& value = *found->second;
        begin_member(rest, name);
        append_compact(out, value, sorted_);
    }

    void end_object(Members& rest) {
        std::vector<JsonMember> others;
        for (const auto& [name, value] : rest) {
            if (name != "aliases") others.push_back({name, value});
        }
        if (!sorted_) std::ranges::sort(others, {}, &JsonMember::value);
        for (const JsonMember& member : others)
            copy_member(rest, member.name);
        copy_member(rest, "aliases");
        out += '}';
    }

    bool sorted_;
    std::set<size_t> printed_;
};

}  // namespace

std::string avro_text(const AvroType& root, bool sorted) {
    AvroPrinter printer(sorted);
    printer.print(root, "");
    return std::move(printer.out);
}

}  // namespace millrace::schema

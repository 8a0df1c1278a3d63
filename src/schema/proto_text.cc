// src/schema/proto_text.cc: the canonical text of a Protobuf schema.
//
// The library prints nested messages before all fields. A map field also counts as a nested
// message, so that would change the indexes by which records name their message. Nested messages
// are therefore moved back among the map fields.
#include <fmt/core.h>
#include <google/protobuf/descriptor.h>

#include <algorithm>

#include "schema/proto.h"

namespace millrace::schema {
namespace {

/// From the line feed before a message's first line to the one after its last.
struct ProtoBlock {
    size_t begin = 0;
    size_t end = 0;
};

/// Empty for a map entry and for a group, which are printed as fields.
ProtoBlock find_proto_block(std::string_view text, ProtoBlock within, const pb::Descriptor& message,
                            const std::string& indent) {
    const size_t begin =
        text.substr(0, within.end)
            .find(fmt::format("\n{}message {} {{\n", indent, message.name()), within.begin);
    if (begin == std::string_view::npos) return {};
    const std::string last_line = fmt::format("\n{}}}\n", indent);
    const size_t end = text.find(last_line, begin);
    if (end == std::string_view::npos) return {};
    return {begin, end + last_line.size() - 1};
}

void restore_nested_order(std::string& text, ProtoBlock block, const pb::Descriptor& message,
                          const std::string& indent) {
    if (block.end == 0) return;
    const std::string inner = indent + "  ";
    const std::string map_line = fmt::format("\n{}map<", inner);
    int maps = 0;  // before the current nested type
    for (int i = 0; i < message.field_count(); ++i)
        maps += message.field(i)->is_map() ? 1 : 0;
    size_t place = text.rfind('\n', block.end - 1);  // all from here on is in order
    for (int i = message.nested_type_count() - 1; i >= 0; --i) {
        const pb::Descriptor& nested = *message.nested_type(i);
        if (nested.map_key() != nullptr) {
            const size_t line = text.rfind(map_line, place - 1);
            if (line != std::string::npos && line > block.begin) place = line;
            --maps;
            continue;
        }
        const ProtoBlock found = find_proto_block(text, block, nested, inner);
        restore_nested_order(text, found, nested, inner);
        if (maps <= 0 || found.end == 0 || found.end > place) continue;
        std::rotate(text.data() + found.begin, text.data() + found.end, text.data() + place);
        place -= found.end - found.begin;
    }
}

}  // namespace

std::string proto_text(const pb::FileDescriptor& file) {
    std::string text = file.DebugString();
    size_t from = 0;
    for (int i = 0; i < file.message_type_count(); ++i) {
        const pb::Descriptor& message = *file.message_type(i);
        const ProtoBlock block = find_proto_block(text, {from, text.size()}, message, "");
        restore_nested_order(text, block, message, "");
        from = std::max(from, block.end);
    }
    while (text.ends_with("\n\n"))
        text.pop_back();
    return text;
}

}  // namespace millrace::schema

// src/schema/json_nodes.cc: members, elements and numbers of a parsed schema text.
#include "schema/json_nodes.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <utility>

namespace millrace::schema {

Status JsonDocument::parse(const std::string& text, columns::JsonDialect dialect) {
    text_ = text;
    const Status status = value_.parse_json(text_, dialect);
    if (status.ok()) return {};
    const std::string_view before = std::string_view(text_).substr(0, value_.failed_at());
    const std::string& message = status.message();
    return {status.errc(),
            fmt::format("line {}, column {}: {}", std::ranges::count(before, '\n') + 1,
                        before.size() - (before.rfind('\n') + 1) + 1,
                        message.substr(0, message.rfind(" at byte")))};
}

Status JsonDocument::parse_record(const std::string& text) {
    text_ = text;
    const Status status = value_.parse_json(text_, columns::JsonDialect::Produced);
    return status.ok() ? status : Status(Errc::InvalidInput, "it is not JSON: " + status.message());
}

columns::Logical connect_meaning(const Node* schema, std::string_view name_member) {
    const Node* parameters = member_of(schema, "connect.parameters");
    return columns::Logical::of_connect(text_of(member_of(schema, name_member)),
                                        text_of(member_of(parameters, columns::kConnectPrecision)),
                                        text_of(member_of(parameters, "scale")));
}

std::map<std::string_view, const Node*> members_by_name(const Node* node) {
    std::map<std::string_view, const Node*> members;
    if (!has_tag(node, Tag::Object)) return members;
    for (const Node* name = node + 1; name != node->next(); name = name[1].next())
        members[name->text()] = name + 1;
    return members;
}

std::vector<JsonMember> members_of(const Node* node) {
    std::vector<JsonMember> members;
    for (const auto& [name, value] : members_by_name(node))
        members.push_back({name, value});
    std::ranges::sort(members, {}, &JsonMember::value);
    return members;
}

std::vector<const Node*> elements_of(const Node* node) {
    std::vector<const Node*> elements;
    if (!has_tag(node, Tag::Array)) return elements;
    for (const Node* element = node + 1; element != node->next(); element = element->next())
        elements.push_back(element);
    return elements;
}

std::optional<long double> number_of(const Node* node) {
    if (has_tag(node, Tag::Integer)) return static_cast<long double>(node->integer);
    if (!has_tag(node, Tag::Number)) return std::nullopt;
    return std::strtold(std::string(node->text()).c_str(), nullptr);
}

bool is_whole_number(const Node* node) {
    const auto number = number_of(node);
    return number && std::floor(*number) == *number;
}

void append_compact(std::string& out, const Node& node, bool sorted) {
    const char* separator = "";
    if (node.tag == Tag::Object) {
        std::vector<JsonMember> members = members_of(&node);
        if (sorted) std::ranges::sort(members, {}, &JsonMember::name);
        out += '{';
        for (const JsonMember& member : members) {
            out += std::exchange(separator, ",");
            columns::append_json_string(out, member.name);
            out += ':';
            append_compact(out, *member.value, sorted);
        }
        out += '}';
    } else if (node.tag == Tag::Array) {
        out += '[';
        for (const Node* element : elements_of(&node)) {
            out += std::exchange(separator, ",");
            append_compact(out, *element, sorted);
        }
        out += ']';
    } else {
        columns::append_json(out, node);
    }
}

}  // namespace millrace::schema

// tools/cli/text/json_stream.cc: prints a JSON document that is too large to hold.
#include "cli/text/json_stream.h"

#include <iostream>
#include <string>

namespace millrace::cli {
namespace {

std::string indented_json(const Json& json) {
    return json.dump(2, ' ', false, Json::error_handler_t::replace);
}

}  // namespace

void JsonStream::open(const Json& members, std::string_view list) {
    begin_element();
    const std::string text = indented_json(members);
    print(text.substr(0, text.rfind('\n')) + ",\n  \"" + std::string(list) + "\": [");
    has_elements_.push_back(false);
}

void JsonStream::add(const Json& element) {
    begin_element();
    print(indented_json(element));
}

void JsonStream::close(const Json& members) {
    const bool had_elements = has_elements_.back();
    has_elements_.pop_back();
    print(had_elements ? "\n  ]" : "]");
    print(members.empty() ? "\n}" : "," + indented_json(members).substr(1));
    if (has_elements_.empty()) print("\n");
}

void JsonStream::begin_element() {
    if (has_elements_.empty()) return;
    print(has_elements_.back() ? ",\n" : "\n");
    has_elements_.back() = true;
}

/// Each open list indents by two levels.
void JsonStream::print(std::string_view text) const {
    const std::string indent(4 * has_elements_.size(), ' ');
    for (size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
        std::cout << text.substr(0, end + 1) << indent;
        text.remove_prefix(end + 1);
    }
    std::cout << text;
}

}  // namespace millrace::cli

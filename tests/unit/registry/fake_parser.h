// tests/unit/registry/fake_parser.h: answers schema questions about texts that are no schemas.
#pragma once

#include <algorithm>
#include <string>

#include "millrace/worker_link/schema_messages.h"

namespace millrace::registry {

/// Blanks mean nothing, and "bad" is invalid. A reader needs every letter of the writer.
inline worker_link::SchemaAnswer fake_answer(const worker_link::SchemaQuestion& question) {
    const auto canonical = [](std::string text) {
        std::erase(text, ' ');
        return text;
    };
    worker_link::SchemaAnswer answer;
    const std::string text = canonical(question.schema.text);
    if (text.empty() || text == "bad") {
        answer.error = "it is bad";
        return answer;
    }
    answer.canonical = answer.normalized = text;
    answer.serialized = "serialized " + text;
    const auto compare = [&](const std::string& reader, const std::string& writer) {
        const size_t lacking = writer.find_first_not_of(reader);
        if (lacking == std::string::npos) return;
        answer.incompatibilities.push_back(reader + " lacks " + writer[lacking]);
    };
    for (const worker_link::SchemaSource& earlier : question.earlier) {
        if (question.backward) compare(text, canonical(earlier.text));
        if (question.forward) compare(canonical(earlier.text), text);
    }
    return answer;
}

inline std::string schema_body(const std::string& text, const std::string& more = "") {
    return R"({"schema":")" + text + '"' + (more.empty() ? "" : ",") + more + "}";
}

}  // namespace millrace::registry

// tools/cli/text/json_stream.h: prints a JSON document that is too large to hold.
#pragma once

#include <string_view>
#include <vector>

#include "cli/text/output.h"

namespace millrace::cli {

/// Writes nested objects that have one long list each to standard output, in the layout of
/// print_items().
class JsonStream {
  public:
    /// Begins the document, as open() does.
    JsonStream(const Json& members, std::string_view list) { open(members, list); }

    /// Adds an object with these members, and begins its list. REQUIRES: at least one member.
    void open(const Json& members, std::string_view list);
    /// Adds an element to the innermost list.
    void add(const Json& element);
    /// Ends the innermost list, and its object after these further members.
    void close(const Json& members = Json::object());

  private:
    void begin_element();
    void print(std::string_view text) const;

    std::vector<bool> has_elements_;  // of each open list
};

}  // namespace millrace::cli

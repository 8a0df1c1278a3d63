// tools/cli/records/record_input.h: what a line of `produce` says.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/records/record_sender.h"

namespace millrace::cli {

struct RecordInputOptions {
    std::optional<std::string> key;  // of every record
    std::string key_separator;       // else between key and value; empty: lines have no keys
    std::vector<std::pair<std::string, std::optional<std::string>>> headers;  // of every record
    bool null_empty = false;         // an empty value is null
    bool json = false;               // lines as `consume -o json` prints them
};

/// The record of a line. A Failure says what is wrong with a JSON line. `warning` says why
/// the record may not be what was meant, or is empty.
OutgoingRecord record_of_line(const RecordInputOptions& options, std::string_view line,
                              std::string* warning = nullptr);

/// In rpk and kcat, -k gives the key. True for a separator that starts with a letter or a digit.
bool looks_like_a_key(std::string_view separator);

/// The first line without the mark that Windows' editors put before UTF-8 text. UTF-16 is refused by
/// name.
std::string_view without_mark(std::string_view first_line);

}  // namespace millrace::cli

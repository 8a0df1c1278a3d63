// src/admin/api_json.h: the JSON that the API itself reads and writes; all other is the commands'.
#pragma once

#include <string>
#include <string_view>

#include "admin/api_routes.h"
#include "millrace/admin/http_message.h"
#include "millrace/base/error_code.h"
#include "millrace/base/result.h"

namespace millrace::admin {

/// In the form in which commands print a failure.
std::string failure_json(std::string_view error, std::string_view fix, int exit_code,
                         ErrorCode kafka_error = ErrorCode::None);
HttpResponse api_error(int status, std::string_view error, std::string_view fix);

/// What a command printed for a failure; plans that are refused have a form of their own, whose sentence and rule
/// are put into the usual one.
std::string usual_error(const std::string& printed, int exit_code);

/// An error of that form as one text.
std::string error_and_fix(const std::string& body);

/// Whether the text is one JSON object, which may become a part of another document as it is.
bool is_json_object(std::string_view text);

/// Of answers with status 401: a browser asks its user for a name and a password.
std::pair<std::string, std::string> log_in_header();

struct ApiBodyFields {
    ApiFields fields;
    std::string input;  // the field of that name: a text as it is, else as JSON
};
/// Parameters in a JSON object: a list repeats one, an object gives key=value for each member. An empty body
/// has none. InvalidInput says what cannot be read, or which limit it exceeds.
Result<ApiBodyFields> fields_of_body(const std::string& body, std::string_view input);

/// One record a line, as `produce --json` reads them, of one record, a list, or such lines. Numbers
/// keep their digits. InvalidInput names the limit that the body exceeds.
Result<std::string> records_of_body(const std::string& body);

/// {"apiVersion":"v1","kind":KIND,"items":[...]} of lines of JSON.
std::string list_of_lines(std::string_view kind, const std::string& lines);

}  // namespace millrace::admin

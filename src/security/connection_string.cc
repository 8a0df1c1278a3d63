// src/security/connection_string.cc: a connection string of Azure Event Hubs, taken apart.
#include "security/connection_string.h"

#include <algorithm>

#include "millrace/base/text.h"

namespace millrace::security {

ConnectionString parse_connection_string(std::string_view text) {
    ConnectionString result;
    while (!text.empty()) {
        const std::string_view part = text.substr(0, text.find(';'));
        text.remove_prefix(std::min(text.size(), part.size() + 1));
        // Keys end in equals signs of their own.
        const size_t equals = part.find('=');
        if (equals == std::string_view::npos) continue;
        const std::string_view name = part.substr(0, equals);
        const std::string_view value = part.substr(equals + 1);
        if (same_but_case(name, "SharedAccessKeyName")) result.key_name = value;
        if (same_but_case(name, "SharedAccessKey")) result.key = value;
        if (same_but_case(name, "EntityPath") && !value.empty()) {
            // To pass over it would widen the key to all topics.
            result.fault = "a connection string with EntityPath is not supported; remove EntityPath and limit the "
                           "key's user to the topic with an ACL";
        }
        if (same_but_case(name, "SharedAccessSignature")) {
            result.fault = "a connection string with a signature instead of a key is not supported";
        }
    }
    if (result.fault.empty() && (result.key_name.empty() || result.key.empty())) {
        result.fault = "the connection string lacks SharedAccessKeyName or SharedAccessKey";
    }
    return result;
}

}  // namespace millrace::security

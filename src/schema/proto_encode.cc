// src/schema/proto_encode.cc: from Protobuf's JSON mapping to the wire format, by the library.
#include <google/protobuf/descriptor.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>

#include "millrace/base/escaped_text.h"
#include "schema/json_nodes.h"
#include "schema/payload_encoding.h"
#include "schema/proto.h"

namespace millrace::schema {

Result<std::string> proto_encode(const pb::Descriptor& message, const std::string& json) {
    constexpr size_t kProblemBytesMax = 300;
    JsonDocument document;
    MILLRACE_TRY(document.parse_record(json));
    const pb::LogSilencer silence;
    pb::DynamicMessageFactory factory;
    const std::unique_ptr<pb::Message> value(factory.GetPrototype(&message)->New());
    if (const auto status = pb::util::JsonStringToMessage(json, value.get()); !status.ok()) {
        const std::string problem = std::string(status.message()).substr(0, kProblemBytesMax);
        return {Errc::InvalidInput, with_controls_escaped(problem)};
    }
    std::vector<int> indexes;
    for (const pb::Descriptor* at = &message; at != nullptr; at = at->containing_type())
        indexes.insert(indexes.begin(), at->index());
    if (indexes == std::vector{0}) indexes.clear();  // the short form of the first message
    std::string bytes;
    append_zigzag(bytes, std::ssize(indexes));
    for (const int index : indexes)
        append_zigzag(bytes, index);
    return bytes + value->SerializeAsString();
}

}  // namespace millrace::schema

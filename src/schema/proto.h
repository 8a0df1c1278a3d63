// src/schema/proto.h: the parts of Protobuf support. The library's descriptors are the schema.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/columns/logical.h"
#include "schema/formats.h"

namespace google::protobuf {
class Descriptor;
class FieldDescriptor;
class FileDescriptor;
class FileDescriptorProto;
class Message;
}  // namespace google::protobuf

namespace millrace::schema {

namespace pb = google::protobuf;

/// Only the library's own files get such a path, so their messages have the known fields.
inline constexpr std::string_view kProtoLibraryPath = "google/protobuf/";

inline constexpr std::string_view kProtoOptionsPath = "google/protobuf/descriptor.proto";

/// Adds options of later releases of Protobuf to the library's descriptor.proto.
void add_newer_proto_options(pb::FileDescriptorProto& file);
/// Removes the options without parentheses that even those lack, anywhere in `part`. No option
/// changes the wire format of proto2 or proto3 except `packed`. True: a newer one is left.
bool drop_unknown_proto_options(pb::Message& part);

/// Null if the library has no such file.
const pb::FileDescriptor* library_proto(std::string_view path);
/// The text of a file of google/type/ or confluent/, which serializers import without a reference.
/// Empty for any other path.
std::string builtin_proto(std::string_view path);
/// Of the messages that Kafka Connect's converter writes for decimals and dates.
/// REQUIRES: the field's type is a message.
columns::Logical proto_meaning_of(const pb::FieldDescriptor& field);
/// The indexes of the message, and then `json` in the wire format.
Result<std::string> proto_encode(const pb::Descriptor& message, const std::string& json);
/// As a .proto file in which every message keeps its index.
std::string proto_text(const pb::FileDescriptor& file);
std::vector<std::string> proto_cannot_read(const pb::FileDescriptor& reader,
                                           const pb::FileDescriptor& writer);
std::unique_ptr<Decoder> make_proto_decoder(const pb::Descriptor& message);

}  // namespace millrace::schema

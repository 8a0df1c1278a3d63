// src/schema/proto_parse.cc: from .proto texts or serialized descriptors to a pool of descriptors.
#include <fmt/core.h>
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "millrace/base/encoding.h"
#include "millrace/base/escaped_text.h"
#include "millrace/base/text.h"
#include "schema/proto.h"

namespace millrace::schema {
namespace {

/// The library's parser recurses without a limit of its own.
constexpr size_t kProtoBracketsMax = 40;
constexpr size_t kProtoMessagesMax = 5000;  // of one file
/// Of one message or enum. The library compares all pairs, and reports each overlap.
constexpr size_t kProtoRangesMax = 1000;
constexpr size_t kProtoProblemBytesMax = 500;
constexpr const char* kProtoFileName = "default";  // as in other registries
constexpr const char* kConfluentOptionsPath = "confluent/meta.proto";

/// Keeps the first error.
class ProtoErrors final : public pb::io::ErrorCollector, public pb::DescriptorPool::ErrorCollector {
  public:
    void AddError(int line, int column, const std::string& message) override {
        note(fmt::format("line {}, column {}: {}", line + 1, column + 1, message));
    }
    void AddError(const std::string& /*file*/, const std::string& element,
                  const pb::Message* /*descriptor*/, ErrorLocation /*location*/,
                  const std::string& message) override {
        note(element == kProtoFileName ? message : fmt::format("{}: {}", element, message));
    }
    Status status() const { return first_.empty() ? Status() : Status(Errc::InvalidInput, first_); }

  private:
    void note(std::string_view text) {
        if (text.ends_with('.')) text.remove_suffix(1);
        if (first_.empty()) first_ = with_controls_escaped(text.substr(0, kProtoProblemBytesMax));
    }
    std::string first_;
};

Status check_proto_brackets(const std::string& text) {
    constexpr std::string_view kBrackets = "{}<>[]";
    ProtoErrors errors;
    pb::io::ArrayInputStream stream(text.data(), static_cast<int>(text.size()));
    pb::io::Tokenizer tokens(&stream, &errors);
    std::array<size_t, 3> open{};
    while (tokens.Next()) {
        if (tokens.current().type != pb::io::Tokenizer::TYPE_SYMBOL) continue;
        const size_t bracket = kBrackets.find(tokens.current().text);
        if (bracket == std::string_view::npos) continue;
        size_t& depth = open[bracket / 2];
        depth = bracket % 2 == 0 ? depth + 1 : std::max<size_t>(depth, 1) - 1;
        if (depth <= kProtoBracketsMax) continue;
        return {Errc::InvalidInput,
                fmt::format("the schema is nested deeper than {} levels", kProtoBracketsMax)};
    }
    return errors.status();
}

Status check_proto_option(const pb::UninterpretedOption& option) {
    if (static_cast<size_t>(option.name_size()) <= kProtoBracketsMax)
        return check_proto_brackets(option.aggregate_value());
    return {Errc::InvalidInput,
            fmt::format("the name of an option has more than {} parts", kProtoBracketsMax)};
}

/// Each range is from its first number to one behind its last.
Status check_proto_ranges(std::vector<std::pair<int64_t, int64_t>> ranges, const std::string& of) {
    if (ranges.size() > kProtoRangesMax) {
        return {Errc::InvalidInput, fmt::format("{} has more than {} reserved or extension ranges",
                                                quoted_name(of), kProtoRangesMax)};
    }
    std::ranges::sort(ranges);
    for (size_t i = 1; i < ranges.size(); ++i) {
        if (ranges[i].first >= ranges[i - 1].second) continue;
        return {Errc::InvalidInput, fmt::format("{} has the number {} in two ranges",
                                                quoted_name(of), ranges[i].first)};
    }
    return {};
}

Status check_proto_ranges(const pb::Message& part) {
    std::vector<std::pair<int64_t, int64_t>> ranges;
    if (const auto* message = pb::DynamicCastToGenerated<pb::DescriptorProto>(&part)) {
        for (const auto& range : message->reserved_range())
            ranges.emplace_back(range.start(), range.end());
        for (const auto& range : message->extension_range())
            ranges.emplace_back(range.start(), range.end());
        return check_proto_ranges(std::move(ranges), message->name());
    }
    const auto* listing = pb::DynamicCastToGenerated<pb::EnumDescriptorProto>(&part);
    if (listing == nullptr) return {};
    for (const auto& range : listing->reserved_range())
        ranges.emplace_back(range.start(), int64_t{range.end()} + 1);
    return check_proto_ranges(std::move(ranges), listing->name());
}

/// Whether an option of Confluent's is set anywhere in `part`.
bool uses_confluent_option(const pb::Message& part) {
    if (const auto* name = pb::DynamicCastToGenerated<pb::UninterpretedOption::NamePart>(&part)) {
        const std::string& text = name->name_part();
        return (text.starts_with("confluent.") || text.starts_with(".confluent.")) &&
               text.ends_with("_meta");
    }
    const pb::Reflection& reflection = *part.GetReflection();
    std::vector<const pb::FieldDescriptor*> fields;
    reflection.ListFields(part, &fields);
    for (const pb::FieldDescriptor* field : fields) {
        if (field->message_type() == nullptr) continue;
        if (!field->is_repeated() && uses_confluent_option(reflection.GetMessage(part, field)))
            return true;
        for (int i = 0; field->is_repeated() && i < reflection.FieldSize(part, field); ++i) {
            if (uses_confluent_option(reflection.GetRepeatedMessage(part, field, i))) return true;
        }
    }
    return false;
}

/// Checks a part of a file descriptor for what would exhaust the library's stack or memory.
Status check_proto_part(const pb::Message& part, size_t name_bytes) {
    if (const auto* option = pb::DynamicCastToGenerated<pb::UninterpretedOption>(&part))
        return check_proto_option(*option);
    MILLRACE_TRY(check_proto_ranges(part));
    const pb::Reflection& reflection = *part.GetReflection();
    if (const pb::FieldDescriptor* name = part.GetDescriptor()->FindFieldByName("name"))
        name_bytes += reflection.GetString(part, name).size();
    if (name_bytes > kFullNameBytesMax) {
        return {Errc::InvalidInput,
                fmt::format("the schema has a name of more than {} bytes", kFullNameBytesMax)};
    }
    std::vector<const pb::FieldDescriptor*> fields;
    reflection.ListFields(part, &fields);
    for (const pb::FieldDescriptor* field : fields) {
        if (field->message_type() == nullptr) continue;
        if (!field->is_repeated()) {
            MILLRACE_TRY(check_proto_part(reflection.GetMessage(part, field), name_bytes));
            continue;
        }
        for (int i = 0; i < reflection.FieldSize(part, field); ++i) {
            MILLRACE_TRY(
                check_proto_part(reflection.GetRepeatedMessage(part, field, i), name_bytes));
        }
    }
    return {};
}

Status read_proto_file(const std::string& text, pb::FileDescriptorProto& file) {
    if (text.find_first_not_of(" \t\r\n") == std::string::npos)
        return {Errc::InvalidInput, "the schema is empty"};
    if (const auto bytes = decode_base64(text)) {
        if (file.ParseFromArray(bytes->data(), static_cast<int>(bytes->size()))) return {};
        return {Errc::InvalidInput, "the schema is neither a .proto file nor a file descriptor"};
    }
    MILLRACE_TRY(check_proto_brackets(text));
    ProtoErrors errors;
    pb::io::ArrayInputStream stream(text.data(), static_cast<int>(text.size()));
    pb::io::Tokenizer tokens(&stream, &errors);
    if (tokens.Next() && tokens.current().text == "edition")
        return {Errc::InvalidInput, "Protobuf editions are not supported; use proto2 or proto3"};
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&errors);
    if (!parser.Parse(&tokens, &file)) errors.AddError(0, 0, "not a .proto file");
    return errors.status();
}

/// Some generators spell out the JSON name that every field has anyway. Returns the messages.
size_t drop_default_json_names(pb::RepeatedPtrField<pb::DescriptorProto>& messages) {
    auto count = static_cast<size_t>(messages.size());
    for (pb::DescriptorProto& message : messages) {
        count += drop_default_json_names(*message.mutable_nested_type());
        for (pb::FieldDescriptorProto& field : *message.mutable_field()) {
            std::string camel;
            char before = 0;
            for (const char c : field.name()) {
                if (c != '_') camel += before == '_' ? to_upper(c) : c;
                before = c;
            }
            if (field.json_name() == camel) field.clear_json_name();
        }
    }
    return count;
}

class ProtoSchema final : public Schema {
  public:
    Status load(const SchemaSource& source) {
        pb::FileDescriptorProto file;
        MILLRACE_TRY(read_proto_file(source.text, file));
        std::set<std::string> begun{kProtoFileName};
        MILLRACE_TRY(build(kProtoFileName, file, source, begun));
        file_ = pool_.FindFileByName(kProtoFileName);
        return {};
    }

    SchemaType type() const override { return SchemaType::Protobuf; }

    Result<Decoder*> decoder(std::span<const int32_t> path) override {
        static constexpr int32_t kFirst[] = {0};
        const pb::Descriptor* message = nullptr;
        for (const int32_t index : path.empty() ? std::span<const int32_t>(kFirst) : path) {
            const bool is_top = message == nullptr;
            if (index < 0 ||
                index >= (is_top ? file_->message_type_count() : message->nested_type_count())) {
                return {Errc::Corrupt, fmt::format("the schema has no message at index {}", index)};
            }
            message = is_top ? file_->message_type(index) : message->nested_type(index);
        }
        MILLRACE_ASSERT(message != nullptr, "the path has at least one index");
        return decoder_of(*message);
    }

    Result<Decoder*> decoder_named(std::string_view name) override {
        if (name.empty()) return decoder({});
        MILLRACE_TRY_ASSIGN(const pb::Descriptor* message, message_named(name));
        return decoder_of(*message);
    }

    Result<std::string> encode(const std::string& json, std::string_view name) override {
        MILLRACE_TRY_ASSIGN(const pb::Descriptor* message, message_named(name));
        if (message->file() == file_) return proto_encode(*message, json);
        return {Errc::NotFound, "the schema only imports message " + quoted_name(name)};
    }

    std::string canonical() const override { return proto_text(*file_); }
    std::string normalized() const override { return canonical(); }
    std::string serialized() const override {
        pb::FileDescriptorProto file;
        file_->CopyTo(&file);
        return encode_base64(ByteView(file.SerializeAsString()));
    }
    std::vector<std::string> cannot_read(const Schema& writer) const override {
        return proto_cannot_read(*file_, *static_cast<const ProtoSchema&>(writer).file_);
    }

  private:
    /// The empty name means the first one.
    Result<const pb::Descriptor*> message_named(std::string_view name) const {
        if (name.empty() && file_->message_type_count() > 0) return file_->message_type(0);
        const std::string in_package = fmt::format("{}.{}", file_->package(), name);
        const pb::Descriptor* message = pool_.FindMessageTypeByName(in_package);
        if (message == nullptr) message = pool_.FindMessageTypeByName(std::string(name));
        if (message != nullptr) return message;
        return {Errc::NotFound, "the schema has no message " + quoted_name(name)};
    }

    Decoder* decoder_of(const pb::Descriptor& message) {
        std::unique_ptr<Decoder>& found = decoders_[&message];
        if (!found) found = make_proto_decoder(message);
        return found.get();
    }

    static Status read_import(const std::string& path, const SchemaSource& source,
                              pb::FileDescriptorProto& file) {
        if (path.starts_with(kProtoLibraryPath)) {
            const pb::FileDescriptor* known = library_proto(path);
            if (known == nullptr) return {Errc::InvalidInput, "Protobuf has no such file"};
            known->CopyTo(&file);
            if (path == kProtoOptionsPath) add_newer_proto_options(file);
            return {};
        }
        const auto found =
            std::ranges::find(source.references, path, &worker_link::ReferencedSchema::name);
        if (found != source.references.end()) return read_proto_file(found->text, file);
        const std::string builtin = builtin_proto(path);
        if (builtin.empty())
            return {Errc::InvalidInput, "the schema has no reference of this name"};
        return read_proto_file(builtin, file);
    }

    Status build(const std::string& path, pb::FileDescriptorProto& file, const SchemaSource& source,
                 std::set<std::string>& begun) {
        file.clear_source_code_info();
        // Confluent's converter uses these options without an import.
        if (path != kConfluentOptionsPath &&
            std::ranges::count(file.dependency(), kConfluentOptionsPath) == 0 &&
            uses_confluent_option(file)) {
            file.add_dependency(kConfluentOptionsPath);
        }
        std::vector<std::string> imports(file.dependency().begin(), file.dependency().end());
        // The library looks for the options' messages in the pool first, also without an import.
        if (drop_unknown_proto_options(file)) imports.emplace_back(kProtoOptionsPath);
        for (const std::string& import : imports) {
            if (pool_.FindFileByName(import) != nullptr) continue;
            pb::FileDescriptorProto imported;
            Status status = begun.insert(import).second
                                ? read_import(import, source, imported)
                                : Status(Errc::InvalidInput, "the file imports itself");
            if (status.ok()) status = build(import, imported, source, begun);
            if (status.ok()) continue;
            return {Errc::InvalidInput,
                    fmt::format("import {}: {}", quoted_name(import), status.message())};
        }
        if (drop_default_json_names(*file.mutable_message_type()) > kProtoMessagesMax) {
            return {Errc::InvalidInput,
                    fmt::format("the schema has more than {} messages", kProtoMessagesMax)};
        }
        file.clear_name();
        MILLRACE_TRY(check_proto_part(file, file.package().size()));
        file.set_name(path);
        ProtoErrors errors;
        if (pool_.BuildFileCollectingErrors(file, &errors) != nullptr) return {};
        MILLRACE_TRY(errors.status());
        return {Errc::InvalidInput, "the file descriptor is invalid"};
    }

    pb::DescriptorPool pool_;
    const pb::FileDescriptor* file_ = nullptr;
    std::map<const pb::Descriptor*, std::unique_ptr<Decoder>> decoders_;
};

}  // namespace

Result<std::unique_ptr<Schema>> parse_protobuf(const SchemaSource& source) {
    const pb::LogSilencer silence;  // the library would write its warnings to standard error
    auto schema = std::make_unique<ProtoSchema>();
    MILLRACE_TRY(schema->load(source));
    return std::unique_ptr<Schema>(std::move(schema));
}

}  // namespace millrace::schema

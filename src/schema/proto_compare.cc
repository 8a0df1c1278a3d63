// src/schema/proto_compare.cc: the changes of a Protobuf schema that lose or misread data.
#include <fmt/core.h>
#include <google/protobuf/descriptor.h>

#include <set>
#include <utility>

#include "schema/proto.h"

namespace millrace::schema {
namespace {

using ProtoField = pb::FieldDescriptor;

/// Types of one group can read each other's values.
ProtoField::Type proto_type_group(const ProtoField& field) {
    switch (field.type()) {
        case ProtoField::TYPE_INT64:
        case ProtoField::TYPE_UINT32:
        case ProtoField::TYPE_UINT64:
        case ProtoField::TYPE_BOOL:
        case ProtoField::TYPE_ENUM: return ProtoField::TYPE_INT32;
        case ProtoField::TYPE_SINT64: return ProtoField::TYPE_SINT32;
        case ProtoField::TYPE_BYTES: return ProtoField::TYPE_STRING;
        case ProtoField::TYPE_SFIXED32: return ProtoField::TYPE_FIXED32;
        case ProtoField::TYPE_SFIXED64: return ProtoField::TYPE_FIXED64;
        default: return field.type();
    }
}

std::string proto_type_name(const ProtoField& field) {
    const pb::Descriptor* message = field.message_type();
    return fmt::format("{}{}", field.is_repeated() ? "repeated " : "",
                       message != nullptr ? quoted_name(message->full_name()) : field.type_name());
}

/// By its name, or by a member.
bool has_oneof(const pb::Descriptor& reader, const pb::OneofDescriptor& written) {
    if (reader.FindOneofByName(written.name()) != nullptr) return true;
    for (int i = 0; i < written.field_count(); ++i) {
        const ProtoField* read = reader.FindFieldByNumber(written.field(i)->number());
        if (read != nullptr && read->real_containing_oneof() != nullptr) return true;
    }
    return false;
}

/// An imported message may move to another package, or into the schema.
bool is_same_message(const ProtoField& reader, const ProtoField& writer) {
    const pb::Descriptor& read = *reader.message_type();
    const pb::Descriptor& written = *writer.message_type();
    return read.full_name() == written.full_name() ||
           (written.file() != writer.file() && read.name() == written.name());
}

class ProtoComparison {
  public:
    Findings findings;

    /// With the messages that are nested in it. `reader` is null if it is missing.
    void compare_declared(const pb::Descriptor* reader, const pb::Descriptor& writer) {
        if (writer.map_key() != nullptr) return;
        if (reader == nullptr) {
            return findings.add(
                fmt::format("the reader lacks message {}", quoted_name(writer.full_name())));
        }
        want(*reader, writer);
        for (int i = 0; i < writer.nested_type_count(); ++i) {
            const pb::Descriptor& nested = *writer.nested_type(i);
            compare_declared(reader->FindNestedTypeByName(nested.name()), nested);
        }
    }

    /// Also compares the messages that fields use, which may be imported.
    void compare_wanted() {
        for (size_t i = 0; i < wanted_.size() && findings.may_go_on(0); ++i) {
            const auto [reader, writer] = wanted_[i];
            compare_fields(*reader, *writer);
            compare_oneofs(*reader, *writer);
        }
    }

  private:
    using Pair = std::pair<const pb::Descriptor*, const pb::Descriptor*>;

    void want(const pb::Descriptor& reader, const pb::Descriptor& writer) {
        if (seen_.emplace(&reader, &writer).second) wanted_.emplace_back(&reader, &writer);
    }

    void report(const ProtoField& field, std::string_view problem) {
        findings.add(fmt::format("field {} (number {}) {}", quoted_name(field.full_name()),
                                 field.number(), problem));
    }

    void compare_fields(const pb::Descriptor& reader, const pb::Descriptor& writer) {
        for (int i = 0; i < reader.field_count(); ++i) {
            const ProtoField& field = *reader.field(i);
            const ProtoField* written = writer.FindFieldByNumber(field.number());
            if (field.is_required() && (written == nullptr || !written->is_required()))
                report(field, "is required only by the reader");
            if (written != nullptr) compare_types(field, *written);
        }
        for (int i = 0; i < writer.field_count(); ++i) {
            const ProtoField& field = *writer.field(i);
            if (reader.FindFieldByNumber(field.number()) != nullptr) continue;
            if (field.is_required()) report(field, "is required, and the reader lacks it");
            const pb::OneofDescriptor* oneof = field.real_containing_oneof();
            if (oneof != nullptr && has_oneof(reader, *oneof))
                report(field, "is missing from the reader's oneof " + quoted_name(oneof->name()));
        }
    }

    void compare_types(const ProtoField& reader, const ProtoField& writer) {
        bool same = proto_type_group(reader) == proto_type_group(writer);
        if (same && reader.message_type() != nullptr) {
            // A map's entry is named after its field, which may be renamed.
            same = (reader.is_map() && writer.is_map()) || is_same_message(reader, writer);
            if (same) want(*reader.message_type(), *writer.message_type());
        }
        if (ProtoField::IsTypePackable(reader.type()))
            same = same && reader.is_repeated() == writer.is_repeated();
        if (same) return;
        report(reader, fmt::format("is written as {} and read as {}", proto_type_name(writer),
                                   proto_type_name(reader)));
    }

    /// The reader keeps one field of a oneof, so the writer must never set two of them.
    void compare_oneofs(const pb::Descriptor& reader, const pb::Descriptor& writer) {
        for (int i = 0; i < reader.real_oneof_decl_count(); ++i) {
            const pb::OneofDescriptor& oneof = *reader.oneof_decl(i);
            const ProtoField* first = nullptr;
            for (int k = 0; k < oneof.field_count(); ++k) {
                const ProtoField* written = writer.FindFieldByNumber(oneof.field(k)->number());
                if (written == nullptr) continue;
                if (first == nullptr) {
                    first = written;
                } else if (written->containing_oneof() == nullptr ||
                           written->containing_oneof() != first->containing_oneof()) {
                    report(*written,
                           fmt::format("may be written together with {}, but the reader has both "
                                       "in oneof {}",
                                       quoted_name(first->name()), quoted_name(oneof.name())));
                }
            }
        }
    }

    std::set<Pair> seen_;
    std::vector<Pair> wanted_;
};

}  // namespace

std::vector<std::string> proto_cannot_read(const pb::FileDescriptor& reader,
                                           const pb::FileDescriptor& writer) {
    if (reader.package() != writer.package()) {
        return {fmt::format("the writer's package is {} and the reader's is {}",
                            quoted_name(writer.package()), quoted_name(reader.package()))};
    }
    ProtoComparison comparison;
    for (int i = 0; i < writer.message_type_count(); ++i) {
        const pb::Descriptor& message = *writer.message_type(i);
        comparison.compare_declared(reader.FindMessageTypeByName(message.name()), message);
    }
    comparison.compare_wanted();
    return std::move(comparison.findings.sentences);
}

}  // namespace millrace::schema

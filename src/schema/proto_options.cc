// src/schema/proto_options.cc: options that are newer than the Protobuf library.
//
// The library refuses an option that it does not know, and every record of the schema would be
// rejected. The flags below stay in the schema's text. Other unknown options are left out.
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>
#include <string>
#include <vector>

#include "schema/proto.h"

namespace millrace::schema {
namespace {

struct NewerOption {
    std::string_view message;
    std::string_view name;
    int number;
};

constexpr NewerOption kNewerOptions[] = {
    {"FieldOptions", "debug_redact", 16},
    {"EnumValueOptions", "debug_redact", 3},
    {"MessageOptions", "deprecated_legacy_json_field_conflicts", 11},
    {"EnumOptions", "deprecated_legacy_json_field_conflicts", 6},
};

/// `list` is the field uninterpreted_option of `options`.
bool drop_from_options(pb::Message& options, const pb::FieldDescriptor& list) {
    const pb::Reflection& reflection = *options.GetReflection();
    const pb::Descriptor& type = *options.GetDescriptor();
    bool has_newer = false;
    int kept = 0;
    for (int i = 0; i < reflection.FieldSize(options, &list); ++i) {
        const auto& option = static_cast<const pb::UninterpretedOption&>(
            reflection.GetRepeatedMessage(options, &list, i));
        if (option.name_size() > 0 && !option.name(0).is_extension() &&
            type.FindFieldByName(option.name(0).name_part()) == nullptr) {
            const auto is_it = [&](const NewerOption& one) {
                return one.message == type.name() && one.name == option.name(0).name_part();
            };
            if (std::ranges::none_of(kNewerOptions, is_it)) continue;
            has_newer = true;
        }
        reflection.SwapElements(&options, &list, kept++, i);
    }
    while (reflection.FieldSize(options, &list) > kept)
        reflection.RemoveLast(&options, &list);
    return has_newer;
}

}  // namespace

void add_newer_proto_options(pb::FileDescriptorProto& file) {
    for (pb::DescriptorProto& message : *file.mutable_message_type()) {
        for (const NewerOption& option : kNewerOptions) {
            if (option.message != message.name() ||
                std::ranges::count(message.field(), option.number,
                                   &pb::FieldDescriptorProto::number) > 0) {
                continue;
            }
            pb::FieldDescriptorProto& field = *message.add_field();
            field.set_name(std::string(option.name));
            field.set_number(option.number);
            field.set_label(pb::FieldDescriptorProto::LABEL_OPTIONAL);
            field.set_type(pb::FieldDescriptorProto::TYPE_BOOL);
        }
    }
}

bool drop_unknown_proto_options(pb::Message& part) {
    const pb::Reflection& reflection = *part.GetReflection();
    std::vector<const pb::FieldDescriptor*> fields;
    reflection.ListFields(part, &fields);
    bool has_newer = false;
    for (const pb::FieldDescriptor* field : fields) {
        if (field->message_type() == pb::UninterpretedOption::descriptor()) {
            has_newer |= drop_from_options(part, *field);
        } else if (field->message_type() != nullptr && !field->is_repeated()) {
            has_newer |= drop_unknown_proto_options(*reflection.MutableMessage(&part, field));
        } else if (field->message_type() != nullptr) {
            for (int i = 0; i < reflection.FieldSize(part, field); ++i)
                has_newer |=
                    drop_unknown_proto_options(*reflection.MutableRepeatedMessage(&part, field, i));
        }
    }
    return has_newer;
}

}  // namespace millrace::schema

// src/schema/proto_decode.cc: the columns of a Protobuf message, and its wire format.
//
// The payload is read without building a message: the library's dynamic messages take the memory of
// all their fields for every two bytes of input. One level at a time is split into its fields,
// which are sorted, so that each is handed over once.
#include <fmt/core.h>
#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <bit>
#include <map>

#include "millrace/base/varint.h"
#include "schema/payload_decoder.h"
#include "schema/proto.h"

namespace millrace::schema {
namespace {

using WireField = pb::FieldDescriptor;

enum class Wire : uint8_t { Varint, Fixed64, Bytes, Group, GroupEnd, Fixed32 };

Wire wire_of(const WireField& field) {
    switch (field.type()) {
        case WireField::TYPE_DOUBLE:
        case WireField::TYPE_FIXED64:
        case WireField::TYPE_SFIXED64: return Wire::Fixed64;
        case WireField::TYPE_FLOAT:
        case WireField::TYPE_FIXED32:
        case WireField::TYPE_SFIXED32: return Wire::Fixed32;
        case WireField::TYPE_STRING:
        case WireField::TYPE_BYTES:
        case WireField::TYPE_MESSAGE: return Wire::Bytes;
        case WireField::TYPE_GROUP: return Wire::Group;
        default: return Wire::Varint;
    }
}

/// Messages of the library that are not shown as a struct of their fields.
enum class ProtoShape : uint8_t {
    Struct,
    Timestamp,
    Wrapper,  // its one field
    Json,     // Struct, ListValue and Value: the one field that is set, as JSON text
    Any,      // its fields, as JSON text
};

ProtoShape shape_of(const pb::Descriptor& message) {
    std::string_view file = message.file()->name();
    if (!file.starts_with(kProtoLibraryPath) || message.map_key() != nullptr)
        return ProtoShape::Struct;
    file.remove_prefix(kProtoLibraryPath.size());
    if (file == "timestamp.proto") return ProtoShape::Timestamp;
    if (file == "wrappers.proto") return ProtoShape::Wrapper;
    if (file == "struct.proto") return ProtoShape::Json;
    return file == "any.proto" ? ProtoShape::Any : ProtoShape::Struct;
}

class ProtoDecoder final : public PayloadDecoder {
  public:
    explicit ProtoDecoder(const pb::Descriptor& root) : root_(root) {
        size_t fields = 0;
        set_type(message_type(root, 0, fields));
    }

  private:
    using Type = columns::Type;
    using Kind = columns::Kind;

    /// One occurrence of a field.
    struct Item {
        int field = 0;  // its index in the message; -1 once a later member of its oneof replaces it
        Wire wire = Wire::Varint;
        uint64_t number = 0;
        std::string_view bytes;
    };
    /// Of items_. Indexes, because reading a nested message appends to it.
    struct Items {
        size_t begin = 0;
        size_t end = 0;
        bool empty() const { return begin == end; }
    };

    /// By their numbers. They follow the message's own fields, also in their indexes.
    const std::vector<const WireField*>& extensions_of(const pb::Descriptor& message) {
        static const std::vector<const WireField*> none;
        if (message.extension_range_count() == 0) return none;
        const auto [found, is_new] = extensions_.try_emplace(&message);
        if (is_new) {
            message.file()->pool()->FindAllExtensions(&message, &found->second);
            std::ranges::sort(found->second, {}, &WireField::number);
        }
        return found->second;
    }

    int fields_in(const pb::Descriptor& message) {
        return message.field_count() + static_cast<int>(extensions_of(message).size());
    }

    const WireField& field_at(const pb::Descriptor& message, int index) {
        const int own = message.field_count();
        return *(index < own ? message.field(index)
                             : extensions_of(message)[static_cast<size_t>(index - own)]);
    }

    /// -1 for an unknown number.
    int index_of(const pb::Descriptor& message, int number) {
        if (const WireField* field = message.FindFieldByNumber(number)) return field->index();
        const std::vector<const WireField*>& all = extensions_of(message);
        const auto found = std::ranges::lower_bound(all, number, {}, &WireField::number);
        if (found == all.end() || (*found)->number() != number) return -1;
        return message.field_count() + static_cast<int>(found - all.begin());
    }

    /// Protobuf's JSON has the brackets. A column needs them only beside a field of that name.
    static std::string extension_name(const WireField& field, bool plain) {
        const std::string& name = field.full_name();
        const bool is_taken = field.containing_type()->FindFieldByName(name) != nullptr;
        return plain || is_taken ? "[" + name + "]" : name;
    }

    bool is_json_text(const pb::Descriptor& message, ProtoShape shape) const {
        return shape >= ProtoShape::Json || std::ranges::find(open_, &message) != open_.end();
    }

    std::optional<Type> message_type(const pb::Descriptor& message, size_t level, size_t& fields) {
        const ProtoShape shape = shape_of(message);
        if (is_json_text(message, shape)) return json_text_type();
        if (fields_in(message) == 0 && level > 0) return presence_type();
        if (shape == ProtoShape::Timestamp) return Type::of(Kind::Timestamp);
        if (shape == ProtoShape::Wrapper) return single_type(*message.field(0), level, fields);
        std::vector<columns::Field> members;
        open_.push_back(&message);
        for (int i = 0; i < fields_in(message); ++i) {
            const WireField& field = field_at(message, i);
            auto type = single_type(field.is_map() ? *field.message_type()->map_value() : field,
                                    level + (field.is_repeated() ? 2 : 1), fields);
            if (!type) continue;
            if (field.is_repeated())
                type = (field.is_map() ? Type::map_of : Type::array_of)(std::move(*type));
            members.push_back(columns::Field::wanted(
                field.is_extension() ? extension_name(field, false) : field.name(),
                std::move(*type)));
        }
        open_.pop_back();
        return Type::struct_of(std::move(members));
    }

    /// Nothing beyond the limits.
    std::optional<Type> single_type(const WireField& field, size_t level, size_t& fields) {
        if (level > columns::kLevelsMax || ++fields > kTypeFieldsMax) return std::nullopt;
        switch (field.cpp_type()) {
            case WireField::CPPTYPE_MESSAGE:
                if (const columns::Logical meaning = proto_meaning_of(field)) {
                    meanings_[&field] = meaning;
                    return meaning.column_type();
                }
                return message_type(*field.message_type(), level, fields);
            case WireField::CPPTYPE_UINT64: return Type::decimal(20, 0);
            case WireField::CPPTYPE_FLOAT:
            case WireField::CPPTYPE_DOUBLE: return Type::of(Kind::Double);
            case WireField::CPPTYPE_BOOL: return Type::of(Kind::Boolean);
            case WireField::CPPTYPE_ENUM:
            case WireField::CPPTYPE_STRING:
                return Type::of(field.type() == WireField::TYPE_BYTES ? Kind::Binary
                                                                      : Kind::String);
            default: return Type::of(Kind::Long);
        }
    }

    bool read(std::string_view payload, bool plain) override {
        items_.assign(1, {0, Wire::Bytes, 0, payload});
        open_.clear();
        return message(root_, {0, 1}, plain, 0);
    }

    bool cut_off() { return fail("the Protobuf payload is cut off or malformed"); }

    bool take_varint(std::string_view& rest, uint64_t& number) {
        const auto* at = reinterpret_cast<const uint8_t*>(rest.data());
        const uint8_t* end = read_unsigned_varlong(at, at + rest.size(), number);
        if (end == nullptr) return cut_off();
        rest.remove_prefix(static_cast<size_t>(end - at));
        return true;
    }

    /// The value of `item.wire`, which is not a group.
    bool take_value(std::string_view& rest, Item& item) {
        if (item.wire == Wire::Varint) return take_varint(rest, item.number);
        uint64_t size = item.wire == Wire::Fixed32 ? 4 : 8;
        if (item.wire == Wire::Bytes && !take_varint(rest, size)) return false;
        if (size > rest.size()) return cut_off();
        item.bytes = rest.substr(0, size);
        rest.remove_prefix(size);
        if (item.wire != Wire::Bytes) item.number = little_endian(item.bytes);
        return true;
    }

    /// A tag and its value. `item.field` is the field's number here.
    bool take_item(std::string_view& rest, Item& item, size_t depth) {
        uint64_t tag = 0;
        if (!take_varint(rest, tag)) return false;
        if (tag < 8 || tag > UINT32_MAX || (tag & 7) > static_cast<uint64_t>(Wire::Fixed32))
            return fail("a field's tag is invalid");
        item = {static_cast<int>(tag >> 3), static_cast<Wire>(tag & 7), 0, {}};
        if (item.wire == Wire::GroupEnd) return true;
        if (item.wire != Wire::Group) return take_value(rest, item);
        const std::string_view start = rest;
        for (Item inner; may_read(depth);) {
            item.bytes = start.substr(0, start.size() - rest.size());
            if (!take_item(rest, inner, depth + 1)) return false;
            if (inner.wire == Wire::GroupEnd) return inner.field == item.field || cut_off();
        }
        return false;
    }

    /// Appends the fields of a message, sorted. Several `parts` of one message are merged.
    bool split(const pb::Descriptor& type, Items parts, size_t depth, Items& fields) {
        fields.begin = items_.size();
        for (size_t part = parts.begin; part < parts.end; ++part) {
            for (std::string_view rest = items_[part].bytes; !rest.empty();) {
                Item item;
                if (!take_item(rest, item, depth)) return false;
                if (item.wire == Wire::GroupEnd) return cut_off();
                item.field = index_of(type, item.field);
                if (item.field < 0) continue;
                const WireField* field = &field_at(type, item.field);
                if (item.wire != wire_of(*field) &&
                    !(item.wire == Wire::Bytes && field->is_packable())) {
                    fail("the wire type is not that of the field");
                    return failed_in(field->name());
                }
                if (items_.size() > columns::kValueNodesMax)
                    return fail("the payload has too many fields");
                items_.push_back(item);
            }
        }
        const std::span<Item> found = std::span(items_).subspan(fields.begin);
        if (type.real_oneof_decl_count() > 0) drop_replaced(type, found);
        if (!std::ranges::is_sorted(found, {}, &Item::field))
            std::ranges::stable_sort(found, {}, &Item::field);
        fields.end = items_.size();
        take_field(fields, -1);
        return true;
    }

    /// Setting a member of a oneof clears what was set before it.
    void drop_replaced(const pb::Descriptor& type, std::span<Item> found) {
        constexpr int kUnset = -2;
        last_members_.assign(static_cast<size_t>(type.real_oneof_decl_count()), kUnset);
        for (auto item = found.rbegin(); item != found.rend(); ++item) {
            const pb::OneofDescriptor* oneof = field_at(type, item->field).real_containing_oneof();
            if (oneof == nullptr) continue;
            int& last = last_members_[static_cast<size_t>(oneof->index())];
            last = last == kUnset || last == item->field ? item->field : -1;
            item->field = last;
        }
    }

    /// Takes the occurrences of the field with this index off the front of `fields`.
    Items take_field(Items& fields, int index) const {
        const size_t begin = fields.begin;
        while (!fields.empty() && items_[fields.begin].field == index)
            ++fields.begin;
        return {begin, fields.begin};
    }

    Item last_of(Items items) const { return items.empty() ? Item() : items_[items.end - 1]; }

    bool message(const pb::Descriptor& type, Items parts, bool plain, size_t depth) {
        const size_t mark = items_.size();
        Items fields;
        ++depth;
        if (!may_read(depth) || !split(type, parts, depth, fields)) return false;
        const ProtoShape shape = shape_of(type);
        const bool as_text = !plain && is_json_text(type, shape);
        if (as_text) sink().begin_json_text();
        plain = plain || as_text;
        bool ok = false;
        switch (shape) {
            case ProtoShape::Timestamp: ok = time_of(fields, plain); break;
            case ProtoShape::Wrapper: ok = single(*type.field(0), fields, plain, depth); break;
            case ProtoShape::Json: ok = json_of(type, fields, depth); break;
            default: ok = members(type, fields, plain, depth);
        }
        if (ok && as_text) sink().end_json_text();
        items_.resize(mark);
        return ok;
    }

    bool time_of(Items fields, bool plain) {
        const auto seconds = static_cast<int64_t>(last_of(take_field(fields, 0)).number);
        const auto nanos = static_cast<int32_t>(last_of(fields).number);
        if (nanos < 0 || nanos > 999'999'999) return fail("a Timestamp's nanos are out of range");
        put_time(seconds, nanos, plain);
        return true;
    }

    bool json_of(const pb::Descriptor& type, Items fields, size_t depth) {
        const WireField& field = *type.field(last_of(fields).field);
        if (field.enum_type() == nullptr) return whole_field(field, fields, true, depth);
        sink().null();  // null_value, or no member at all
        return true;
    }

    bool members(const pb::Descriptor& type, Items fields, bool plain, size_t depth) {
        open_.push_back(&type);
        sink().begin_object();
        for (int i = 0, count = fields_in(type); i < count; ++i) {
            if (!may_read(depth)) return false;
            const WireField& field = field_at(type, i);
            const Items items = take_field(fields, i);
            if (items.empty() && field.is_extension()) continue;
            if (items.empty() && field.is_required()) {
                fail("a required field is missing");
                return failed_in(field.name());
            }
            // An absent field without presence has its type's default value.
            const bool has_default =
                field.has_default_value() && field.real_containing_oneof() == nullptr;
            if (items.empty() && field.has_presence() && !has_default) continue;
            field.is_extension() ? sink().key(extension_name(field, plain))
                                 : sink().key(field.name());
            if (!whole_field(field, items, plain, depth)) return failed_in(field.name());
        }
        sink().end_object();
        open_.pop_back();
        return true;
    }

    bool whole_field(const WireField& field, Items items, bool plain, size_t depth) {
        if (!field.is_repeated()) return single(field, items, plain, depth);
        const bool is_map = field.is_map();
        is_map ? sink().begin_object() : sink().begin_array();
        for (size_t i = items.begin; i < items.end; ++i) {
            const bool is_packed = items_[i].wire != wire_of(field);
            const bool ok = is_map      ? entry(*field.message_type(), i, plain, depth + 1)
                            : is_packed ? packed(field, items_[i].bytes, plain)
                                        : single(field, {i, i + 1}, plain, depth + 1);
            if (!ok) return failed_in(i - items.begin);
        }
        is_map ? sink().end_object() : sink().end_array();
        return true;
    }

    bool packed(const WireField& field, std::string_view rest, bool plain) {
        for (Item item{0, wire_of(field), 0, {}}; !rest.empty();) {
            if (!may_read(0) || !take_value(rest, item)) return false;
            put_scalar(field, item, plain);
        }
        return true;
    }

    bool entry(const pb::Descriptor& type, size_t at, bool plain, size_t depth) {
        const size_t mark = items_.size();
        Items fields;
        if (!may_read(depth) || !split(type, {at, at + 1}, depth, fields)) return false;
        const WireField& key_field = *type.map_key();
        const Item key = last_of(take_field(fields, 0));
        switch (key_field.cpp_type()) {
            case WireField::CPPTYPE_STRING: sink().key(key.bytes); break;
            case WireField::CPPTYPE_BOOL: sink().key(key.number != 0 ? "true" : "false"); break;
            case WireField::CPPTYPE_UINT64: sink().key(std::to_string(key.number)); break;
            default: sink().key(std::to_string(integer_of(key_field, key.number)));
        }
        const bool ok = single(*type.map_value(), fields, plain, depth);
        items_.resize(mark);
        return ok;
    }

    /// Of several occurrences the last counts, but messages are merged.
    bool single(const WireField& field, Items items, bool plain, size_t depth) {
        if (const pb::Descriptor* type = field.message_type()) {
            const auto meaning = plain ? meanings_.end() : meanings_.find(&field);
            if (meaning == meanings_.end()) return message(*type, items, plain, depth);
            sink().begin_converted();
            if (!message(*type, items, plain, depth)) return false;
            sink().end_converted(meaning->second);
            return true;
        }
        if (items.empty()) {
            put_default(field, plain);
        } else {
            put_scalar(field, last_of(items), plain);
        }
        return true;
    }

    static int64_t integer_of(const WireField& field, uint64_t bits) {
        const auto low = static_cast<uint32_t>(bits);
        if (field.type() == WireField::TYPE_SINT32) return zigzag_decode(low);
        if (field.type() == WireField::TYPE_SINT64) return zigzag_decode64(bits);
        if (field.cpp_type() == WireField::CPPTYPE_INT32) return static_cast<int32_t>(low);
        return field.cpp_type() == WireField::CPPTYPE_UINT32 ? low : static_cast<int64_t>(bits);
    }

    void put_string(const WireField& field, std::string_view bytes) {
        field.type() == WireField::TYPE_BYTES ? sink().bytes(bytes) : sink().text(bytes);
    }

    void put_scalar(const WireField& field, const Item& item, bool plain) {
        const auto low = static_cast<uint32_t>(item.number);
        switch (field.cpp_type()) {
            case WireField::CPPTYPE_STRING: return put_string(field, item.bytes);
            case WireField::CPPTYPE_BOOL: return sink().boolean(item.number != 0);
            case WireField::CPPTYPE_UINT64: return sink().decimal(item.number, 0);
            case WireField::CPPTYPE_FLOAT: return put_float(std::bit_cast<float>(low), plain);
            case WireField::CPPTYPE_DOUBLE: return sink().real(std::bit_cast<double>(item.number));
            case WireField::CPPTYPE_ENUM: {
                const auto number = static_cast<int32_t>(low);
                const auto* known = field.enum_type()->FindValueByNumber(number);
                if (known != nullptr) return sink().text(known->name());
                return sink().text(std::to_string(number));
            }
            default: return sink().integer(integer_of(field, item.number));
        }
    }

    void put_default(const WireField& field, bool plain) {
        switch (field.cpp_type()) {
            case WireField::CPPTYPE_STRING: return put_string(field, field.default_value_string());
            case WireField::CPPTYPE_BOOL: return sink().boolean(field.default_value_bool());
            case WireField::CPPTYPE_UINT64: return sink().decimal(field.default_value_uint64(), 0);
            case WireField::CPPTYPE_FLOAT: return put_float(field.default_value_float(), plain);
            case WireField::CPPTYPE_DOUBLE: return sink().real(field.default_value_double());
            case WireField::CPPTYPE_ENUM: return sink().text(field.default_value_enum()->name());
            case WireField::CPPTYPE_INT32: return sink().integer(field.default_value_int32());
            case WireField::CPPTYPE_UINT32: return sink().integer(field.default_value_uint32());
            default: return sink().integer(field.default_value_int64());
        }
    }

    const pb::Descriptor& root_;
    std::map<const WireField*, columns::Logical> meanings_;
    std::map<const pb::Descriptor*, std::vector<const WireField*>> extensions_;
    std::vector<Item> items_;
    std::vector<const pb::Descriptor*> open_;  // the messages around the current value
    std::vector<int> last_members_;
};

}  // namespace

std::unique_ptr<Decoder> make_proto_decoder(const pb::Descriptor& message) {
    return std::make_unique<ProtoDecoder>(message);
}

}  // namespace millrace::schema

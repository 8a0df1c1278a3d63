// src/schema/avro_decode.cc: the columns of an Avro schema, and its binary encoding.
#include <fmt/core.h>

#include <algorithm>
#include <bit>

#include "millrace/base/encoding.h"
#include "millrace/base/varint.h"
#include "schema/avro.h"
#include "schema/payload_decoder.h"

namespace millrace::schema {
namespace {

bool is_narrow_decimal(const AvroType& type) {
    return type.logical == AvroLogical::Decimal && type.precision <= columns::kDecimalDigitsMax;
}

class AvroDecoder final : public PayloadDecoder {
  public:
    AvroDecoder(const AvroType& root, size_t types) : root_(root), open_(types) {
        size_t fields = 0;
        set_type(column_type(root, 0, fields));
        const auto has_name = [](const AvroType* type) {
            return member_of(type->json, "connect.name") != nullptr;
        };
        is_of_connect_ =
            has_name(&root) || (root.kind == AvroKind::Union &&
                                std::ranges::any_of(root.fields, has_name, &AvroField::type));
    }

    bool is_of_connect() const override { return is_of_connect_; }

  private:
    using Type = columns::Type;
    using Kind = columns::Kind;

    /// Nothing for what can only be null, and beyond the limits.
    std::optional<Type> column_type(const AvroType& type, size_t level, size_t& fields) {
        std::optional<Type> found = unnamed_column_type(type, level, fields);
        if (found && type.kind != AvroKind::Union) {
            found->source_name = type.kind == AvroKind::Float
                                     ? "float"
                                     : text_of(member_of(type.json, "connect.name"));
        }
        return found;
    }

    std::optional<Type> unnamed_column_type(const AvroType& type, size_t level, size_t& fields) {
        if (level > columns::kLevelsMax || ++fields > kTypeFieldsMax) return std::nullopt;
        if (type.meaning) return type.meaning.column_type();
        if (type.logical == AvroLogical::Uuid) return Type::of(Kind::String);
        switch (type.kind) {
            case AvroKind::Null: return std::nullopt;
            case AvroKind::Boolean: return Type::of(Kind::Boolean);
            case AvroKind::Int:
            case AvroKind::Long: return Type::of(Kind::Long);
            case AvroKind::Float:
            case AvroKind::Double: return Type::of(Kind::Double);
            case AvroKind::Bytes:
            case AvroKind::Fixed: return Type::of(Kind::Binary);
            case AvroKind::String:
            case AvroKind::Enum: return Type::of(Kind::String);
            case AvroKind::Array:
            case AvroKind::Map: {
                auto item = column_type(*type.items, level + 1, fields);
                if (!item) return std::nullopt;
                return (type.kind == AvroKind::Map ? Type::map_of
                                                   : Type::array_of)(std::move(*item));
            }
            case AvroKind::Union:
                if (type.size > 1) break;
                for (const AvroField& branch : type.fields) {
                    if (branch.type->kind != AvroKind::Null)
                        return column_type(*branch.type, level, fields);
                }
                return std::nullopt;
            case AvroKind::Record:
                if (open_[type.index] != 0) return json_text_type();
                if (type.fields.empty() && level > 0) return presence_type();
                break;
        }
        std::vector<columns::Field> members;
        ++open_[type.index];
        for (const AvroField& field : type.fields) {
            if (auto member = column_type(*field.type, level + 1, fields))
                members.push_back(
                    columns::Field::wanted(std::string(field.name), std::move(*member)));
        }
        --open_[type.index];
        Type whole = Type::struct_of(std::move(members));
        return type.kind == AvroKind::Union ? Type::wrapped(std::move(whole)) : whole;
    }

    bool read(std::string_view payload, bool plain) override {
        rest_ = payload;
        if (!value(root_, plain, 0)) return false;
        return rest_.empty() || fail(fmt::format("{} bytes follow the Avro value", rest_.size()));
    }

    bool cut_off() { return fail("the Avro payload ends too early"); }

    bool take(size_t size, std::string_view& bytes) {
        if (size > rest_.size()) return cut_off();
        bytes = rest_.substr(0, size);
        rest_.remove_prefix(size);
        return true;
    }

    bool take_long(int64_t& number) {
        const auto* at = reinterpret_cast<const uint8_t*>(rest_.data());
        const uint8_t* end = read_varlong(at, at + rest_.size(), number);
        if (end == nullptr)
            return rest_.size() < kVarlongBytesMax ? cut_off() : fail("a number is too long");
        rest_.remove_prefix(static_cast<size_t>(end - at));
        return true;
    }

    bool take_bytes(std::string_view& bytes) {
        int64_t size = 0;
        if (!take_long(size)) return false;
        return size < 0 ? fail("a length is negative") : take(static_cast<size_t>(size), bytes);
    }

    bool take_index(size_t count, std::string_view of, size_t& index) {
        int64_t number = 0;
        if (!take_long(number)) return false;
        index = static_cast<size_t>(number);
        return index < count || fail(fmt::format("the {} has no index {}", of, number));
    }

    bool value(const AvroType& type, bool plain, size_t depth) {
        if (plain || !type.meaning) return as_written(type, plain, depth);
        sink().begin_converted();
        if (!as_written(type, plain, depth)) return false;
        sink().end_converted(type.meaning);
        return true;
    }

    bool as_written(const AvroType& type, bool plain, size_t depth) {
        if (!may_read(depth)) return false;
        std::string_view bytes;
        size_t index = 0;
        switch (type.kind) {
            case AvroKind::Null: sink().null(); return true;
            case AvroKind::Boolean:
                if (!take(1, bytes)) return false;
                sink().boolean(bytes[0] != 0);
                return (bytes[0] & ~1) == 0 || fail("a boolean is neither 0 nor 1");
            case AvroKind::Int:
            case AvroKind::Long: return integer(type, plain);
            case AvroKind::Float:
            case AvroKind::Double: return real(type.kind == AvroKind::Float, plain);
            case AvroKind::String:
                if (!take_bytes(bytes)) return false;
                sink().text(bytes);
                return true;
            case AvroKind::Bytes: return take_bytes(bytes) && put_bytes(type, bytes, plain);
            case AvroKind::Fixed: return take(type.size, bytes) && put_bytes(type, bytes, plain);
            case AvroKind::Enum:
                if (!take_index(type.symbols.size(), "enum", index)) return false;
                sink().text(type.symbols[index]);
                return true;
            case AvroKind::Array:
            case AvroKind::Map: return blocks(type, plain, depth + 1);
            case AvroKind::Union: return branch_of(type, plain, depth);
            case AvroKind::Record: return record(type, plain, depth + 1);
        }
        return false;
    }

    bool integer(const AvroType& type, bool plain) {
        int64_t number = 0;
        if (!take_long(number)) return false;
        if (type.kind == AvroKind::Int && number != static_cast<int32_t>(number))
            return fail("an int has more than 32 bits");
        if (plain && type.logical == AvroLogical::Date) {
            sink().date(static_cast<int32_t>(number));
        } else if (plain && type.logical == AvroLogical::Timestamp) {
            const int64_t borrow = number % type.ticks < 0 ? 1 : 0;
            const int64_t part = number % type.ticks + borrow * type.ticks;
            put_time(number / type.ticks - borrow, part * (1'000'000'000 / type.ticks), plain);
        } else {
            sink().integer(number);
        }
        return true;
    }

    bool real(bool is_float, bool plain) {
        std::string_view bytes;
        if (!take(is_float ? sizeof(float) : sizeof(double), bytes)) return false;
        const uint64_t bits = little_endian(bytes);
        if (is_float) {
            put_float(std::bit_cast<float>(static_cast<uint32_t>(bits)), plain);
        } else {
            sink().real(std::bit_cast<double>(bits));
        }
        return true;
    }

    bool put_bytes(const AvroType& type, std::string_view bytes, bool plain) {
        if (type.logical == AvroLogical::Uuid) {
            sink().text(guid_text(ByteView(bytes)));
            return true;
        }
        if (!plain || !is_narrow_decimal(type)) {
            sink().bytes(bytes);
            return true;
        }
        // Two's complement, the most significant byte first.
        columns::Int128 unscaled = !bytes.empty() && (bytes[0] & 0x80) != 0 ? -1 : 0;
        for (const char byte : bytes) {
            const columns::Int128 top = unscaled >> 119;
            if (top != 0 && top != -1) return fail("a decimal has more than 128 bits");
            unscaled = unscaled * 256 + static_cast<uint8_t>(byte);
        }
        sink().decimal(unscaled, type.scale);
        return true;
    }

    bool blocks(const AvroType& type, bool plain, size_t depth) {
        const bool is_map = type.kind == AvroKind::Map;
        is_map ? sink().begin_object() : sink().begin_array();
        for (size_t index = 0;;) {
            int64_t count = 0;
            int64_t block_bytes = 0;  // follows a negative count
            if (!take_long(count) || (count < 0 && !take_long(block_bytes))) return false;
            if (count == 0) break;
            const auto bits = static_cast<uint64_t>(count);
            if (!may_read_list(count < 0 ? 0 - bits : bits)) return false;
            for (; count != 0; count += count < 0 ? 1 : -1, ++index) {
                std::string_view key;
                if (is_map && !take_bytes(key)) return failed_in(index);
                if (is_map) sink().key(key);
                if (!value(*type.items, plain, depth)) return failed_in(index);
            }
        }
        is_map ? sink().end_object() : sink().end_array();
        return true;
    }

    bool branch_of(const AvroType& type, bool plain, size_t depth) {
        size_t index = 0;
        if (!take_index(type.fields.size(), "union", index)) return false;
        const AvroField& branch = type.fields[index];
        const bool is_null = branch.type->kind == AvroKind::Null;
        const bool is_row = depth == 0 && !is_wrapped();  // which is an object even if it is null
        if (plain || (is_null ? !is_row : type.size == 1)) return value(*branch.type, plain, depth);
        if (!is_row) {
            sink().begin_branch(branch.name);
            if (!value(*branch.type, plain, depth + 1)) return false;
            sink().end_branch();
            return true;
        }
        sink().begin_object();
        if (!is_null) {
            sink().key(branch.name);
            if (!value(*branch.type, plain, depth + 1)) return false;
        }
        sink().end_object();
        return true;
    }

    bool record(const AvroType& type, bool plain, size_t depth) {
        const bool recurs = !plain && open_[type.index] != 0;
        if (recurs) sink().begin_json_text();
        sink().begin_object();
        ++open_[type.index];
        bool ok = true;
        for (auto field = type.fields.begin(); ok && field != type.fields.end(); ++field) {
            sink().key(field->name);
            ok = value(*field->type, plain || recurs, depth) || failed_in(field->name);
        }
        --open_[type.index];
        if (!ok) return false;
        sink().end_object();
        if (recurs) sink().end_json_text();
        return true;
    }

    const AvroType& root_;
    std::vector<uint32_t> open_;  // by type: how often the current value lies inside of it
    std::string_view rest_;
    bool is_of_connect_ = false;
};

}  // namespace

std::unique_ptr<Decoder> make_avro_decoder(const AvroType& root, size_t types) {
    return std::make_unique<AvroDecoder>(root, types);
}

}  // namespace millrace::schema

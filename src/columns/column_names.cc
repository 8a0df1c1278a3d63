// src/columns/column_names.cc: which characters a name keeps, and which names count as equal.
#include "columns/column_names.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "columns/field_ids.h"
#include "columns/scalars.h"

namespace millrace::columns {
namespace {

constexpr size_t kColumnNameCharactersMax = 128;

/// Iceberg and Spark use these for top-level columns of their own.
constexpr std::string_view kReservedNames[] = {
    "_file",     "_pos",         "_deleted",        "_spec_id",          "_partition",
    "_metadata", "_change_type", "_commit_version", "_commit_timestamp", "_row_id"};

/// Letters, their marks and digits. Letters whose other case kCapitals lacks are left out.
constexpr std::pair<char32_t, char32_t> kNameCharacters[] = {
    {'0', '9'},        {'A', 'Z'},       {'a', 'z'},       {0xB5, 0xB5},     {0xC0, 0xD6},
    {0xD8, 0xF6},      {0xF8, 0x17E},    {0x1A0, 0x1A1},   {0x1AF, 0x1B0},   {0x1CD, 0x1DC},
    {0x1F8, 0x21F},    {0x250, 0x2AF},   {0x300, 0x36F},   {0x386, 0x386},   {0x388, 0x3CE},
    {0x400, 0x481},    {0x48A, 0x4BF},   {0x4C1, 0x4CE},   {0x4D0, 0x556},   {0x561, 0x587},
    {0x591, 0x5F2},    {0x620, 0x109F},  {0x10D0, 0x137C}, {0x1400, 0x167F}, {0x1700, 0x1C7F},
    {0x1E00, 0x1E95},  {0x1EA0, 0x1EFF}, {0x3005, 0x3007}, {0x3041, 0xA4CF}, {0xAC00, 0xD7A3},
    {0xF900, 0xFAFF},  {0xFF10, 0xFF19}, {0xFF21, 0xFF3A}, {0xFF41, 0xFF5A}, {0xFF66, 0xFF9F},
    {0x20000, 0x3FFFF}};

struct Capitals {
    char32_t first;
    char32_t last;
    char32_t first_small;  // first + 1: capital and small letters alternate
};
constexpr Capitals kCapitals[] = {
    {'A', 'Z', 'a'},         {0xB5, 0xB5, 0x3BC},   {0xC0, 0xDE, 0xE0},    {0x130, 0x130, 'i'},
    {0x131, 0x131, 'i'},     {0x100, 0x137, 0x101}, {0x139, 0x148, 0x13A}, {0x14A, 0x177, 0x14B},
    {0x178, 0x178, 0xFF},    {0x179, 0x17E, 0x17A}, {0x1A0, 0x1A1, 0x1A1}, {0x1AF, 0x1B0, 0x1B0},
    {0x1CD, 0x1DC, 0x1CE},   {0x1F8, 0x21F, 0x1F9}, {0x386, 0x386, 0x3AC}, {0x388, 0x38A, 0x3AD},
    {0x38C, 0x38C, 0x3CC},   {0x38E, 0x38F, 0x3CD}, {0x391, 0x3AB, 0x3B1}, {0x3C2, 0x3C2, 0x3C3},
    {0x400, 0x40F, 0x450},   {0x410, 0x42F, 0x430}, {0x460, 0x481, 0x461}, {0x48A, 0x4BF, 0x48B},
    {0x4C1, 0x4CE, 0x4C2},   {0x4D0, 0x52F, 0x4D1}, {0x531, 0x556, 0x561}, {0x1E00, 0x1EFF, 0x1E01},
    {0xFF21, 0xFF3A, 0xFF41}};

char32_t small_letter(char32_t code) {
    if (code < 0x80) return code >= 'A' && code <= 'Z' ? code + ('a' - 'A') : code;
    for (const Capitals& range : kCapitals) {
        if (code < range.first || code > range.last) continue;
        const bool alternates = range.first_small == range.first + 1;
        return alternates && (code - range.first) % 2 == 1 ? code
                                                           : code - range.first + range.first_small;
    }
    return code;
}

bool same_name(std::string_view one, std::string_view other) {
    while (!one.empty() && !other.empty())
        if (small_letter(take_character(one)) != small_letter(take_character(other))) return false;
    return one.empty() && other.empty();
}

std::string plain_name(std::string_view source) {
    std::string name;
    for (size_t count = 0; !source.empty() && count < kColumnNameCharactersMax; ++count) {
        const char32_t code = take_character(source);
        const bool is_kept = std::ranges::any_of(kNameCharacters, [code](const auto& range) {
            return code >= range.first && code <= range.second;
        });
        append_character(name, is_kept ? code : U'_');
    }
    return name.empty() ? "_" : name;
}

std::string type_suffix(const Type& type) {
    if (type.form == Form::Digits) return "decimal";
    if (unit_digits(type.form) > 0)
        return type.form == Form::Millis   ? "millis"
               : type.form == Form::Micros ? "micros"
                                           : "nanos";
    if (type.form == Form::Wrapped && type.kind != Kind::Boolean)
        return type.kind == Kind::String ? "json" : "union";
    const std::string name = type_name(type);
    return name.substr(0, name.find_first_of("(<"));
}

}  // namespace

std::string column_name(const Field& field, const std::vector<Field>& siblings, size_t level) {
    const auto taken = [&](std::string_view name) {
        const auto is_it = [name](std::string_view other) { return same_name(other, name); };
        return (level == 1 && std::ranges::any_of(kReservedNames, is_it)) ||
               (level == 1 && is_it(kKeyTimestampColumn) && std::ranges::any_of(siblings, is_op)) ||
               std::ranges::any_of(siblings, is_it, &Field::name);
    };
    std::string plain =
        level == 1 && field.source == kKeySource ? "kafka_key_fields" : plain_name(field.source);
    const bool is_further = std::ranges::any_of(siblings, [&](const Field& other) {
        return other.source == field.source && (level > 1 || !is_fixed(other));
    });
    if (is_further) plain.append("_").append(type_suffix(field.type));
    std::string name = plain;
    for (int suffix = 2; taken(name); ++suffix)
        name.assign(plain).append("_").append(std::to_string(suffix));
    return name;
}

}  // namespace millrace::columns

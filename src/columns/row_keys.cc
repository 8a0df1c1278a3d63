// src/columns/row_keys.cc: decodes keys, and notes their forms.
#include "columns/row_keys.h"

#include "columns/change_events.h"
#include "millrace/base/encoding.h"

namespace millrace::columns {
namespace {

constexpr std::string_view kBytesForm = "bytes";
/// The magic byte and the schema id.
constexpr size_t kSchemaPrefixBytes = 5;
constexpr std::string_view kStructPrefix = "Struct{";

/// A row of a database has the columns of its key.
bool repeats_key(const Node& row, const Node& key) {
    for (const Node* name = &key + 1; name != key.next(); name = name[1].next())
        if (row.member(name->text()) == nullptr) return false;
    return true;
}

}  // namespace

std::optional<ByteView> RowKeys::text_of_key(const Node& key) {
    if (key.tag == Tag::Null) return std::nullopt;
    text_.clear();
    append_change_key(text_, key);
    return ByteView(text_);
}

std::optional<ByteView> RowKeys::of_event(const Record& record, const Node* decoded) {
    if (decoded == nullptr && record.key && json_.parse(record.key->text()).ok())
        decoded = &connect_payload(json_.root());
    if (decoded == nullptr || decoded->tag == Tag::Null) return std::nullopt;
    forms_.note_key(*decoded, record.timestamp.value);
    return text_of_key(*decoded);
}

std::optional<ByteView> RowKeys::of_upsert(const Record& record, const Node* decoded,
                                           const Node* row, bool is_of_source) {
    if (!record.key) return std::nullopt;
    bool has_form = decoded != nullptr;
    if (!has_form && record.key->text().starts_with('{') && json_.parse(record.key->text()).ok()) {
        decoded = &connect_payload(json_.root());
        // The objects of an application may differ in their members on purpose.
        has_form =
            is_of_source || decoded != &json_.root() ||
            (row != nullptr && record.key->size <= kKeyBytesMax && repeats_key(*row, *decoded));
        if (!has_form) return text_of_key(*decoded);
    }
    if (has_form && decoded->tag != Tag::Null) {
        forms_.note_key(*decoded, record.timestamp.value);
    } else if (row != nullptr && record.key->size <= kKeyBytesMax) {
        note_bytes(record, *row);
    }
    return decoded == nullptr ? record.key : text_of_key(*decoded);
}

/// StringConverter writes a key as Struct{id=1,region=5}. Its values may have commas.
void RowKeys::note_bytes(const Record& record, const Node& row) {
    const std::string_view key = record.key->text();
    if (!key.starts_with(kStructPrefix)) return forms_.note_key(kBytesForm, record.timestamp.value);
    text_ = kStructPrefix;
    for (size_t at = kStructPrefix.size(); at != 0; at = key.find(',', at) + 1) {
        const std::string_view name = key.substr(at, key.find('=', at) - at);
        if (row.member(name) != nullptr) text_.append(name).append(",");
    }
    forms_.note_key(text_ += '}', record.timestamp.value);
}

void RowKeys::note_undecoded(const Record& record, const Node* decoded) {
    if (decoded == nullptr || !record.key || !record.key->text().starts_with('\0')) return;
    const std::string_view prefix = record.key->text().substr(0, kSchemaPrefixBytes);
    forms_.note_key("schema " + hex_text(ByteView(prefix)), record.timestamp.value);
}

}  // namespace millrace::columns

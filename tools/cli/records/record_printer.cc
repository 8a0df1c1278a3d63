// tools/cli/records/record_printer.cc: how `consume` shows a record.
#include "cli/records/record_printer.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <utility>

#include "cli/records/record_schemas.h"
#include "cli/text/shown_text.h"

namespace millrace::cli {
namespace {

/// A multiple of 3, so that the Base64 of the pieces joins.
constexpr size_t kPieceBytes = size_t{48} << 10;

std::string compact_json(const Json& json) { return json.dump(-1, ' ', false, Json::error_handler_t::replace); }

/// Writes `"name":"text"`, with Base64 for bytes that are not UTF-8. It copies one piece at a time.
void put(std::ostream& out, const char* name, const std::optional<ByteView>& bytes) {
    out << ",\"" << name;
    if (!bytes) {
        out << "\":null";
        return;
    }
    std::string_view rest = bytes->text();
    const bool is_text = is_utf8(rest);
    out << (is_text ? "\":\"" : "Base64\":\"");
    while (!rest.empty()) {
        size_t size = std::min(rest.size(), kPieceBytes);
        while (is_text && size < rest.size() && (rest[size] & 0xc0) == 0x80) ++size;  // a whole character
        if (is_text) {
            const std::string quoted = compact_json(rest.substr(0, size));
            out << std::string_view(quoted).substr(1, quoted.size() - 2);
        } else {
            out << base64(rest.substr(0, size));
        }
        rest.remove_prefix(size);
    }
    out << '"';
}

/// Beside the bytes, which `produce --json` can send again.
void put_decoded(Json& json, const std::string& name, const DecodedPart& part) {
    if (part.schema_id != 0) json[name + "SchemaId"] = part.schema_id;
    if (part.json) json[name + "Decoded"] = *part.json;
    if (!part.error.empty()) json[name + "DecodeError"] = part.error;
}

/// Such as a dead letter.
bool has_only_headers(const record::RecordView& view) {
    record::HeaderView first;
    return (!view.value || view.value->empty()) && view.headers().next(first);
}

}  // namespace

void RecordPrinter::print(const FetchedRecord& found, const DecodedParts& decoded) const {
    if (json_) {
        write_json(std::cout, found, decoded);
        std::cout << '\n';
    } else if (!plain_) {
        const record::RecordView view = decoded.applied_to(found.record);
        std::cout << format_.text_of(
            {found.partition, found.offset, found.timestamp, found.log_append_time, view, found.delivery_count});
    } else {
        write_plain(std::cout, found, decoded);
        if (!on_terminal_ && has_only_headers(found.record) && !std::exchange(has_noted_headers_, true)) {
            std::cerr << fmt::format("note: {} @ {} has headers and no value; show headers with -o json\n",
                                     found.partition.to_string(), found.offset);
        }
    }
}

void RecordPrinter::write_plain(std::ostream& out, const FetchedRecord& found, const DecodedParts& decoded) const {
    const record::RecordView view = decoded.applied_to(found.record);
    out << fmt::format("{} @ {}  {}  ", found.partition.to_string(), found.offset, time_text(found.timestamp));
    if (found.delivery_count > 1) out << fmt::format("(delivery {})  ", *found.delivery_count);
    // On a terminal a line feed in a record must not look like the start of another record.
    const auto show = [&](const ByteView& bytes) -> std::ostream& {
        if (on_terminal_) return out << printable(bytes.text());
        for (size_t at = 0; at < bytes.size; at += kPieceBytes) out << bytes.text().substr(at, kPieceBytes);
        return out;
    };
    if (view.key) show(*view.key) << "  ";
    view.value ? show(*view.value) : out << "(null)";
    if (on_terminal_ && has_only_headers(found.record)) {
        record::HeaderView header;
        for (auto walk = found.record.headers(); walk.next(header);) {
            out << "\n    " << printable(header.key) << ": ";
            header.value ? show(*header.value) : out << "(null)";
        }
    }
    out << '\n';
}

void RecordPrinter::write_json(std::ostream& out, const FetchedRecord& found, const DecodedParts& decoded) {
    Json first{{"topic", found.partition.topic},
               {"partition", found.partition.partition},
               {"offset", found.offset}};
    first["timestamp"] = found.timestamp < 0 ? Json(nullptr) : Json(rfc3339(found.timestamp));
    if (found.delivery_count) first["deliveryCount"] = *found.delivery_count;
    std::string opening = compact_json(first);
    opening.pop_back();
    out << opening;
    put(out, "key", found.record.key);
    put(out, "value", found.record.value);
    out << ",\"headers\":[";
    const char* separator = "";
    record::HeaderView header;
    for (auto walk = found.record.headers(); walk.next(header); separator = ",") {
        out << separator << "{\"key\":" << compact_json(header.key);
        if (!is_utf8(header.key)) put(out, "key", ByteView(header.key));
        put(out, "value", header.value);
        out << '}';
    }
    Json last = Json::object();
    put_decoded(last, "key", decoded.key);
    put_decoded(last, "value", decoded.value);
    out << (last.empty() ? "]}" : "]," + compact_json(last).substr(1));
}

}  // namespace millrace::cli

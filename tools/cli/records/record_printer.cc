// tools/cli/records/record_printer.cc: how `consume` shows a record.
#include "cli/records/record_printer.h"

#include <fmt/core.h>

#include <iostream>

#include "cli/records/record_schemas.h"
#include "cli/text/shown_text.h"

namespace millrace::cli {
namespace {

void put(Json& json, const std::string& name, const std::optional<ByteView>& bytes) {
    if (!bytes)
        json[name] = nullptr;
    else if (is_utf8(bytes->text()))
        json[name] = std::string(bytes->text());
    else
        json[name + "Base64"] = base64(bytes->text());
}

/// Beside the bytes, which `produce --json` can send again.
void put_decoded(Json& json, const std::string& name, const DecodedPart& part) {
    if (part.schema_id != 0) json[name + "SchemaId"] = part.schema_id;
    if (part.json) json[name + "Decoded"] = *part.json;
    if (!part.error.empty()) json[name + "DecodeError"] = part.error;
}

}  // namespace

void RecordPrinter::print(const FetchedRecord& found, const DecodedParts& decoded) const {
    if (json_) {
        std::cout << json_text(found, decoded) << '\n';
    } else if (!plain_) {
        const record::RecordView view = decoded.applied_to(found.record);
        std::cout << format_.text_of(
            {found.partition, found.offset, found.timestamp, found.log_append_time, view, found.delivery_count});
    } else {
        std::cout << plain_text(found, decoded);
    }
}

std::string RecordPrinter::plain_text(const FetchedRecord& found, const DecodedParts& decoded) const {
    const record::RecordView view = decoded.applied_to(found.record);
    std::string line =
        fmt::format("{} @ {}  {}  ", found.partition.to_string(), found.offset, time_text(found.timestamp));
    if (found.delivery_count > 1) line += fmt::format("(delivery {})  ", *found.delivery_count);
    // On a terminal a line feed in a record must not look like the start of another record.
    const auto shown = [this](const ByteView& bytes) {
        return on_terminal_ ? printable(bytes.text()) : std::string(bytes.text());
    };
    if (view.key) line += shown(*view.key) + "  ";
    line += view.value ? shown(*view.value) : "(null)";
    line += '\n';
    return line;
}

std::string RecordPrinter::json_text(const FetchedRecord& found, const DecodedParts& decoded) {
    Json line{{"topic", found.partition.topic},
              {"partition", found.partition.partition},
              {"offset", found.offset}};
    line["timestamp"] = found.timestamp < 0 ? Json(nullptr) : Json(rfc3339(found.timestamp));
    if (found.delivery_count) line["deliveryCount"] = *found.delivery_count;
    put(line, "key", found.record.key);
    put(line, "value", found.record.value);
    Json headers = Json::array();
    record::HeaderView header;
    for (auto walk = found.record.headers(); walk.next(header);) {
        Json one{{"key", std::string(header.key)}};
        if (!is_utf8(header.key)) one["keyBase64"] = base64(header.key);
        put(one, "value", header.value);
        headers.push_back(std::move(one));
    }
    line["headers"] = std::move(headers);
    put_decoded(line, "key", decoded.key);
    put_decoded(line, "value", decoded.value);
    return line.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace millrace::cli

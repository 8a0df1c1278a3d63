// src/objects/documents.cc: the XML and JSON that stores and identity services return.
#include "objects/documents.h"

#include <nlohmann/json.hpp>
#include <pugixml.hpp>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "millrace/base/json_limits.h"
#include "millrace/base/text.h"
#include "objects/text.h"

namespace millrace::objects {
namespace {

bool load_xml(pugi::xml_document& xml, std::string_view text) {
    const unsigned options = pugi::parse_default | pugi::parse_ws_pcdata_single;
    return xml.load_buffer(text.data(), text.size(), options, pugi::encoding_utf8).status ==
           pugi::status_ok;
}

class FieldCollector final : public pugi::xml_tree_walker {
  public:
    DocumentFields fields;

    bool for_each(pugi::xml_node& node) override {
        if (node.type() == pugi::node_pcdata) fields.emplace(node.parent().name(), node.value());
        return true;
    }
};

DocumentFields json_fields(std::string_view text) {
    DocumentFields fields;
    if (!exceeded_json_limit(text).empty()) return fields;
    const auto json = nlohmann::json::parse(text.begin(), text.end(), nullptr, false);
    if (!json.is_object()) return fields;
    for (auto member = json.begin(); member != json.end(); ++member) {
        const auto& value = member->is_array() && !member->empty() ? member->front() : *member;
        if (const auto* string = value.get_ptr<const std::string*>()) {
            fields.emplace(member.key(), *string);
        } else if (member.key() == "error" && value.is_object()) {
            // The JSON APIs of Azure and Google.
            for (const auto& [own, as_in_xml] :
                 {std::pair{"code", "Code"}, {"message", "Message"}}) {
                if (value.contains(own) && value[own].is_string())
                    fields.emplace(as_in_xml, value[own].get<std::string>());
            }
        } else if (value.is_number_unsigned()) {
            fields.emplace(member.key(), std::to_string(value.get<uint64_t>()));
        }
    }
    return fields;
}

bool add_entry(ListingPage& page, std::string key, std::string_view size,
               std::optional<WallMs> modified) {
    if (key.ends_with('/')) return true;  // a tool's marker for a folder
    const auto bytes = whole_number(size);
    if (key.empty() || !bytes || !modified) return false;
    page.entries.push_back({std::move(key), *bytes, *modified});
    return true;
}

std::optional<ListingPage> s3_listing(const pugi::xml_node& root) {
    ListingPage page;
    for (const pugi::xml_node& entry : root.children("Contents")) {
        if (!add_entry(page, entry.child_value("Key"), entry.child_value("Size"),
                       parse_iso_time(entry.child_value("LastModified")))) {
            return std::nullopt;
        }
    }
    const std::string_view truncated = root.child_value("IsTruncated");
    if (truncated == "false") return page;
    page.next_page = root.child_value("NextContinuationToken");
    if (truncated != "true" || page.next_page.empty()) return std::nullopt;
    return page;
}

std::optional<ListingPage> azure_listing(const pugi::xml_node& root) {
    if (root.child("Blobs").empty()) return std::nullopt;
    ListingPage page;
    for (const pugi::xml_node& blob : root.child("Blobs").children("Blob")) {
        const pugi::xml_node properties = blob.child("Properties");
        // With a hierarchical namespace, folders are entries too.
        if (std::string_view(properties.child_value("ResourceType")) == "directory") continue;
        if (!add_entry(page, blob.child_value("Name"), properties.child_value("Content-Length"),
                       parse_http_time(properties.child_value("Last-Modified")))) {
            return std::nullopt;
        }
    }
    page.next_page = root.child_value("NextMarker");
    return page;
}

}  // namespace

DocumentFields fields_of(std::string_view document) {
    if (trimmed(document).starts_with('{')) return json_fields(document);
    pugi::xml_document xml;
    FieldCollector collector;
    if (load_xml(xml, document)) xml.traverse(collector);
    return std::move(collector.fields);
}

std::string token_to_sign(const TokenParts& parts, WallMs now, Duration lifetime) {
    nlohmann::json header(parts.header);
    header["typ"] = "JWT";
    for (const std::string& certificate : parts.certificates)
        header["x5c"].push_back(encode_base64(ByteView(certificate)));
    nlohmann::json claims(parts.claims);
    claims["iat"] = claims["nbf"] = now.value / 1000;
    claims["exp"] = (now.value + lifetime.millis()) / 1000;
    const auto encoded = [](const nlohmann::json& part) {
        return encode_url_base64(
            ByteView(part.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)));
    };
    return encoded(header) + "." + encoded(claims);
}

std::string xml_escaped(std::string_view text) {
    std::string escaped;
    for (const char c : text)
        escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
    return escaped;
}

std::optional<ListingPage> parse_listing(std::string_view document, StoreKind kind) {
    pugi::xml_document xml;
    if (!load_xml(xml, document)) return std::nullopt;
    return kind == StoreKind::Azure ? azure_listing(xml.child("EnumerationResults"))
                                    : s3_listing(xml.child("ListBucketResult"));
}

}  // namespace millrace::objects

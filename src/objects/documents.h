// src/objects/documents.h: the XML and JSON that stores and identity services return.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/env/object_store.h"
#include "millrace/objects/store_url.h"

namespace millrace::objects {

/// The texts of a small document by their names: of XML at any depth, of JSON the members. The
/// first of a name counts. Empty if the document does not parse.
using DocumentFields = std::map<std::string, std::string>;
DocumentFields fields_of(std::string_view document);

/// What a client states of itself in a JSON web token.
struct TokenParts {
    DocumentFields header;
    std::vector<std::string> certificates;  // in DER, for the header's x5c
    DocumentFields claims;
};
/// "HEADER.PAYLOAD", valid from `now` on.
std::string token_to_sign(const TokenParts& parts, WallMs now, Duration lifetime);

/// The text as the content of an XML element.
std::string xml_escaped(std::string_view text);

struct ListingPage {
    std::vector<env::ObjectEntry> entries;  // with whole keys; no folders
    std::string next_page;
};

/// Nothing unless it is a whole listing.
std::optional<ListingPage> parse_listing(std::string_view document, StoreKind kind);

}  // namespace millrace::objects

// src/objects/url_parameters.h: the part of a store's URL after the '?'.
#pragma once

#include "millrace/objects/store_url.h"

namespace millrace::objects {

Status take_url_parameters(StoreUrl& url, std::string_view query);

/// The refusal of a URL that seems to hold a credential.
Status secret_in_url();

}  // namespace millrace::objects

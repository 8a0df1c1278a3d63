// src/objects/amazon.h: the names of Amazon's partitions and endpoints.
#pragma once

#include <string>
#include <string_view>

#include "millrace/objects/store_url.h"

namespace millrace::objects {

/// As in an ARN: "aws", "aws-cn".
const char* amazon_partition(std::string_view region);

/// These obey the URL's region, `fips` and `dual_stack`.
std::string s3_host(const StoreUrl& url);
std::string sts_host(const StoreUrl& url);

}  // namespace millrace::objects

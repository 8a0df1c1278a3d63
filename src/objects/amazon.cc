// src/objects/amazon.cc: the partitions, as in partitions.json of the AWS SDKs.
#include "objects/amazon.h"

#include <fmt/core.h>

namespace millrace::objects {
namespace {

struct AmazonPartition {
    std::string_view region_prefix;
    const char* name;
    const char* domain;
    const char* dual_stack_domain;
};

constexpr AmazonPartition kOtherPartitions[] = {
    {"cn-", "aws-cn", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
    {"us-gov-", "aws-us-gov", "amazonaws.com", "api.aws"},
    {"eusc-", "aws-eusc", "amazonaws.eu", "api.amazonwebservices.eu"},
    {"us-iso-", "aws-iso", "c2s.ic.gov", "api.aws.ic.gov"},
    {"us-isob-", "aws-iso-b", "sc2s.sgov.gov", "api.aws.scloud"},
    {"eu-isoe-", "aws-iso-e", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"},
    {"us-isof-", "aws-iso-f", "csp.hci.ic.gov", "api.aws.hci.ic.gov"},
};
constexpr AmazonPartition kPublicPartition{"", "aws", "amazonaws.com", "api.aws"};

const AmazonPartition& partition_of(std::string_view region) {
    for (const AmazonPartition& partition : kOtherPartitions) {
        if (region.starts_with(partition.region_prefix)) return partition;
    }
    return kPublicPartition;
}

}  // namespace

const char* amazon_partition(std::string_view region) { return partition_of(region).name; }

std::string s3_host(const StoreUrl& url) {
    return fmt::format("s3{}{}.{}.{}", url.fips ? "-fips" : "", url.dual_stack ? ".dualstack" : "",
                       url.region, partition_of(url.region).domain);
}

std::string sts_host(const StoreUrl& url) {
    const AmazonPartition& partition = partition_of(url.region);
    // GovCloud's usual endpoint is its FIPS endpoint.
    const bool fips = url.fips && (url.dual_stack || !url.region.starts_with("us-gov-"));
    return fmt::format("sts{}.{}.{}", fips ? "-fips" : "", url.region,
                       url.dual_stack ? partition.dual_stack_domain : partition.domain);
}

}  // namespace millrace::objects

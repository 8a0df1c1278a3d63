// tests/unit/objects/store_settings_test.cc: the store that a broker's keys name, and upload
// pacing.
#include "millrace/objects/store_settings.h"

#include <gtest/gtest.h>

#include "millrace/base/rng.h"
#include "millrace/objects/pacing.h"

namespace millrace::objects {
namespace {

using BrokerKeys = std::map<std::string, std::string, std::less<>>;

Result<StoreSettings> plugin_settings(const std::string& backend, const BrokerKeys& keys) {
    BrokerKeys all{{"remote.log.storage.manager.class.name",
                    "io.aiven.kafka.tieredstorage.RemoteStorageManager"},
                   {"rsm.config.storage.backend.class", "io.aiven.x." + backend}};
    for (const auto& [key, value] : keys)
        all["rsm.config." + key] = value;
    return store_settings(all);
}

TEST(StoreSettingsTest, AMountLeadsTokensToNoOtherServer) {
    const StoreSettings own =
        plugin_settings("AzureBlobStorage", {{"storage.azure.container.name", "c"},
                                             {"storage.azure.endpoint.url", "https://own.test/a"},
                                             {"storage.azure.sas.token", "sig=1"}})
            .value();
    const auto mounted = [&](const char* url) { return mounted_store_settings(own, url); };
    EXPECT_FALSE(mounted("abfss://d@a?endpoint=https://other.test").ok());
    EXPECT_FALSE(mounted("abfss://d@a.dfs.other.test?auth=instance").ok());
    EXPECT_EQ(mounted("abfss://d@a?endpoint=https://own.test/a").value().variables, own.variables);
    for (const char* url : {"abfss://d@a?endpoint=https://other.test&auth=key", "abfss://d@b",
                            "s3://b?endpoint=https://own.test", "file:///a"}) {
        EXPECT_TRUE(mounted(url).value().variables.empty()) << url;
    }
}

TEST(StoreSettingsTest, APluginsPrefixGetsNoSlash) {
    const auto settings =
        plugin_settings("FileSystemStorage",
                        {{"storage.root", "/a b%20"}, {"key.prefix", "p/q-"}, {"chunk.size", "1"}});
    EXPECT_EQ(settings.value().url.location("t"), "file:///a b%20/p/q-t");
    EXPECT_EQ(settings->unused_keys, std::vector<std::string>{"rsm.config.chunk.size"});
    EXPECT_EQ(with_prefix(settings->url, "old/").location("t"), "file:///a b%20/old/t");
    const StoreUrl whole = parse_store_url("file:///a/old").value();
    EXPECT_EQ(with_prefix(whole, "old/").location("t"), "file:///a/old/t");
}

TEST(StoreSettingsTest, ThePluginsSecretsReplaceTheEnvironments) {
    BrokerKeys keys{{"storage.s3.bucket.name", "b"}, {"storage.s3.endpoint.url", "http://h:1"}};
    EXPECT_TRUE(plugin_settings("S3Storage", keys).value().url.instance_as_last_resort);
    keys["storage.aws.access.key.id"] = "id";
    EXPECT_FALSE(plugin_settings("S3Storage", keys).ok());
    keys["storage.aws.secret.access.key"] = "HUSH";
    const StoreSettings s3 = plugin_settings("S3Storage", keys).value();
    EXPECT_TRUE(s3.url.endpoint == "http://h:1" && !s3.url.instance_as_last_resort);
    EXPECT_EQ(s3.variables.at("AWS_SECRET_ACCESS_KEY"), "HUSH");
    EXPECT_EQ(s3.variables.at("AWS_SESSION_TOKEN"), "");
    EXPECT_FALSE(
        store_settings({{"remote.log.storage.url", "s3://b"}})->url.instance_as_last_resort);
}

TEST(StoreSettingsTest, ThePluginsKeysForPriceAndAccessAreObeyedOrRefused) {
    BrokerKeys keys{{"storage.s3.bucket.name", "b"}, {"storage.s3.storage.class", "STANDARD_IA"}};
    EXPECT_EQ(plugin_settings("S3Storage", keys).value().url.storage_class, "STANDARD_IA");
    keys["storage.aws.credentials.provider.class"] = "com.example.Vault";
    EXPECT_TRUE(plugin_settings("S3Storage", keys)
                    .status()
                    .message()
                    .starts_with("'rsm.config.storage.aws.credentials.provider.class"));
    EXPECT_EQ(
        plugin_settings("GcsStorage", {{"storage.gcs.bucket.name", "b"}}).value().url.location(),
        "gs://b");
}

TEST(StoreSettingsTest, ReadsAzuresConnectionStrings) {
    const auto azure = [](const char* connection) {
        return plugin_settings("AzureBlobStorage",
                               {{"storage.azure.container.name", "c"},
                                {"storage.azure.connection.string", connection}})
            .value();
    };
    const StoreSettings key = azure("AccountName=a;AccountKey=SA==;EndpointSuffix=core.example");
    EXPECT_EQ(key.url.location(), "abfss://c@a.dfs.core.example");
    EXPECT_EQ(key.variables.at("AZURE_STORAGE_KEY"), "SA==");
    const StoreSettings sas = azure("BlobEndpoint=https://a.example/;SharedAccessSignature=sig=1");
    EXPECT_EQ(sas.url.account + " " + sas.url.endpoint, "a https://a.example");
    EXPECT_EQ(sas.url.auth, StoreAuth::Sas);
    EXPECT_EQ(sas.variables.at("AZURE_STORAGE_SAS_TOKEN"), "sig=1");
}

TEST(StoreSettingsTest, RefusalsNameTheKeyAndNoSecret) {
    const std::pair<const char*, const char*> faults[] = {
        {"segment.format", "iceberg"}, {"key.prefix", "../HUSH"},
        {"storage.root", "HUSH"},      {"encryption.enabled", "yes"},
        {"encryption.enable", "true"}, {"encryption.key.pairs", "a"}};
    for (const auto& [key, value] : faults) {
        BrokerKeys keys{{"storage.root", "/a"}};
        keys[key] = value;
        const std::string why = plugin_settings("FileSystemStorage", keys).status().message();
        EXPECT_TRUE(why.starts_with(std::string("'rsm.config.") + key)) << why;
        EXPECT_EQ(why.find("HUSH"), std::string::npos);
    }
    EXPECT_FALSE(plugin_settings("GcsStorage", {}).ok());
    EXPECT_FALSE(store_settings({}).ok());
    EXPECT_FALSE(store_settings({{"remote.log.storage.url", "file:///a"},
                                 {"rsm.config.encryption.enabled", "true"}})
                     .ok());
}

TEST(BytePaceTest, SendersTogetherKeepTheRate) {
    Rng rng(1);
    for (const int64_t rate : {int64_t{1}, int64_t{10'000}, int64_t{1} << 30}) {
        BytePace pace;
        pace.set_rate(rate);
        std::vector<Instant> ready(static_cast<size_t>(rng.between(1, 10)));
        double sent = 0;
        Instant last;
        for (int step = 0; step < 5'000; ++step) {
            Instant& now = *std::min_element(ready.begin(), ready.end());
            const auto wanted = static_cast<size_t>(rng.between(1, 1 << 20));
            const BytePace::Grant grant = pace.take(wanted, now);
            ASSERT_TRUE(grant.bytes >= 1 && grant.bytes <= wanted);
            last = now = now + grant.pause;
            sent += static_cast<double>(grant.bytes);
        }
        EXPECT_NEAR(sent / static_cast<double>(rate), static_cast<double>(last.nanos) / 1e9, 0.06);
    }
    EXPECT_EQ(BytePace().take(7, {}).bytes, 7U);
}

}  // namespace
}  // namespace millrace::objects

// tests/unit/transport/config_providers_test.cc: placeholders, and the limits set for providers.
#include "millrace/transport/config_providers.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace millrace::transport {
namespace {

class ConfigProviders : public ::testing::Test {
  protected:
    void SetUp() override {
        top_ = ::testing::TempDir() + "providers-XXXXXX";
        ASSERT_NE(mkdtemp(top_.data()), nullptr);
        std::filesystem::create_directory(top_ + "/open");
        std::ofstream(top_ + "/open/a.properties") << "k=first\nk=caf\xC3\xA9\nloop=${env:PATH}\n";
        std::ofstream(top_ + "/open/password") << "s3cret\n";
        std::ofstream(top_ + "/opener") << "k=s3cret\n";
        std::filesystem::create_symlink(top_ + "/opener", top_ + "/open/link");
        setenv("PROVIDED_ONE", "1", 1);
        const std::string package = "org.apache.kafka.common.config.provider.";
        values_ = {{"config.providers", "file, dir,env"},
                   {"config.providers.file.class", package + "FileConfigProvider"},
                   {"config.providers.dir.class", package + "DirectoryConfigProvider"},
                   {"config.providers.env.class", package + "EnvVarConfigProvider"}};
    }
    void TearDown() override { std::filesystem::remove_all(top_); }

    /// "fault" when the text cannot be resolved.
    std::string resolved(const std::string& text) const {
        auto values = values_;
        values["key"] = text;
        const auto faults = resolve_config_providers(values);
        for (const ProviderFault& fault : faults) {
            EXPECT_EQ(fault.text.find("s3cret"), std::string::npos) << fault.text;
        }
        return faults.empty() ? values["key"] : "fault";
    }

    std::string top_;
    std::map<std::string, std::string, std::less<>> values_;
};

TEST_F(ConfigProviders, ResolveFilesDirectoriesAndVariables) {
    EXPECT_EQ(resolved("${file:" + top_ + "/open/a.properties:k}"), "caf\xC3\xA9");
    EXPECT_EQ(resolved("${dir:" + top_ + "/open:password}"), "s3cret");
    EXPECT_EQ(resolved("a${env:PROVIDED_ONE}b${env:PROVIDED_ONE}c"), "a1b1c");
    EXPECT_EQ(resolved("${file:" + top_ + "/open/a.properties:loop}"), "${env:PATH}");
    EXPECT_EQ(resolved("${other:a} ${env} ${env:"), "${other:a} ${env} ${env:");
}

TEST_F(ConfigProviders, APlaceholderNeverBecomesTheValue) {
    for (const std::string& inside :
         {"file:" + top_ + "/none:k", "file:" + top_ + "/opener:other", "file:" + top_ + ":k",
          "dir:" + top_ + "/open:../opener", "dir:" + top_ + ":open", std::string("file:k"),
          std::string("env:PROVIDED_NONE"), std::string("env:/path:PROVIDED_ONE")}) {
        EXPECT_EQ(resolved("${" + inside + "}"), "fault") << inside;
    }
}

TEST_F(ConfigProviders, KeepToAllowedPathsAndNames) {
    values_["config.providers.file.param.allowed.paths"] = top_ + "/open/";
    values_["config.providers.env.param.allowlist.pattern"] = "PROVIDED_\\w+";
    EXPECT_NE(resolved("${file:" + top_ + "/open/a.properties:k}"), "fault");
    for (const char* path : {"/opener", "/open/../opener", "/open/link"}) {
        EXPECT_EQ(resolved("${file:" + top_ + path + ":k}"), "fault") << path;
    }
    EXPECT_EQ(resolved("${env:PROVIDED_ONE}"), "1");
    values_["config.providers.env.param.allowlist.pattern"] = "PROVIDED";
    EXPECT_EQ(resolved("${env:PROVIDED_ONE}"), "fault");
}

TEST_F(ConfigProviders, RefuseWhatTheyDoNotKnow) {
    const auto good = values_;
    for (const auto& [key, value] : std::map<std::string, std::string>{
             {"config.providers.file.class", "com.example.VaultProvider"},
             {"config.providers.file.param.allowed.path", "/"},
             {"config.providers.dir.param.allowed.paths", "relative"},
             {"config.providers.env.param.allowlist.pattern", "("},
             {"config.providers", "classless"}}) {
        values_ = good;
        values_[key] = value;
        EXPECT_EQ(resolved("text"), "fault") << key;
    }
}

}  // namespace
}  // namespace millrace::transport

// tests/unit/security/certificate_names_test.cc: ssl.principal.mapping.rules, beside what Kafka's mapper gives.
#include "millrace/security/certificate_names.h"

#include <gtest/gtest.h>

namespace millrace::security {
namespace {

constexpr const char* kSubject = "CN=kafka1.ex.com,OU=Dev Ops,O=Ex,C=DE";

std::string name_by(const std::string& rules, const char* subject = kSubject) {
    const auto names = CertificateNames::parse(rules);
    EXPECT_TRUE(names.ok()) << names.status().message();
    return names.ok() ? names->name_of(subject).value_or("(nobody)") : "";
}

/// Seen with SslPrincipalMapper of Kafka 4.4.
TEST(CertificateNames, AreKafkas) {
    EXPECT_EQ(name_by("DEFAULT"), kSubject);
    EXPECT_EQ(name_by("RULE:^CN=(.*?),OU=(.*?),O=(.*?),C=(.*?)$/$1@$2/L,DEFAULT"), "kafka1.ex.com@dev ops");
    EXPECT_EQ(name_by("RULE:^CN=([^.,]*).*$/$1/U"), "KAFKA1");
    EXPECT_EQ(name_by("RULE:^CN=(.*?),.*$/$1$2/"), "kafka1.ex.com$2");
    EXPECT_EQ(name_by("RULE:CN=(.*?)/$1/"), "kafka1.ex.com,OU=Dev Ops,O=Ex,C=DE");
    EXPECT_EQ(name_by(""), "(nobody)");
    EXPECT_EQ(name_by("RULE:^OU=.*$/x/"), "(nobody)");
    EXPECT_EQ(name_by(" RULE:^OU=(.*)$/$1/ , RULE:^CN=(.*?),.*$/a\\/$1/ "), "a/kafka1.ex.com");
}

TEST(CertificateNames, AnyWhiteSpaceSeparatesRules) {
    EXPECT_EQ(name_by("\n\tRULE:^OU=.*$/x/\t,\r\n RULE:^CN=(.*?),.*$/$1/,\nDEFAULT\n"), "kafka1.ex.com");
    EXPECT_EQ(name_by(",RULE:^OU=.*$/x/,,DEFAULT,"), kSubject);
}

TEST(CertificateNames, PatternsHaveJavasSyntax) {
    EXPECT_EQ(name_by("RULE:^CN=(?<cn>[^,]+).*$/${cn}-$1/", "CN=a,O=b"), "a-a");
    EXPECT_EQ(name_by("RULE:^CN=(?!admin)(.*)$/$1/,DEFAULT", "CN=alice"), "alice");
    EXPECT_EQ(name_by("RULE:^CN=(?!admin)(.*)$/$1/,DEFAULT", "CN=admin"), "CN=admin");
}

TEST(CertificateNames, LetterCaseIsUnicodes) {
    EXPECT_EQ(name_by("RULE:^CN=(.*)$/$1/L", "CN=ÉQUIPE"), "équipe");
    EXPECT_EQ(name_by("RULE:^CN=(.*)$/$1/U", "CN=straße"), "STRASSE");
    EXPECT_EQ(name_by("RULE:^CN=(.*)$/$1/L", "CN=ΟΔΟΣ"), "οδος");
    EXPECT_EQ(name_by("RULE:^CN=(.*)$/$1/L", "CN=İ"), "i\u0307");
}

TEST(CertificateNames, ARuleThatGivesUpLetsNoLaterRuleApply) {
    const std::string subject = "CN=" + std::string(60, 'a') + "!";
    EXPECT_EQ(name_by("RULE:^CN=(a|aa)+$/x/,DEFAULT", subject.c_str()), "(nobody)");
}

TEST(CertificateNames, WhatIsNoRuleIsRefused) {
    for (const char* rules : {"CN", "RULE:^CN", "RULE:^CN=(.*)/$1", "DEFAULT DEFAULT", "RULE:[a/y/", "RULE:(/x/",
                              "RULE:x/y/l"}) {
        EXPECT_FALSE(CertificateNames::parse(rules).ok()) << rules;
    }
}

}  // namespace
}  // namespace millrace::security

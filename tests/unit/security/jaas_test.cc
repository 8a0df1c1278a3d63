// tests/unit/security/jaas_test.cc: sasl.jaas.config as people write it, good and bad.
#include "millrace/security/jaas.h"

#include <gtest/gtest.h>

namespace millrace::security {
namespace {

constexpr std::string_view kPlain = "org.apache.kafka.common.security.plain.PlainLoginModule ";

std::string value_of(std::string_view written, std::string_view key = "k") {
    const auto entry = parse_jaas(std::string(kPlain) + "required " + std::string(written) + ";");
    return entry.ok() ? std::string(entry->option(key)) : "error: " + entry.status().message();
}

TEST(Jaas, AListenersUsers) {
    const auto entry = parse_jaas(
        "org.apache.kafka.common.security.plain.PlainLoginModule required \n"
        "  username=\"node\" password=\"n0de\" // the node itself\n"
        "  user_node=\"n0de\" /* and\n others */ user_billing='b1ll' \"user_a@b\"=\"x\";\n");
    ASSERT_TRUE(entry.ok()) << entry.status().message();
    EXPECT_EQ(entry->module, LoginModule::Plain);
    EXPECT_EQ(entry->option("username"), "node");
    EXPECT_EQ(entry->option("nothing"), "");
    const auto users = plain_users(*entry);
    EXPECT_EQ(users.size(), 3U);
    EXPECT_EQ(users.at("node"), "n0de");
    EXPECT_EQ(users.at("billing"), "b1ll");
    EXPECT_EQ(users.at("a@b"), "x");
}

TEST(Jaas, ConnectionStringsOfEventHubs) {
    const auto entry = parse_jaas(std::string(kPlain) +
                                  "required user_$ConnectionString=\"Endpoint=sb://a.b/;SharedAccess"
                                  "KeyName=K;SharedAccessKey=c2VjcmV0=\";");
    ASSERT_TRUE(entry.ok()) << entry.status().message();
    EXPECT_EQ(plain_users(*entry).at("$ConnectionString"),
              "Endpoint=sb://a.b/;SharedAccessKeyName=K;SharedAccessKey=c2VjcmV0=");
}

TEST(Jaas, ValuesAsJavaReadsThem) {
    EXPECT_EQ(value_of("k=word-1.2_$"), "word-1.2_$");
    EXPECT_EQ(value_of("k = \"a b\""), "a b");
    EXPECT_EQ(value_of("k=\"K\xc3\xa4the\""), "K\xc3\xa4the");
    EXPECT_EQ(value_of(R"(k="a\"b\\c\'d\q")"), R"(a"b\c'dq)");
    EXPECT_EQ(value_of(R"(k="\101\60\7771")"), "A0?71");
    EXPECT_EQ(value_of(R"(k="a\tb\nc")"), "a\tb\nc");
    EXPECT_EQ(value_of("k=one k=two"), "two");
    EXPECT_EQ(value_of("k=\"\""), "");
}

TEST(Jaas, FaultsQuoteNoText) {
    const std::string plain(kPlain);
    for (const std::string& text : {
             std::string(), plain, plain + "maybe;", plain + "required", plain + "required k=\"s3cret\"",
             plain + "required k=1s3cret;", plain + "required k=/s3cret;", plain + "required k \"s3cret\";",
             plain + "required k=\"s3cret\n\";", plain + "required k=\"s3cret;", plain + "required 1k=s3cret;",
             plain + "required k=\"a\"s3cret\"b\";", plain + "required k=\"a\" s3cret=\"b;",
             plain + "required k=;", plain + "required; " + plain + "required;",
             plain + "required k=s3cret,l=m;", std::string("com.example.MyLogin required;"),
             std::string("\"\" required;"), std::string("; required"),
         }) {
        const auto entry = parse_jaas(text);
        ASSERT_FALSE(entry.ok()) << text;
        EXPECT_EQ(entry.status().message().find("s3cret"), std::string::npos) << text;
    }
    EXPECT_TRUE(parse_jaas(plain + "REQUIRED;").ok());
    EXPECT_TRUE(parse_jaas("org.apache.kafka.common.security.scram.ScramLoginModule required;").ok());
}

TEST(Jaas, WrittenTextIsReadBack) {
    const JaasEntry entry{LoginModule::Scram, {{"user_a@b", "q\"\\\n\r/*'1"}, {"empty", ""}}};
    const auto read = parse_jaas(jaas_text(entry));
    ASSERT_TRUE(read.ok()) << read.status().message();
    EXPECT_EQ(read->module, entry.module);
    EXPECT_EQ(read->options, entry.options);
}

TEST(JaasFile, SectionsGiveOneEntryForEachMechanism) {
    const std::string plain(kPlain);
    const auto file = parse_jaas_file("// users\nKafkaServer {\n" + plain + "required username=n password=p user_a=one;\n" +
                                      plain + "optional user_a=two user_b=three;\n};\nEmpty {};\n"
                                      "Client {\n org.apache.zookeeper.server.auth.DigestLoginModule required; };");
    ASSERT_TRUE(file.ok()) << file.status().message();
    const auto users = plain_users(*file->at("KafkaServer").entry_for(Mechanism::Plain));
    EXPECT_EQ(users, (decltype(users){{"a", "one"}, {"b", "three"}}));
    const auto scram = file->at("KafkaServer").entry_for(*find_mechanism("SCRAM-SHA-256"));
    EXPECT_EQ(scram->options, (decltype(users){{"password", "p"}, {"username", "n"}}));
    EXPECT_TRUE(file->at("Client").entry_for(Mechanism::Plain).status().message().starts_with("line 8:"));
}

TEST(JaasFile, FaultsNameTheLineAndQuoteNoText) {
    const std::string start = "A {\n" + std::string(kPlain) + "required ";
    for (const char* rest : {"k=\"s3cret\" };", "k=\"a\"s3cret\"; };", "k=s3cret; }", "k=s3cret;", "; }; A {};",
                             "; }; s3cret"}) {
        const auto file = parse_jaas_file(start + rest);
        ASSERT_FALSE(file.ok()) << rest;
        EXPECT_TRUE(file.status().message().starts_with("line 2: ")) << file.status().message();
        EXPECT_EQ(file.status().message().find("s3cret"), std::string::npos) << rest;
    }
}

}  // namespace
}  // namespace millrace::security

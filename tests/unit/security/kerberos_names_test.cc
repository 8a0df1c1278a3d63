// tests/unit/security/kerberos_names_test.cc: what Kafka's KerberosShortNamer makes of principals.
#include "millrace/security/kerberos_names.h"

#include <gtest/gtest.h>

namespace millrace::security {
namespace {

std::string name_of(const std::vector<std::string>& rules, std::string_view principal) {
    const auto names = KerberosNames::parse(rules);
    if (!names.ok()) return "no rules";
    const auto name = names->local_name(principal, "EX.COM");
    if (name.ok()) return *name;
    return name.status().errc() == Errc::NotFound ? "nobody" : "fault";
}

TEST(KerberosNames, AsKafkaHasThem) {
    const struct {
        std::vector<std::string> rules;
        const char* principal;
        const char* name;
    } cases[] = {
        {{"DEFAULT"}, "kafka/h1@EX.COM", "kafka"},
        {{"DEFAULT"}, "alice@OTHER.COM", "nobody"},
        {{"DEFAULT"}, "alice", "alice"},
        {{"DEFAULT"}, "alice@", "nobody"},
        {{"DEFAULT"}, "a/b/c@EX.COM", "fault"},
        {{"DEFAULT"}, "a@b@EX.COM", "fault"},
        {{"DEFAULT"}, "", "fault"},
        {{"RULE:[1:$1@$0](.*@OTHER.COM)s/@.*//"}, "alice@OTHER.COM", "alice"},
        {{"RULE:[1:$1@$0](.*@OTHER.COM)s/@.*//", "DEFAULT"}, "alice@EX.COM", "alice"},
        {{"RULE:[2:$1](kafka)s/.*/broker/"}, "kafka/h@EX.COM", "broker"},
        {{"RULE:[2:$1](kafka)s/.*/broker/"}, "kafkas/h@EX.COM", "nobody"},
        {{"RULE:[2:$1_$2]s/\\./-/g"}, "a/b.c.d@X", "a_b-c-d"},
        {{"RULE:[2:$1_$2]s/\\./-/"}, "a/b.c.d@X", "a_b-c.d"},
        {{"RULE:[1:$1]s/(.)(.*)/$2$1/"}, "abc@X", "bca"},
        {{"RULE:[1:$1]/L"}, "ALICE@X", "alice"},
        {{"RULE:[1:$1]/U"}, "alice@X", "ALICE"},
        {{"RULE:[1:$1]/L"}, "JÖRG@X", "jörg"},
        {{"RULE:[1:$1]/U"}, "weiß@X", "WEISS"},
        {{"RULE:[1:$1]s/^(?!svc)(?<all>.+)/u-${all}/"}, "bob@X", "u-bob"},
        {{"RULE:[1:$1@$0]"}, "alice@EX.COM", "fault"},
        {{"RULE:[1:$3]"}, "alice@EX.COM", "nobody"},
        {{"RULE:[1:$1"}, "alice@EX.COM", "no rules"},
        {{"RULE:[1:$1](()"}, "alice@EX.COM", "no rules"},
        {{"RULE:[1:$1]s/a/$5/"}, "alice@EX.COM", "no rules"},
        {{"default"}, "alice@EX.COM", "no rules"},
        {{"DEFAULT/L"}, "alice@EX.COM", "no rules"},
    };
    for (const auto& one : cases) EXPECT_EQ(name_of(one.rules, one.principal), one.name) << one.rules[0];
}

}  // namespace
}  // namespace millrace::security

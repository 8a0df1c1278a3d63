// tests/unit/registry/decision_test.cc: the REST API and the records, on one node.
#include "registry/decision.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "unit/registry/fake_parser.h"

namespace millrace::registry {
namespace {

std::string reference_to(const std::string& subject, int version) {
    return R"("references":[{"name":")" + subject + R"(","subject":")" + subject +
           R"(","version":)" + std::to_string(version) + "}]";
}

class DecisionTest : public ::testing::Test {
  protected:
    Response send(const Request& request) {
        Command command;
        command.rights = rights;
        if (auto refusal = read_command(request, command)) return *refusal;
        Answers answers;
        for (;;) {
            const Decision decision = decide(state, command, answers);
            for (const Question& question : decision.questions) {
                const worker_link::SchemaAnswer answer = fake_answer(question.asked);
                answers[question.key] = answer;
                if (!question.fingerprint_of) continue;
                state.note_fingerprint(*question.fingerprint_of, question.key,
                                       fingerprint_in(question.asked.schema.type, answer));
            }
            if (!decision.questions.empty()) continue;
            for (const Record& record : decision.records) {
                EXPECT_TRUE(state.apply(record));
                log.push_back(record);
            }
            return decision.response;
        }
    }
    /// The body, or the code of an error.
    std::string ask(const char* method, const std::string& path, const std::string& body = "") {
        const Response response = send({method, path, body});
        if (response.status == 200) return response.body;
        const size_t start = response.body.find(':') + 1;
        return response.body.substr(start, response.body.find(',') - start);
    }
    std::string enter(const std::string& subject, const std::string& text,
                      const std::string& more = "") {
        return ask("POST", "/subjects/" + subject + "/versions", schema_body(text, more));
    }
    void set_level(const std::string& level) {
        ASSERT_EQ(send({"PUT", "/config/s", R"({"compatibility":")" + level + "\"}"}).status, 200);
    }
    /// Replays what the cleaner leaves of the log.
    void compact() {
        state = {};
        std::map<std::string, size_t> last;
        for (size_t i = 0; i < log.size(); ++i) {
            last[log[i].key] = i;
        }
        for (size_t i = 0; i < log.size(); ++i) {
            if (last[log[i].key] == i && log[i].value) state.apply(log[i]);
        }
    }
    Result<ResolvedSchema> resolve(Lookup lookup) {
        while (!lookup.done()) {
            lookup.on_response(send(lookup.request()));
        }
        return lookup.result();
    }

    State state;
    std::vector<Record> log;
    Rights rights = [](Right, std::string_view) { return true; };
};

TEST_F(DecisionTest, WritesConfluentsRecordsAndGivesEqualSchemasOneId) {
    EXPECT_EQ(enter("s", "a"), R"({"id":1})");
    EXPECT_EQ(enter("s", " a "), R"({"id":1})");
    ASSERT_EQ(log.size(), 1U);
    EXPECT_EQ(log[0].key, R"({"keytype":"SCHEMA","subject":"s","version":1,"magic":1})");
    EXPECT_EQ(log[0].value, R"({"subject":"s","version":1,"id":1,"schema":"a","deleted":false})");
    EXPECT_EQ(enter("t%2Fu", "a "), R"({"id":1})");
    EXPECT_EQ(enter("j", "a", R"("schemaType":"JSON")"), R"({"id":2})");
    EXPECT_EQ(enter("s", "bad"), "42201");
    EXPECT_EQ(enter("s", "ab", R"("ruleSet":{"domainRules":[{"type":"ENCRYPT"}]})"), "42201");
    EXPECT_EQ(ask("GET", "/subjects"), R"(["j","s","t/u"])");
    EXPECT_EQ(ask("GET", "/subjects?offset=1&limit=1"), R"(["s"])");
    EXPECT_EQ(ask("GET", "/subjects?subjectPrefix=%3A*%3A"), R"(["j","s","t/u"])");
    EXPECT_EQ(ask("GET", "/subjects?subjectPrefix=:.:t"), R"(["t/u"])");
    EXPECT_EQ(ask("GET", "/schemas/ids/1/subjects"), R"(["s","t/u"])");
    EXPECT_EQ(ask("GET", "/schemas/ids/2"), R"({"schemaType":"JSON","schema":"a"})");
    EXPECT_EQ(ask("POST", "/subjects/s", schema_body("a ")),
              R"({"subject":"s","version":1,"id":1,"schema":"a"})");
    EXPECT_EQ(ask("POST", "/subjects/s", schema_body("b")), "40403");
    EXPECT_EQ(ask("GET", "/subjects/x/versions/1"), "40401");
    EXPECT_EQ(ask("GET", "/subjects/s/versions/2"), "40402");
    EXPECT_EQ(ask("GET", "/subjects/s/versions/0"), "42202");
    EXPECT_EQ(ask("GET", "/subjects/%00/versions"), "42208");
    EXPECT_EQ(ask("PUT", "/subjects"), "405");
    EXPECT_EQ(ask("PUT", "/config", R"({"compatibility":"full"})"), R"({"compatibility":"FULL"})");
    EXPECT_EQ(log.back().key, R"({"keytype":"CONFIG","subject":null,"magic":0})");
}

TEST_F(DecisionTest, ChecksEachLevel) {
    set_level("NONE");
    enter("s", "az");
    enter("s", "ab");
    const std::map<std::string, std::string> accepted{
        {"NONE", "a b ba abc abz "}, {"BACKWARD", "ba abc abz "},  {"BACKWARD_TRANSITIVE", "abz "},
        {"FORWARD", "a b ba "},      {"FORWARD_TRANSITIVE", "a "}, {"FULL", "ba "},
        {"FULL_TRANSITIVE", ""}};
    for (const auto& [level, wanted] : accepted) {
        set_level(level);
        std::string found;
        for (const std::string text : {"a", "b", "ba", "abc", "abz"}) {
            const auto answer =
                ask("POST", "/compatibility/subjects/s/versions", schema_body(text));
            if (answer == R"({"is_compatible":true})") found += text + " ";
        }
        EXPECT_EQ(found, wanted) << level;
    }
    set_level("FULL_TRANSITIVE");
    EXPECT_EQ(enter("s", "ba"), "409");
    EXPECT_EQ(ask("POST", "/compatibility/subjects/s/versions/1?verbose=true", schema_body("a")),
              R"({"is_compatible":false,"messages":["version 1: a lacks z"]})");
}

TEST_F(DecisionTest, DeletesInTwoStepsAndKeepsTheHighestIdThroughCompaction) {
    enter("s", "a");
    enter("s", "ab");
    EXPECT_EQ(ask("DELETE", "/subjects/s/versions/2?permanent=true"), "40407");
    EXPECT_EQ(ask("DELETE", "/subjects/s/versions/latest"), "2");
    EXPECT_EQ(ask("DELETE", "/subjects/s/versions/2"), "40406");
    EXPECT_EQ(ask("GET", "/subjects/s/versions"), "[1]");
    EXPECT_EQ(ask("GET", "/schemas/ids/2/schema"), "ab");
    EXPECT_EQ(enter("s", "ab"), R"({"id":2})");
    EXPECT_EQ(ask("DELETE", "/subjects/s?permanent=true"), "40405");
    EXPECT_EQ(ask("DELETE", "/subjects/s"), "[1,3]");
    compact();
    EXPECT_EQ(ask("DELETE", "/subjects/s"), "40404");
    EXPECT_EQ(ask("GET", "/subjects"), "[]");
    EXPECT_EQ(ask("GET", "/subjects?deleted=True"), R"(["s"])");
    EXPECT_EQ(ask("DELETE", "/subjects/s?permanent=true"), "[1,2,3]");
    EXPECT_EQ(state.bytes(), 0U);
    compact();
    EXPECT_EQ(ask("GET", "/schemas/ids/2"), "40403");
    EXPECT_EQ(enter("s", "x"), R"({"id":3})");
    compact();
    EXPECT_EQ(ask("GET", "/subjects/s/versions"), "[1]");
}

TEST_F(DecisionTest, ResolvesReferencesAndKeepsThem) {
    enter("a", "a");
    EXPECT_EQ(enter("b", "b", reference_to("a", 2)), "42201");
    enter("b", "b", reference_to("a", -1));
    enter("c", "c", reference_to("b", 1));
    EXPECT_EQ(ask("GET", "/subjects/a/versions/1/referencedby"), "[2]");
    EXPECT_EQ(ask("DELETE", "/subjects/b"), "42206");
    EXPECT_EQ(ask("DELETE", "/subjects/c"), "[1]");
    EXPECT_EQ(ask("DELETE", "/subjects/b"), "[1]");
    EXPECT_EQ(ask("DELETE", "/subjects/b?permanent=true"), "42206");

    rights = [](Right, std::string_view) { return false; };
    for (const Lookup& lookup : {Lookup::by_id(3), Lookup::by_guid(state.schemas().at(3).guid)}) {
        const Result<ResolvedSchema> found = resolve(lookup);
        ASSERT_TRUE(found.ok()) << found.status().message();
        EXPECT_EQ(found->id, 3);
        EXPECT_EQ(found->references, (std::vector<ReferencedSchema>{{"a", "a"}, {"b", "b"}}));
    }
    EXPECT_EQ(resolve(Lookup::by_id(4)).status().errc(), Errc::NotFound);
    EXPECT_EQ(resolve(Lookup::by_subject("a")).status().errc(), Errc::IoError) << "a denial";
}

TEST_F(DecisionTest, AGuidIsUnknownToARegistryWithoutGuidsButNotToAProxy) {
    const Response plain{404, "404: Not Found"};
    Lookup at_registry = Lookup::by_guid("g");
    at_registry.on_response(plain);
    EXPECT_EQ(resolve(at_registry).status().errc(), Errc::NotFound);
    Lookup at_proxy = Lookup::by_guid("g");
    at_proxy.on_response(plain);
    at_proxy.on_response(plain);
    EXPECT_EQ(at_proxy.result().status().errc(), Errc::IoError);
}

TEST_F(DecisionTest, AppliesTheAclsOfTheSubjectsTopic) {
    enter("secret-value", "x");
    rights = [](Right right, std::string_view topic) {
        return right != Right::AlterCluster && topic == "mine";
    };
    EXPECT_EQ(enter("mine-key", "a"), R"({"id":2})");
    EXPECT_EQ(ask("GET", "/subjects"), R"(["mine-key"])");
    EXPECT_EQ(ask("GET", "/schemas").find("secret"), std::string::npos);
    EXPECT_EQ(ask("GET", "/schemas/ids/1"), R"({"schema":"x"})");
    EXPECT_EQ(ask("GET", "/schemas/ids/1/versions"), "[]");
    EXPECT_EQ(ask("GET", "/subjects/secret-value/versions/1"), "40301");
    EXPECT_EQ(ask("GET", "/subjects/missing/versions/1"), "40301");
    EXPECT_EQ(ask("DELETE", "/subjects/secret-value"), "40301");
    EXPECT_EQ(enter("mine-key", "ab", reference_to("secret-value", 1)), "40301");
    EXPECT_EQ(ask("DELETE", "/config"), "40301");
    EXPECT_EQ(ask("PUT", "/mode/mine-value", R"({"mode":"IMPORT"})"), "40301");
}

TEST_F(DecisionTest, ObeysModes) {
    enter("s", "a");
    EXPECT_EQ(enter("s", "ab", R"("id":7)"), "42205");
    ask("PUT", "/mode", R"({"mode":"READONLY"})");
    EXPECT_EQ(enter("s", "a"), R"({"id":1})");
    EXPECT_EQ(enter("s", "ab"), "42205");
    EXPECT_EQ(ask("DELETE", "/subjects/s"), "42205");
    EXPECT_EQ(ask("PUT", "/mode", R"({"mode":"IMPORT"})"), "42205");
    ask("PUT", "/mode?force=true", R"({"mode":"IMPORT"})");
    EXPECT_EQ(enter("s", "z"), "42205");
    EXPECT_EQ(enter("s", "z", R"("id":1)"), "42205");
    EXPECT_EQ(enter("s", "z", R"("id":7,"version":1)"), "42205");
    EXPECT_EQ(enter("s", "z", R"("id":7,"version":5)"), R"({"id":7})");
    EXPECT_EQ(ask("DELETE", "/mode"), R"({"mode":"IMPORT"})");
    EXPECT_EQ(enter("s", "zz"), R"({"id":8})");
    EXPECT_EQ(ask("GET", "/subjects/s/versions"), "[1,5,6]");
}

TEST_F(DecisionTest, KeepsTheKeyTheTextAndTheMembersOfAnotherRegistry) {
    const std::string key = R"({"subject": "s", "version": 1, "magic": 1, "keytype": "SCHEMA"})";
    EXPECT_TRUE(state.apply({key, R"({"id":9,"schema":"a b","guid":"g","references":null})"}));
    EXPECT_TRUE(state.apply({R"({"keytype":"NOOP","magic":0})", std::nullopt}));
    EXPECT_FALSE(state.apply({key, R"({"id":"9"})"}));
    EXPECT_FALSE(state.apply({"", "{}"}));
    EXPECT_EQ(enter("s", "ab"), R"({"id":9})");
    EXPECT_TRUE(log.empty());
    ask("DELETE", "/subjects/s/versions/1");
    EXPECT_EQ(log.at(0).key, key);
    EXPECT_EQ(log.at(0).value,
              R"({"subject":"s","version":1,"id":9,"schema":"a b","deleted":true,"guid":"g"})");
}

TEST(LookupTest, TakesOnlyTheRegistrysOwnDenialAsFinal) {
    const auto outcome = [](const Response& response) {
        Lookup lookup = Lookup::by_id(1);
        while (!lookup.done()) {
            lookup.on_response(response);
        }
        return lookup.result().status().errc();
    };
    EXPECT_EQ(outcome(error_response(40403, "no")), Errc::NotFound);
    EXPECT_EQ(outcome({404, "page not found"}), Errc::IoError);
    EXPECT_EQ(outcome({200, "<html>"}), Errc::Corrupt);
    EXPECT_EQ(outcome({200, schema_body("a", reference_to("itself", 1))}), Errc::Ok);
}

TEST(OutsideRegistryTest, GetsOnlyLookupsWithPathsThatTheBrokerHasBuilt) {
    const auto path_of = [](const char* method, const char* target) {
        std::string path;
        const auto refusal = outside_path(
            {method, target}, [](Right, std::string_view topic) { return topic == "t"; }, path);
        return refusal ? std::to_string(refusal->status) : path;
    };
    EXPECT_EQ(path_of("GET", "//schemas/ids/7?x=1"), "/schemas/ids/7");
    EXPECT_EQ(path_of("GET", "/subjects/t-key/versions/-1"), "/subjects/t-key/versions/latest");
    EXPECT_EQ(path_of("GET", "/subjects/a%2Fb/versions/2?deleted=true"),
              "/subjects/a%2Fb/versions/2?deleted=true");
    EXPECT_EQ(path_of("GET", "/subjects/u/versions/latest"), "403");
    EXPECT_EQ(path_of("GET", "/subjects/%2E./versions/1"), "422");
    EXPECT_EQ(path_of("DELETE", "/subjects/t/versions/1"), "405");
    EXPECT_EQ(path_of("GET", "/config"), "405");
}

}  // namespace
}  // namespace millrace::registry

// tests/unit/schema/answerer_test.cc: questions as another process asks them, and record envelopes.
#include "millrace/worker_link/schema_envelope.h"
#include "unit/schema/schema_kit.h"

namespace millrace::schema {
namespace {

using worker_link::SchemaAnswer;
using worker_link::SchemaQuestion;

SchemaAnswer through_the_link(Answerer& answerer, const SchemaQuestion& question) {
    const auto received = worker_link::decode_schema_question(encode_schema_question(question));
    EXPECT_TRUE(*received == question);
    return *worker_link::decode_schema_answer(encode_schema_answer(answerer.answer(*received)));
}

TEST(Answerer, ComparesInTheDirectionsThatAreAskedFor) {
    Answerer answerer;
    SchemaQuestion question;
    question.kind = SchemaQuestion::Kind::Compare;
    question.schema = {SchemaType::Avro, R"("long")", {}};
    question.earlier = {{SchemaType::Avro, R"("int")", {}}};
    question.backward = true;
    EXPECT_TRUE(through_the_link(answerer, question).incompatibilities.empty());
    question.forward = true;
    question.earlier.push_back({SchemaType::Json, "{}", {{"name", "{}"}}});
    EXPECT_EQ(through_the_link(answerer, question).incompatibilities,
              (std::vector<std::string>{"the old schema cannot read data of the new one: the value "
                                        "is written as long and read as int",
                                        "the schema type changes from JSON to AVRO"}));
}

TEST(Answerer, DecodesByTheSchemaThatWasLoadedLast) {
    Answerer answerer;
    SchemaQuestion load;
    load.kind = SchemaQuestion::Kind::Load;
    load.schema.text = R"("int")";
    SchemaQuestion decode;
    decode.kind = SchemaQuestion::Kind::Decode;
    decode.slot = load.slot = worker_link::kSchemaSlots - 1;
    decode.payloads = {"\4", ""};
    EXPECT_EQ(through_the_link(answerer, load).error, "");
    EXPECT_TRUE(through_the_link(answerer, decode).decoded ==
                (std::vector<worker_link::DecodedPayload>{
                    {true, "2"}, {false, "the Avro payload ends too early"}}));
    load.schema.text = "{";
    EXPECT_NE(through_the_link(answerer, load).error, "");
    EXPECT_EQ(through_the_link(answerer, decode).error, "no schema is loaded");
    decode.slot += 1;
    EXPECT_FALSE(worker_link::decode_schema_question(encode_schema_question(decode)).ok());
}

TEST(SchemaEnvelope, TheIdAndThePathStandBeforeThePayloadOrInTheHeader) {
    const std::string value("\0\0\0\1\2\4\2\0rest", 12);
    auto envelope = *worker_link::open_schema_envelope(value, std::nullopt);
    ASSERT_TRUE(take_message_path(envelope).ok());
    EXPECT_EQ(envelope.id, 258);
    EXPECT_EQ(envelope.message_path, (std::vector<int32_t>{1, 0}));
    EXPECT_EQ(envelope.payload, "rest");

    envelope = *worker_link::open_schema_envelope("all", "\1abcdefghijklmnop\2\6");
    ASSERT_TRUE(take_message_path(envelope).ok());
    EXPECT_EQ(envelope.guid, "61626364-6566-6768-696a-6b6c6d6e6f70");
    EXPECT_EQ(envelope.message_path, std::vector<int32_t>{3});
    EXPECT_EQ(envelope.payload, "all");

    EXPECT_FALSE(worker_link::open_schema_envelope("plain text", std::nullopt).ok());
    EXPECT_FALSE(worker_link::open_schema_envelope(value, "\1short").ok());
    envelope =
        *worker_link::open_schema_envelope(std::string_view(value).substr(0, 7), std::nullopt);
    EXPECT_FALSE(take_message_path(envelope).ok());
}

}  // namespace
}  // namespace millrace::schema

// src/worker_link/schema_messages.cc: the bytes of schema questions and answers.
#include "millrace/worker_link/schema_messages.h"

#include "millrace/worker_link/frames.h"

namespace millrace::worker_link {
namespace {

constexpr uint8_t kSchemaQuestionKind = 64;
constexpr uint8_t kSchemaAnswerKind = 65;

struct SchemaFieldWriter {
    MessageWriter message;

    template <class T>
    void number(T value, T /*most*/) {
        message.number(static_cast<int64_t>(value));
    }
    void text(const std::string& value) { message.text(value); }
    template <class T, class Each>
    void list(const std::vector<T>& values, const Each& each) {
        message.number(static_cast<int64_t>(values.size()));
        for (const T& value : values)
            each(value);
    }
};

struct SchemaFieldReader {
    MessageReader message;

    template <class T>
    void number(T& value, T most) {
        value = static_cast<T>(message.number(0, static_cast<int64_t>(most)));
    }
    void text(std::string& value) { value = message.text(); }
    template <class T, class Each>
    void list(std::vector<T>& values, const Each& each) {
        values.resize(message.count());
        for (T& value : values)
            each(value);
    }
};

// Each layout is written once, for both directions.
template <class Io, class Source>
void schema_source_fields(Io& io, Source& source) {
    io.number(source.type, SchemaType::Json);
    io.text(source.text);
    io.list(source.references, [&](auto& reference) {
        io.text(reference.name);
        io.text(reference.text);
    });
}

template <class Io, class Question>
void schema_question_fields(Io& io, Question& question) {
    io.number(question.kind, SchemaQuestion::Kind::Encode);
    schema_source_fields(io, question.schema);
    io.list(question.earlier, [&](auto& source) { schema_source_fields(io, source); });
    io.number(question.backward, true);
    io.number(question.forward, true);
    io.number(question.slot, kSchemaSlots - 1);
    io.list(question.payloads, [&](auto& payload) { io.text(payload); });
    io.list(question.message_path, [&](auto& index) { io.number(index, INT32_MAX); });
    io.text(question.message);
}

template <class Io, class Answer>
void schema_answer_fields(Io& io, Answer& answer) {
    io.text(answer.error);
    io.text(answer.canonical);
    io.text(answer.normalized);
    io.text(answer.serialized);
    io.list(answer.incompatibilities, [&](auto& sentence) { io.text(sentence); });
    io.list(answer.decoded, [&](auto& decoded) {
        io.number(decoded.ok, true);
        io.text(decoded.text);
    });
}

}  // namespace

std::string_view schema_type_name(SchemaType type) {
    return type == SchemaType::Avro ? "AVRO" : type == SchemaType::Protobuf ? "PROTOBUF" : "JSON";
}

std::optional<SchemaType> schema_type_named(std::string_view name) {
    if (name.empty()) return SchemaType::Avro;
    for (const SchemaType type : {SchemaType::Avro, SchemaType::Protobuf, SchemaType::Json}) {
        if (name == schema_type_name(type)) return type;
    }
    return std::nullopt;
}

std::string encode_schema_question(const SchemaQuestion& question) {
    SchemaFieldWriter writer{MessageWriter(kSchemaQuestionKind)};
    schema_question_fields(writer, question);
    return writer.message.take();
}

Result<SchemaQuestion> decode_schema_question(std::string_view body) {
    SchemaFieldReader reader{MessageReader(body, kSchemaQuestionKind)};
    SchemaQuestion question;
    schema_question_fields(reader, question);
    MILLRACE_TRY(reader.message.status());
    return question;
}

std::string encode_schema_answer(const SchemaAnswer& answer) {
    SchemaFieldWriter writer{MessageWriter(kSchemaAnswerKind)};
    schema_answer_fields(writer, answer);
    return writer.message.take();
}

Result<SchemaAnswer> decode_schema_answer(std::string_view body) {
    SchemaFieldReader reader{MessageReader(body, kSchemaAnswerKind)};
    SchemaAnswer answer;
    schema_answer_fields(reader, answer);
    MILLRACE_TRY(reader.message.status());
    return answer;
}

}  // namespace millrace::worker_link

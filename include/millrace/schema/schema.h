// include/millrace/schema/schema.h: a parsed Avro, Protobuf or JSON schema, and its decoders.
//
// One thread at a time may use a Schema and its decoders.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/columns/schema.h"
#include "millrace/columns/value_sink.h"
#include "millrace/worker_link/schema_messages.h"

namespace millrace::schema {

using worker_link::SchemaSource;
using worker_link::SchemaType;

/// Reads the payloads of one schema, or of one message of a Protobuf schema. A failure is
/// Errc::Corrupt, and says what is wrong and where.
class Decoder {
  public:
    virtual ~Decoder() = default;
    /// Always a struct; a schema that gives none has the one field "value". Fields are made by
    /// Field::wanted.
    virtual const columns::Type& type() const = 0;
    /// Whether Kafka Connect's Avro converter has made the schema.
    virtual bool is_of_connect() const { return false; }
    /// Hands over one struct of that type. After a failure the sink has got a part of it.
    virtual Status decode(std::string_view payload, columns::ValueSink& sink) = 0;
    /// On one line, for people and scripts.
    virtual Result<std::string> json(std::string_view payload) = 0;
};

class Schema {
  public:
    virtual ~Schema() = default;
    virtual SchemaType type() const = 0;

    /// The decoder belongs to the schema, and equal arguments give the same one. Only Protobuf
    /// looks at them. The empty path and the empty name mean the first message.
    virtual Result<Decoder*> decoder(std::span<const int32_t> message_path) = 0;
    virtual Result<Decoder*> decoder_named(std::string_view message) = 0;

    /// The bytes that follow the schema id in a record. `message` is as for decoder_named().
    /// Errc::InvalidInput says where the value does not match the schema.
    virtual Result<std::string> encode(const std::string& json, std::string_view message) = 0;

    /// Why a registry should not accept the schema, although data can be decoded with it. Or "".
    virtual std::string objection() const { return {}; }

    /// As in worker_link::SchemaAnswer.
    virtual std::string canonical() const = 0;
    virtual std::string normalized() const = 0;
    virtual std::string serialized() const { return {}; }

    /// Why this schema cannot read all data that was written with `writer`. Empty: it can.
    /// REQUIRES: both have the same type().
    virtual std::vector<std::string> cannot_read(const Schema& writer) const = 0;
};

/// A failure is Errc::InvalidInput, and says what is wrong with the schema.
Result<std::unique_ptr<Schema>> parse_schema(const SchemaSource& source);

}  // namespace millrace::schema

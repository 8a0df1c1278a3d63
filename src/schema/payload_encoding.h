// src/schema/payload_encoding.h: what the encoders of all schema languages share.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "schema/formats.h"

namespace millrace::schema {

/// Avro's long, and an index of a Protobuf message.
inline void append_zigzag(std::string& out, int64_t number) {
    uint64_t bits = static_cast<uint64_t>(number) << 1 ^ static_cast<uint64_t>(number >> 63);
    for (; bits >= 0x80; bits >>= 7)
        out += static_cast<char>(bits | 0x80);
    out += static_cast<char>(bits);
}

/// Why a value does not match its schema. The place grows on the way out of the value.
struct Mismatch {
    std::string problem;
    std::string place;

    /// These return false.
    bool is(std::string text) {
        *this = {std::move(text), {}};
        return false;
    }
    bool in(std::string_view member) {
        place.insert(0, "." + std::string(member.substr(0, columns::kSourceNameBytesMax)));
        return false;
    }
    bool in(size_t index) {
        place.insert(0, "[" + std::to_string(index) + "]");
        return false;
    }

    Status status() const {
        const std::string name = place.substr(place.starts_with('.') ? 1 : 0);
        return {Errc::InvalidInput, (name.empty() ? "it" : quoted_name(name)) + " " + problem};
    }
};

}  // namespace millrace::schema

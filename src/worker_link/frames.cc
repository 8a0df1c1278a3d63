// src/worker_link/frames.cc: sizes and fields as big-endian numbers.
#include "millrace/worker_link/frames.h"

#include <limits>

namespace millrace::worker_link {
namespace {

constexpr size_t kFrameSizeBytes = 4;
constexpr size_t kNumberBytes = 8;

void append_big_endian(std::string& out, uint64_t value, size_t bytes) {
    while (bytes-- > 0)
        out.push_back(static_cast<char>(value >> (bytes * 8)));
}

uint64_t big_endian_of(std::string_view bytes) {
    uint64_t value = 0;
    for (const char byte : bytes)
        value = value << 8 | static_cast<uint8_t>(byte);
    return value;
}

}  // namespace

void append_frame(std::string& out, std::string_view message) {
    MILLRACE_ASSERT(message.size() <= kMessageBytesMax, "the sender checks the size");
    append_big_endian(out, message.size(), kFrameSizeBytes);
    out.append(message);
}

void FrameSplitter::feed(std::string_view bytes) {
    bytes_.erase(0, std::exchange(used_, 0));
    bytes_.append(bytes);
}

Result<std::optional<std::string>> FrameSplitter::next() {
    using Message = std::optional<std::string>;
    const std::string_view rest = std::string_view(bytes_).substr(used_);
    if (rest.size() < kFrameSizeBytes) return Message();
    const uint64_t size = big_endian_of(rest.substr(0, kFrameSizeBytes));
    if (size > kMessageBytesMax) {
        return Status(Errc::LimitExceeded, "a frame of " + std::to_string(size) + " bytes");
    }
    if (rest.size() - kFrameSizeBytes < size) return Message();
    Message message(rest.substr(kFrameSizeBytes, size));
    used_ += kFrameSizeBytes + size;
    if (used_ == bytes_.size()) {
        std::string().swap(bytes_);  // one large frame must not keep its memory
        used_ = 0;
    }
    return message;
}

MessageWriter::MessageWriter(uint8_t kind)
    : bytes_{static_cast<char>(kLinkVersion), static_cast<char>(kind)} {}

MessageWriter& MessageWriter::number(int64_t value) {
    append_big_endian(bytes_, static_cast<uint64_t>(value), kNumberBytes);
    return *this;
}

MessageWriter& MessageWriter::text(std::string_view value) {
    number(static_cast<int64_t>(value.size()));
    bytes_.append(value);
    return *this;
}

MessageWriter& MessageWriter::uuid(Uuid value) {
    return number(static_cast<int64_t>(value.high)).number(static_cast<int64_t>(value.low));
}

MessageReader::MessageReader(std::string_view message) {
    if (!message.empty()) version_ = static_cast<uint8_t>(message[0]);
    if (message.size() < 2 || version_ != kLinkVersion) {
        fail();
        return;
    }
    kind_ = static_cast<uint8_t>(message[1]);
    rest_ = message.substr(2);
}

MessageReader::MessageReader(std::string_view message, uint8_t kind) : MessageReader(message) {
    if (kind_ != kind) fail();
}

void MessageReader::fail() {
    failed_ = true;
    rest_ = {};
}

int64_t MessageReader::number() {
    if (rest_.size() < kNumberBytes) {
        fail();
        return 0;
    }
    const uint64_t value = big_endian_of(rest_.substr(0, kNumberBytes));
    rest_.remove_prefix(kNumberBytes);
    return static_cast<int64_t>(value);
}

int64_t MessageReader::number(int64_t lowest, int64_t highest) {
    const int64_t value = number();
    if (value >= lowest && value <= highest) return value;
    fail();
    return 0;
}

int32_t MessageReader::int32() {
    using Limits = std::numeric_limits<int32_t>;
    return static_cast<int32_t>(number(Limits::min(), Limits::max()));
}

size_t MessageReader::count() {
    const auto size = static_cast<uint64_t>(number());
    if (size <= rest_.size() / kNumberBytes) return size;
    fail();
    return 0;
}

std::string MessageReader::text() {
    const auto size = static_cast<uint64_t>(number());
    if (size > rest_.size()) {
        fail();
        return {};
    }
    std::string value(rest_.substr(0, size));
    rest_.remove_prefix(size);
    return value;
}

Uuid MessageReader::uuid() {
    const auto high = static_cast<uint64_t>(number());
    return {high, static_cast<uint64_t>(number())};
}

Status MessageReader::status() const {
    if (version_ != kLinkVersion) {
        return {Errc::Unsupported, "a message has version " + std::to_string(version_) +
                                       ", and this program reads version " +
                                       std::to_string(kLinkVersion)};
    }
    if (failed_) return {Errc::Corrupt, "a malformed message of kind " + std::to_string(kind_)};
    return {};
}

}  // namespace millrace::worker_link

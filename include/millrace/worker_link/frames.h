// include/millrace/worker_link/frames.h: frames and messages between millrace and millrace-table.
//
//   frame:   uint32 size, message
//   message: uint8 version, uint8 kind, fields
//   field:   int64, or a text: int64 size, bytes
// Numbers are big-endian. A later release may append fields to a message, and readers ignore them.
// Any other change needs a new version.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "millrace/base/result.h"
#include "millrace/base/uuid.h"

namespace millrace::worker_link {

inline constexpr uint8_t kLinkVersion = 1;
inline constexpr size_t kMessageBytesMax = size_t{64} << 20;

/// The worker finds its frames on this descriptor, a stream socket. It exits when that closes.
inline constexpr int kLinkDescriptor = 3;
/// Its Kafka connections follow, if it has any.
inline constexpr int kFirstKafkaDescriptor = 4;

/// The worker's only argument.
inline constexpr std::string_view kTablesMode = "--tables";    // kinds 1 to 63
inline constexpr std::string_view kSchemasMode = "--schemas";  // kinds 64 to 127

/// Why `millrace-table --schemas` has ended, if one question took too long.
inline constexpr std::string_view kOutOfTimeReason = "the schema takes too long to process";

/// Appends the frame of `message`, which has at most kMessageBytesMax bytes.
void append_frame(std::string& out, std::string_view message);

/// Cuts a stream of bytes into messages.
class FrameSplitter {
  public:
    void feed(std::string_view bytes);
    /// Nothing until a frame is complete. LimitExceeded: the stream is of no further use.
    Result<std::optional<std::string>> next();

  private:
    std::string bytes_;
    size_t used_ = 0;
};

class MessageWriter {
  public:
    explicit MessageWriter(uint8_t kind);
    /// Also for flags, enumerators and the sizes of lists.
    MessageWriter& number(int64_t value);
    MessageWriter& text(std::string_view value);
    MessageWriter& uuid(Uuid value);
    std::string take() { return std::move(bytes_); }

  private:
    std::string bytes_;
};

/// After the first failure every field reads as zero or empty, so one check at the end suffices.
class MessageReader {
  public:
    /// `message` outlives the reader.
    explicit MessageReader(std::string_view message);
    /// Also fails unless the message is of this kind.
    MessageReader(std::string_view message, uint8_t kind);

    /// 0 if the message is too short or has another version.
    uint8_t kind() const { return kind_; }
    int64_t number();
    /// Fails outside the range.
    int64_t number(int64_t lowest, int64_t highest);
    int32_t int32();
    bool flag() { return number(0, 1) != 0; }
    /// The size of a list. Fails if the rest of the message cannot hold a field for each element.
    size_t count();
    std::string text();
    Uuid uuid();
    /// For fields that an earlier release did not write.
    bool at_end() const { return rest_.empty(); }
    /// Unsupported: another version. Corrupt: anything else.
    Status status() const;

  private:
    void fail();

    std::string_view rest_;
    uint8_t version_ = kLinkVersion;
    uint8_t kind_ = 0;
    bool failed_ = false;
};

}  // namespace millrace::worker_link

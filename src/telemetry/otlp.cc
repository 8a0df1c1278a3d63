// src/telemetry/otlp.cc: the numbers of an OTLP message, and nothing else of it.
//
// A field is a tag, which is its number and how it is written, and a value. What encloses others is written as bytes,
// so each level is read by a function of its own and what none of them knows is passed over.
#include "telemetry/otlp.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <utility>

#include "millrace/base/varint.h"

namespace millrace::telemetry {
namespace {

enum class Written : uint8_t { Varint = 0, Fixed64 = 1, Bytes = 2, Fixed32 = 5 };
constexpr uint64_t kWrittenBits = 3;

constexpr uint64_t tag(uint64_t number, Written written) {
    return number << kWrittenBits | static_cast<uint64_t>(written);
}
constexpr uint64_t bytes_field(uint64_t number) { return tag(number, Written::Bytes); }
constexpr uint64_t varint_field(uint64_t number) { return tag(number, Written::Varint); }
constexpr uint64_t fixed64_field(uint64_t number) { return tag(number, Written::Fixed64); }

/// The fields of one message, in the order in which they were written.
class Fields {
  public:
    explicit Fields(ByteView message) : at_(message.begin()), end_(message.end()) {}

    /// False at the end, and at what is no field: then is_sound() is false, too.
    bool next() {
        if (at_ == end_) return false;
        at_ = read_unsigned_varlong(at_, end_, tag_);
        if (at_ == nullptr || tag_ >> kWrittenBits == 0) return fail();
        switch (static_cast<Written>(tag_ & ((1U << kWrittenBits) - 1))) {
            case Written::Varint: at_ = read_unsigned_varlong(at_, end_, number_); break;
            case Written::Fixed64: return take(sizeof(uint64_t));
            case Written::Fixed32: return take(sizeof(uint32_t));
            case Written::Bytes: {
                uint64_t size = 0;
                at_ = read_unsigned_varlong(at_, end_, size);
                return at_ == nullptr ? fail() : take(size);
            }
            default: return fail();
        }
        return at_ != nullptr || fail();
    }
    bool is_sound() const { return is_sound_; }
    uint64_t tag() const { return tag_; }
    /// Of a field that is written as Bytes.
    ByteView bytes() const { return bytes_; }
    /// Of a Varint.
    uint64_t number() const { return number_; }
    /// Of a Fixed64, low byte first.
    uint64_t fixed() const {
        uint64_t value = 0;
        for (size_t i = 0; i < bytes_.size; ++i) value |= uint64_t{bytes_[i]} << (8 * i);
        return value;
    }

  private:
    bool fail() {
        at_ = end_ = nullptr;
        is_sound_ = false;
        return false;
    }
    bool take(uint64_t size) {
        if (size > static_cast<uint64_t>(end_ - at_)) return fail();
        bytes_ = {at_, static_cast<size_t>(size)};
        at_ += size;
        return true;
    }

    const uint8_t* at_;
    const uint8_t* end_;
    uint64_t tag_ = 0;
    uint64_t number_ = 0;
    ByteView bytes_;
    bool is_sound_ = true;
};

/// AnyValue; nothing for lists, maps and bytes.
bool read_value(ByteView message, std::optional<std::string>& value) {
    Fields fields(message);
    while (fields.next()) {
        switch (fields.tag()) {
            case bytes_field(1): value = std::string(fields.bytes().text()); break;
            case varint_field(2): value = fields.number() != 0 ? "true" : "false"; break;
            case varint_field(3): value = std::to_string(static_cast<int64_t>(fields.number())); break;
            case fixed64_field(4): value = fmt::format("{}", std::bit_cast<double>(fields.fixed())); break;
            default: break;
        }
    }
    return fields.is_sound();
}

/// KeyValue, added to `attributes` when there is something to say.
bool read_attribute(ByteView message, std::vector<OtlpAttribute>& attributes) {
    Fields fields(message);
    std::string_view key;
    std::optional<std::string> value;
    while (fields.next()) {
        if (fields.tag() == bytes_field(1)) key = fields.bytes().text();
        if (fields.tag() == bytes_field(2) && !read_value(fields.bytes(), value)) return false;
    }
    if (!key.empty() && value) attributes.push_back({key, *std::move(value)});
    return fields.is_sound();
}

class MetricsReader {
  public:
    explicit MetricsReader(size_t points_max) : points_max_(points_max) {}
    OtlpMetrics take() { return std::move(metrics_); }

    bool read_message(ByteView message) {
        return each(message, bytes_field(1), [this](ByteView one) {
            return each(one, bytes_field(1), [this](ByteView resource) { return read_resource(resource); }) &&
                   each(one, bytes_field(2), [this](ByteView scope) {
                       return each(scope, bytes_field(2), [this](ByteView metric) { return read_metric(metric); });
                   });
        });
    }

  private:
    /// Reads every field with that tag.
    template <class Read>
    static bool each(ByteView message, uint64_t wanted, Read read) {
        Fields fields(message);
        while (fields.next()) {
            if (fields.tag() == wanted && !read(fields.bytes())) return false;
        }
        return fields.is_sound();
    }

    /// Java's clients repeat theirs with every metric.
    bool read_resource(ByteView message) {
        return each(message, bytes_field(1), [this](ByteView attribute) {
            std::vector<OtlpAttribute> found;
            if (!read_attribute(attribute, found)) return false;
            std::vector<OtlpAttribute>& all = metrics_.resource;
            for (OtlpAttribute& one : found) {
                const auto has_key = [&one](const OtlpAttribute& other) { return other.key == one.key; };
                const auto known = std::find_if(all.begin(), all.end(), has_key);
                if (known != all.end()) {
                    *known = std::move(one);
                } else if (all.size() < kAttributesMax) {
                    all.push_back(std::move(one));
                }
            }
            return true;
        });
    }

    bool read_metric(ByteView message) {
        Fields fields(message);
        OtlpPoint like;
        ByteView gauge;
        ByteView sum;
        while (fields.next()) {
            switch (fields.tag()) {
                case bytes_field(1): like.metric = fields.bytes().text(); break;
                case bytes_field(5): gauge = fields.bytes(); break;
                case bytes_field(7): sum = fields.bytes(); break;
                default: break;
            }
        }
        if (!fields.is_sound()) return false;
        const auto read = [this, &like](ByteView point) { return read_point(point, like); };
        if (!each(gauge, bytes_field(1), read)) return false;
        // What a sum means stands behind its points.
        constexpr uint64_t kDelta = 1;
        Fields of_sum(sum);
        while (of_sum.next()) {
            if (of_sum.tag() == varint_field(2)) like.is_delta = of_sum.number() == kDelta;
            if (of_sum.tag() == varint_field(3)) like.is_counter = of_sum.number() != 0;
        }
        return of_sum.is_sound() && each(sum, bytes_field(1), read);
    }

    bool read_point(ByteView message, const OtlpPoint& like) {
        if (metrics_.points.size() >= points_max_) {
            metrics_.left_out += 1;
            return true;
        }
        Fields fields(message);
        OtlpPoint point = like;
        std::optional<double> value;
        constexpr uint64_t kNoRecordedValue = 1;  // DataPointFlags
        bool is_missing = false;
        size_t attributes = 0;
        while (fields.next()) {
            switch (fields.tag()) {
                case fixed64_field(4): value = std::bit_cast<double>(fields.fixed()); break;
                case fixed64_field(6): value = static_cast<double>(static_cast<int64_t>(fields.fixed())); break;
                case varint_field(8): is_missing = (fields.number() & kNoRecordedValue) != 0; break;
                case bytes_field(7):
                    if (++attributes > kAttributesMax) break;
                    if (!read_attribute(fields.bytes(), point.attributes)) return false;
                    break;
                default: break;
            }
        }
        if (attributes > kAttributesMax) {
            metrics_.left_out += 1;
        } else if (value && std::isfinite(*value) && !is_missing) {
            point.value = *value;
            metrics_.points.push_back(std::move(point));
        }
        return fields.is_sound();
    }

    size_t points_max_;
    OtlpMetrics metrics_;
};

}  // namespace

std::optional<OtlpMetrics> read_otlp_metrics(ByteView message, size_t points_max) {
    MetricsReader reader(points_max);
    if (!reader.read_message(message)) return std::nullopt;
    return reader.take();
}

}  // namespace millrace::telemetry

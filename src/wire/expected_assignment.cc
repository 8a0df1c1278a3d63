// src/wire/expected_assignment.cc: the tagged fields with an expected topic id and replicas.
#include "millrace/wire/expected_assignment.h"

#include "millrace/wire/writer.h"

namespace millrace::wire {
namespace {

constexpr int8_t kExpectedAssignmentVersion = 1;

/// Each value has one encoding, so a field is compared and never parsed.
bool has_other_field(const UnknownTags& tags, const RawTag& actual) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag == actual.tag) return !(tags[i] == actual);
    }
    return false;
}

}  // namespace

RawTag encode_expected_topic(const Uuid& id) {
    Writer writer;
    writer.i8(kExpectedAssignmentVersion);
    writer.uuid(id);
    return {kExpectedTopicTag, Buffer::copy_of(writer.finish_flat().view())};
}

RawTag encode_expected_replicas(const ExpectedReplicas& expected) {
    Writer writer;
    writer.i8(kExpectedAssignmentVersion);
    for (const auto* brokers : {&expected.replicas, &expected.adding, &expected.removing}) {
        writer.array_count(brokers->size(), true);
        for (const int32_t id : *brokers)
            writer.i32(id);
    }
    // The copy frees the writer's chunk. A request has this field for each of its partitions.
    return {kExpectedReplicasTag, Buffer::copy_of(writer.finish_flat().view())};
}

bool expects_other_topic(const UnknownTags& tags, const Uuid& actual) {
    return !tags.empty() && has_other_field(tags, encode_expected_topic(actual));
}

bool expects_other_replicas(const UnknownTags& tags, const ExpectedReplicas& actual) {
    return !tags.empty() && has_other_field(tags, encode_expected_replicas(actual));
}

}  // namespace millrace::wire

// src/metadata/mirror_change.cc: the bytes of a MirrorChange: int8 version, then its fields in
// order.
#include "millrace/metadata/mirror_change.h"

#include "millrace/wire/limits.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::metadata {
namespace {

constexpr int8_t kMirrorChangeVersion = 1;

template <class Archive, class Acl>
void archive_acl(Archive& archive, Acl& acl) {
    archive.all(acl.resource_type, acl.resource_name, acl.pattern_type, acl.principal, acl.host,
                acl.operation, acl.permission);
}

template <class Archive, class Step>
void archive_step(Archive& archive, Step& step) {
    archive.all(step.kind, step.topic, step.topic_id, step.number, step.origin.cluster_id,
                step.origin.topic_id, step.failure.reason, step.failure.cause,
                step.failure.partitions, step.offsets, step.epochs, step.values, step.names,
                step.acls);
}

struct MirrorWriter {
    wire::Writer out{};

    template <class... Fields>
    void all(const Fields&... fields) {
        (one(fields), ...);
    }
    void one(MirrorStep::Kind kind) { out.i8(static_cast<int8_t>(kind)); }
    void one(int8_t number) { out.i8(number); }
    void one(int64_t number) { out.varlong(number); }
    void one(const Uuid& id) { out.uuid(id); }
    void one(const std::string& text) { out.string(text, true); }
    void one(const AclImage& acl) { archive_acl(*this, acl); }
    void one(const MirrorStep& step) { archive_step(*this, step); }
    void one(const ConfigMap& map) {
        out.array_count(map.size(), true);
        for (const auto& [key, value] : map) {
            one(key);
            // Encoded like a string, but a note with many partitions exceeds the limit of one.
            out.bytes(Buffer::copy_of(value), true);
        }
    }
    template <class Item>
    void one(const std::vector<Item>& items) {
        out.array_count(items.size(), true);
        for (const Item& item : items)
            one(item);
    }
};

struct MirrorReader {
    wire::Reader in;

    template <class... Fields>
    void all(Fields&... fields) {
        (one(fields), ...);
    }
    void one(MirrorStep::Kind& kind) {
        kind = static_cast<MirrorStep::Kind>(in.i8());
        if (kind > MirrorStep::Kind::AdoptAcls) in.fail("unknown step");
    }
    void one(int8_t& number) { number = in.i8(); }
    void one(int64_t& number) { number = in.varlong(); }
    void one(Uuid& id) { id = in.uuid(); }
    void one(std::string& text) { text = in.string(true); }
    void one(AclImage& acl) { archive_acl(*this, acl); }
    void one(MirrorStep& step) {
        archive_step(*this, step);
        if (step.kind == MirrorStep::Kind::Note) return;  // it is stored in pieces
        for (const auto& [key, value] : step.values) {
            if (value.size() > size_t{wire::kStringBytesMax}) in.fail("value too long");
        }
    }
    void one(ConfigMap& map) {
        for (int32_t left = in.array_count(true, 2, 0); left > 0 && in.ok(); --left) {
            const std::string key = in.string(true);
            map[key] = in.bytes(true).text();
        }
    }
    template <class Item>
    void one(std::vector<Item>& items) {
        for (int32_t left = in.array_count(true, 1, 0); left > 0 && in.ok(); --left)
            one(items.emplace_back());
    }
};

const wire::RawTag* mirror_tag(const wire::UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag == kMirrorChangeTag) return &tags[i];
    }
    return nullptr;
}

}  // namespace

MirrorStep MirrorStep::in_epochs(Kind kind, const TopicImage& topic) {
    MirrorStep step = of(kind, topic);
    for (const auto& [index, partition] : topic.partitions)
        step.epochs.push_back(partition->leader_epoch.value);
    return step;
}

std::optional<MirrorStep> note_step(const TopicImage& topic, const MirrorNotes& before,
                                    const MirrorNotes& after) {
    if (before == after) return std::nullopt;
    MirrorStep step = MirrorStep::in_epochs(MirrorStep::Kind::Note, topic);
    step.values = after.to_fields();
    const ConfigMap stored = before.to_fields();
    std::erase_if(step.values,
                  [&](const auto& field) { return stored.at(field.first) == field.second; });
    return step;
}

wire::IncrementalAlterConfigsRequest mirror_request(const MirrorChange& change) {
    MirrorWriter writer;
    writer.all(kMirrorChangeVersion, change.link, change.steps);
    wire::IncrementalAlterConfigsRequest request;
    // NOT_CONTROLLER needs a resource to stand in.
    request.resources.emplace_back().resource_type = static_cast<int8_t>(ConfigResource::Broker);
    request.unknown_tags.add(
        {kMirrorChangeTag, writer.out.ok() ? writer.out.finish_flat() : Buffer()});
    return request;
}

bool has_mirror_change(const wire::IncrementalAlterConfigsRequest& request) {
    return mirror_tag(request.unknown_tags) != nullptr;
}

std::optional<MirrorChange> read_mirror_change(
    const wire::IncrementalAlterConfigsRequest& request) {
    const wire::RawTag* tag = mirror_tag(request.unknown_tags);
    if (tag == nullptr) return std::nullopt;
    MirrorReader reader{wire::Reader(tag->data)};
    if (reader.in.i8() != kMirrorChangeVersion) return std::nullopt;
    MirrorChange change;
    reader.all(change.link, change.steps);
    if (!reader.in.ok() || reader.in.remaining() != 0) return std::nullopt;
    return change;
}

}  // namespace millrace::metadata

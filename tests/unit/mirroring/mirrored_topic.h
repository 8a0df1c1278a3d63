// tests/unit/mirroring/mirrored_topic.h: the topic t of the mirror m, in both clusters.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "millrace/mirroring/refresh.h"

namespace millrace::mirroring {

/// At first both topics have two partitions and equal configs.
class MirroredTopicTest : public testing::Test {
  protected:
    using State = metadata::MirrorState;
    static constexpr Uuid kCopyId{1, 1};
    static constexpr Uuid kOriginId{2, 2};

    MirroredTopicTest() {
        link.name = mirror.link = "m";
        link.source_cluster_id = "source";
        mirror.origin = {"source", kOriginId};
        add_topic("t", kCopyId);
        source["t"] = described(kOriginId);
    }

    static SourceTopic described(const Uuid& id) {
        const SourcePartition partition{1, 0, {1}, true};
        return {id,
                false,
                false,
                {partition, partition},
                SourceTopic::Configs::Read,
                {{"cleanup.policy", {"delete"}},
                 {"retention.ms", {"1000"}},
                 {"retention.bytes", {"-1"}}}};
    }
    static void set_mirror(SourceTopic& topic, const metadata::MirrorTopic& there) {
        for (const auto& [key, value] : there.to_configs())
            topic.configs[key] = {value, true};
    }

    /// Its partitions have the leader epoch 3.
    void add_topic(const std::string& name, const Uuid& id) {
        auto topic = std::make_shared<metadata::TopicImage>();
        topic->name = name;
        topic->id = id;
        auto partition = std::make_shared<metadata::PartitionImage>();
        partition->leader_epoch = LeaderEpoch(3);
        for (const int32_t index : {0, 1})
            topic->partitions.set(PartitionIndex(index), partition);
        image_.topics.ids_by_name.set(name, id);
        image_.topics.by_id.set(id, topic);
    }
    void add_acl(const Uuid& id, const metadata::AclImage& acl) {
        image_.acls.set(id, std::make_shared<const metadata::AclImage>(acl));
    }
    /// With the present `configs`, `mirror` and `notes`.
    const metadata::Image& image() {
        metadata::ConfigMap all = configs;
        all.merge(mirror.to_configs());
        all.merge(metadata::mirror_note_configs(notes));
        image_.configs.by_target.set({metadata::ConfigResource::Topic, "t"},
                                     std::make_shared<const metadata::ConfigMap>(std::move(all)));
        return image_;
    }
    const metadata::TopicImage& topic() const { return *image_.topics.find(kCopyId); }
    metadata::MirroredTopic target() const { return {&topic(), mirror}; }

    metadata::MirrorLink link;
    Settings settings = *Settings::parse({});
    metadata::MirrorTopic mirror;
    metadata::MirrorNotes notes;
    metadata::ConfigMap configs{
        {"cleanup.policy", "delete"}, {"retention.ms", "1000"}, {"retention.bytes", "-1"}};
    SourceTopics source;

  private:
    metadata::Image image_;
};

}  // namespace millrace::mirroring

// src/format/survivor.cc: reads a node's directories, and encodes the result.
#include "millrace/format/survivor.h"

#include "millrace/config/config.h"
#include "millrace/env/disk.h"
#include "millrace/metadata/delta.h"
#include "millrace/metadata/snapshot.h"
#include "millrace/quorum/history_codec.h"
#include "millrace/storage/meta_properties.h"
#include "millrace/storage/topic_id_file.h"

namespace millrace::format {
namespace {

raft::VoterSet configured_voters(const config::BrokerConfig& config) {
    std::vector<raft::Voter> voters;
    voters.reserve(config.quorum_voters.size());
    for (const config::QuorumEndpoint& voter : config.quorum_voters)
        voters.push_back({{voter.id, {}},
                          {{config.controller_listener_names.at(0), voter.host,
                            static_cast<uint16_t>(voter.port)}},
                          {}});
    return raft::VoterSet(std::move(voters));
}

raft::Voter own_voter(const config::BrokerConfig& config, const Uuid& directory_id) {
    raft::Voter voter{{config.node_id, directory_id}, {}, {}};
    for (const config::Listener& listener : config.advertised_controller_listeners)
        voter.endpoints.push_back(
            {listener.name, listener.host, static_cast<uint16_t>(listener.port)});
    return voter;
}

/// A directory that cannot be listed has no replica.
std::map<std::string, Uuid> partition_folders(env::FileSystem& files,
                                              const config::BrokerConfig& config) {
    std::map<std::string, Uuid> names;
    for (const std::string& directory : config.log_dirs) {
        const auto entries = files.list(directory);
        if (!entries.ok()) continue;
        for (const env::DirectoryEntry& entry : *entries) {
            const size_t dash = entry.name.find_last_not_of("0123456789");
            if (entry.is_directory && dash != std::string::npos && entry.name[dash] == '-' &&
                entry.name != quorum::kClusterMetadataDirectory)
                names[entry.name] = storage::stored_topic_id(files, directory + "/" + entry.name);
        }
    }
    return names;
}

}  // namespace

Result<Survivor> read_survivor(env::FileSystem& files, const config::BrokerConfig& config) {
    const std::string& directory = config.metadata_log_dir;
    const auto ensemble = storage::MetaPropertiesEnsemble::load(files, {directory});
    MILLRACE_TRY(ensemble.verify_for_start(config.node_id, directory));
    const storage::MetaProperties& meta = ensemble.log_dirs.at(directory);
    if (!meta.cluster_id || !meta.directory_id)
        return Status(Errc::InvalidInput,
                      directory + "/meta.properties lacks cluster.id or directory.id");
    Survivor survivor;
    survivor.cluster_id = *meta.cluster_id;
    survivor.id = config.node_id;
    survivor.is_broker = config.broker_role;
    if (config.controller_role)
        survivor.as_voter = raft::VoterSet({own_voter(config, *meta.directory_id)});
    if (config.broker_role) survivor.folders = partition_folders(files, config);

    metadata::ImageLoader loader(metadata::empty_image());
    int64_t count = 0;
    const auto replay = [&](const Buffer& value) -> Status {
        MILLRACE_TRY_ASSIGN(const auto record,
                            metadata::decode_record(value.view(), Offset(count)));
        return loader.on_record(Offset(count++), LeaderEpoch(0), WallMs{0}, record);
    };
    MILLRACE_TRY_ASSIGN(survivor.log, quorum::read_stopped_log(files, directory, replay));
    if (survivor.log.voters.empty()) survivor.log.voters = configured_voters(config);
    loader.publish();
    for (const metadata::Record& record : metadata::snapshot_records(*loader.published()))
        survivor.records.push_back(metadata::encode_record(record));
    return survivor;
}

Buffer encode_survivor(const Survivor& survivor) {
    wire::Writer writer;
    writer.string(survivor.cluster_id, false);
    writer.i32(survivor.id.value);
    writer.boolean(survivor.is_broker);
    quorum::write_voters(writer, survivor.as_voter);
    for (const raft::EpochEndOffset& point : {survivor.log.end, survivor.log.committed}) {
        writer.i32(point.epoch.value);
        writer.i64(point.end_offset.value);
    }
    writer.i32(survivor.log.left_out_in.value);
    quorum::write_history(writer, survivor.log.history);
    quorum::write_voters(writer, survivor.log.voters);
    writer.string(survivor.log.damage, false);
    writer.i32(static_cast<int32_t>(survivor.folders.size()));
    for (const auto& [folder, topic_id] : survivor.folders) {
        writer.string(folder, false);
        writer.uuid(topic_id);
    }
    for (const Buffer& record : survivor.records)
        writer.bytes(record, false);
    return quorum::with_checksum(writer.finish_flat());
}

Result<Survivor> decode_survivor(const Buffer& file) {
    wire::Reader reader(quorum::checked_body(file).value_or(Buffer()));
    Survivor survivor;
    survivor.cluster_id = reader.string(false);
    survivor.id = NodeId(reader.i32());
    survivor.is_broker = reader.boolean();
    survivor.as_voter = quorum::read_voters(reader);
    for (raft::EpochEndOffset* point : {&survivor.log.end, &survivor.log.committed})
        *point = {LeaderEpoch(reader.i32()), Offset(reader.i64())};
    survivor.log.left_out_in = LeaderEpoch(reader.i32());
    survivor.log.history = quorum::read_history(reader);
    survivor.log.voters = quorum::read_voters(reader);
    survivor.log.damage = reader.string(false);
    for (int32_t left = reader.i32(); left > 0 && reader.ok(); --left)
        survivor.folders.insert({reader.string(false), reader.uuid()});
    while (reader.ok() && reader.remaining() > 0)
        survivor.records.push_back(reader.bytes(false));
    if (!reader.ok()) return Status(Errc::Corrupt, "the file is damaged, or of a later release");
    return survivor;
}

}  // namespace millrace::format

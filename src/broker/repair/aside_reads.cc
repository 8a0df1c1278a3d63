// src/broker/repair/aside_reads.cc: asks a broker for what it has set aside, and reads that.
#include "broker/repair/aside_reads.h"

#include "broker/repair/log_repair.h"
#include "millrace/broker/log_dirs.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/background.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::broker {

namespace {
constexpr int8_t kAsideReadVersion = 1;
/// The first read of a file walks through it up to the offset.
constexpr Duration kAsideReadTimeout = seconds(30);

wire::ServiceResponse aside_response(const Result<storage::AsideBatches>& found) {
    if (!found.ok()) return {ErrorCode::KafkaStorageError, found.status().to_string()};
    wire::Writer writer;
    writer.i8(kAsideReadVersion);
    writer.i64(found->lacks_until.value);
    return {ErrorCode::None, std::string(writer.finish_flat().text()) + found->batches};
}
}  // namespace

void read_set_aside(ClusterClient& client, NodeId broker, const ReplicaRead& wanted,
                    LeaderEpoch epoch, MoveFunction<void(ReplicaBatches)> done) {
    wire::Writer writer;
    writer.i8(kAsideReadVersion);
    writer.uuid(wanted.topic_id);
    writer.i32(wanted.partition.value);
    writer.i64(wanted.offset.value);
    writer.i32(epoch.value);
    client.call_service(
        broker, {kLogAsideCall, std::string(writer.finish_flat().text())}, kAsideReadTimeout,
        [then = std::move(done)](const Result<wire::ServiceResponse>& response) mutable {
            if (!response.ok() || response->error != ErrorCode::None)
                return then({response.status().errc() == Errc::Unsupported});
            wire::Reader reader(Buffer::copy_of(response->body));
            const bool is_known = reader.i8() == kAsideReadVersion;
            const Offset lacks_until(reader.i64());
            if (!is_known || !reader.ok()) return then({});
            then({true, reader.raw(reader.remaining()), lacks_until});
        });
}

void answer_aside_read(Shard& control, const std::string& request,
                       MoveFunction<void(wire::ServiceResponse)> respond) {
    wire::Reader reader{ByteView(request)};
    const bool is_known = reader.i8() == kAsideReadVersion;
    const Uuid topic_id = reader.uuid();
    storage::AsideQuery query{{"", PartitionIndex(reader.i32())},
                              topic_id,
                              Offset(reader.i64()),
                              LeaderEpoch(reader.i32())};
    if (!is_known || !reader.ok()) return respond({ErrorCode::InvalidRequest, "malformed request"});
    const metadata::TopicImage* topic = control.image().topics.find(topic_id);
    if (topic == nullptr) return respond({ErrorCode::UnknownTopicId, "there is no such topic"});
    query.partition.topic = topic->name;
    struct Job {
        storage::AsideReader reader;
        std::vector<std::string> log_dirs{};
        wire::ServiceResponse response{};
    };
    const auto job = std::make_shared<Job>(Job{control.log_repair().aside_reader()});
    for (const auto& dir : control.log_dirs().dirs()) {
        if (dir->online) job->log_dirs.push_back(dir->path);
    }
    auto ended = control.shards().await<bool>(
        [&control, job, then = std::move(respond)](bool /*unused*/) mutable {
            control.log_repair().aside_reader() = std::move(job->reader);
            then(std::move(job->response));
        });
    control.env().background.run(
        [&files = control.env().files, job, query] {
            job->response = aside_response(job->reader.read(files, job->log_dirs, query));
        },
        [then = std::move(ended)]() mutable { then(true); });
}

}  // namespace millrace::broker

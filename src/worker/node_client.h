// src/worker/node_client.h: blocking Kafka requests to the node that started this process.
//
// A client belongs to one thread. It has no second chance at a connection, so the process exits
// when that breaks, and the node starts another.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/error_code.h"
#include "millrace/table/table.h"
#include "millrace/wire/service_call.h"
#include "millrace/worker_link/table_messages.h"
#include "worker/committed_records.h"

namespace millrace::worker {

/// What a turn asks of the node.
class TopicReads {
  public:
    virtual ~TopicReads() = default;
    /// One Fetch with read_committed, from each range's `from`. Does not wait for new records.
    virtual std::vector<Fetched> fetch(Uuid topic_id, const std::vector<table::Range>& ranges) = 0;
    /// -1 if the node does not know the epoch or does not lead the partition.
    virtual int64_t end_of_epoch(const std::string& topic, const table::LedPartition& partition,
                                 int32_t epoch) = 0;
    virtual Result<wire::ServiceResponse> call_service(const wire::ServiceRequest& request) = 0;
};

class NodeClient final : public TopicReads {
  public:
    explicit NodeClient(int socket) : socket_(socket) {}

    /// By topic: the log start and last stable offset of each partition that answers as leader.
    std::map<std::string, std::vector<table::LedPartition>> offsets(
        const std::vector<worker_link::TableAssignment>& tables);

    std::vector<Fetched> fetch(Uuid topic_id, const std::vector<table::Range>& ranges) override;
    int64_t end_of_epoch(const std::string& topic, const table::LedPartition& partition,
                         int32_t epoch) override;
    Result<wire::ServiceResponse> call_service(const wire::ServiceRequest& request) override;

  private:
    template <class Response, class Request>
    Response ask(const Request& request, int16_t version);
    Buffer exchange(ByteView frame) const;
    void receive(uint8_t* into, size_t size) const;

    int socket_;
};

}  // namespace millrace::worker

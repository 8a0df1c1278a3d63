// include/millrace/admin/record_routes.h: POST /topics/T/records and GET /topics/T/stream, served
// inside the node.
//
// Each shard serves the connections that it has. A request that is invalid, is denied, or needs
// more than appends and reads, such as a new topic, is passed on before anything is written: its
// command then gives the answer. Owner: the run of a node. It goes before the node does.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "millrace/admin/api.h"
#include "millrace/admin/http_message.h"
#include "millrace/admin/record_forms.h"

namespace millrace::admin {

class ShardRecords;

class RecordRoutes final : public DataRoutes {
  public:
    /// `secret` must be unpredictable and used for nothing else.
    RecordRoutes(Api& api, RecordForms& forms, uint32_t shard_count, std::string secret);
    ~RecordRoutes() override;
    RecordRoutes(const RecordRoutes&) = delete;
    RecordRoutes& operator=(const RecordRoutes&) = delete;

    /// These three on the thread of `shard`. Requests are served between attach() and stop(), and
    /// those that have begun go on until detach().
    void attach(broker::Shard& shard);
    void stop(ShardId shard);
    void detach(ShardId shard);

    bool serves(const HttpRequest& request) const override;
    void serve(ShardId shard, const HttpRequest& request,
               Reply<std::optional<HttpResponse>> reply) override;
    HttpResponse too_many_streams() const override;

  private:
    struct Slot {
        broker::Shard* shard = nullptr;         // while it serves
        std::unique_ptr<ShardRecords> records;  // from the first request on
    };

    Api& api_;
    RecordForms& forms_;
    std::string secret_;
    std::vector<Slot> slots_;  // by shard
};

}  // namespace millrace::admin

// src/admin/records/record_stream.h: the body of GET /topics/T/stream: the events of `consume
// --events`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "admin/records/shard_records.h"

namespace millrace::admin {

struct StreamPlan {
    std::string topic;
    Uuid topic_id;
    std::vector<int32_t> partitions;  // ascending
    std::vector<int64_t> starts;      // for each of them
    std::vector<int64_t> ends;        // the same; empty for a stream without an end
    RecordForms::Filter filter;
    std::optional<int64_t> count;
    bool committed = false;
    bool skips_offline = false;
    DecodeMode decode = DecodeMode::Auto;
};

class RecordStream final : public HttpBody, private FeedReader {
  public:
    /// What a stream holds of text that its client has not read. A longer record is sent in parts.
    static constexpr size_t kPieceBytes = 32U << 10;

    /// `credentials` is credentials_of() its request.
    RecordStream(ShardRecords& records, StreamPlan plan, HttpRequest credentials, GrantPtr grant);
    ~RecordStream() override;
    RecordStream(const RecordStream&) = delete;
    RecordStream& operator=(const RecordStream&) = delete;

    /// What precedes the first piece.
    std::string opening();
    void next(Reply<std::string> piece) override;

    /// For StreamTurns. Makes a piece if it can, and returns how many bytes it has looked at.
    size_t run();
    /// The client's access, partitions that stay unavailable, and the pulse.
    void check();

  private:
    struct Lane {
        RecordFeeds::FeedPtr feed;
        int32_t partition = 0;
        int64_t position = 0;
        int64_t end = INT64_MAX;
    };
    struct Outage {
        Instant since;
        ErrorCode error = ErrorCode::None;
    };
    /// A record whose event has been sent in part. Its lane is the first of ready_, or waits for
    /// its page.
    struct Partial {
        int64_t offset = 0;
        size_t sent = 0;
        size_t size = 0;  // of its JSON, which is made again if the page was dropped
    };

    void on_feed(size_t lane, ErrorCode error) override;
    void on_feed_recovered(size_t lane) override { outages_.erase(lane); }
    void schedule();
    void make_piece();
    /// False if the lane has left ready_.
    bool read_lane(size_t index);
    /// False if the piece is full before the record's end.
    bool add_record(Lane& lane, const PageRecord& record);
    void send_piece();
    void check_access();
    void check_outages();
    void fail(const HttpResponse& failure);
    void finish(std::string last_words);
    std::string positions() const;
    bool is_complete() const { return open_lanes_ == 0 || left_ == 0; }

    ShardRecords& records_;
    Lifetime::Watch records_alive_;
    uint64_t id_ = 0;
    std::string topic_;
    RecordForms::Filter filter_;
    bool skips_offline_ = false;
    HttpRequest credentials_;
    GrantPtr grant_;
    std::vector<Lane> lanes_;
    std::deque<size_t>
        ready_;  // lanes that may have a page; the others wait for one, or are at their end
    size_t open_lanes_ = 0;
    int64_t left_ = INT64_MAX;  // records
    std::map<size_t, Outage> outages_;
    std::string reported_missing_;
    std::optional<Partial> partial_;
    bool awaits_partial_ = false;
    size_t partial_lane_ = 0;  // while it does
    bool has_moved_ = false;   // since the last id
    std::string piece_;
    size_t read_bytes_ = 0;  // for that piece, also of records that the filter left out
    std::string notices_;    // events that follow the current record
    std::optional<std::string> last_words_;
    Reply<std::string> reply_;
    Instant last_sent_;
    env::Timer throttle_;
    bool is_scheduled_ = false;
    bool is_renewing_ = false;
    Lifetime alive_;
};

}  // namespace millrace::admin

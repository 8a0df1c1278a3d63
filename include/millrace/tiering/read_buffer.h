// include/millrace/tiering/read_buffer.h: a node's memory for reads from the store.
//
// It decides which ranges are requested and what is dropped, and remembers where readers are.
// Room is reserved before a piece is requested. Read-ahead and wide ranges may take three quarters
// of the limit, and the rest is for bytes that a request needs now. Only a single request that
// needs more than three quarters exceeds the limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/time.h"
#include "millrace/tiering/batch_scan.h"
#include "millrace/tiering/stored_bytes.h"
#include "millrace/tiering/transaction_walk.h"

namespace millrace::tiering {

struct CachedSegment;

/// What one GET brings.
struct ReadPiece {
    enum class Kind : uint8_t { Manifest, Indexes, Aborts, Records };
    enum class State : uint8_t {
        Wanted,
        Loading,
        Ready,
        Failed,  // the store is away; it is asked again at `retry_at`
        Broken,  // missing or damaged; likewise
    };
    Kind kind = Kind::Records;
    uint64_t position = 0;  // Records: of the segment file
    uint64_t size = 0;

    // The driver's:
    State state = State::Wanted;
    uint64_t load = 0;
    uint32_t failures = 0;

    Instant retry_at;
    std::string problem;
    Buffer bytes;                                 // Indexes: as stored. Others: as in the file.
    std::shared_ptr<const OpenedSegment> stored;  // Manifest

    // The buffer's:
    CachedSegment* home = nullptr;  // null once it is dropped
    uint64_t charge = 0;
    Instant used;
    bool spent = false;  // a reader has passed it
    std::list<ReadPiece*>::iterator place;
};
/// A piece stays in the buffer while somebody else holds a pointer to it.
using PiecePtr = std::shared_ptr<ReadPiece>;
using PinnedPieces = std::vector<PiecePtr>;

/// The last answer to a reader.
struct ReadCursor {
    ScanPlace first;
    ScanPlace next;
    uint32_t window = 0;  // ranges to read ahead
};

/// The aborted transactions that a segment has records of, as far as remote indexes were read.
struct AbortSearch {
    LeaderEpoch leader_epoch = kNoLeaderEpoch;  // of the replica, whose lineage it follows
    Offset upper = kNoOffset;
    Offset next;  // markers below it are collected
    size_t segments = 0;
    bool complete = false;
    std::vector<RemoteAbort> aborts;
    bool is_unsure = false;  // an index was unusable or has no checksum, so the batches decide
};

/// How far the batches were read for a segment whose AbortSearch is unsure.
struct DerivedAborts {
    LeaderEpoch leader_epoch = kNoLeaderEpoch;  // as in AbortSearch
    TransactionWalk walk;
    Uuid segment_id{};  // that `place` is in
    ScanPlace place{};
};

struct CachedSegment {
    std::map<std::pair<ReadPiece::Kind, uint64_t>, PiecePtr> pieces;
    std::vector<ReadCursor> cursors;  // the latest last
    AbortSearch aborts;
    /// Fingerprints of problems after which the segment was read again, and when.
    std::vector<std::pair<uint64_t, Instant>> doubts;
    uint64_t grain = 0;       // of its ranges
    uint64_t generation = 0;  // rises with each forget()
    bool irregular = false;   // see ScanRequest
    bool was_missing = false;
    Instant used;

    // These outlast forget(), because they may take many requests:
    std::optional<DerivedAborts> derived;
    std::optional<FileCheck> check;  // before it counts as `irregular`
    std::string damage;              // that the last check has found
    Instant check_again_at{INT64_MIN};

    bool lacks_index = false;  // its offset index is unusable
    /// Then these stand in: the positions of offsets, at least kPlaceDistanceBytes apart.
    std::map<Offset, uint64_t> places;

    /// The last place at or below `offset`. `start` is the segment's.
    ScanPlace place_for(Offset offset, Offset start) const;
    void keep_place(const ScanPlace& place);
    /// Where a scan for `offset` can begin without the index, and the reader's window.
    std::optional<ReadCursor> cursor_for(Offset offset) const;
    void keep_cursor(Offset offset, const ReadCursor& cursor);
};

class ReadBuffer {
  public:
    static constexpr uint64_t kRangeBytes = uint64_t{4} << 20;
    static constexpr uint32_t kWindowMax = 8;
    static constexpr size_t kPiecesMax = 16'384;
    static constexpr size_t kCursorsMax = 32;  // of a segment
    static constexpr size_t kDoubtsMax = 8;    // of a segment
    /// So a segment has at most 2,048 places.
    static constexpr uint64_t kPlaceDistanceBytes = uint64_t{1} << 20;
    /// A piece that was used within this time does not give way to read-ahead.
    static constexpr Duration kFresh = seconds(2);
    static constexpr Duration kIdleMax = seconds(30);
    /// A problem that is met twice is taken as the object's own for this long.
    static constexpr Duration kDoubtAge = seconds(10);

    explicit ReadBuffer(uint64_t limit) : limit_(limit) {}
    ReadBuffer(const ReadBuffer&) = delete;
    ReadBuffer& operator=(const ReadBuffer&) = delete;

    uint64_t limit() const { return limit_; }
    uint64_t used_bytes() const { return used_; }
    bool empty() const { return segments_.empty(); }
    uint64_t range_bytes() const;

    /// The reference is valid until the next expire().
    CachedSegment& segment(const Uuid& topic_id, const Uuid& id, Instant now);
    /// Finds or adds a piece other than Records, and pins it. Null: there is no room now.
    PiecePtr need(CachedSegment& segment, ReadPiece::Kind kind, uint64_t estimate,
                  PinnedPieces& pinned, Instant now);
    /// The same for all the ranges that hold [from, to) of the file, in order. With `widen` and
    /// enough room, the last new one is a whole range. False: there is no room, and none was added.
    bool need_records(CachedSegment& segment, const OpenedSegment& stored, uint64_t from,
                      uint64_t to, bool widen, PinnedPieces& pinned, Instant now);
    /// For read-ahead. Null: there is no room to spare.
    PiecePtr ahead(CachedSegment& segment, ReadPiece::Kind kind, uint64_t estimate, Instant now);
    PiecePtr records_ahead(CachedSegment& segment, const OpenedSegment& stored, uint64_t position,
                           Instant now);
    /// The piece has arrived, and this is its size.
    void set_size(ReadPiece& piece, uint64_t bytes, Instant now);
    /// A reader was given [from, to) of the file. Ranges that end in it are the first to go.
    void pass(CachedSegment& segment, uint64_t from, uint64_t to);
    /// Drops the segment's pieces, pinned and loading ones too, and all that followed from them.
    void forget(CachedSegment& segment);
    /// True if the problem was met before in other bytes. Otherwise the segment is forgotten.
    bool confirms(CachedSegment& segment, uint64_t fingerprint, Instant now);
    /// Drops all that damaged objects have left, once the segment is no longer missing.
    void note_missing(CachedSegment& segment, bool missing);
    void expire(Instant now);

    /// The window after an answer. It grows only while the reader has to wait for the store.
    static uint32_t next_window(uint32_t window, bool waited);

  private:
    PiecePtr find(CachedSegment& segment, ReadPiece::Kind kind, uint64_t position, Instant now);
    PiecePtr add(CachedSegment& segment, ReadPiece::Kind kind, uint64_t position, uint64_t size,
                 Instant now);
    void touch(ReadPiece& piece, Instant now);
    void drop(ReadPiece& piece);
    void use_grain(CachedSegment& segment, uint64_t grain);
    bool drop_until(uint64_t bytes_max, Instant used_before);
    bool has_spare(uint64_t bytes, Instant now);
    bool has_room(uint64_t bytes, const PinnedPieces& own);
    uint64_t range_end(const CachedSegment& segment, const OpenedSegment& stored,
                       uint64_t position) const;

    uint64_t limit_;
    uint64_t used_ = 0;
    uint64_t spent_bytes_ = 0;
    std::map<std::pair<Uuid, Uuid>, CachedSegment> segments_;
    std::list<ReadPiece*> live_;   // the longest unused first
    std::list<ReadPiece*> spent_;  // likewise
};

}  // namespace millrace::tiering

// src/tiering/read_buffer.cc: ranges, room and readers' cursors.
#include "millrace/tiering/read_buffer.h"

#include <algorithm>
#include <iterator>

namespace millrace::tiering {

namespace {

using PieceKind = ReadPiece::Kind;

/// What a piece costs beside its bytes.
constexpr uint64_t kPieceOverheadBytes = 512;
/// Passed ranges stay for a second reader close behind, up to so many whole ones.
constexpr uint64_t kSpentRangesMax = 3;

bool may_drop(const ReadPiece& piece) {
    return piece.state != ReadPiece::State::Loading &&
           piece.home->pieces.at({piece.kind, piece.position}).use_count() == 1;
}

bool continues_at(const ReadCursor& cursor, Offset offset) {
    return cursor.first.offset <= offset && offset <= cursor.next.offset;
}

}  // namespace

std::optional<ReadCursor> CachedSegment::cursor_for(Offset offset) const {
    std::optional<ReadCursor> found;
    for (const ReadCursor& cursor : cursors) {
        if (!continues_at(cursor, offset)) continue;
        found = cursor;
        if (offset < cursor.next.offset) continue;
        found->first = cursor.next;
        break;
    }
    return found;
}

void CachedSegment::keep_cursor(Offset offset, const ReadCursor& cursor) {
    const auto is_replaced = [&](const ReadCursor& old) {
        return old.next.offset == offset || old.next.offset == cursor.next.offset;
    };
    std::erase_if(cursors, is_replaced);
    if (cursors.size() >= ReadBuffer::kCursorsMax) cursors.erase(cursors.begin());
    cursors.push_back(cursor);
}

ScanPlace CachedSegment::place_for(Offset offset, Offset start) const {
    const auto after = places.upper_bound(offset);
    if (after == places.begin()) return {0, start};
    return {std::prev(after)->second, std::prev(after)->first};
}

void CachedSegment::keep_place(const ScanPlace& place) {
    const uint64_t last = places.empty() ? 0 : places.rbegin()->second;
    if (place.offset != kNoOffset && place.position >= last + ReadBuffer::kPlaceDistanceBytes)
        places.emplace(place.offset, place.position);
}

uint32_t ReadBuffer::next_window(uint32_t window, bool waited) {
    return std::clamp(waited ? 2 * window : window, 1U, kWindowMax);
}

uint64_t ReadBuffer::range_bytes() const {
    return std::clamp<uint64_t>(limit_ / 16, 1, kRangeBytes);
}

CachedSegment& ReadBuffer::segment(const Uuid& topic_id, const Uuid& id, Instant now) {
    CachedSegment& segment = segments_[{topic_id, id}];
    segment.used = now;
    return segment;
}

void ReadBuffer::touch(ReadPiece& piece, Instant now) {
    live_.splice(live_.end(), piece.spent ? spent_ : live_, piece.place);
    if (std::exchange(piece.spent, false)) spent_bytes_ -= piece.charge;
    piece.used = now;
}

PiecePtr ReadBuffer::find(CachedSegment& segment, PieceKind kind, uint64_t position, Instant now) {
    auto found = segment.pieces.upper_bound({kind, position});
    if (found == segment.pieces.begin()) return nullptr;
    const PiecePtr& piece = (--found)->second;
    if (piece->kind != kind) return nullptr;
    if (kind == PieceKind::Records && position >= piece->position + piece->size) return nullptr;
    touch(*piece, now);
    return piece;
}

PiecePtr ReadBuffer::add(CachedSegment& segment, PieceKind kind, uint64_t position, uint64_t size,
                         Instant now) {
    auto piece = std::make_shared<ReadPiece>();
    piece->kind = kind;
    piece->position = position;
    piece->size = size;
    piece->home = &segment;
    piece->charge = size + kPieceOverheadBytes;
    piece->used = now;
    piece->place = live_.insert(live_.end(), piece.get());
    used_ += piece->charge;
    segment.pieces[{kind, position}] = piece;
    return piece;
}

void ReadBuffer::drop(ReadPiece& piece) {
    used_ -= piece.charge;
    if (piece.spent) spent_bytes_ -= piece.charge;
    (piece.spent ? spent_ : live_).erase(piece.place);
    const std::pair key(piece.kind, piece.position);
    std::exchange(piece.home, nullptr)->pieces.erase(key);
}

bool ReadBuffer::drop_until(uint64_t bytes_max, Instant used_before) {
    const auto fits = [&] {
        return used_ <= bytes_max && live_.size() + spent_.size() < kPiecesMax;
    };
    for (std::list<ReadPiece*>* list : {&spent_, &live_}) {
        for (auto next = list->begin(); next != list->end() && !fits();) {
            ReadPiece& piece = **next++;
            if (!piece.spent && piece.used >= used_before) break;
            if (may_drop(piece)) drop(piece);
        }
    }
    return fits();
}

bool ReadBuffer::has_spare(uint64_t bytes, Instant now) {
    const uint64_t share = limit_ / 4 * 3;
    return bytes <= share && drop_until(share - bytes, now + kFresh * -1);
}

bool ReadBuffer::has_room(uint64_t bytes, const PinnedPieces& own) {
    if (drop_until(limit_ - std::min(bytes, limit_), Instant::never())) return true;
    uint64_t own_bytes = 0;
    for (const PiecePtr& piece : own)
        own_bytes += piece->home != nullptr ? piece->charge : 0;
    // A huge batch or chunk would wait for ever.
    return used_ <= own_bytes + limit_ / 4 && live_.size() < kPiecesMax;
}

PiecePtr ReadBuffer::need(CachedSegment& segment, PieceKind kind, uint64_t estimate,
                          PinnedPieces& pinned, Instant now) {
    PiecePtr piece = find(segment, kind, 0, now);
    if (!piece) {
        if (!has_room(estimate + kPieceOverheadBytes, pinned)) return nullptr;
        piece = add(segment, kind, 0, estimate, now);
    }
    if (std::ranges::find(pinned, piece) == pinned.end()) pinned.push_back(piece);
    return piece;
}

/// A manifest that is read again may differ, if one of the two was damaged.
void ReadBuffer::use_grain(CachedSegment& segment, uint64_t grain) {
    if (std::exchange(segment.grain, grain) == grain) return;
    while (!segment.pieces.empty() && segment.pieces.rbegin()->first.first == PieceKind::Records) {
        drop(*segment.pieces.rbegin()->second);
    }
}

/// Of a whole range that begins at `position`, where there is none yet.
uint64_t ReadBuffer::range_end(const CachedSegment& segment, const OpenedSegment& stored,
                               uint64_t position) const {
    const uint64_t size = std::max<uint64_t>(range_bytes() / stored.grain(), 1) * stored.grain();
    const auto next = segment.pieces.upper_bound({PieceKind::Records, position});
    const auto file_end = static_cast<uint64_t>(stored.manifest().segment.size);
    return std::min(position + size, next == segment.pieces.end() ? file_end : next->first.second);
}

bool ReadBuffer::need_records(CachedSegment& segment, const OpenedSegment& stored, uint64_t from,
                              uint64_t to, bool widen, PinnedPieces& pinned, Instant now) {
    const uint64_t grain = stored.grain();
    use_grain(segment, grain);
    const size_t first = pinned.size();
    std::vector<StoredRange> gaps;
    uint64_t bytes = 0;
    uint64_t wider = 0;  // what the last gap lacks of a whole range
    for (uint64_t at = from; at < to;) {
        if (PiecePtr piece = find(segment, PieceKind::Records, at, now)) {
            at = piece->position + piece->size;
            pinned.push_back(std::move(piece));
            continue;
        }
        const uint64_t begin = at / grain * grain;
        const uint64_t whole = range_end(segment, stored, begin);
        at = std::min(whole, (to + grain - 1) / grain * grain);
        gaps.push_back({begin, at - begin});
        bytes += at - begin + kPieceOverheadBytes;
        wider = whole - at;
    }
    if (gaps.empty()) return true;
    if (widen && has_spare(bytes + wider, now)) {
        gaps.back().size += wider;
    } else if (!has_room(bytes, pinned)) {
        pinned.resize(first);
        return false;
    }
    for (const StoredRange& gap : gaps) {
        pinned.push_back(add(segment, PieceKind::Records, gap.position, gap.size, now));
    }
    std::sort(pinned.begin() + static_cast<ptrdiff_t>(first), pinned.end(),
              [](const PiecePtr& a, const PiecePtr& b) { return a->position < b->position; });
    return true;
}

PiecePtr ReadBuffer::ahead(CachedSegment& segment, PieceKind kind, uint64_t estimate, Instant now) {
    if (PiecePtr piece = find(segment, kind, 0, now)) return piece;
    if (!has_spare(estimate + kPieceOverheadBytes, now)) return nullptr;
    return add(segment, kind, 0, estimate, now);
}

PiecePtr ReadBuffer::records_ahead(CachedSegment& segment, const OpenedSegment& stored,
                                   uint64_t position, Instant now) {
    use_grain(segment, stored.grain());
    if (PiecePtr piece = find(segment, PieceKind::Records, position, now)) return piece;
    const uint64_t begin = position / stored.grain() * stored.grain();
    const uint64_t size = range_end(segment, stored, begin) - begin;
    if (!has_spare(size + kPieceOverheadBytes, now)) return nullptr;
    return add(segment, PieceKind::Records, begin, size, now);
}

void ReadBuffer::set_size(ReadPiece& piece, uint64_t bytes, Instant now) {
    touch(piece, now);
    used_ -= piece.charge;
    piece.charge = bytes + kPieceOverheadBytes;
    used_ += piece.charge;
    drop_until(limit_, Instant::never());
}

void ReadBuffer::pass(CachedSegment& segment, uint64_t from, uint64_t to) {
    for (auto at = segment.pieces.lower_bound({PieceKind::Records, to});
         at != segment.pieces.begin();) {
        ReadPiece& piece = *(--at)->second;
        const uint64_t end = piece.position + piece.size;
        if (piece.kind != PieceKind::Records || end <= from) break;
        if (end > to || piece.spent) continue;
        piece.spent = true;
        spent_bytes_ += piece.charge;
        spent_.splice(spent_.end(), live_, piece.place);
    }
    const uint64_t spent_max = kSpentRangesMax * (range_bytes() + kPieceOverheadBytes);
    for (auto next = spent_.begin(); next != spent_.end() && spent_bytes_ > spent_max;) {
        ReadPiece& piece = **next++;
        if (may_drop(piece)) drop(piece);
    }
}

void ReadBuffer::forget(CachedSegment& segment) {
    while (!segment.pieces.empty())
        drop(*segment.pieces.begin()->second);
    segment.cursors.clear();
    segment.places.clear();
    segment.aborts = {};
    ++segment.generation;
}

bool ReadBuffer::confirms(CachedSegment& segment, uint64_t fingerprint, Instant now) {
    std::erase_if(segment.doubts,
                  [&](const auto& doubt) { return now - doubt.second > kDoubtAge; });
    for (const auto& doubt : segment.doubts) {
        if (doubt.first == fingerprint) return true;
    }
    if (segment.doubts.size() >= kDoubtsMax) segment.doubts.erase(segment.doubts.begin());
    segment.doubts.emplace_back(fingerprint, now);
    forget(segment);
    return false;
}

void ReadBuffer::note_missing(CachedSegment& segment, bool missing) {
    if (!std::exchange(segment.was_missing, missing) || missing) return;
    forget(segment);
    segment.doubts.clear();
    segment.check.reset();
    segment.check_again_at = Instant{INT64_MIN};
    segment.lacks_index = false;
}

void ReadBuffer::expire(Instant now) {
    for (std::list<ReadPiece*>* list : {&spent_, &live_}) {
        for (auto next = list->begin(); next != list->end();) {
            ReadPiece& piece = **next++;
            if (now - piece.used >= kIdleMax && may_drop(piece)) drop(piece);
        }
    }
    std::erase_if(segments_, [now](const auto& entry) {
        return entry.second.pieces.empty() && now - entry.second.used >= kIdleMax;
    });
}

}  // namespace millrace::tiering

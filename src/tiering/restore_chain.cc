// src/tiering/restore_chain.cc: chooses a lineage, and an unbroken chain of segments in it.
#include "tiering/restore_chain.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/env/segment_cipher.h"
#include "millrace/tiering/catalog.h"

namespace millrace::tiering {
namespace {

constexpr int kChainReadAttempts = 2;

/// The offsets [from, until) of a segment that belong to the lineage.
struct ChainLink {
    const StoredSegment* stored = nullptr;
    Offset from;
    Offset until;

    const RemoteSegment& segment() const { return stored->manifest->segment; }
    bool reaches_its_end() const { return until == segment().end + 1; }
};
using ChainLinks = std::vector<ChainLink>;

Result<Buffer> plain_chain_index(const Manifest& manifest, IndexKind kind, ByteView stored,
                                 const env::SegmentCipher* cipher) {
    Buffer plain = Buffer::copy_of(stored);
    if (manifest.encryption && !stored.empty()) {
        const ManifestEncryption& how = *manifest.encryption;
        env::SegmentKey key{how.key_id, how.wrapped_key, how.aad, ""};
        // A wrong key pair must stop the restore: it would leave out every segment.
        if (cipher == nullptr || !cipher->unwrap(key).ok()) {
            return {Errc::Unsupported,
                    fmt::format("{} is encrypted with the key pair '{}', which is missing or wrong",
                                manifest.partition.to_string(), how.key_id)};
        }
        MILLRACE_TRY_ASSIGN(plain, cipher->open(key, stored));
    }
    if (manifest.index_crcs && (*manifest.index_crcs)[static_cast<size_t>(kind)] != crc32c(plain)) {
        return {Errc::Corrupt, "an index fails its checksum"};
    }
    return plain;
}

/// The leader epochs and producers at the end of the segment. Corrupt if they cannot be used.
Result<RestoredChain> read_chain_state_once(const PerformAll& store, const StoredSegment& stored,
                                            const env::SegmentCipher* cipher) {
    const Manifest& manifest = *stored.manifest;
    const StoredRange& snapshot = manifest.index(IndexKind::ProducerSnapshot);
    const StoredRange& epochs = manifest.index(IndexKind::LeaderEpoch);
    env::ObjectRequest request = env::ObjectRequest::get(stored.key(ObjectKind::Indexes));
    request.offset = std::min(snapshot.position, epochs.position);
    request.length = std::max(snapshot.end(), epochs.end()) - request.offset;
    if (epochs.size == 0 || *request.length > env::kObjectInMemoryBytesMax) {
        return {Errc::Corrupt, "its indexes have impossible sizes"};
    }
    const env::ObjectResponse response = std::move(store({request})[0]);
    if (!response.ok() && response.outcome != env::ObjectOutcome::NotFound) {
        return store_failure(response);
    }
    if (response.bytes.size() != *request.length) return {Errc::Corrupt, "its indexes are missing"};
    const auto plain = [&](IndexKind kind) {
        const StoredRange& range = manifest.index(kind);
        const ByteView part =
            ByteView(response.bytes).sub(range.position - request.offset, range.size);
        return plain_chain_index(manifest, kind, part, cipher);
    };

    RestoredChain state;
    state.end = manifest.segment.end + 1;
    MILLRACE_TRY_ASSIGN(const Buffer text, plain(IndexKind::LeaderEpoch));
    MILLRACE_TRY_ASSIGN(state.epochs, storage::LeaderEpochs::from_text(text.text()));
    state.epochs.truncate_from_end(state.end);
    if (!is_valid(manifest.segment, {state.epochs.entries(), state.end})) {
        return {Errc::Corrupt, "its leader epochs contradict its manifest"};
    }
    MILLRACE_TRY_ASSIGN(state.producer_snapshot, plain(IndexKind::ProducerSnapshot));
    if (state.producer_snapshot.empty()) return state;
    MILLRACE_TRY_ASSIGN(state.producers, storage::snapshot_producers(state.producer_snapshot));
    return state;
}

Result<RestoredChain> read_chain_state(const PerformAll& store, const StoredSegment& stored,
                                       const env::SegmentCipher* cipher) {
    for (int attempt = 1;; ++attempt) {
        Result<RestoredChain> state = read_chain_state_once(store, stored, cipher);
        if (state.status().errc() != Errc::Corrupt || attempt == kChainReadAttempts) return state;
    }
}

/// Ascending, each with as few segments as possible. A chain ends at the end of a segment, where
/// the producers are known.
std::vector<ChainLinks> unbroken_chains(const std::vector<const StoredSegment*>& whole,
                                        const Lineage& lineage) {
    ChainLinks links;
    for (const StoredSegment* stored : whole) {
        // The epochs of a segment begin at the log start of the time of its upload.
        const RemoteSegment& segment = stored->manifest->segment;
        const Offset from = std::max({segment.start, segment.epochs.front().start_offset,
                                      lineage.epochs.front().start_offset});
        const Offset until = agreed_until(segment, lineage, from);
        if (until > from) links.push_back({stored, from, until});
    }
    std::ranges::stable_sort(links, {}, &ChainLink::from);
    const auto rank = [](const ChainLink& link) {
        return std::pair(link.until, link.reaches_its_end());
    };
    std::vector<ChainLinks> chains;
    for (size_t next = 0; next < links.size();) {
        ChainLinks chain;
        for (Offset reached = links[next].from;;) {
            const ChainLink* best = nullptr;
            for (; next < links.size() && links[next].from <= reached; ++next) {
                if (best == nullptr || rank(links[next]) > rank(*best)) best = &links[next];
            }
            if (best == nullptr || best->until <= reached) break;
            chain.push_back(*best);
            reached = best->until;
        }
        while (!chain.empty() && !chain.back().reaches_its_end())
            chain.pop_back();
        if (!chain.empty()) chains.push_back(std::move(chain));
    }
    return chains;
}

const StoredSegment* newest_stored(const std::vector<const StoredSegment*>& whole) {
    return *std::ranges::max_element(whole, {}, [](const StoredSegment* stored) {
        const RemoteSegment& segment = stored->manifest->segment;
        return std::tuple(segment.epochs.back().epoch, segment.end, segment.event_time);
    });
}

}  // namespace

Result<RestoredChain> find_restored_chain(const PerformAll& store,
                                          const std::vector<StoredSegment>& segments,
                                          const env::SegmentCipher* cipher,
                                          std::vector<std::string>& notes) {
    const auto note_damage = [&notes](const StoredSegment& stored, const std::string& problem) {
        notes.push_back(
            fmt::format("The segment {} is left out: {}.", stored.key(ObjectKind::Log), problem));
    };
    std::vector<const StoredSegment*> whole;
    for (const StoredSegment& stored : segments) {
        if (stored.manifest && stored.manifest->has_segment) {
            whole.push_back(&stored);
        } else if (stored.sizes[static_cast<size_t>(ObjectKind::Manifest)]) {
            // Without a manifest it is an upload or a deletion that was interrupted.
            note_damage(stored, stored.manifest ? "its manifest has no offsets" : stored.problem);
        }
    }
    while (!whole.empty()) {
        const StoredSegment* last = newest_stored(whole);
        Result<RestoredChain> state = read_chain_state(store, *last, cipher);
        std::vector<ChainLinks> chains;
        const ChainLinks* longest = nullptr;
        if (state.ok()) {
            chains = unbroken_chains(whole, {state->epochs.entries(), state->end});
            MILLRACE_ASSERT(!chains.empty(), "a valid segment is in a chain");
            longest = &*std::ranges::max_element(chains, {}, [](const ChainLinks& chain) {
                return std::pair(chain.back().until - chain.front().from, chain.back().until);
            });
            if (std::exchange(last, longest->back().stored) != longest->back().stored) {
                state = read_chain_state(store, *last, cipher);
            }
        }
        if (state.status().errc() == Errc::Corrupt) {
            note_damage(*last, state.status().message());
            std::erase(whole, last);
            continue;
        }
        if (!state.ok()) return state;
        for (const ChainLinks& chain : chains) {
            if (&chain == longest) continue;
            notes.push_back(
                fmt::format("Offsets {} to {} of {} are left out: a segment between "
                            "them and the restored offsets is missing.",
                            chain.front().from.value, chain.back().until.value - 1,
                            last->partition.to_string()));
        }
        state->start = std::max(longest->front().from, state->epochs.earliest()->start_offset);
        state->epochs.truncate_from_start(state->start);
        for (const ChainLink& link : *longest)
            state->segments.push_back(link.segment());
        return state;
    }
    return RestoredChain{};
}

}  // namespace millrace::tiering

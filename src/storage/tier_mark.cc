// src/storage/tier_mark.cc: the mark's name, and when it changes.
#include "storage/tier_mark.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/crc32c.h"
#include "storage/checked_batches.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"

namespace millrace::storage {

std::string TierMark::file_name() const {
    return fmt::format("{}{}.{}.{}.deleted", marker_name(Marker::Tier), log_start.value,
                       first_segment.value, epochs_crc);
}

std::optional<TierMark> TierMark::parse(std::string_view file_name) {
    if (!file_name.starts_with(marker_name(Marker::Tier))) return std::nullopt;
    std::string_view rest = file_name.substr(marker_name(Marker::Tier).size());
    TierMark mark;
    int64_t crc = 0;
    for (int64_t* number : {&mark.log_start.value, &mark.first_segment.value, &crc}) {
        const size_t dot = rest.find('.');
        if (dot == std::string_view::npos || !parse_number(rest.substr(0, dot), *number) ||
            *number < 0)
            return std::nullopt;
        rest.remove_prefix(dot + 1);
    }
    mark.epochs_crc = static_cast<uint32_t>(crc);
    return mark.file_name() == file_name ? std::optional(mark) : std::nullopt;
}

bool TierMark::correct(std::string& epochs) const {
    const auto bit = flipped_bit(crc32c(ByteView(epochs)) ^ epochs_crc, epochs.size());
    if (!bit) return false;
    epochs[*bit / 8] = static_cast<char>(epochs[*bit / 8] ^ (1 << (*bit % 8)));
    return true;
}

Status Log::State::mark_tier(std::optional<Offset> first_segment, const std::string* epochs_text) {
    std::optional<TierMark> next;
    if (config->tiered && first_segment && epochs.earliest()) {
        next = TierMark{epochs.earliest()->start_offset, *first_segment};
        if (epochs_text != nullptr) {
            next->epochs_crc = crc32c(ByteView(*epochs_text));
        } else {
            next->epochs_crc =
                markers.tier() ? markers.tier()->epochs_crc : crc32c(ByteView(epochs.to_text()));
        }
    }
    return markers.set_tier(home, next);
}

}  // namespace millrace::storage

// tools/cli/records/record_events.cc: events with the places behind them.
#include "cli/records/record_events.h"

#include <fmt/core.h>

#include <iostream>
#include <utility>

#include "cli/text/event_stream.h"
#include "cli/text/number_text.h"
#include "cli/text/output.h"

namespace millrace::cli {

std::string positions_text(const Positions& positions) {
    std::string text;
    for (const auto& [partition, offset] : positions) {
        text += fmt::format("{}{}:{}", text.empty() ? "" : ",", partition, offset);
    }
    return text;
}

std::optional<Positions> parse_positions(const std::string& text) {
    Positions positions;
    for (const std::string& part : split(text, ',')) {
        const size_t colon = part.find(':');
        if (colon == std::string::npos) return std::nullopt;
        const auto partition = number_of<int32_t>(std::string_view(part).substr(0, colon));
        const auto offset = number_of<int64_t>(std::string_view(part).substr(colon + 1));
        if (!partition || !offset || *partition < 0 || *offset < 0) return std::nullopt;
        if (!positions.emplace(*partition, *offset).second) return std::nullopt;
    }
    return positions.empty() ? std::nullopt : std::optional(std::move(positions));
}

void RecordEvents::begin(Positions positions) {
    positions_ = std::move(positions);
    last_id_ = positions_text(positions_);
    std::cout << "retry: 1000\n" << id_text(last_id_);
    has_printed_ = true;
}

void RecordEvents::print(const FetchedRecord& found, const DecodedParts& decoded) {
    positions_[found.partition.partition] = found.offset + 1;
    const bool has_id = positions_.size() <= kPositionsInEventMax;
    if (has_id) last_id_ = positions_text(positions_);
    std::cout << event_start("record", has_id ? last_id_ : "");
    RecordPrinter::write_json(std::cout, found, decoded);
    std::cout << kEventEnd;
    has_printed_ = true;
}

void RecordEvents::end_round(Positions positions, int64_t now_ms) {
    positions_ = std::move(positions);
    std::string id = positions_text(positions_);
    if (id != last_id_) {
        last_id_ = std::move(id);
        std::cout << id_text(last_id_);
        has_printed_ = true;
    }
    if (!has_printed_ && now_ms - printed_ms_ < kEventPulseMs) return;
    if (!has_printed_) std::cout << kEventPulse;
    printed_ms_ = now_ms;
    has_printed_ = false;
}

void RecordEvents::end() { std::cout << event_text("end", "{}", kEndOfEvents); }

}  // namespace millrace::cli

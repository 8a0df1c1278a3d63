// src/broker/schema_uses.cc: the cache of the registry's answers, and the order of its questions.
#include "millrace/broker/schema_uses.h"

#include <fmt/core.h>

#include <charconv>
#include <utility>

#include "millrace/base/assert.h"

namespace millrace::broker {

std::string SchemaUse::text() const { return fmt::format("{} {} {}", id, guid, subject); }

SchemaUse SchemaUse::of_text(std::string_view text) {
    const size_t first = text.find(' ');
    const size_t second = text.find(' ', first + 1);
    MILLRACE_ASSERT(second != std::string_view::npos, "only the broker makes this call");
    SchemaUse use{std::string(text.substr(second + 1)), 0,
                  std::string(text.substr(first + 1, second - first - 1))};
    std::from_chars(text.data(), text.data() + first, use.id);
    return use;
}

const SchemaUses::Verdict* SchemaUses::find(Instant now, const SchemaUse& use,
                                            const std::function<void()>& wake) {
    if (entries_.size() >= kEntriesMax && !entries_.contains(use)) {
        // Made-up ids must not displace registered ones, which pass while the registry is down.
        const auto is_refused = [](const auto& one) {
            return !one.second.is_asked && one.second.verdict.error != ErrorCode::None;
        };
        if (std::erase_if(entries_, is_refused) == 0)
            std::erase_if(entries_, [](const auto& one) { return !one.second.is_asked; });
    }
    Entry& entry = entries_[use];
    if (now < entry.until) return &entry.verdict;
    if (!std::exchange(entry.is_asked, true)) {
        asked_.push_back(use);
        if (asked_.size() == 1) ask_(use);
    }
    if (entry.verdict.error == ErrorCode::None) return &entry.verdict;
    entry.waiting.push_back(wake);
    return nullptr;
}

std::vector<std::function<void()>> SchemaUses::on_verdict(Instant now, const Verdict& verdict) {
    MILLRACE_ASSERT(!asked_.empty(), "a verdict follows a question");
    const bool is_silent =
        verdict.error != ErrorCode::None && verdict.error != ErrorCode::InvalidRecord;
    std::vector<std::function<void()>> woken;
    // The other questions would wait as long for the same failure.
    for (size_t count = is_silent ? asked_.size() : 1; count > 0; --count) {
        Entry& entry = entries_.at(asked_.front());
        asked_.pop_front();
        if (!is_silent || entry.verdict.error != ErrorCode::None) entry.verdict = verdict;
        entry.until =
            now + (entry.verdict.error == ErrorCode::None ? kRegisteredTime : kRefusedTime);
        entry.is_asked = false;
        for (std::function<void()>& wake : std::exchange(entry.waiting, {}))
            woken.push_back(std::move(wake));
    }
    if (!asked_.empty()) ask_(asked_.front());
    return woken;
}

}  // namespace millrace::broker

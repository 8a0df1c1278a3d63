// src/balancer/memory_text.cc: the stored form of Memory. README.md describes the format.
#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <limits>

#include "balancer/memory_limits.h"
#include "millrace/balancer/memory.h"
#include "millrace/base/text.h"

namespace millrace::balancer {
namespace {

constexpr std::string_view kMemoryHeading = "balancer-memory";
/// In the place of the goal, followed by ":BROKER" for each emptied broker. An earlier release
/// reads such a hold as that of a cancelled plan without a goal.
constexpr std::string_view kResultWord = "placed";

}  // namespace

class Memory::Reader {
  public:
    std::optional<Memory> read(std::string_view text) {
        if (text.size() > kBytesMax) return std::nullopt;
        line_ = take_until(text, '\n');
        if (word() != kMemoryHeading || number<int32_t>() != kVersion) return std::nullopt;
        while (ok_ && line_.empty() && !text.empty()) {
            line_ = take_until(text, '\n');
            if (line_ == "end" && text.empty()) return std::move(memory_);
            read_line();
        }
        return std::nullopt;
    }

  private:
    std::string_view word() { return take_until(line_, ' '); }

    template <class T>
    T number(T most = std::numeric_limits<T>::max()) {
        return number_of(word(), most);
    }
    template <class T>
    T number_of(std::string_view digits, T most = std::numeric_limits<T>::max()) {
        uint64_t value = 0;
        const char* end = digits.data() + digits.size();
        const auto result = std::from_chars(digits.data(), end, value, 16);
        expect(result.ec == std::errc() && result.ptr == end &&
               value <= static_cast<uint64_t>(most));
        return ok_ ? static_cast<T>(value) : T{};
    }
    int64_t amount() { return number<int64_t>(kStoredNumberMax); }
    void expect(bool condition) { ok_ = ok_ && condition; }

    void read_line() {
        const std::string_view kind = word();
        if (kind == "times") {
            memory_.times_ = {amount(), amount(), amount(), amount()};
        } else if (kind == "copied") {
            const int64_t hour = amount();
            memory_.copied_[hour] = amount();
            expect(memory_.copied_.size() <= kHoursMax);
        } else if (kind == "seen") {
            const auto key = number<uint64_t>();
            memory_.seen_[key] = number<uint8_t>();
            expect(memory_.seen_.size() <= kSeenMax);
        } else if (kind == "m") {
            const auto key = number<uint64_t>();
            memory_.moved_[key] = {number<uint32_t>(), amount()};
            expect(memory_.moved_.size() <= kMovedMax);
        } else if (kind == "hold") {
            read_hold();
        } else {
            expect(false);
        }
    }

    void read_goal(Hold& hold) {
        std::string_view goal = word();
        hold.goal = goal_of(goal);
        if (take_until(goal, ':') != kResultWord) return;
        while (ok_ && !goal.empty())
            hold.emptied.insert(number_of<int32_t>(take_until(goal, ':')));
        expect(hold.emptied.size() <= kSparedMax);
        hold.cause = hold.emptied.empty() ? Hold::Cause::Placed : Hold::Cause::Emptied;
    }

    void read_hold() {
        Hold& hold = memory_.holds_.emplace_back();
        hold.plan = word();
        expect(memory_.holds_.size() <= kHoldsMax && !hold.plan.empty() &&
               hold.plan.size() <= kPlanIdMax &&
               std::all_of(hold.plan.begin(), hold.plan.end(), is_word_char));
        hold.cause = static_cast<Hold::Cause>(number(static_cast<uint8_t>(Hold::Cause::Undone)));
        read_goal(hold);
        hold.since_ms = amount();
        hold.members = number<uint64_t>();
        for (size_t n = number(hold.keeps_result() ? 0 : kSparedMax); n > 0; --n)
            hold.spared.insert(number<int32_t>());
        while (ok_ && !line_.empty()) {
            hold.partitions.insert(number<uint64_t>());
            expect(++held_ <= kHeldPartitionsMax);
        }
    }

    Memory memory_;
    std::string_view line_;
    size_t held_ = 0;
    bool ok_ = true;
};

std::optional<Memory> Memory::decode(std::string_view text) { return Reader().read(text); }

std::string Memory::encode() const {
    static_assert(1'024 + kHoursMax * 40 + kSeenMax * 25 + kMovedMax * 44 +
                      kHoldsMax * (kPlanIdMax + 64 + kSparedMax * 9) + kHeldPartitionsMax * 17 <=
                  kBytesMax);
    std::string text = fmt::format("{} {:x}\n", kMemoryHeading, kVersion);
    const auto out = std::back_inserter(text);
    fmt::format_to(out, "times {:x} {:x} {:x} {:x}\n", times_.user_ms, times_.disk_ms,
                   times_.failure_ms, times_.failures);
    for (const auto& [hour, bytes] : copied_)
        fmt::format_to(out, "copied {:x} {:x}\n", hour, bytes);
    for (const auto& [key, state] : seen_)
        fmt::format_to(out, "seen {:x} {:x}\n", key, unsigned{state});
    for (const auto& [key, moved] : moved_)
        fmt::format_to(out, "m {:x} {:x} {:x}\n", key, moved.from, moved.at_ms);
    for (const Hold& hold : holds_) {
        std::string goal(hold.keeps_result() ? kResultWord : goal_name(hold.goal));
        for (const int32_t id : hold.emptied)
            goal += fmt::format(":{:x}", id);
        const Hold::Cause cause = hold.keeps_result() ? Hold::Cause::Cancelled : hold.cause;
        fmt::format_to(out, "hold {} {:x} {} {:x} {:x} {:x}", hold.plan,
                       static_cast<unsigned>(cause), goal, hold.since_ms, hold.members,
                       hold.spared.size());
        for (const int32_t id : hold.spared)
            fmt::format_to(out, " {:x}", id);
        for (const uint64_t key : hold.partitions)
            fmt::format_to(out, " {:x}", key);
        text += '\n';
    }
    return text + "end\n";
}

}  // namespace millrace::balancer

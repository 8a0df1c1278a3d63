// src/admin/records/stream_opening.cc: GET /topics/T/stream: from its parameters to the offsets at
// which it starts.
#include <algorithm>
#include <memory>
#include <numeric>
#include <utility>

#include "admin/records/record_stream.h"
#include "millrace/env/clock.h"

namespace millrace::admin {
namespace {

constexpr int64_t kLatestTime = -1;  // of ListOffsets
constexpr int64_t kEarliestTime = -2;

/// For an election. After that, the command waits for the leader or reports that it is missing.
constexpr Duration kElectionWaitMax = seconds(3);
constexpr Duration kOpeningRetryPause = milliseconds(200);

using Offsets = std::vector<int64_t>;

class StreamOpening : public std::enable_shared_from_this<StreamOpening> {
  public:
    StreamOpening(ShardRecords& records, RecordRequest asked)
        : records_(records), asked_(std::move(asked)) {}

    void start() {
        if (records_.feeds.is_denied() || !make_plan()) return asked_.reply(std::nullopt);
        times_ = {kEarliestTime, kLatestTime};
        for (const std::optional<StreamPlace>& place : {from_, to_}) {
            if (place && place->time >= 0) times_.push_back(place->time);
        }
        find_next();
    }

  private:
    struct Parameters {
        std::map<std::string, std::string, std::less<>> single;
        std::vector<std::string> conditions;

        /// Removes it, so that unknown ones remain.
        std::optional<std::string> take(const char* name) {
            auto entry = single.extract(name);
            return entry.empty() ? std::nullopt : std::optional(std::move(entry.mapped()));
        }
        bool take_flag(const char* name, bool& is_valid) {
            const std::string text = take(name).value_or("false");
            is_valid = is_valid && (text.empty() || text == "true" || text == "false");
            return text != "false";
        }
    };

    std::optional<Parameters> parameters() const {
        Parameters found;
        for (const auto& [name, value] : asked_.query) {
            const bool is_flag = name == "exit" || name == "committed" || name == "skipOffline";
            const bool is_text = name == "from" || name == "to" || name == "partition" ||
                                 name == "where" || name == "contains" || name == "count" ||
                                 name == "decode";
            if (value.empty() && is_text) continue;  // a field of a form that nobody filled in
            if (name == "where") {
                found.conditions.push_back(value);
            } else if (!(is_flag || is_text) || !found.single.emplace(name, value).second) {
                return std::nullopt;
            }
        }
        const std::string_view resumed = header_of(asked_.request->headers, "last-event-id");
        if (resumed == "end") return std::nullopt;
        if (!resumed.empty()) found.single["from"] = resumed;
        return found;
    }

    /// False for all that the command has to explain.
    bool make_plan() {
        std::optional<Parameters> given = parameters();
        if (!given) return false;
        const RecordForms& forms = records_.forms;
        const WallMs now = records_.shard.env().clock.wall();
        bool is_valid = true;
        plan_.committed = given->take_flag("committed", is_valid);
        plan_.skips_offline = given->take_flag("skipOffline", is_valid);
        std::optional<std::string> to = given->take("to");
        if (given->take_flag("exit", is_valid) && !to) to = "latest";
        from_ = forms.place_of(given->take("from").value_or("earliest"), now);
        if (to) to_ = forms.place_of(*to, now);
        auto filter = forms.filter_of(given->conditions, given->take("contains").value_or(""));
        if (!is_valid || !from_ || !filter ||
            (to && (!to_ || !to_->positions.empty() || plan_.skips_offline)))
            return false;
        plan_.filter = *std::move(filter);
        const std::optional<std::string> count = given->take("count");
        if (count) plan_.count = plain_count(*count);
        const std::string decode = given->take("decode").value_or("auto");
        plan_.decode = decode == "always"  ? DecodeMode::Always
                       : decode == "never" ? DecodeMode::Never
                                           : DecodeMode::Auto;
        return (!count || plan_.count) && (plan_.decode != DecodeMode::Auto || decode == "auto") &&
               choose_partitions(given->take("partition"));
    }

    bool choose_partitions(const std::optional<std::string>& only) {
        const metadata::TopicImage& topic =
            *records_.shard.image().topics.find(std::string_view(asked_.topic));
        plan_.topic = topic.name;
        plan_.topic_id = topic.id;
        if (!only) {
            plan_.partitions.resize(topic.partitions.size());
            std::iota(plan_.partitions.begin(), plan_.partitions.end(), 0);
        } else if (const auto index = plain_count(*only);
                   index && std::cmp_less(*index, topic.partitions.size())) {
            plan_.partitions = {static_cast<int32_t>(*index)};
        }
        return !plan_.partitions.empty();
    }

    void find_later() {
        env::Env& env = records_.shard.env();
        if (env.clock.now() >= began_ + kElectionWaitMax) return asked_.reply(std::nullopt);
        env.timers.arm(env.clock.now() + kOpeningRetryPause, [self = shared_from_this()] {
            if (self->alive_) self->find_next();
        });
    }

    void find_next() {
        const metadata::TopicImage* topic = records_.shard.image().topics.find(plan_.topic_id);
        if (topic == nullptr) return asked_.reply(std::nullopt);
        if (found_.size() == times_.size()) return open();
        records_.relay.find_offsets(*topic, plan_.partitions, times_[found_.size()],
                                    plan_.committed,
                                    [self = shared_from_this()](broker::Relay::Offsets offsets) {
                                        if (!offsets) return self->find_later();
                                        self->found_.push_back(*std::move(offsets));
                                        self->find_next();
                                    });
    }

    const Offsets& found_at(int64_t time) const {
        return found_[static_cast<size_t>(std::ranges::find(times_, time) - times_.begin())];
    }

    /// The rules of `consume --from`.
    Offsets offsets_at(const StreamPlace& place) const {
        const Offsets& ends = found_at(kLatestTime);
        Offsets offsets = found_at(kEarliestTime);
        for (size_t i = 0; i < offsets.size(); ++i) {
            const int64_t start = offsets[i];
            if (!place.positions.empty()) {
                const auto position = place.positions.find(plan_.partitions[i]);
                if (position != place.positions.end())
                    offsets[i] = std::max(start, position->second);
            } else if (place.offset) {
                offsets[i] = std::max(start, std::min(*place.offset, ends[i]));
            } else if (place.before_end) {
                offsets[i] = std::max(start, ends[i] - *place.before_end);
            } else {
                const int64_t found = found_at(place.time)[i];
                offsets[i] = found >= 0 ? found : ends[i];
            }
        }
        if (place.offset && std::ranges::count(offsets, *place.offset) == 0)
            std::ranges::fill(offsets, *place.offset);
        return offsets;
    }

    void open() {
        plan_.starts = offsets_at(from_.value_or(StreamPlace()));
        if (to_) plan_.ends = offsets_at(*to_);
        auto stream = std::make_unique<RecordStream>(
            records_, std::move(plan_), credentials_of(*asked_.request), std::move(asked_.grant));
        HttpResponse response{200, "text/event-stream", stream->opening()};
        response.stream = std::move(stream);
        asked_.reply(std::move(response));
    }

    ShardRecords& records_;
    Lifetime::Watch alive_ = records_.alive.watch();
    const Instant began_ = records_.shard.env().clock.now();
    RecordRequest asked_;
    StreamPlan plan_;
    std::optional<StreamPlace> from_;
    std::optional<StreamPlace> to_;
    std::vector<int64_t> times_;
    std::vector<Offsets> found_;  // for the first of those times
};

}  // namespace

void open_stream(ShardRecords& records, RecordRequest request) {
    std::make_shared<StreamOpening>(records, std::move(request))->start();
}

}  // namespace millrace::admin

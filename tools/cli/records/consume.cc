// tools/cli/records/consume.cc: `consume`: records to standard output, alone or as a member of a
// group.
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <iostream>
#include <utility>

#include "cli/did_you_mean.h"
#include "cli/groups/group_consumer.h"
#include "cli/groups/share_consumer.h"
#include "cli/interrupt.h"
#include "cli/records/log_place.h"
#include "cli/records/outage_watch.h"
#include "cli/records/record_events.h"
#include "cli/records/record_filter.h"
#include "cli/records/record_printer.h"
#include "cli/records/record_schemas.h"
#include "cli/text/event_stream.h"
#include "cli/text/progress.h"
#include "cli/text/shown_text.h"
#include "cli/text/standard_output.h"
#include "cli/wall_clock.h"

namespace millrace::cli {
namespace {

constexpr int32_t kWaitMs = 500;
/// The least that a request gets: the broker holds a fetch for kWaitMs when there is nothing to read.
constexpr int kAnswerMs = 3'000;

struct Options {
    std::vector<std::string> topics;
    std::string from = "earliest";
    std::optional<std::string> typed_from;
    std::string to;
    std::string format;
    std::vector<std::string> conditions;
    std::string contains;
    std::string group;
    std::string share_group;
    std::string protocol = "classic";
    std::string instance;
    DecodeOptions decode;
    int partition = -1;
    int64_t count = -1;
    bool exit_at_end = false;
    bool events = false;
    bool committed = false;
    bool no_commit = false;
    bool skip_offline = false;
    bool release = false;
    bool reject = false;
};

using Ends = std::map<TopicPartition, int64_t>;

constexpr LogPlace kEnd{{}, {}, kLatestTimestamp};

/// The partitions that the words name.
std::set<TopicPartition> partitions_wanted(Client& client, const Options& options) {
    std::set<TopicPartition> partitions;
    for (const std::string& name : options.topics) {
        const auto topic = client.topic(name);
        for (const auto& p : topic.partitions) {
            if (options.partition < 0 || p.partition_index == options.partition)
                partitions.insert({name, p.partition_index});
        }
        if (partitions.empty()) {
            throw Failure{kNotFound,
                          fmt::format("topic '{}' has no partition {}", name, options.partition),
                          fmt::format("Use a partition from 0 to {}.", topic.partitions.size() - 1)};
        }
    }
    return partitions;
}

/// Counts what is printed, and knows when it is enough.
class Progress {
  public:
    explicit Progress(const Context& context, const Options& options)
        : options_(options), printer_(context.json(), options.format), filter_(options.conditions, options.contains),
          schemas_(context, options.decode, !options.format.empty()) {}

    void use_brokers_of(const Client& reader) { schemas_.use_brokers_of(reader); }
    /// Records behind the end that was asked for come along while other partitions are read.
    void stop_at(const Ends& ends) { ends_ = ends; }
    bool print(const FetchedRecord& found) {
        ++seen_;
        if (full()) return false;
        const auto end = ends_.find(found.partition);
        if (end != ends_.end() && found.offset >= end->second) return true;
        const DecodedParts decoded = schemas_.decode(found);
        if (!filter_.matches(decoded.applied_to(found.record))) return true;
        if (options_.events)
            events_.print(found, decoded);
        else
            printer_.print(found, decoded);
        ++printed_;
        return !full();
    }
    bool full() const { return options_.count >= 0 && printed_ >= options_.count; }
    int64_t printed() const { return printed_; }
    int64_t seen() const { return seen_; }  // those that are left out count, too
    /// Where `options.events` asks for them.
    RecordEvents& events() { return events_; }

  private:
    const Options& options_;
    RecordPrinter printer_;
    RecordFilter filter_;
    RecordSchemas schemas_;
    RecordEvents events_;
    int64_t printed_ = 0;
    int64_t seen_ = 0;
    Ends ends_;
};

/// However short the silence that --timeout allows, it does not cut off the fetch that finds it.
Client client_of(Context context) {
    context.timeout_ms = std::max(context.timeout_ms, kAnswerMs);
    return Client(context);
}

/// --timeout of a command that has no end by itself: so long without a record.
class Silence {
  public:
    Silence(const Context& context, const Options& options)
        : limit_(context.has_timeout ? context.timeout_ms : 0), count_(options.count) {}

    bool lasts_too_long(int64_t seen) {
        const Clock::time_point now = Clock::now();
        if (seen != seen_) since_ = now;
        seen_ = seen;
        is_over_ = limit_ != std::chrono::milliseconds(0) && now - since_ >= limit_;
        return is_over_;
    }
    void restart() { since_ = Clock::now(); }
    /// At the end: fewer records than were asked for are a failure.
    void check_count(int64_t printed,
                     const char* fix = "Increase --timeout, or use --exit to stop at the current end offsets.") const {
        if (!is_over_ || printed >= count_) return;
        throw Failure{kFailed,
                      fmt::format("received {} of {}, then none for {} ms", counted(printed, "record"), count_,
                                  limit_.count()),
                      fix};
    }

  private:
    using Clock = std::chrono::steady_clock;
    std::chrono::milliseconds limit_;
    int64_t count_;
    int64_t seen_ = 0;
    bool is_over_ = false;
    Clock::time_point since_ = Clock::now();
};

bool reached(const Ends& ends, const std::map<TopicPartition, int64_t>& positions) {
    return std::all_of(ends.begin(), ends.end(), [&](const auto& end) {
        const auto position = positions.find(end.first);
        return position != positions.end() && position->second >= end.second;
    });
}

/// `10:00` is a partition and an offset, and may have been meant for a time.
void check_partitions_exist(const Positions& positions, const std::set<TopicPartition>& partitions) {
    for (const auto& [partition, offset] : positions) {
        const auto is_it = [index = partition](const TopicPartition& known) { return known.partition == index; };
        if (std::any_of(partitions.begin(), partitions.end(), is_it)) continue;
        throw Failure{kUsage,
                      fmt::format("--from {0}:{1} is offset {1} of partition {0}, which is not being consumed",
                                  partition, offset),
                      "Specify an existing partition. For a time, include the date: 2026-11-21T09:14."};
    }
}

/// Partitions that the places of an earlier stream do not name are younger than it.
Ends starts_of(Client& client, const Positions& positions, const std::set<TopicPartition>& partitions,
               bool committed) {
    Ends starts = offsets_at(client, LogPlace(), partitions, committed);
    for (auto& [partition, offset] : starts) {
        const auto found = positions.find(partition.partition);
        // Retention may have taken what was next.
        if (found != positions.end()) offset = std::max(offset, found->second);
    }
    return starts;
}

/// On the terminal beside a file that is written: how far it is, where an end is known.
class FileProgress {
  public:
    FileProgress(const Options& options, Ends starts, Ends ends)
        : count_(options.count), starts_(std::move(starts)), ends_(std::move(ends)) {
        struct stat out {};
        is_file_ = ::fstat(STDOUT_FILENO, &out) == 0 && S_ISREG(out.st_mode);
    }
    void show(int64_t printed, const std::map<TopicPartition, int64_t>& positions) {
        if (!is_file_) return;
        const std::string records = counted(printed, "record");
        if (count_ > 0) return line_.show_part(printed, count_, records);
        if (ends_.empty()) return line_.show(records);
        int64_t done = 0;
        int64_t all = 0;
        for (const auto& [partition, end] : ends_) {
            const auto start = starts_.find(partition);
            const auto position = positions.find(partition);
            if (start == starts_.end() || end <= start->second) continue;
            all += end - start->second;
            if (position != positions.end()) done += std::min(position->second, end) - start->second;
        }
        line_.show_part(done, all, records);
    }
    /// Before other lines.
    void clear() { line_.clear(); }

  private:
    ProgressLine line_;
    bool is_file_ = false;
    int64_t count_;
    Ends starts_;
    Ends ends_;
};

Positions positions_of(const Ends& offsets) {
    Positions positions;
    for (const auto& [partition, offset] : offsets) positions[partition.partition] = offset;
    return positions;
}

void consume_alone(const Context& context, const Options& options) {
    const int64_t now = now_ms();
    const auto positions = parse_positions(options.from);
    const LogPlace from = positions ? LogPlace() : parse_place(options.from, now);
    const bool ends_somewhere = options.exit_at_end || !options.to.empty();
    const LogPlace to = options.to.empty() ? kEnd : parse_place(options.to, now);
    if ((positions || options.events) && options.topics.size() > 1) {
        throw Failure{kUsage, "--events and per-partition offsets require a single topic",
                      "Run the command once for each topic."};
    }
    Progress progress(context, options);
    Client client = client_of(context);
    progress.use_brokers_of(client);
    const auto partitions = partitions_wanted(client, options);
    if (positions && !options.events) check_partitions_exist(*positions, partitions);
    Fetcher fetcher(client, options.committed);
    const Ends starts = positions ? starts_of(client, *positions, partitions, options.committed)
                                  : offsets_at(client, from, partitions, options.committed);
    for (const auto& [partition, offset] : starts) fetcher.start(partition, offset);
    const Ends ends =
        ends_somewhere ? offsets_at(client, to, partitions, options.committed) : Ends();
    progress.stop_at(ends);
    if (options.events) progress.events().begin(positions_of(starts));
    FileProgress shown(options, starts, ends);
    Silence silence(context, options);
    std::cout.flush();
    while (!progress.full() && !(ends_somewhere && reached(ends, fetcher.positions())) &&
           !silence.lasts_too_long(progress.seen())) {
        look_for_reader();
        client.renew();
        fetcher.round(kWaitMs, [&](const FetchedRecord& found) { return progress.print(found); });
        if (options.events) progress.events().end_round(positions_of(fetcher.positions()), now_ms());
        std::cout.flush();
        shown.show(progress.printed(), fetcher.positions());
    }
    if (options.events) progress.events().end();
    silence.check_count(progress.printed());
}

/// Options that mean nothing without a group, given without one.
void check_no_group_options(const Options& options) {
    const char* option = !options.instance.empty()       ? "--instance"
                         : options.protocol != "classic" ? "--protocol"
                         : options.no_commit             ? "--no-commit"
                                                         : nullptr;
    if (option == nullptr) return;
    throw Failure{kUsage, fmt::format("{} requires a consumer group", option),
                  "Specify the group with -g NAME."};
}

void consume_available(Context context, const Options& options) {
    if (options.topics.size() > 1 || !options.group.empty() || options.exit_at_end || !options.to.empty()) {
        throw Failure{kUsage, "--skip-offline cannot be used with --group, --exit, --to or several topics",
                      "Remove --skip-offline, or read the available partitions: millrace topic search TOPIC"};
    }
    check_no_group_options(options);
    const std::string& topic = options.topics.front();
    const auto positions = parse_positions(options.from);
    OutageWatch::Start start{positions ? LogPlace() : parse_place(options.from, now_ms()),
                             positions.value_or(Positions())};
    Progress progress(context, options);
    Silence silence(context, options);
    context.timeout_ms = kLeaderResponseMs;
    Client client(context);
    progress.use_brokers_of(client);
    Fetcher fetcher(client, options.committed);
    OutageWatch watch(client, fetcher, topic, options.partition, options.committed, std::move(start));
    if (options.events) progress.events().begin(watch.positions());
    while (!progress.full() && !silence.lasts_too_long(progress.seen())) {
        if (const auto missing = watch.take_change(); missing && options.events) {
            std::cout << event_text("missing", missing_json(*missing));
        } else if (missing) {
            warn_of_missing(topic, *missing);
        }
        std::cout.flush();
        look_for_reader();
        watch.round(kWaitMs, [&](const FetchedRecord& found) { return progress.print(found); });
        if (options.events) progress.events().end_round(watch.positions(), now_ms());
    }
    if (options.events) progress.events().end();
    silence.check_count(progress.printed());
}

GroupConsumerOptions member_of(Client& client, const Options& options) {
    GroupConsumerOptions member;
    member.member.group = options.group;
    member.member.consumer_protocol = options.protocol == "consumer";
    if (!options.instance.empty()) member.member.instance_id = options.instance;
    member.topics = [&client, topics = options.topics] {
        std::map<std::string, int32_t> counts;
        for (const std::string& name : topics)
            counts[name] = static_cast<int32_t>(client.topic(name).partitions.size());
        return counts;
    };
    member.start = options.from;
    member.only_committed = options.committed;
    member.commits = !options.no_commit;
    return member;
}

void check_group_options(const Options& options) {
    if (options.events) {
        throw Failure{kUsage, "--events and --group cannot be used together",
                      "Remove --events. A consumer group resumes from its committed offsets."};
    }
    if (!options.to.empty()) {
        throw Failure{kUsage, "--to and --group cannot be used together",
                      "Use -n to stop after a number of records, or -e to stop at the current end offsets."};
    }
    if (options.partition >= 0) {
        throw Failure{kUsage, "--partition and --group cannot be used together",
                      "Remove --partition. The consumer group assigns the partitions."};
    }
    if (options.from != "earliest" && options.from != "latest" && options.from != "none") {
        throw Failure{kUsage,
                      fmt::format("a consumer group starts at its committed offsets, not at '{}'",
                                  options.from),
                      "Use --from earliest, latest or none; it applies if there is no committed offset. "
                      "To reset offsets: millrace group reset"};
    }
    if (options.protocol != "classic" && options.protocol != "consumer") {
        throw Failure{
            kUsage, fmt::format("unknown group protocol '{}'", options.protocol),
            did_you_mean(options.protocol, {"classic", "consumer"}, "Use classic or consumer.")};
    }
}

/// Brokers refuse a consumer in a share or streams group with errors that also have other causes.
void explain_group_type(Client& client, const std::string& name, const Failure& refusal) {
    if (refusal.exit_code != kConflict && refusal.kafka_error != wire_error(ErrorCode::GroupIdNotFound)) return;
    client.renew();
    const auto group = GroupClient(client).find(name);
    if (!group || (group->type != "share" && group->type != "streams")) return;
    throw Failure{kConflict, fmt::format("'{}' is a {} group, not a consumer group", shown_id(name), group->type),
                  group->type == "share" ? "Use --share instead of --group." : "Use another group id."};
}

void consume_in_group(Context& context, const Options& options) {
    check_group_options(options);
    Progress progress(context, options);
    Client client = client_of(context);
    progress.use_brokers_of(client);
    const InterruptGuard guard;
    GroupConsumer consumer(client, member_of(client, options));
    Ends ends;
    bool assigned = false;
    FileProgress shown(options, {}, {});
    consumer.on_change([&](const std::set<TopicPartition>& owned) {
        assigned = true;
        ends = options.exit_at_end ? offsets_at(client, kEnd, owned, options.committed) : Ends();
        if (context.json()) return;
        shown.clear();
        std::cerr << fmt::format("group {}: {} assigned to this member\n", shown_id(options.group),
                                 counted(static_cast<int64_t>(owned.size()), "partition"));
    });
    Silence silence(context, options);
    const auto done = [&] {
        return (options.exit_at_end && assigned && reached(ends, consumer.positions())) ||
               silence.lasts_too_long(progress.seen());
    };
    try {
        while (!interrupted() && !progress.full() && !done()) {
            look_for_reader();
            consumer.round(kWaitMs,
                           [&](const FetchedRecord& found) { return progress.print(found); });
            shown.show(progress.printed(), {});
        }
    } catch (const OutputLost& lost) {
        // Of what went into a pipe nobody knows how much its reader took before he left.
        if (lost.error == EPIPE) consumer.commit_no_more();
        consumer.close();
        throw;
    } catch (const Failure& failure) {
        explain_group_type(client, options.group, failure);
        if (failure.exit_code != kInterrupted) throw;
    }
    consumer.close();
    if (interrupted()) context.exit_code = kInterrupted;
    silence.check_count(progress.printed());
}

void check_share_options(const Options& options) {
    const auto refuse = [](bool given, const char* option, const std::string& fix) {
        if (given) throw Failure{kUsage, fmt::format("{} and --share cannot be used together", option), fix};
    };
    const std::string set = "millrace config set group " + shown_id(options.share_group);
    const char* stop = "Use -n to stop after a number of records, or --timeout to stop when none arrives.";
    const char* search = "A share consumer must handle every record that it gets. Search without --share.";
    refuse(!options.group.empty(), "--group", "Use --group for a consumer group, or --share for a share group.");
    refuse(options.typed_from.has_value(), "--from",
           "Move an existing group with millrace group reset. For a new one: " + set +
               " share.auto.offset.reset=earliest");
    refuse(options.committed, "--committed", "Set it for the group: " + set + " share.isolation.level=read_committed");
    refuse(!options.to.empty(), "--to", stop);
    refuse(options.exit_at_end, "--exit", stop);
    refuse(!options.conditions.empty(), "--where", search);
    refuse(!options.contains.empty(), "--contains", search);
    refuse(options.partition >= 0, "--partition", "Remove --partition. The share group assigns the partitions.");
    refuse(options.events, "--events", "Use -o json.");
    refuse(options.skip_offline, "--skip-offline", "Remove it. A share consumer always reads the available partitions.");
    refuse(options.no_commit, "--no-commit", "Use --release to have the records delivered again.");
    refuse(!options.instance.empty(), "--instance", "Remove --instance. Share groups have no static members.");
    refuse(options.protocol != "classic", "--protocol", "Remove --protocol. It applies to consumer groups.");
    if (options.release && options.reject) {
        throw Failure{kUsage, "--release and --reject cannot be used together",
                      "Use --release to have the records delivered again, or --reject to end their delivery."};
    }
}

void consume_shared(Context& context, const Options& options) {
    check_share_options(options);
    Progress progress(context, options);
    Client client = client_of(context);
    progress.use_brokers_of(client);
    const InterruptGuard guard;
    const AckType ack = options.release ? AckType::Release : options.reject ? AckType::Reject : AckType::Accept;
    ShareConsumer consumer(client, {options.share_group, "", context.client_id, ack}, options.topics);
    FileProgress shown(options, {}, {});
    Silence silence(context, options);
    bool is_new = consumer.creates_group();
    while (!interrupted() && !progress.full() && !consumer.has_released_all()) {
        look_for_reader();
        const size_t assigned = consumer.assigned();
        const bool was_joining = consumer.is_joining();
        consumer.round(kWaitMs, options.count < 0 ? std::nullopt : std::optional(options.count - progress.printed()),
                       [&](const FetchedRecord& found) { return progress.print(found); });
        if (consumer.assigned() != assigned && !context.json()) {
            shown.clear();
            std::cerr << fmt::format("share group {}: {} assigned to this member\n", shown_id(options.share_group),
                                     counted(static_cast<int64_t>(consumer.assigned()), "partition"));
            if (std::exchange(is_new, false) && progress.printed() == 0)
                std::cerr << "note: a new share group skips existing records unless share.auto.offset.reset is set\n";
        }
        shown.show(progress.printed(), {});
        if (was_joining) silence.restart();
        if (!silence.lasts_too_long(progress.seen())) continue;
        consumer.check_available();  // the queue may not be empty
        break;
    }
    if (interrupted()) context.exit_code = kInterrupted;
    silence.check_count(progress.printed(), "Increase --timeout, or remove -n.");
}

}  // namespace

void add_consume(Command root, Context& context) {
    Command command = root.add_subcommand("consume", "Consume and print records until Ctrl-C");
    auto options = std::make_shared<Options>();
    command->add_option("topic", options->topics, "Topic names")->required();
    command->add_option("-n,--count", options->count, "Stop after N records")
        ->default_str("");
    command->add_flag("-e,--exit", options->exit_at_end, "Stop at the current end offsets");
    command->add_option("--from", options->typed_from,
                        "Start position: earliest, latest, an offset, 0:41,1:7 (partition:offset), -10 (the last "
                        "10 records of each partition), 10m (ago), or a date in UTC")
        ->default_str(options->from);
    command->add_option("--to", options->to, "Stop before this offset or time");
    command->add_option("-p,--partition", options->partition, "Consume only this partition (default: all)")
        ->default_str("");
    command->add_option("-f,--format", options->format,
                        "Record format: %t topic, %p partition, %o offset, %T time, %k key, %v value, "
                        "%h headers, %d delivery count, \\n newline");
    command
        ->add_option("--where", options->conditions,
                     "Print only matching records: key=abc, headers.trace~12, value.user.id=42; repeatable")
        ->type_name("CONDITION")
        .allow_extra_args(false);
    command->add_option("--contains", options->contains, "Print only records with PART in the key, value or headers")
        ->type_name("PART");
    add_decode_options(command, options->decode);
    command->add_flag("--events", options->events, "Print Server-Sent Events; --from accepts an event id");
    command->add_flag("--committed", options->committed, "Use the isolation level read_committed");
    command->add_flag("--skip-offline", options->skip_offline,
                      "Report unavailable partitions and continue with the others until they return");
    command
        ->add_option("-g,--group", options->group,
                     "Join this consumer group and resume from its committed offsets")
        ->check([](const std::string& name) { return name.empty() ? "the group id is empty" : ""; });
    command->add_option("--protocol", options->protocol, "Group protocol: classic or consumer");
    command->add_option("--instance", options->instance,
                        "Instance id for static membership (group.instance.id)");
    command->add_flag("--no-commit", options->no_commit, "Do not commit offsets");
    command
        ->add_option("--share", options->share_group, "Join this share group and accept each record once it is written")
        ->type_name("GROUP")
        .check([](const std::string& name) { return name.empty() ? "the group id is empty" : ""; });
    command->add_flag("--release", options->release, "With --share: release each record for another delivery");
    command->add_flag("--reject", options->reject, "With --share: reject each record, which ends its delivery");
    add_connection_options(*command, context, "Stop if no record arrives for TIME (default: never)");
    command->callback([&context, options] {
        if (!options->share_group.empty()) return consume_shared(context, *options);
        if (options->release || options->reject) {
            throw Failure{kUsage, fmt::format("{} requires a share group", options->release ? "--release" : "--reject"),
                          "Specify the group with --share GROUP."};
        }
        if (options->typed_from) options->from = *options->typed_from;
        if (options->skip_offline) return consume_available(context, *options);
        if (!options->group.empty()) return consume_in_group(context, *options);
        check_no_group_options(*options);
        consume_alone(context, *options);
    });
}

}  // namespace millrace::cli

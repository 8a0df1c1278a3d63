// src/app/command_forms.cc: turns the commands' failures into return values, and runs the decoding
// thread.
#include "app/command_forms.h"

#include <pthread.h>

#include <array>
#include <chrono>
#include <csignal>
#include <future>
#include <sstream>
#include <system_error>
#include <utility>

#include "cli/records/log_place.h"
#include "cli/records/record_events.h"
#include "cli/records/record_filter.h"
#include "cli/records/record_input.h"
#include "cli/records/record_printer.h"
#include "cli/records/record_schemas.h"
#include "cli/report.h"

namespace millrace::app {
namespace {

/// Then millrace-table ends, and the schemas are forgotten.
constexpr std::chrono::seconds kDecoderIdleMax{60};
constexpr std::chrono::seconds kRegistryAnswerTime{5};
constexpr std::chrono::milliseconds kStopCheckInterval{50};

admin::CommandFailure command_failure(const cli::Failure& failure) {
    return {failure.exit_code, failure.error,
            failure.fix.empty() ? cli::usual_fix(failure, "millrace") : failure.fix,
            error_code_from(failure.kafka_error).value_or(ErrorCode::UnknownServerError)};
}

cli::TopicPartition name_of(const admin::RecordPage& page) {
    return {page.partition.topic, page.partition.partition.value};
}

cli::FetchedRecord fetched_of(const cli::TopicPartition& name, const admin::PageRecord& record) {
    return {name, record.offset, record.timestamp, false, record.view};
}

std::string json_of(const cli::FetchedRecord& found, const cli::DecodedParts& decoded) {
    std::ostringstream out;
    cli::RecordPrinter::write_json(out, found, decoded);
    return std::move(out).str();
}

/// The page ends before the record at `index`.
void cut_page(admin::RecordPage& page, size_t index, std::optional<admin::CommandFailure> failure) {
    page.next = page.records[index].offset;
    page.records.resize(index);
    page.failure = std::move(failure);
}

/// JSON can be much larger than what it was decoded from.
void decode_page(admin::RecordPage& page, cli::RecordSchemas& schemas) {
    constexpr size_t kDecodedBytesMax = 2U << 20;
    const cli::TopicPartition name = name_of(page);
    size_t bytes = 0;
    for (size_t i = 0; i < page.records.size(); ++i) {
        if (bytes > kDecodedBytesMax) return cut_page(page, i, std::nullopt);
        admin::PageRecord& record = page.records[i];
        try {
            const cli::DecodedParts decoded = schemas.decode(fetched_of(name, record));
            record.json = json_of(fetched_of(name, record), decoded);
            if (decoded.key.json) record.view.key = page.keep(decoded.key.shown);
            if (decoded.value.json) record.view.value = page.keep(decoded.value.shown);
        } catch (const cli::Failure& failure) {
            return cut_page(page, i, command_failure(failure));
        }
        bytes += record.json.size();
    }
}

}  // namespace

bool CommandForms::read_line(std::string_view line, WallMs now,
                             const std::function<void(const record::NewRecord&)>& take) const {
    cli::RecordInputOptions options;
    options.json = true;
    cli::OutgoingRecord read;
    try {
        read = cli::record_of_line(options, line);
    } catch (const cli::Failure&) {
        return false;
    }
    const auto view_of = [](const std::optional<std::string>& text) {
        return text ? std::optional(ByteView(*text)) : std::nullopt;
    };
    std::vector<record::RecordHeader> headers;
    headers.reserve(read.headers.size());
    for (const auto& [name, value] : read.headers)
        headers.push_back({name, view_of(value)});
    take({WallMs{read.timestamp_ms.value_or(now.value)}, view_of(read.key), view_of(read.value),
          headers.data(), headers.size()});
    return true;
}

std::optional<admin::StreamPlace> CommandForms::place_of(const std::string& text,
                                                         WallMs now) const {
    if (auto positions = cli::parse_positions(text))
        return admin::StreamPlace{*std::move(positions)};
    try {
        const cli::LogPlace place = cli::parse_place(text, now.value);
        return admin::StreamPlace{{}, place.offset, place.before_end, place.time};
    } catch (const cli::Failure&) {
        return std::nullopt;
    }
}

std::optional<admin::RecordForms::Filter> CommandForms::filter_of(
    const std::vector<std::string>& conditions, const std::string& contains) const {
    try {
        cli::RecordFilter filter(conditions, contains);
        if (filter.matches_all()) return Filter();
        return Filter([all = std::move(filter)](const record::RecordView& view) {
            return all.matches(view);
        });
    } catch (const cli::Failure&) {
        return std::nullopt;
    }
}

admin::CommandFailure CommandForms::failure_of(ErrorCode error,
                                               const std::optional<std::string>& message,
                                               const std::string& subject) const {
    cli::Failure failure = cli::failure_of(wire_error(error), message);
    failure.error = subject + ": " + failure.error;
    if (error == ErrorCode::NetworkException) failure.exit_code = cli::kNoConnection;
    if (error == ErrorCode::TopicAuthorizationFailed)
        failure.fix = "Check the user's ACLs: millrace acl list";
    return command_failure(failure);
}

bool CommandForms::may_have_schema(const record::RecordView& view) const {
    return cli::RecordSchemas::may_have_schema(view);
}

void CommandForms::print(admin::RecordPage& page) const {
    const cli::TopicPartition name = name_of(page);
    for (admin::PageRecord& record : page.records)
        record.json = json_of(fetched_of(name, record), {});
}

void CommandForms::decode(std::shared_ptr<admin::RecordPage> page, bool always,
                          MoveFunction<void()> done) {
    const std::lock_guard lock(mutex_);
    if (stopped_) return;
    try {
        if (!thread_.joinable()) thread_ = std::thread([this] { run_jobs(); });
    } catch (const std::system_error& error) {
        cut_page(*page, 0,
                 admin::CommandFailure{
                     1, std::string("cannot start a thread that decodes: ") + error.what(),
                     "Raise the node's limit of processes, or use decode=never."});
        return done();
    }
    jobs_.push_back({std::move(page), always, std::move(done)});
    changed_.notify_one();
}

void CommandForms::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
    }
    changed_.notify_one();
    if (thread_.joinable()) thread_.join();
}

bool CommandForms::is_stopped() {
    const std::lock_guard lock(mutex_);
    return stopped_;
}

CommandForms::RegistryAnswer CommandForms::ask_and_wait(const std::string& body) {
    const auto promise = std::make_shared<std::promise<RegistryAnswer>>();
    std::future<RegistryAnswer> answer = promise->get_future();
    ask_(body, [promise](RegistryAnswer given) { promise->set_value(std::move(given)); });
    const auto deadline = std::chrono::steady_clock::now() + kRegistryAnswerTime;
    while (!is_stopped() && std::chrono::steady_clock::now() < deadline) {
        if (answer.wait_for(kStopCheckInterval) == std::future_status::ready) return answer.get();
    }
    return wire::ServiceResponse{ErrorCode::RequestTimedOut,
                                 "the schema registry did not answer in time"};
}

void CommandForms::run_jobs() {
    sigset_t all;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
    ::pthread_setname_np(::pthread_self(), "decode");
    std::array<std::optional<cli::RecordSchemas>, 2> decoders;  // for the modes auto and always
    for (;;) {
        std::unique_lock lock(mutex_);
        const auto has_work = [this] { return stopped_ || !jobs_.empty(); };
        if (!changed_.wait_for(lock, kDecoderIdleMax, has_work)) {
            lock.unlock();
            for (auto& decoder : decoders)
                decoder.reset();
            lock.lock();
            changed_.wait(lock, has_work);
        }
        if (stopped_) return;
        Job job = std::move(jobs_.front());
        jobs_.pop_front();
        lock.unlock();
        std::optional<cli::RecordSchemas>& decoder = decoders[job.always ? 1 : 0];
        if (!decoder) {
            decoder.emplace(cli::Context(), cli::DecodeOptions{job.always ? "always" : "auto", ""},
                            false);
            decoder->use_service([this](const std::string& body) { return ask_and_wait(body); });
        }
        decode_page(*job.page, *decoder);
        job.done();
    }
}

}  // namespace millrace::app

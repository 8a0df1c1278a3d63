// src/registry/registry.cc: the open requests, and their turns at the log and at the parser.
#include "millrace/registry/registry.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>

#include "registry/decision.h"

namespace millrace::registry {

namespace {

constexpr Duration kFindEndPause = milliseconds(200);
/// The records of whoever was first need this long to be committed.
constexpr Duration kConflictPause = milliseconds(20);

bool reads_by_id(const Route& route) {
    return route.resource == Resource::Id || route.resource == Resource::IdSchema ||
           route.resource == Resource::Guid || route.resource == Resource::Types;
}

Response damage_response(int64_t offset) {
    return error_response(50001, "The batch of _schemas at offset " + std::to_string(offset) +
                                     " is damaged, so an id could be given out twice. Make an "
                                     "undamaged replica its leader, then restart this broker.");
}

}  // namespace

/// An append whose records were not read back yet. It is watched after a failure too, because an
/// append that timed out may still be committed.
struct Write {
    int64_t offset = 0;
    Decision decision;
    size_t matched = 0;

    int64_t awaited_offset() const { return offset + static_cast<int64_t>(matched); }
    bool is_complete() const { return matched == decision.records.size(); }
};

struct Call {
    enum class End : uint8_t { Wanted, Asked, Known };
    enum class Turn : uint8_t { None, Parser, Log };

    Command command;
    Instant deadline;
    End end_state = End::Wanted;
    Instant find_end_at;
    int64_t end = 0;
    Instant from_memory_at;  // never, once that has failed
    Turn awaits = Turn::None;
    Answers answers;
    std::optional<Write> write;
    std::string problem;  // the last one, for a timeout
};

struct Registry::Impl {
    bool has_strict_acls = false;
    State state;
    int64_t next = 0;
    bool loaded = false;  // it has been at the end of the log
    uint64_t skipped_records = 0;
    std::optional<int64_t> damaged;  // the offset of an unreadable batch
    std::map<uint64_t, Call> calls;
    bool finding_end = false;
    uint64_t asker = 0;              // whose questions these are
    std::deque<Question> questions;  // the first one is with the parser
    uint64_t writer = 0;             // whose append is under way, or not read back yet
    uint64_t attempt = 0;

    void finish(uint64_t id, Response response, Output& out) {
        out.responses.emplace_back(id, std::move(response));
        calls.erase(id);
        if (writer == id) writer = 0;
    }

    void expire(Instant now, Output& out) {
        for (auto entry = calls.begin(); entry != calls.end();) {
            const auto& [id, call] = *entry++;
            if (now < call.deadline) continue;
            std::string text = "The request timed out";
            if (!call.problem.empty()) text += ": " + call.problem;
            if (call.write) text += "; it may still take effect";
            finish(id, error_response(50002, text + "."), out);
        }
    }

    void try_call(Instant now, uint64_t id, Call& call, Output& out) {
        const bool parser_busy = !questions.empty();
        if (writer == id || (parser_busy && (asker == id || call.awaits == Call::Turn::Parser)) ||
            (writer != 0 && call.awaits == Call::Turn::Log)) {
            return;
        }
        const bool is_current = call.end_state == Call::End::Known && next >= call.end;
        if (!is_current && (!loaded || now < call.from_memory_at)) return;
        call.awaits = Call::Turn::None;
        Decision decision = decide(state, call.command, call.answers);
        if (!decision.questions.empty()) {
            if (parser_busy) {
                call.awaits = Call::Turn::Parser;
                return;
            }
            asker = id;
            std::ranges::move(decision.questions, std::back_inserter(questions));
            out.question = questions.front().asked;
        } else if (decision.records.empty() && (is_current || decision.response.status == 200)) {
            finish(id, std::move(decision.response), out);
        } else if (!is_current) {
            call.from_memory_at = Instant::never();
        } else if (damaged) {
            finish(id, damage_response(*damaged), out);
        } else if (writer != 0) {
            call.awaits = Call::Turn::Log;
        } else {
            writer = id;
            out.append = {++attempt, next, decision.records};
            call.write = {next, std::move(decision)};
            call.from_memory_at = Instant::never();
        }
    }

    void advance(Instant now, Output& out) {
        expire(now, out);
        for (auto entry = calls.begin(); entry != calls.end();) {
            auto& [id, call] = *entry++;
            try_call(now, id, call, out);
        }
        for (auto& [id, call] : calls) {
            out.wake_at = std::min(out.wake_at, call.deadline);
            if (call.from_memory_at > now) out.wake_at = std::min(out.wake_at, call.from_memory_at);
            // An end that was asked for before the request came may miss what its sender knows.
            if (call.end_state != Call::End::Wanted || finding_end) continue;
            if (call.find_end_at > now) {
                out.wake_at = std::min(out.wake_at, call.find_end_at);
            } else {
                call.end_state = Call::End::Asked;
                out.find_end = true;
            }
        }
        finding_end = finding_end || out.find_end;
    }

    void settle_writes(const std::vector<Record>& records, Output& out) {
        for (auto entry = calls.begin(); entry != calls.end();) {
            auto& [id, call] = *entry++;
            if (!call.write) continue;
            Write& write = *call.write;
            for (const Record& record : records) {
                if (write.is_complete() || record.offset != write.awaited_offset()) continue;
                const Record& own = write.decision.records[write.matched];
                if (record.key == own.key && record.value == own.value) ++write.matched;
            }
            if (write.is_complete()) {
                finish(id, std::move(write.decision.response), out);
            } else if (next > write.awaited_offset()) {  // another node was first
                call.write.reset();
                if (writer == id) writer = 0;
            }
        }
    }
};

Registry::Registry(bool has_strict_acls) : impl_(std::make_unique<Impl>()) {
    impl_->has_strict_acls = has_strict_acls;
}
Registry::~Registry() = default;

void Registry::on_request(Instant now, uint64_t call, const Request& request, Rights rights,
                          Output& out) {
    Call opened;
    opened.command.rights = std::move(rights);
    opened.command.has_strict_acls = impl_->has_strict_acls;
    std::optional<Response> refusal = read_command(request, opened.command);
    if (!refusal && impl_->calls.size() >= kOpenRequestsMax) {
        refusal = error_response(50301, "The registry has too many open requests.");
    }
    if (refusal) {
        out.responses.emplace_back(call, *std::move(refusal));
    } else {
        opened.deadline = now + kRequestTimeMax;
        opened.find_end_at = now;
        // The schema of an id never changes.
        opened.from_memory_at = reads_by_id(opened.command.route) ? now : now + kFreshnessWaitMax;
        impl_->calls.emplace(call, std::move(opened));
    }
    impl_->advance(now, out);
}

void Registry::on_restart() {
    impl_->state = {};
    impl_->next = 0;
    impl_->loaded = false;
    impl_->damaged.reset();
    impl_->writer = 0;
    for (auto& [id, call] : impl_->calls) {
        call.end_state = Call::End::Wanted;
        call.write.reset();
    }
}

void Registry::on_damage(int64_t offset) { impl_->damaged = offset; }

void Registry::on_records(Instant now, const std::vector<Record>& records, int64_t next,
                          bool caught_up, Output& out) {
    for (const Record& record : records) {
        if (!impl_->state.apply(record)) ++impl_->skipped_records;
    }
    impl_->next = next;
    impl_->loaded = impl_->loaded || caught_up;
    impl_->settle_writes(records, out);
    impl_->advance(now, out);
}

void Registry::on_end(Instant now, const Result<int64_t>& end, Output& out) {
    impl_->finding_end = false;
    for (auto& [id, call] : impl_->calls) {
        if (call.end_state != Call::End::Asked) continue;
        if (end.ok()) {
            call.end_state = Call::End::Known;
            call.end = *end;
            if (*end > impl_->next) call.problem = "this broker has not read all of _schemas";
            continue;
        }
        call.end_state = Call::End::Wanted;
        call.find_end_at = now + kFindEndPause;
        call.problem = end.status().message();
        // A registration waits its time: the version in memory may have been deleted.
        if (call.from_memory_at != Instant::never() && !call.command.route.changes()) {
            call.from_memory_at = now;
        }
    }
    impl_->advance(now, out);
}

void Registry::on_answer(Instant now, const Result<worker_link::SchemaAnswer>& answer,
                         Output& out) {
    MILLRACE_ASSERT(!impl_->questions.empty(), "an answer follows a question");
    const Question question = std::move(impl_->questions.front());
    impl_->questions.pop_front();
    if (question.fingerprint_of) {
        // A stored schema that ends the parser must not stop every later registration.
        const worker_link::SchemaAnswer failure;
        impl_->state.note_fingerprint(
            *question.fingerprint_of, question.key,
            fingerprint_in(question.asked.schema.type, answer.ok() ? *answer : failure));
    }
    const auto call = impl_->calls.find(impl_->asker);
    if (call == impl_->calls.end()) {
        impl_->questions.clear();
    } else if (!answer.ok()) {
        impl_->questions.clear();
        const int code = answer.status().errc() == Errc::LimitExceeded ? 42201 : 50001;
        impl_->finish(impl_->asker, error_response(code, answer.status().message()), out);
    } else if (!question.fingerprint_of) {
        call->second.answers[question.key] = *answer;
    }
    if (!impl_->questions.empty()) out.question = impl_->questions.front().asked;
    impl_->advance(now, out);
}

void Registry::on_appended(Instant now, uint64_t attempt, const Status& status, Output& out) {
    if (attempt == impl_->attempt && impl_->writer != 0 && !status.ok()) {
        const uint64_t id = std::exchange(impl_->writer, 0);
        if (status.errc() == Errc::Busy) {
            Call& call = impl_->calls.at(id);
            call.end_state = Call::End::Wanted;
            call.find_end_at = now + kConflictPause;
            call.problem = status.message();
        } else {
            const int code = status.errc() == Errc::LimitExceeded ? 42209 : 50001;
            impl_->finish(id, error_response(code, status.message()), out);
        }
    }
    impl_->advance(now, out);
}

void Registry::on_timer(Instant now, Output& out) { impl_->advance(now, out); }

Counts Registry::counts() const {
    return {impl_->state.subjects().size(), impl_->state.schemas().size(), impl_->skipped_records};
}

}  // namespace millrace::registry

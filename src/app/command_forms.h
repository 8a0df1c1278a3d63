// src/app/command_forms.h: admin::RecordForms by the code of `produce` and `consume`.
//
// Decoding waits for the registry and for millrace-table, so it has a thread of its own. That
// thread starts with the first record that names a schema.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "millrace/admin/record_forms.h"
#include "millrace/base/reply.h"
#include "millrace/wire/service_call.h"

namespace millrace::app {

class CommandForms final : public admin::RecordForms {
  public:
    using RegistryAnswer = std::optional<wire::ServiceResponse>;
    /// Makes the registry's service call with this body. It is called on the decoding thread, and
    /// may never answer.
    using AskRegistry =
        std::function<void(std::string body, std::function<void(RegistryAnswer)> done)>;

    explicit CommandForms(AskRegistry ask) : ask_(std::move(ask)) {}
    ~CommandForms() override { stop(); }
    CommandForms(const CommandForms&) = delete;
    CommandForms& operator=(const CommandForms&) = delete;

    /// Ends the decoding thread. No `done` is called afterwards.
    void stop();

    bool read_line(std::string_view line, WallMs now,
                   const std::function<void(const record::NewRecord&)>& take) const override;
    std::optional<admin::StreamPlace> place_of(const std::string& text, WallMs now) const override;
    std::optional<Filter> filter_of(const std::vector<std::string>& conditions,
                                    const std::string& contains) const override;
    admin::CommandFailure failure_of(ErrorCode error, const std::optional<std::string>& message,
                                     const std::string& subject) const override;
    bool may_have_schema(const record::RecordView& view) const override;
    void print(admin::RecordPage& page) const override;
    void decode(std::shared_ptr<admin::RecordPage> page, bool always,
                MoveFunction<void()> done) override;

  private:
    struct Job {
        std::shared_ptr<admin::RecordPage> page;
        bool always = false;
        MoveFunction<void()> done;
    };

    void run_jobs();
    RegistryAnswer ask_and_wait(const std::string& body);
    bool is_stopped();

    AskRegistry ask_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<Job> jobs_;  // the feeds limit them
    bool stopped_ = false;
    std::thread thread_;
};

}  // namespace millrace::app

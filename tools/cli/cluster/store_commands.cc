// tools/cli/cluster/store_commands.cc: `store check`: can this machine use an object store?
#include "cli/cluster/store_commands.h"

#include <fmt/core.h>

#include <iostream>
#include <memory>
#include <random>

#include "cli/cluster/environment_file.h"
#include "cli/text/output.h"
#include "cli/tier/bucket_access.h"
#include "millrace/objects/store_check.h"
#include "millrace/transport/object_transfer.h"

namespace millrace::cli {
namespace {

struct StoreCheckOptions {
    std::string url;
    int timeout_ms = 10'000;
};

struct StoreStepResult {
    const char* word;
    int exit_code;
};

StoreStepResult store_step_result(const objects::CheckStep& step) {
    if (step.skipped) return {"skipped", kDone};
    switch (step.outcome) {
        case env::ObjectOutcome::Done: return {"ok", kDone};
        case env::ObjectOutcome::Denied: return {"denied", kDenied};
        case env::ObjectOutcome::NoStore: return {"failed", kNotFound};
        case env::ObjectOutcome::Unclear:
        case env::ObjectOutcome::Throttled:
        case env::ObjectOutcome::Unavailable: return {"failed", kNoConnection};
        default: return {"failed", kFailed};
    }
}

void print_store_steps(const Context& context, const std::string& location,
                       const std::vector<objects::CheckStep>& steps,
                       const std::vector<std::string>& warnings) {
    Json items = Json::array();
    Table table({"STEP", "RESULT"});
    for (const objects::CheckStep& step : steps) {
        const char* result = store_step_result(step).word;
        table.add({step.name, result});
        items.push_back({{"step", step.name},
                         {"result", result},
                         {"problem", step.problem.empty() ? Json() : Json(step.problem)},
                         {"fix", step.fix.empty() ? Json() : Json(step.fix)}});
    }
    if (context.json()) {
        if (!items.empty()) items.front()["warnings"] = warnings;
        print_items("StoreCheck", std::move(items));
    } else {
        std::cout << (context.output == "name" ? location + "\n" : table.to_string());
    }
}

/// The first problem, with the fixes of all.
void fail_if_store_failed(const std::vector<objects::CheckStep>& steps) {
    Failure failure{kDone, "", ""};
    for (const objects::CheckStep& step : steps) {
        if (failure.exit_code == kDone) {
            failure.exit_code = store_step_result(step).exit_code;
            failure.error = step.problem;
        }
        if (failure.fix.find(step.fix) != std::string::npos) continue;
        failure.fix += fmt::format("{}{}", failure.fix.empty() ? "" : " ", step.fix);
    }
    if (failure.exit_code == kDone) return;
    if (failure.fix.empty()) failure.fix = "Check the store's status, then run the command again.";
    throw failure;
}

void run_store_check(const Context& context, const StoreCheckOptions& options) {
    take_environment_of_service();
    check_and_report(context, settings_of_url(options.url), milliseconds(options.timeout_ms),
                     objects::StoreUse::Tables);
}

}  // namespace

void check_and_report(const Context& context, const objects::StoreSettings& settings,
                      Duration timeout, objects::StoreUse use) {
    // The first step reports an error.
    const auto inspected = transport::inspect_store(settings);
    const std::vector<std::string> warnings =
        inspected.ok() ? *inspected : std::vector<std::string>();
    for (const std::string& warning : warnings) {
        if (!context.json()) std::cerr << "warning: " << warning << '\n';
    }
    std::random_device random;
    const auto steps =
        objects::check_store(*transport::open_transfer_store(settings, {timeout, timeout}),
                             fmt::format("_millrace-check-{:08x}{:08x}", random(), random()), use);
    print_store_steps(context, settings.url.location(), steps, warnings);
    fail_if_store_failed(steps);
}

void add_store_commands(Command root, Context& context) {
    Command store = root.add_subcommand("store", "Check an object store for tables");
    store->require_subcommand(1);
    Command check = store.add_subcommand(
        "check", "Write, read, list and delete a test object, and name any missing permission");
    auto options = std::make_shared<StoreCheckOptions>();
    check
        ->add_option("url", options->url,
                     "The store, as in table.url; credentials come from the environment")
        ->required();
    add_duration_option(check, "--timeout", options->timeout_ms,
                        "How long a request may stall, and how long it is retried (default: 10s)");
    add_output_option(check, context);
    check->callback([&context, options] { run_store_check(context, *options); });
}

}  // namespace millrace::cli

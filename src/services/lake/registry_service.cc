// src/services/lake/registry_service.cc: the driver of the built-in registry.
#include "millrace/services/registry_service.h"

#include <fmt/core.h>

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "millrace/base/log.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/registry/registry.h"
#include "services/lake/registry_calls.h"
#include "services/lake/schema_parser.h"
#include "services/lake/schemas_topic.h"

namespace millrace::services {

namespace {

constexpr LogChannel kRegistryLog{"registry"};

class BuiltInRegistry final : public RegistryCalls {
  public:
    explicit BuiltInRegistry(const ServiceContext& context)
        : context_(context),
          env_(context.shard.env()),
          registry_(context.shard.config().schema_registry_acl_strict) {}

    void start() override {
        topic_.emplace(context_);
        parser_.emplace(env_, context_.workers);
        follow_topic();
    }
    void on_image(const metadata::Changes& /*changes*/) override { follow_topic(); }
    void stop() override {
        follower_.reset();
        parser_.reset();
        topic_.reset();
        timer_.cancel();
        open_.clear();
    }

    void add_metrics(std::vector<ServiceMetric>& out) const override {
        const registry::Counts counts = registry_.counts();
        out.push_back({"millrace_registry_subjects", "Subjects, also soft-deleted ones.",
                       static_cast<double>(counts.subjects)});
        out.push_back({"millrace_registry_schemas", "Schema ids that this broker knows.",
                       static_cast<double>(counts.schemas)});
        out.push_back({"millrace_registry_skipped_records_total",
                       "Malformed records of _schemas that this broker has passed over.",
                       static_cast<double>(counts.skipped_records),
                       {},
                       true});
    }

  private:
    /// Runs one event of the machine, and executes its output.
    template <class Event, class... Arguments>
    void run(Event event, Arguments&&... arguments) {
        registry::Output out;
        (registry_.*event)(env_.clock.now(), std::forward<Arguments>(arguments)..., out);
        execute(out);
    }

    void execute(const registry::Output& out) {
        if (out.find_end) {
            topic_->find_end(
                [this](const Result<int64_t>& end) { run(&registry::Registry::on_end, end); });
        }
        if (out.question) {
            parser_->ask(*out.question, [this](const Result<worker_link::SchemaAnswer>& answer) {
                run(&registry::Registry::on_answer, answer);
            });
        }
        if (out.append) {
            topic_->append(*out.append,
                           [this, attempt = out.append->attempt](const Status& status) {
                               run(&registry::Registry::on_appended, attempt, status);
                           });
        }
        timer_.arm(env_.timers, out.wake_at, [this] { run(&registry::Registry::on_timer); });
        // Last, because a caller may send its next request at once.
        for (const auto& [call, response] : out.responses) {
            open_.extract(call).mapped()(carrying(response));
        }
    }

    void on_request(const registry::Request& request, registry::Rights rights,
                    Respond respond) override {
        const uint64_t call = ++last_call_;
        open_.emplace(call, std::move(respond));
        run(&registry::Registry::on_request, call, request, std::move(rights));
    }

    void follow_topic() {
        const metadata::TopicImage* const topic =
            context_.shard.image().topics.find(std::string_view(registry::kSchemasTopic));
        const Uuid id = topic == nullptr ? Uuid() : topic->id;
        if (std::exchange(followed_, id) == id) return;
        if (follower_ != nullptr) {
            log_warn(kRegistryLog, "{} was deleted, and all schemas with it",
                     registry::kSchemasTopic);
            follower_.reset();
            registry_.on_restart();
        }
        if (topic == nullptr) return;
        follower_ = context_.cluster.follow(
            {topic->name, PartitionIndex(0)}, Offset(0),
            [this](broker::FollowUpdate update) { on_update(std::move(update)); });
    }

    void on_update(broker::FollowUpdate update) {
        if (update.restarted) registry_.on_restart();
        if (update.damaged != kNoOffset) {
            log_warn(kRegistryLog, "the batch of {} at offset {} is damaged; changes are refused",
                     registry::kSchemasTopic, update.damaged.value);
            registry_.on_damage(update.damaged.value);
        }
        std::vector<registry::Record> records;
        records.reserve(update.records.size());
        for (broker::TopicRecord& record : update.records) {
            records.push_back(
                {std::move(record.key).value_or(""), std::move(record.value), record.offset.value});
        }
        const uint64_t skipped_before = registry_.counts().skipped_records;
        run(&registry::Registry::on_records, records, update.next.value, update.caught_up);
        if (skipped_before == 0 && registry_.counts().skipped_records > 0) {
            log_warn(kRegistryLog, "{} has malformed records below offset {}; they are passed over",
                     registry::kSchemasTopic, update.next.value);
        }
    }

    ServiceContext context_;
    const env::Env& env_;
    registry::Registry registry_;
    std::optional<SchemasTopic> topic_;
    std::optional<SchemaParser> parser_;
    std::unique_ptr<broker::TopicFollower> follower_;
    Uuid followed_;
    std::map<uint64_t, Respond> open_;
    uint64_t last_call_ = 0;
    env::Timer timer_;
};

}  // namespace

void RegistryCalls::find_subject(const broker::SchemaUse& use, Respond respond) {
    const std::string path = use.guid.empty() ? fmt::format("/schemas/ids/{}/subjects", use.id)
                                              : "/schemas/guids/" + use.guid;
    const auto may_read = [](registry::Right right, std::string_view) {
        return right == registry::Right::See || right == registry::Right::Validate;
    };
    auto conclude = [this, use, done = std::move(respond)](ServiceResponse carried) mutable {
        if (carried.error != ErrorCode::None) return done(std::move(carried));
        const Result<registry::Response> response = registry::decode_response(carried.body);
        if (!response.ok()) return done({ErrorCode::NetworkException, response.status().message()});
        if (response->status != 200 && response->status != 404)
            return done({ErrorCode::NetworkException, registry::error_message(*response)});
        if (const int32_t id = use.guid.empty() ? 0 : registry::id_in(*response); id > 0)
            return find_subject({use.subject, id, {}}, std::move(done));
        // An outside registry need not tell the id of a GUID.
        const bool is_denied =
            response->status == 404 || (!use.guid.empty() && response->body.starts_with('{'));
        const auto is_listed = is_denied ? false : registry::lists_subject(*response, use.subject);
        if (!is_listed)
            return done({ErrorCode::NetworkException, "its response is no list of subjects"});
        done({*is_listed ? ErrorCode::None : ErrorCode::InvalidRecord, {}});
    };
    on_request({"GET", path}, may_read, std::move(conclude));
}

void RegistryCalls::on_call(ServiceCall call, Respond respond) {
    if (call.name == broker::kSchemaUseCall)
        return find_subject(broker::SchemaUse::of_text(call.body), std::move(respond));
    const Result<registry::Request> request = registry::decode_request(call.body);
    if (!request.ok()) return respond({ErrorCode::InvalidRequest, request.status().message()});
    call.body = {};
    auto rights = [caller = std::move(call)](registry::Right right, std::string_view topic) {
        using security::Operation;
        constexpr auto kTopic = security::ResourceType::Topic;
        switch (right) {
            case registry::Right::See: return caller.may_see(Operation::Describe, kTopic, topic);
            case registry::Right::Describe: return caller.may(Operation::Describe, kTopic, topic);
            case registry::Right::Write: return caller.may(Operation::Write, kTopic, topic);
            case registry::Right::Delete: return caller.may(Operation::Delete, kTopic, topic);
            case registry::Right::AlterConfigs:
                return caller.may(Operation::AlterConfigs, kTopic, topic);
            case registry::Right::Validate: return false;
            case registry::Right::AlterCluster: return caller.may_on_cluster(Operation::Alter);
        }
        return false;
    };
    on_request(*request, std::move(rights), std::move(respond));
}

std::unique_ptr<Service> make_registry_service(const ServiceContext& context,
                                               registry::HttpGet http_get) {
    if (!context.shard.config().schema_registry_enable) {
        return make_registry_relay(context, std::move(http_get));
    }
    return std::make_unique<BuiltInRegistry>(context);
}

}  // namespace millrace::services

// src/admin/records/record_routes.cc: the guard, the login and the ACLs of a request that the node
// serves itself.
#include "millrace/admin/record_routes.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "admin/api_json.h"
#include "admin/command_answer.h"
#include "admin/read_only.h"
#include "admin/records/shard_records.h"
#include "millrace/base/internal_topics.h"
#include "millrace/base/text.h"
#include "millrace/broker/shards.h"

namespace millrace::admin {
namespace {

/// The topic of one of the two routes; empty for any other request, and for a name that is spelled
/// unusually.
std::string_view topic_of_route(const HttpRequest& request) {
    constexpr std::string_view kTopics = "/topics/";
    std::string_view path = std::string_view(request.target).substr(0, request.target.find('?'));
    if (!path.starts_with(kApiRoot) || !path.substr(kApiRoot.size()).starts_with(kTopics))
        return {};
    path.remove_prefix(kApiRoot.size() + kTopics.size());
    const std::string_view topic = take_until(path, '/');
    const bool is_route = (request.method == "POST" && path == "records") ||
                          (request.method == "GET" && path == "stream");
    const auto is_legal = [](char c) {
        return is_alphanumeric(c) || c == '.' || c == '_' || c == '-';
    };
    return is_route && std::ranges::all_of(topic, is_legal) ? topic : std::string_view();
}

void serve_granted(ShardRecords& records, RecordRequest asked) {
    const HttpRequest& request = *asked.request;
    const bool writes = request.method == "POST";
    const Grant& grant = *asked.grant;
    const metadata::TopicImage* topic =
        records.shard.image().topics.find(std::string_view(asked.topic));
    if (topic == nullptr || (grant.access.is_ambient() && ambient_refusal_of(request)) ||
        !grant.allows(writes ? security::Operation::Write : security::Operation::Read, asked.topic,
                      request.client_address) ||
        !grant.allows(security::Operation::Describe, asked.topic, request.client_address) ||
        !records.relay.can_relay(*topic)) {
        return asked.reply(std::nullopt);
    }
    (writes ? start_write : open_stream)(records, std::move(asked));
}

}  // namespace

ShardRecords::ShardRecords(broker::Shard& home, Api& api, RecordForms& record_forms,
                           const std::string& secret)
    : shard(home),
      forms(record_forms),
      guard(guard_rules(home.config())),
      is_read_only(admin::is_read_only(home.config())),
      relay(home),
      grants(home, api, secret),
      feeds(home, relay, record_forms),
      turns(home) {}

HttpResponse response_of(const CommandFailure& failure) {
    return failure_with(failure.exit_code, failure_json(failure.error, failure.fix,
                                                        failure.exit_code, failure.kafka_error));
}

std::optional<int64_t> plain_count(std::string_view text) {
    int64_t number = 0;
    const char* const end = text.data() + text.size();
    const bool is_plain =
        std::ranges::all_of(text, is_digit) && (text == "0" || !text.starts_with('0'));
    if (!is_plain || std::from_chars(text.data(), end, number).ec != std::errc())
        return std::nullopt;
    return number;
}

RecordRoutes::RecordRoutes(Api& api, RecordForms& forms, uint32_t shard_count, std::string secret)
    : api_(api), forms_(forms), secret_(std::move(secret)), slots_(shard_count) {}

RecordRoutes::~RecordRoutes() = default;

void RecordRoutes::attach(broker::Shard& shard) {
    slots_[shard.shards().here().value].shard = &shard;
}

void RecordRoutes::stop(ShardId shard) { slots_[shard.value].shard = nullptr; }

void RecordRoutes::detach(ShardId shard) { slots_[shard.value] = {}; }

bool RecordRoutes::serves(const HttpRequest& request) const {
    return !topic_of_route(request).empty();
}

HttpResponse RecordRoutes::too_many_streams() const {
    HttpResponse response =
        api_error(503, "this node has too many open streams",
                  "Retry shortly, use another node, or raise admin.max.streams.");
    response.headers.emplace_back("retry-after", "1");
    return response;
}

void RecordRoutes::serve(ShardId shard, const HttpRequest& request,
                         Reply<std::optional<HttpResponse>> reply) {
    Slot& slot = slots_[shard.value];
    if (slot.shard == nullptr) return reply.send(std::nullopt);
    if (slot.records == nullptr)
        slot.records = std::make_unique<ShardRecords>(*slot.shard, api_, forms_, secret_);
    ShardRecords& records = *slot.records;
    const std::string_view topic = topic_of_route(request);
    std::optional<ApiTarget> target = parse_api_target(request.target);
    const bool may_not_write = records.is_read_only || internal_topics::is_reserved_name(topic);
    if (!target || refusal_of(request, records.guard) ||
        (request.method == "POST" && may_not_write)) {
        return reply.send(std::nullopt);
    }
    if (HttpHeaders headers = headers_for_origin(request, records.guard);
        !headers.empty() || keeps_passwords(request)) {
        reply = Reply<std::optional<HttpResponse>>(
            [more = std::move(headers), is_browser = keeps_passwords(request),
             to = DroppableReply(std::move(reply))](std::optional<HttpResponse> response) mutable {
                if (response)
                    response->headers.insert(response->headers.end(), more.begin(), more.end());
                if (response && is_browser) replace_basic_challenge(*response);
                to(std::move(response));
            });
    }
    RecordRequest asked{&request, std::string(topic), std::move(target->query),
                        records.grants.find(request), DroppableReply(std::move(reply))};
    if (asked.grant != nullptr) return serve_granted(records, std::move(asked));
    records.grants.ask(request, [&records, waiting = std::move(asked)](GrantAnswer answer) mutable {
        if (answer.grant == nullptr) return waiting.reply(std::move(answer.refusal));
        waiting.grant = std::move(answer.grant);
        serve_granted(records, std::move(waiting));
    });
}

}  // namespace millrace::admin

// tests/sim/plan_client.cc: the plan topic, the service calls and the executor's loop, on the wire.
#include "sim/plan_client.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "millrace/plans/plan_grant.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/services/plan_view.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::sim {

namespace {

constexpr int kPlanTopicTriesMax = 300;
constexpr int kCommandStepsMax = 8;  // in one call, so that the rest of the run goes on
constexpr Duration kPlanCallTimeout = seconds(3);
constexpr int32_t kPlanFetchBytes = 1 << 20;
constexpr const char* kPlanUserName = "operator";

}  // namespace

std::vector<int32_t> broker_ids(const std::vector<NodeId>& nodes) {
    std::vector<int32_t> ids;
    ids.reserve(nodes.size());
    for (const NodeId node : nodes)
        ids.push_back(node.value);
    return ids;
}

std::vector<int32_t> target_replicas(const metadata::PartitionImage& partition) {
    std::vector<int32_t> ids = broker_ids(partition.replicas);
    for (const NodeId node : partition.removing)
        std::erase(ids, node.value);
    return ids;
}

std::vector<plans::PlannedMove> reversed_moves(const plans::StoredPlan& plan) {
    std::vector<plans::PlannedMove> moves = plan.moves;
    for (plans::PlannedMove& move : moves) {
        std::swap(move.from, move.to);
        move.log_dirs.clear();
    }
    return moves;
}

PlanClient::PlanClient(World& world, Cluster& cluster, ClusterWatch& watch, int min_isr)
    : world_(world),
      cluster_(cluster),
      watch_(watch),
      client_(world, cluster, kPlanUserName),
      min_isr_(min_isr) {
    client_.timeout = kPlanCallTimeout;
}

void PlanClient::create_topic(int replication_factor) {
    wire::CreateTopicsRequest request;
    request.timeout_ms = 2000;
    auto& topic = request.topics.emplace_back();
    topic.name = placement::kPlansTopic;
    topic.num_partitions = 1;
    topic.replication_factor = static_cast<int16_t>(replication_factor);
    for (const auto& [key, value] : {std::pair{"cleanup.policy", std::string("compact")},
                                     std::pair{"min.insync.replicas", std::to_string(min_isr_)},
                                     std::pair{"flush.messages", std::string("1")}}) {
        auto& config = topic.configs.emplace_back();
        config.name = key;
        config.value = value;
    }
    for (int i = 0; i < kPlanTopicTriesMax; ++i) {
        if (watch_.newest_image()->topics.find(placement::kPlansTopic) != nullptr) return;
        client_.call_now<wire::CreateTopicsResponse>(request, 7);
        world_.run_for(milliseconds(100));
    }
    world_.fail(kExitLiveness, "admin", "the plan topic cannot be created");
}

std::optional<int64_t> PlanClient::end_offset() {
    wire::ListOffsetsRequest request;
    request.replica_id = -1;
    auto& topic = request.topics.emplace_back();
    topic.name = placement::kPlansTopic;
    topic.partitions.emplace_back().timestamp = -1;
    const auto response = client_.call_now<wire::ListOffsetsResponse>(request, 7);
    if (!response) return std::nullopt;
    const auto& found = response->topics.at(0).partitions.at(0);
    return found.error_code == 0 ? std::optional(found.offset) : std::nullopt;
}

/// False if it got no further.
bool PlanClient::fetch() {
    wire::FetchRequest request;
    request.session_epoch = -1;
    request.max_bytes = kPlanFetchBytes;
    auto& topic = request.topics.emplace_back();
    topic.topic = placement::kPlansTopic;
    auto& partition = topic.partitions.emplace_back();
    partition.fetch_offset = position_;
    partition.partition_max_bytes = kPlanFetchBytes;
    const auto response = client_.call_now<wire::FetchResponse>(request, 12);
    if (!response || response->error_code != 0) return false;
    const auto& data = response->responses.at(0).partitions.at(0);
    if (data.error_code != 0 || !data.records) return false;
    const Buffer bytes = *data.records->flatten();
    const int64_t before = position_;
    for (record::BatchIterator batches(bytes); batches.next();) {
        const record::BatchView batch = batches.batch();
        auto records = record::BatchRecords::open(batch, record::kInflatedBytesMax);
        for (record::RecordView one; records.ok() && records->next(one);) {
            if (!one.key || record::record_offset(batch, one).value < position_) continue;
            book_.take(one.key->text(),
                       one.value ? std::optional(one.value->text()) : std::nullopt);
        }
        position_ = std::max(position_, batch.next_offset().value);
    }
    return position_ > before;
}

bool PlanClient::refresh() {
    const std::optional<int64_t> end = end_offset();
    if (!end) return false;
    while (position_ < *end) {
        if (!fetch()) return false;
    }
    return true;
}

bool PlanClient::append(const plans::Records& records) {
    record::BatchBuilder builder;
    builder.start({});
    for (const auto& [key, value] : records) {
        record::NewRecord one;
        one.timestamp = world_.wall();
        one.key = ByteView(key);
        if (value) one.value = ByteView(*value);
        builder.append(one);
    }
    wire::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = 2000;
    auto& topic = request.topic_data.emplace_back();
    topic.name = placement::kPlansTopic;
    topic.partition_data.emplace_back().records = BufferChain(builder.finish());
    const auto response = client_.call_now<wire::ProduceResponse>(request, 9);
    return response && response->responses.at(0).partition_responses.at(0).error_code == 0;
}

plans::StoredPlan PlanClient::draft(std::vector<plans::PlannedMove> moves, int64_t throttle) {
    plans::StoredPlan plan;
    driver_ = next_writer();
    plan.id = plans::plan_id(world_.wall().value, writers_);
    plan.by = kPlanUserName;
    plan.driver = driver_;
    plan.created_ms = plan.beat_ms = world_.wall().value;
    plan.throttle = throttle;
    plan.moves = std::move(moves);
    for (plans::PlannedMove& move : plan.moves) {
        const metadata::TopicImage* topic =
            watch_.newest_image()->topics.find(move.partition.topic);
        if (topic != nullptr && move.topic_id == Uuid{}) move.topic_id = topic->id;
    }
    return plan;
}

bool PlanClient::store(plans::StoredPlan plan) {
    return append(plans::new_plan_records(plan, next_writer())) && refresh() &&
           book_.find(plan.id) != nullptr;
}

bool PlanClient::update(const std::string& id,
                        const std::function<bool(plans::StoredPlan&)>& change) {
    if (!refresh() || book_.find(id) == nullptr) return false;
    plans::StoredPlan plan = *book_.find(id);
    if (plans::is_over(plan.phase) || !change(plan)) return false;
    const std::string writer = next_writer();
    if (!append({plans::next_state(plan, writer)}) || !refresh()) return false;
    if (book_.counted(id, writer)) return true;
    if (const auto again = book_.repair(id, writer, next_writer())) append({*again});
    return false;
}

bool PlanClient::take_over(const std::string& id, bool reopen) {
    driver_ = next_writer();
    return update(id, [&](plans::StoredPlan& plan) {
        if (reopen) plans::reopen(plan);
        plan.driver = driver_;
        plan.by = kPlanUserName;
        plan.beat_ms = world_.wall().value;
        return true;
    });
}

std::optional<wire::ServiceResponse> PlanClient::call(const wire::ServiceRequest& request,
                                                      Process* broker) {
    wire::DescribeClusterRequest carrier;
    carrier.unknown_tags.add(wire::encode_service_request(request));
    const Target leader{Target::Kind::Leader, placement::kPlansTopic, {}, 0};
    client_.talk_to(broker != nullptr ? broker : cluster_.server_for(leader));
    const auto response = client_.call_now<wire::DescribeClusterResponse>(carrier, 1);
    client_.talk_to(nullptr);
    if (!response) return std::nullopt;
    Result<wire::ServiceResponse> found = wire::find_service_response(response->unknown_tags);
    if (!found.ok()) return std::nullopt;
    return *std::move(found);
}

std::optional<ErrorCode> PlanClient::submit(const plans::StoredPlan& plan) {
    const auto response =
        call({plans::kSubmitCall, plans::submission_json(plans::submission_of(plan))});
    if (!response) return std::nullopt;
    world_.say("operator: submit of " + plan.id + ": " + error_code_name(response->error) + " " +
               response->body);
    return response->error;
}

plans::Executor& PlanClient::begin_command(const plans::StoredPlan& plan) {
    wake_ = world_.now();
    return command_.emplace(
        plan, plans::ExecutorOptions{driver_, next_writer() + "-", plans::Claim::Own});
}

void PlanClient::send(plans::Call& call) {
    std::visit(
        [this](auto& exchange) {
            using Exchange = std::decay_t<decltype(exchange)>;
            client_.talk_to(exchange.broker > 0 ? &cluster_.node(exchange.broker) : nullptr);
            exchange.response = client_.call_now<typename Exchange::Response>(
                exchange.request, Exchange::Request::kMaxVersion);
            client_.talk_to(nullptr);
        },
        call);
}

void PlanClient::step_command() {
    for (int i = 0; i < kCommandStepsMax && command_ && wake_ <= world_.now(); ++i) {
        if (!refresh()) return;
        plans::Output out = command_->step(
            {world_.now(), world_.wall()}, book_,
            services::plan_view(*watch_.newest_image(), command_->scope(), min_isr_));
        for (const std::string& line : out.lines)
            world_.say("command: " + line);
        wake_ = out.wake;
        if (command_->ending()) {
            world_.say("command: ends; " + command_->plan().id + " is " +
                       plans::phase_name(command_->plan().phase) + " " + command_->plan().note);
            return command_.reset();
        }
        if (!out.records.empty() && !append(out.records)) {
            wake_ = world_.now() + plans::Executor::kRetry;
        }
        if (out.calls.empty()) continue;
        for (plans::Call& call : out.calls)
            send(call);
        command_->answered(world_.now(), out.calls);
    }
}

}  // namespace millrace::sim

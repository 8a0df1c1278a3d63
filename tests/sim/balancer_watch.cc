// tests/sim/balancer_watch.cc: each image against the one before it, and the goals by search.
#include "sim/balancer_watch.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/plan_client.h"
#include "sim/plan_watch.h"

namespace millrace::sim {

namespace {

using BalancerMode = BalancerOrders::Mode;
using BrokerList = Domains::Brokers;

/// From a decision to its grant in the metadata log.
constexpr Duration kDecisionAge = milliseconds(1000);
/// Until the reassignments of a plan that must stop, or has lost its grant, have arrived.
constexpr Duration kStopTime = seconds(4);
/// A broker that came back so recently may still be in a plan as lost.
constexpr Duration kJustBack = seconds(8);
constexpr Duration kClockSlack = milliseconds(100);
/// A fencing that ends so soon may be in no image of the responsible broker.
constexpr Duration kOneImage = milliseconds(500);
constexpr size_t kPlanTopicMinIsr = 2;

std::set<int32_t> as_set(const BrokerList& brokers) { return {brokers.begin(), brokers.end()}; }

bool lists(const BrokerList& brokers, int32_t id) { return std::ranges::count(brokers, id) > 0; }

BrokerList without_adding(const std::vector<NodeId>& nodes,
                          const metadata::PartitionImage& partition) {
    BrokerList ids = broker_ids(nodes);
    for (const NodeId node : partition.adding)
        std::erase(ids, node.value);
    return ids;
}

BrokerList replaced(BrokerList replicas, int32_t from, int32_t to) {
    std::ranges::replace(replicas, from, to);
    return replicas;
}

template <class Visit>
void each_named_partition(const metadata::Image& image, Visit visit) {
    for (const auto& [id, topic] : image.topics.by_id) {
        for (const auto& [index, partition] : topic->partitions) {
            visit(plans::TopicPartition{topic->name, index.value}, *partition);
        }
    }
}

/// Lower where the preferred leaders of the users' partitions are spread more evenly.
int leader_squares(const metadata::Image& image) {
    std::map<NodeId, int> led;
    each_named_partition(image, [&](const auto& name, const metadata::PartitionImage& partition) {
        if (!name.topic.starts_with("__")) ++led[partition.replicas.front()];
    });
    int sum = 0;
    for (const auto& [broker, count] : led)
        sum += count * count;
    return sum;
}

}  // namespace

const char* BalancerOrders::mode_name() const {
    constexpr std::array kNames = {"off", "advise", "repair", "continuous"};
    return kNames.at(static_cast<size_t>(mode));
}

BalancerWatch::BalancerWatch(World& world, const Domains& domains, const BalancerOrders& orders,
                             Coverage& coverage)
    : world_(world), domains_(domains), orders_(orders), coverage_(coverage), steps_(world) {}

void BalancerWatch::fail(const char* invariant, const std::string& text) const {
    world_.fail(kExitSafety, invariant, text);
}

void BalancerWatch::hold(std::string why) {
    hold_ = std::move(why);
    held_since_ = world_.now();
}

void BalancerWatch::on_undone(const plans::StoredPlan& plan) {
    overruled_ = true;
    for (const plans::PlannedMove& move : plan.moves)
        histories_[move.partition].undone = true;
}

void BalancerWatch::on_image(const metadata::ImagePtr& image) {
    if (image->provenance.offset <= image_->provenance.offset) return;
    const metadata::ImagePtr before = std::exchange(image_, image);
    check_brokers(*before);
    check_grant();
    if (!takes_plans(*before)) plans_refused_ = world_.now();
    for (const auto& [id, topic] : image->topics.by_id) {
        if (before->topics.find(id) != nullptr) continue;
        steps_.on_new_topic(topic->name);
        std::erase_if(histories_,
                      [&name = topic->name](const auto& one) { return one.first.topic == name; });
    }
    each_named_partition(*image, [&](const plans::TopicPartition& name, const Partition& after) {
        const Partition* old = before->topics.partition(image->topics.find(name.topic)->id,
                                                        PartitionIndex(name.partition));
        if (old == nullptr || old == &after) return;
        check_partition(name, *old, after);
        if (settled_) check_late_move(*before, name, *old, after);
    });
}

void BalancerWatch::check_brokers(const metadata::Image& before) {
    for (const auto& [id, broker] : image_->cluster.brokers) {
        const metadata::BrokerImage* old = before.cluster.broker(id);
        const bool was_active = old != nullptr && old->active();
        if (old != nullptr && old->epoch == broker->epoch && was_active == broker->active())
            continue;
        const NodeId same_process = old != nullptr && old->epoch == broker->epoch ? id : kNoNode;
        const auto is_reversed = [&](const BrokerChange& change) {
            return same_process != kNoNode && change.same_process == same_process &&
                   broker->active() && world_.now() < change.at + kOneImage;
        };
        if (std::erase_if(broker_changes_, is_reversed) == 0)
            broker_changes_.push_back({world_.now(), same_process});
        if (!broker->active()) {
            down_since_.try_emplace(id.value, world_.now());
        } else {
            if (is_given_up(id.value)) given_up_until_[id.value] = world_.now() + kJustBack;
            const bool was_down = down_since_.erase(id.value) > 0;
            if (!joined_.insert(id.value).second && was_down) back_since_[id.value] = world_.now();
        }
        if (was_active && broker->fenced && world_.now() > excused_[id.value]) {
            fail("F1", fmt::format("broker {} is fenced although it is healthy", id.value));
        }
    }
}

void BalancerWatch::check_grant() {
    const std::vector<plans::PlanGrant> grants = grants_in(*image_);
    const auto grant =
        std::ranges::find(grants, plans::PlanOrigin::Balancer, &plans::PlanGrant::origin);
    const bool own = grant != grants.end();
    user_has_grant_ =
        std::ranges::count(grants, plans::PlanOrigin::User, &plans::PlanGrant::origin) > 0;
    if (runs_plan() && !own) own_plan_ended_ = world_.now();
    if (late_plan_is_idle_ && hold_.empty() && (!own || grant->plan != own_plan_)) {
        fail("B4", own_plan_ + " ran after the cluster had settled, and changed no leader");
    }
    own_plan_ = own ? grant->plan : "";
    if (!own || !own_plans_.insert(own_plan_).second) return;
    const Instant now = world_.now();
    world_.say("watch: the balancer starts " + own_plan_);
    own_plan_began_ = now;
    late_plan_is_idle_ = settled_;
    if (!orders_.repairs()) fail("B3", own_plan_ + " starts in the mode " + orders_.mode_name());
    if (!hold_.empty() && now > held_since_ + kDecisionAge) {
        fail("B4", own_plan_ + " starts while " + hold_);
    }
    for (const auto& [id, since] : down_since_) {
        // So that other brokers that keep restarting cannot put off its repair for ever.
        if (now + kClockSlack >= since + orders_.lost_after() * 3 && has_replicas(id)) return;
    }
    // Likewise for a damaged disk. check_evacuation() still protects the brokers that restart.
    if (damaged_since_ != Instant::never() &&
        now + kClockSlack >= damaged_since_ + orders_.lost_after() * 3)
        return;
    const Duration needed = std::min(orders_.delay, orders_.lost_after()) - kClockSlack;
    const Partition* plans = image_->topics.partition(placement::kPlansTopic, PartitionIndex(0));
    for (const auto& [change, same_process] : broker_changes_) {
        // A broker that was cut off may get its own fencing and unfencing in one image.
        if (same_process != kNoNode && plans != nullptr && same_process == plans->leader) continue;
        if (now - change <= kDecisionAge || now - change >= needed) continue;
        // An election of the controller has delayed the grant of an earlier plan. Ids sort by time.
        if (own_plan_ < plans::plan_id(world_.wall().value - (now - change).millis(), 0)) continue;
        fail("B4", fmt::format("{} starts {} ms after a broker joined, left or restarted",
                               own_plan_, (now - change).millis()));
    }
}

void BalancerWatch::check_partition(const plans::TopicPartition& name, const Partition& before,
                                    const Partition& after) {
    History& history = histories_[name];
    if (world_.trace && (before.isr != after.isr || before.leader != after.leader)) {
        world_.say(fmt::format("image: {} has leader {} and ISR {}", name.to_string(),
                               after.leader.value, fmt::join(broker_ids(after.isr), ",")));
    }
    const auto& dirs = after.directories;
    for (size_t i = 0; before.replicas == after.replicas && i < dirs.size(); ++i) {
        // A replica that is rebuilt on its own broker changes only its directory.
        const NodeId id = after.replicas[i];
        if (dirs[i] != before.directories.at(i) && is_damaged(id.value) && !before.in_isr(id))
            last_repair_ = world_.now();
    }
    const Brokers from = origin_of(name, before);
    const Brokers to = target_replicas(after);
    if (to == target_replicas(before)) return check_isr(name.to_string(), history, before, after);
    const std::string what = fmt::format("{} moves from {} to {}", name.to_string(),
                                         fmt::join(from, ","), fmt::join(to, ","));
    world_.say("watch: " + what);
    const bool same_brokers = as_set(from) == as_set(to);
    if (same_brokers && before.is_reassigning()) {
        history.cancelled = true;
        last_repair_ = world_.now();
        return check_isr(name.to_string(), history, before, after);
    }
    const bool cancelled = std::exchange(history.cancelled, false);
    if (cancelled && same_brokers && to == history.before_move) return;
    // A plan that starts a cancelled move again still knows the first order of the replicas.
    const bool again = cancelled && as_set(from) == as_set(history.before_move) &&
                       history.began_in == own_plan_ && !own_plan_.empty();
    if (!again) history.before_move = from;
    history.began_in = own_plan_;
    history.isr_before_move.clear();
    history.replaced_factor = before.is_reassigning() ? target_replicas(before).size() : 0;
    const bool by_tool = history.asked_by_tool == to;
    if (by_tool) history.asked_by_tool.clear();
    if (!by_tool) steps_.on_move(name, before, from, to);
    const auto is_this = [&](const auto& move) { return move.partition == name && move.to == to; };
    if (by_tool || std::ranges::any_of(user_moves_, is_this)) {
        history.moved_back |= history.left.contains(as_set(to));
        overruled_ |= history.moved_back;
        return;
    }
    const Move move{name, what, from, target_replicas(before), to};
    check_move(move, history);
    if (!after.adding.empty()) last_target_ = {after.adding.front().value, world_.now()};
    history.isr_before_move = without_adding(before.isr, before);
    // Such a repair may give up the lost broker's domain, and cannot foresee its return.
    std::erase_if(history.isr_before_move, [&](int32_t id) {
        return !lists(to, id) && is_just_back(id) && (!orders_.separates() || is_given_up(id));
    });
    history.left.insert(as_set(from));
    check_isr(name.to_string(), history, before, after);
}

bool BalancerWatch::takes_plans(const metadata::Image& image) const {
    const plans::TopicPartition name{placement::kPlansTopic, 0};
    const Partition* partition = image.topics.partition(name.topic, PartitionIndex(0));
    if (partition == nullptr) return true;
    Brokers isr = broker_ids(partition->isr);
    std::erase_if(isr, [&](int32_t id) { return on_bad_disk && on_bad_disk(name, id); });
    return isr.size() >= kPlanTopicMinIsr;
}

/// While the plan topic takes no writes, a repair starts without a plan.
bool BalancerWatch::needs_plan(const Move& move) const {
    if (!plans_refused_ || world_.now() > *plans_refused_ + kStopTime) return true;
    return !orders_.repairs() || !replaces(move);
}

bool BalancerWatch::replaces(const Move& move) const {
    return staying(move, move.from) != move.from || staying(move, move.replaced) != move.replaced;
}

void BalancerWatch::check_isr_in_move(const std::string& name, const Partition& before,
                                      const Partition& after) const {
    for (const int32_t id : living(without_adding(before.isr, before))) {
        const auto lasts = [&](const std::map<int32_t, Instant>& until) {
            return until.contains(id) && world_.now() <= until.at(id);
        };
        if (after.in_isr(NodeId(id)) || lasts(excused_) || lasts(full_until_)) continue;
        fail("B2", fmt::format("healthy broker {} leaves the ISR of {} during its move", id, name));
    }
}

/// Of the one record that takes replicas away. Brokers that it fences do not count.
void BalancerWatch::check_isr(const std::string& name, const History& history,
                              const Partition& before, const Partition& after) const {
    if (history.isr_before_move.empty()) return;
    if (after.is_reassigning()) return check_isr_in_move(name, before, after);
    if (after.replicas.size() >= before.replicas.size() ||
        after.partition_epoch != before.partition_epoch + 1) {
        return;
    }
    const Brokers old = living(without_adding(before.isr, before));
    const Brokers isr = broker_ids(after.isr);
    // A repair keeps the lower replication factor of the reassignment that it replaces.
    const size_t asked = history.replaced_factor;
    if (asked > 0 && asked < old.size() && isr.size() >= asked) return;
    // The plan could not know of a replica that left the ISR meanwhile.
    const bool foreseen = as_set(old) == as_set(history.isr_before_move);
    if (isr.size() >= old.size() && (!foreseen || domains_.keeps(old, isr))) return;
    fail("B2", fmt::format("the end of a move changes the ISR of {} from {} to {}", name,
                           fmt::join(old, ","), fmt::join(isr, ",")));
}

BalancerWatch::Brokers BalancerWatch::staying(const Move& move, const Brokers& replicas) const {
    Brokers ids = replicas;
    std::erase_if(ids, [&](int32_t id) {
        return !lists(move.to, id) && (down_since_.contains(id) || is_just_back(id) ||
                                       (on_bad_disk && on_bad_disk(move.name, id)));
    });
    return ids;
}

/// A plan that began while a broker was down leaves its replicas alone until it counts as lost.
void BalancerWatch::check_evacuation(const Move& move) const {
    for (const int32_t id : move.from) {
        if (lists(move.to, id) || !down_since_.contains(id) || full_until_.contains(id)) continue;
        const Instant since = down_since_.at(id);
        if (own_plan_began_ <= since + kDecisionAge) continue;
        if (world_.now() + kClockSlack >= since + orders_.lost_after()) continue;
        fail("B4", fmt::format("{}, although broker {} has been down for only {} ms", move.text, id,
                               (world_.now() - since).millis()));
    }
}

void BalancerWatch::check_move(const Move& move, const History& history) {
    const auto& [name, what, from, running, to] = move;
    const Instant now = world_.now();
    if (needs_plan(move) && !runs_plan() &&
        (!own_plan_ended_ || now > *own_plan_ended_ + kStopTime)) {
        fail("B3", what + " without a plan of the balancer");
    }
    if (!hold_.empty() && now > held_since_ + kStopTime) fail("B4", what + " while " + hold_);
    check_evacuation(move);
    if (to.size() < std::min(from.size(), running.size()))
        fail("B2", what + ", which are fewer replicas");
    const auto keeps_domains = [&](Brokers old) {
        std::erase_if(old, [&](int32_t id) { return !lists(move.to, id) && is_given_up(id); });
        return domains_.keeps(orders_.separates() ? old : living(staying(move, old)), move.to);
    };
    if (!keeps_domains(from) && !keeps_domains(running))
        fail("B1", what + ", which are in fewer domains");
    const bool repairs = replaces(move) || living(from).size() < from.size();
    if (repairs) last_repair_ = now;
    if (repairs && user_has_grant_) coverage_.add(Covered::RepairBesideUser);
    if (repairs && from != running) coverage_.add(Covered::MoveReplaced);
    const bool separates = domains_.improves(from, to);
    coverage_.add(repairs                      ? Covered::Repair
                  : separates                  ? Covered::Separation
                  : as_set(from) == as_set(to) ? Covered::Leadership
                                               : Covered::Evening);
    if (replaces(move)) return;
    if (history.undone) fail("B5", what + " although a user undid its last move");
    if (orders_.mode == BalancerMode::Continuous || (orders_.separates() && separates)) return;
    fail("B3", what + " in the mode " + orders_.mode_name());
}

void BalancerWatch::check_late_move(const metadata::Image& before,
                                    const plans::TopicPartition& name, const Partition& old,
                                    const Partition& after) {
    if (old.replicas == after.replicas) return;
    late_plan_is_idle_ = false;
    if (std::ranges::is_permutation(old.replicas, after.replicas) &&
        leader_squares(*image_) <= leader_squares(before) && moved_late_.insert(name).second) {
        return;
    }
    fail("B4", name.to_string() + " moves although the cluster has settled");
}

BalancerWatch::Brokers BalancerWatch::active() const {
    Brokers ids;
    for (const auto& [id, broker] : image_->cluster.brokers) {
        if (broker->active()) ids.push_back(id.value);
    }
    return ids;
}

BalancerWatch::Brokers BalancerWatch::living(const Brokers& brokers) const {
    Brokers ids = brokers;
    std::erase_if(ids, [this](int32_t id) { return down_since_.contains(id); });
    return ids;
}

bool BalancerWatch::is_just_back(int32_t broker) const {
    const auto back = back_since_.find(broker);
    return back != back_since_.end() && world_.now() < back->second + kJustBack;
}

bool BalancerWatch::is_given_up(int32_t broker) const {
    const auto down = down_since_.find(broker);
    if (down != down_since_.end() &&
        world_.now() + kClockSlack >= down->second + orders_.domain_lost_after())
        return true;
    const auto until = given_up_until_.find(broker);
    return until != given_up_until_.end() && world_.now() < until->second;
}

bool BalancerWatch::is_excused(int32_t broker) const {
    const auto until = excused_.find(broker);
    return until != excused_.end() && world_.now() - until->second < kJustBack;
}

/// A reassignment that replaces another one lists that one's new replicas as its own old ones.
BalancerWatch::Brokers BalancerWatch::origin_of(const plans::TopicPartition& name,
                                                const Partition& partition) const {
    const auto history = histories_.find(name);
    const bool known = partition.is_reassigning() && history != histories_.end() &&
                       !history->second.before_move.empty() &&
                       std::ranges::all_of(history->second.before_move, [&](int32_t id) {
                           return partition.has_replica(NodeId(id));
                       });
    return known ? history->second.before_move : without_adding(partition.replicas, partition);
}

bool BalancerWatch::has_replicas(int32_t broker) const {
    bool found = false;
    each_named_partition(*image_, [&](const auto&, const Partition& partition) {
        found |= partition.has_replica(NodeId(broker));
    });
    return found;
}

std::string BalancerWatch::activity() const {
    std::string text = plan_configs_in(*image_);
    each_named_partition(*image_, [&](const auto& name, const Partition& partition) {
        if (partition.is_reassigning()) {
            text = name.to_string() + " is being moved";
        } else if (partition.isr.size() < living(broker_ids(partition.replicas)).size() ||
                   !partition.has_leader()) {
            text = name.to_string() + " is not in sync";
        }
    });
    return text;
}

bool BalancerWatch::can_repair(const Brokers& replicas) const {
    const Brokers kept = living(replicas);
    for (const int32_t lost : replicas) {
        if (!down_since_.contains(lost)) continue;
        for (const int32_t other : active()) {
            if (lists(replicas, other)) continue;
            if (domains_.keeps(kept, replaced(replicas, lost, other))) return true;
        }
    }
    return false;
}

bool BalancerWatch::can_separate(const Brokers& replicas) const {
    const Brokers brokers = active();
    for (uint32_t chosen = 0; chosen < 1U << brokers.size(); ++chosen) {
        Brokers other;
        for (size_t i = 0; i < brokers.size(); ++i) {
            if ((chosen >> i & 1U) != 0) other.push_back(brokers[i]);
        }
        if (other.size() == replicas.size() && domains_.improves(replicas, other)) return true;
    }
    return false;
}

/// A replica of a user's topic that could go to a broker with at least two fewer.
std::string BalancerWatch::uneven() const {
    std::map<int32_t, int> counts;
    std::map<plans::TopicPartition, Brokers> partitions;
    each_named_partition(*image_, [&](const auto& name, const Partition& partition) {
        if (name.topic.starts_with("__")) return;
        partitions[name] = broker_ids(partition.replicas);
        for (const NodeId id : partition.replicas)
            ++counts[id.value];
    });
    // The balancer leaves a broker empty that a user's plan has emptied.
    Brokers targets = active();
    std::erase_if(targets,
                  [&](int32_t id) { return counts[id] == 0 && left_by_user_.contains(id); });
    for (const auto& [name, replicas] : partitions) {
        for (const int32_t from : replicas) {
            for (const int32_t to : targets) {
                if (counts[from] < counts[to] + 2 || lists(replicas, to) ||
                    !domains_.keeps(replicas, replaced(replicas, from, to))) {
                    continue;
                }
                return fmt::format("{} could go from broker {} ({} replicas) to broker {} ({})",
                                   name.to_string(), from, counts[from], to, counts[to]);
            }
        }
    }
    return {};
}

bool BalancerWatch::may_wait() const {
    const auto is_needed = [this](const auto& down) { return has_replicas(down.first); };
    return overruled_ || std::ranges::any_of(down_since_, is_needed);
}

std::string BalancerWatch::work_left(BalancerOrders::Mode mode) const {
    const bool waits = may_wait();
    std::string text;
    each_named_partition(*image_, [&](const auto& name, const Partition& partition) {
        const Brokers replicas = broker_ids(partition.replicas);
        const char* fault = nullptr;
        if (orders_.repairs() && can_repair(replicas)) {
            fault = "not repaired";
        } else if (mode >= BalancerMode::Repair && !waits && can_separate(replicas)) {
            fault = "not separated";
        }
        if (fault == nullptr) return;
        text = fmt::format("{} on {} is {}", name.to_string(), fmt::join(replicas, ","), fault);
    });
    return text.empty() && mode == BalancerMode::Continuous && !waits ? uneven() : text;
}

}  // namespace millrace::sim

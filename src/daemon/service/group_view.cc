#include "daemon/service/group_view.h"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/monitoring/attention.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/service.h"

namespace godwit::daemon {
namespace {

auto identity_of(const Attention& problem) {
  return std::tie(problem.kind, problem.subject.target, problem.subject.resource);
}

/// Gives the problems that shards have found the figures of the whole group.
void restate(std::vector<Attention>& problems, std::vector<Attention> of_whole_group) {
  std::erase_if(of_whole_group, [&problems](const Attention& problem) {
    return std::ranges::count(problems, identity_of(problem), identity_of) == 0;
  });
  add_new_problems(of_whole_group, std::move(problems));
  problems = std::move(of_whole_group);
}

/// Removes the claims that a status cannot make while a shard does not respond.
void withdraw_claims(GroupStatus& status) {
  if (status.primary_health == Health::healthy) status.primary_health = Health::unknown;
  for (TargetStatus& target : status.targets) {
    target.is_known = target.caught_up = false;
    target.recovery_point.reset();
    target.writes_at_risk.reset();
  }
}

/// Orders drill reports from best to worst. A missing drill proves nothing, but hides no failure.
auto badness_of_drill(const Json& drill) {
  if (!drill.is_object()) return std::tuple(Proof::proven, true, 0.0);
  return std::tuple(parse_enum<Proof>("result", drill.value("result", "")).value_or(Proof::failed),
                    false, -drill.value("at_ms", 0.0));
}

void add_sharding_problems(const std::string& name, GroupView& view) {
  std::vector<std::size_t> away;
  std::set<std::string> primaries;
  for (std::size_t index = 0; index < view.shards.size(); ++index) {
    const Result<Observation>& shard = view.shards[index];
    if (!shard) away.push_back(index);
    if (shard && shard->status) primaries.insert(shard->status->primary);
  }
  primaries.erase("");
  if (!away.empty()) {
    std::string message = "not served: " + view.shards[away.front()].error().message();
    if (view.shards.size() > 1) message += fmt::format(" (shard {})", fmt::join(away, ", "));
    view.problems.push_back(describe(Problem::shard_unhealthy, {name}, message));
  }
  if (primaries.size() < 2) return;
  view.problems.push_back(
      describe(Problem::shards_split, {name},
               fmt::format("the shards have different primaries: {}", fmt::join(primaries, ", "))));
}

}  // namespace

void add_new_problems(std::vector<Attention>& all, std::vector<Attention> more) {
  std::erase_if(more, [&all](const Attention& problem) {
    return std::ranges::count(all, identity_of(problem), identity_of) > 0;
  });
  std::ranges::move(more, std::back_inserter(all));
}

GroupView view_of(const GroupConfig& config, std::vector<Result<Observation>> shards,
                  const std::vector<std::string>& absent_nodes) {
  GroupView view{.shards = std::move(shards)};
  std::vector<Result<GroupStatus>> statuses;
  std::vector<Json> drills;
  for (const Result<Observation>& shard : view.shards) {
    if (shard) add_new_problems(view.problems, shard->problems);
    if (!shard || !shard->status) continue;
    statuses.emplace_back(*shard->status);
    drills.push_back(Json::parse(shard->last_drill, nullptr, false));
  }
  view.is_complete = statuses.size() == view.shards.size();
  if (!statuses.empty()) {
    // Show a primary that has moved, so that a failback is offered.
    std::ranges::stable_partition(statuses, [&config](const Result<GroupStatus>& status) {
      return status->primary != config.configured_primary;
    });
    view.status = *node::combined(std::move(statuses));
    view.last_drill = *std::ranges::max_element(drills, {}, badness_of_drill);
    if (view.shards.size() > 1) restate(view.problems, attention_of(*view.status, config));
    if (!view.is_complete) withdraw_claims(*view.status);
  }
  add_sharding_problems(config.name, view);
  for (const std::string& node : absent_nodes) {
    view.problems.push_back(describe(Problem::node_unhealthy,
                                     {.group = config.name, .resource = node},
                                     fmt::format("the node {} cannot take shards", node)));
  }
  std::ranges::stable_sort(view.problems, std::greater(), &Attention::severity);
  return view;
}

Task<GroupView> observe_group(Service& service, const Dispatcher& calls) {
  auto shards = co_await calls.within(kStatusTimeout).each<shard_calls::observe>();
  for (const Result<Observation>& shard : shards) {
    if (!shard && service.has_fixed_shards()) co_return fail(shard.error());
  }
  const GroupConfig& config = *service.groups().all().at(calls.group()).config;
  std::vector<std::string> absent_nodes;
  for (const auto& [node, region] : service.config().layout.sharing_nodes) {
    if (std::ranges::count(config.stores, region, &StoreConfig::region) == 0) continue;
    if (!service.router().addresses().owners.candidates_in(region).contains(node))
      absent_nodes.push_back(node);
  }
  GroupView view = view_of(config, std::move(shards), absent_nodes);
  name_nodes_in(view.problems, config, service.config().settings);
  if (view.status)
    view.incidents =
        report_incidents(*view.status, config, service.config().settings, view.problems);
  co_return view;
}

asio::awaitable<void> GroupWatch::sample(const Context& context) {
  const MonoTime now = context.world().mono_now();
  Result<GroupView> view =
      co_await observe_group(service_, Dispatcher(service_, {name_}, context.cancel()));
  if (!view || !context.check()) co_return;  // an overloaded group misses a sample
  if (view->status) {
    if (!view->is_complete) view->status->targets.clear();  // partial counters give wrong rates
    history_.add_sample(now, *view->status);
  }
  // The problems of a shard do not end because the shard is silent.
  for (std::size_t index = 0; index < view->shards.size(); ++index) {
    if (view->shards[index]) last_problems_[index] = view->shards[index]->problems;
    add_new_problems(view->problems, last_problems_[index]);
  }
  // Every node logs the events, but only the owner of the first served shard publishes them.
  const auto first =
      std::ranges::find_if(view->shards, [](const auto& each) { return each.has_value(); });
  const auto shard = service_.shard(static_cast<std::uint32_t>(first - view->shards.begin()));
  for (Event& event : tracker_.update(view->problems, now)) {
    if (shard && shard->is_open()) {
      co_await shard->groups().emit(name_, std::move(event));
    } else {
      log_event(service_.log(), name_, event);
    }
  }
}

}  // namespace godwit::daemon

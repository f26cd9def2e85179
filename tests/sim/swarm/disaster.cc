#include "sim/swarm/disaster.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// The default of `max_failover_lag`, and the time that the primary may need to record a standing.
constexpr Duration kStaleAfter = FailoverConfig().max_lag + 15s;

Request probe_of(Verb verb, std::size_t number) {
  return {.verb = verb,
          .bucket = kDocs,
          .key = fmt::format("probe{:03}", number),
          .value = verb == Verb::put ? "probe" : ""};
}

}  // namespace

asio::awaitable<std::optional<Violation>> Disaster::strike(Duration time) {
  if (!co_await write_until(time)) co_return Violation{"all is well, but a write fails"};
  const std::string victim = choose_victim();
  const bool loses_node =
      !plan_.has(Ingredient::target_hangs) && plan_.has_node_per_store && !dice_.chance(20);
  victims_ = {victim};
  for (const std::string& store : cluster_.nodes().front().config) {
    if (loses_node && &cluster_.node_of(store) == &cluster_.node_of(victim)) victims_.insert(store);
  }
  for (const std::string& group : cluster_.groups()) {
    if (!cluster_.members(cluster_.nodes().front(), group).contains(victim)) continue;
    permits_writes_ &= loss_in(group).permits_writes();
  }
  const Loss loss = loss_in(sim::Cluster::kGroup);
  const Duration start = now();
  world_.mark(loss.is_primary ? "the primary is lost for good" : "a target is lost for good");
  if (loses_node) {
    co_await destroy_node(cluster_.node_of(victim));
  } else {
    destroy_store(victim);
  }
  co_return judge_outage(loss, co_await measure_outage(loss, start), story_.exemptions());
}

std::string Disaster::choose_victim() {
  if (plan_.has(Ingredient::primary_lost)) return cluster_.primary();
  const sim::Cluster::Names& members = cluster_.nodes().front().config;
  std::vector<std::string> targets(members.begin(), members.end());
  std::erase(targets, cluster_.primary());
  return dice_.any_of(targets);
}

Loss Disaster::loss_in(const std::string& group) const {
  sim::Cluster::Names copies;
  for (const std::string& store : cluster_.members(cluster_.nodes().front(), group)) {
    if (victims_.contains(store) || cluster_.options().read_replicas.contains(store)) continue;
    copies.insert(plan_.has_node_per_store ? cluster_.node_of(store).name : store);
  }
  return {.mode = plan_.mode,
          .on_insufficient_acks = cluster_.options().on_insufficient_acks,
          .survivors = copies.size(),
          .is_primary = victims_.contains(cluster_.primary(group)),
          .awaits_takeover = plan_.has(Ingredient::takeover),
          .has_slow_witness = plan_.has(Ingredient::slow_witness)};
}

void Disaster::destroy_store(const std::string& store) {
  if (plan_.has(Ingredient::target_hangs)) {
    story_.add(fmt::format("the writes of {} hang for good", store));
    cluster_.set_stalled(store, true);
  } else {
    story_.add(fmt::format("the store {} is lost for good", store));
    cluster_.set_away(store, true);
  }
}

asio::awaitable<void> Disaster::destroy_node(Node& node) {
  const bool is_silent = dice_.chance(70);
  story_.add(fmt::format("the {} {} is lost for good", is_silent ? "site" : "daemon", node.name));
  co_await cluster_.kill(node, is_silent ? Crash::power : Crash::process);
}

/// Sends new requests without waiting for the earlier ones, as independent clients do.
asio::awaitable<Outage> Disaster::measure_outage(const Loss& loss, Duration start) {
  Outage outage;
  TaskGroup probes(world_.executor());
  const Duration limit = start + loss.max_outage();
  for (std::size_t number = 1; now() < limit + 1min; ++number) {
    const bool awaits_write = loss.permits_writes() && !outage.of_writes;
    // A read lease outlasts the loss for a moment, so an early read proves nothing.
    const bool may_read = outage.of_writes || now() > start + loss.max_outage() / 2;
    if (!awaits_write && outage.of_reads) break;
    if (awaits_write) probes.spawn(probe(probe_of(Verb::put, number), start, outage.of_writes));
    if (may_read) probes.spawn(probe(probe_of(Verb::get, 0), start, outage.of_reads));
    const Duration pause = now() < limit ? loss.max_outage() / 16 : 5s;
    co_await sleep(pause);
  }
  co_await probes.join();
  co_return outage;
}

/// Sets `outage` to the time since `start`, if this request is the first to succeed.
asio::awaitable<void> Disaster::probe(Request request, Duration start,
                                      std::optional<Duration>& outage) {
  const Response response = co_await client_.send(any_running_node(), request);
  // The refusal of writes after a loss lasts as long as its setting says, and is no outage.
  if (response.status == Status::declined && response.error == "AccessDenied")
    write_pause_ = cluster_.options().tuning.pause_after_loss.value();
  if (response.status != Status::ok || outage) co_return;
  outage = now() - start - (request.verb == Verb::put ? write_pause_ : 0s);
  story_.add(fmt::format("a {} succeeds", name_of(request.verb)));
}

/// Writes one key every ten seconds, and returns at `end`. Returns false if a write has failed.
asio::awaitable<bool> Disaster::write_until(Duration end) {
  bool have_all_succeeded = true;
  do {
    const Response response = co_await client_.send(any_running_node(), probe_of(Verb::put, 0));
    have_all_succeeded &= response.status == Status::ok;
    const Duration pause = end - now() > 15s ? 10s : std::max<Duration>(end - now(), 0s);
    co_await sleep(pause);
  } while (now() < end);
  co_return have_all_succeeded;
}

asio::awaitable<std::optional<Violation>> Disaster::leave_only_stale_sites() {
  Node& primary = cluster_.node_of(cluster_.primary());
  std::vector<Node*> targets = running_nodes(cluster_);
  std::erase(targets, &primary);
  co_await write_until(now());
  story_.add("power_loss of all targets");
  for (Node* const target : targets) co_await cluster_.kill(*target, Crash::power);
  Loss loss = loss_in(sim::Cluster::kGroup);
  loss.survivors = 1;
  if (!loss.permits_writes()) co_return std::nullopt;
  if (auto late = judge_outage(loss, co_await measure_outage(loss, now()), story_.exemptions()))
    co_return late;
  // The primary's timestamps stand still until its clock has passed that of its predecessor.
  co_await write_until(now() + kStaleAfter + 2 * cluster_.options().clock_skew);

  story_.add(fmt::format("the site {} is lost for good, and the targets start", primary.name));
  world_.mark("only stale sites remain");
  co_await cluster_.kill(primary, Crash::power);
  for (Node* const target : targets) co_await cluster_.start(*target);
  loss.is_primary = true;
  co_await sleep(2 * loss.max_outage());
  if (cluster_.serving() > 0) co_return Violation{"a stale site is promoted", cluster_.primary()};
  co_return std::nullopt;
}

Disaster::Node& Disaster::any_running_node() { return *dice_.any_of(running_nodes(cluster_)); }

asio::awaitable<void> Disaster::sleep(Duration duration) {
  (co_await world_.sleep_until(world_.mono_now() + duration, CancelToken())).value();
}

}  // namespace godwit::swarm

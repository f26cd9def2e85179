#include "coordination/ownership.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/integer.h"
#include "base/text.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

/// Allows for a difference of 10 % between the rates of two clocks.
constexpr Duration kTenurePeriod = Duration(Ownership::kLeasePeriod) * 9 / 10;
constexpr Duration kLeaseRenewalInterval = 300ms;
constexpr Duration kOwnershipTick = 100ms;
/// How long a free shard is left to the node with the fewest shards.
constexpr Duration kFirstRefusal = 1s;
/// How long a node keeps even a surplus shard. An interrupted first start would cost a scan.
constexpr Duration kMinTenure = 3s;
/// The probation doubles between these limits while a node keeps failing to open or serve shards.
constexpr Duration kMinProbation = 2s;
constexpr Duration kMaxProbation = 5min;
constexpr Duration kSelfTestInterval = 1s;
/// How long a leaving node waits to learn which other nodes are leaving at the same time.
constexpr Duration kNoticePeriod = 500ms;

}  // namespace

void Ownership::start() {
  tasks_.spawn(follow());
  if (options_.region.empty()) return;
  tasks_.spawn(keep_lease());
  tasks_.spawn(watch_tenures());
  tasks_.spawn(port_.run(context_, [this] { changed_.cancel(); }));
}

asio::awaitable<void> Ownership::leave() {
  is_leaving_ = true;
  changed_.cancel();
  if (!held_.empty()) std::ignore = co_await context_.sleep(kNoticePeriod);
  for (auto& [shard, held] : held_) held.stop.cancel();
  co_await shards_.join();
}

asio::awaitable<void> Ownership::stop() {
  co_await leave();
  stopped_.cancel();
  co_await tasks_.join();
  // If the revocation fails, the lease expires.
  if (lease_ != 0) std::ignore = co_await etcd_.revoke(Context(world_).with_timeout(1s), lease_);
}

/// Acquires and renews the lease. `follow` reports an outage of etcd.
asio::awaitable<void> Ownership::keep_lease() {
  do {
    const MonoTime sent = world_.mono_now();
    const Context limited = context_.with_timeout(kTenurePeriod);
    if (lease_ == 0) {
      lease_ = (co_await etcd_.grant(limited, kLeasePeriod)).value_or(0);
      lease_until_ = sent + kTenurePeriod;
      changed_.cancel();
    } else if (const Result<void> renewed = co_await etcd_.renew(limited, lease_)) {
      if (!has_lease()) changed_.cancel();
      lease_until_ = sent + kTenurePeriod;
      for (auto& [shard, held] : held_) held.tenure->extend(lease_until_);
    } else if (renewed.error().code() == Code::not_found) {
      // If etcd has lost its data, other owners may not have noticed yet.
      const Duration pause = has_lease() ? Duration(kLeasePeriod) : Duration();
      lease_ = 0;
      for (auto& [shard, held] : held_) held.tenure->end();
      if (!co_await context_.sleep(pause)) break;
    }
  } while (co_await context_.sleep(kLeaseRenewalInterval));
}

asio::awaitable<void> Ownership::watch_tenures() {
  while (co_await context_.sleep(until_next(world_, kOwnershipTick))) {
    if (!has_lease()) port_.set_others({});  // nobody pings a node without a lease
    if (is_failing() && !is_unhealthy_) tasks_.spawn(withdraw_until_healthy());
    for (auto& [shard, held] : held_) {
      if (held.tenure->is_valid() || held.stop.token().cancelled()) continue;
      log_.write(LogLevel::warning, "this node has lost its lease or a catalog, and closes a shard",
                 {{"shard", shard}});
      held.stop.cancel();
      tasks_.spawn(probe_until_fit());
      changed_.cancel();
    }
  }
}

asio::awaitable<void> Ownership::follow() {
  while (context_.check()) {
    const Result<void> stepped = co_await step();
    if (stepped || stepped.error().code() == Code::precondition_failed) continue;  // a lost race
    if (!co_await context_.sleep(kLeaseRenewalInterval)) break;
    log_.write(LogLevel::error, "cannot follow the owners in etcd",
               {{"error", stepped.error().to_string()}});
  }
}

/// Reads all keys, and then makes one change or waits for one.
Task<void> Ownership::step() {
  changed_ = CancelSource(stopped_.token());
  const Context limited = context_.with_timeout(kLeasePeriod);
  const std::string prefix = options_.prefix + "/";
  GODWIT_CO_TRY(const etcd::Snapshot snapshot, co_await etcd_.list(limited, prefix));
  publish(snapshot);
  if (has_lease()) {
    Rows rows;
    for (const etcd::KeyValue& row : snapshot.keys) rows[row.key] = row;
    arrange_handover(rows);
    if (const auto row = next_correction(rows)) co_return co_await etcd_.replace(limited, *row);
    if (const auto shard = balance(rows))
      co_return co_await claim(limited, *shard, rows[key_of("owners", *shard)].changed);
  }
  const Duration patience =
      free_since_.empty() && !has_surplus_ ? Duration(kLeasePeriod) : kFirstRefusal / 2;
  const Context waiting = context_.with_cancel(changed_.token()).with_timeout(patience);
  const Result<void> woken = co_await etcd_.wait(waiting, prefix, snapshot.revision);
  co_return waiting.check() ? woken : Result<void>();
}

void Ownership::publish(const etcd::Snapshot& snapshot) {
  OwnerDirectory::View view;
  PortWatch::Nodes others;
  for (const etcd::KeyValue& row : snapshot.keys) {
    const std::size_t space = row.value.rfind(' ');
    const auto url = http::parse_url(std::string_view(row.value).substr(space + 1));
    if (!url) continue;
    const std::string node = row.value.substr(0, space);
    std::string_view name = std::string_view(row.key).substr(options_.prefix.size() + 1);
    const std::string region(take_until(name, '/'));
    const std::string_view folder = take_until(name, '/');
    if (folder == "nodes") {
      view.candidates[region].insert(node);
    } else if (folder == "ports") {
      if (region == options_.region && node != options_.node) others[node] = url->endpoint;
    } else if (const auto shard = parse_integer<std::uint32_t>(name)) {
      view.owners[OwnerDirectory::host_of(region, *shard)] = {node, url->endpoint, row.changed};
    }
  }
  port_.set_others(std::move(others));
  const std::set<std::string>& candidates = view.candidates[options_.region];
  directory_.set_cut_off(port_.is_lost() && candidates.size() > candidates.count(options_.node));
  directory_.publish(std::move(view));
}

/// Returns a write that makes one of this node's keys true, or nullopt if all are.
std::optional<etcd::KeyValue> Ownership::next_correction(Rows& rows) const {
  const std::string key = key_of("nodes", lease_);
  const std::string value = is_candidate() ? own_value() : "";
  const bool has_answer =
      is_candidate() && answered_ > rows[key].changed && answered_ == newest_withdrawal(rows);
  if (rows[key].value != value || has_answer)
    return etcd::KeyValue{key, value, lease_, rows[key].changed};
  if (const std::string port = key_of("ports", lease_); rows[port].value.empty())
    return etcd::KeyValue{port, own_value(), lease_, rows[port].changed};
  for (std::uint32_t shard = 0; shard < options_.shards; ++shard) {
    const etcd::KeyValue& row = rows[key_of("owners", shard)];
    // A shard whose database hangs takes long to close, and is harmless meanwhile.
    if (row.lease == lease_ && !(held_.contains(shard) && held_.at(shard).tenure->is_valid()))
      return etcd::KeyValue{.key = row.key, .changed = row.changed};
  }
  return std::nullopt;
}

/// Returns the last revision at which another node of the region asked for shards, or 0.
std::int64_t Ownership::newest_candidacy(const Rows& rows) const {
  std::int64_t newest = 0;
  for (const auto& [key, row] : rows) {
    if (!row.value.empty() && row.lease != lease_ && key == key_of("nodes", row.lease))
      newest = std::max(newest, row.changed);
  }
  return newest;
}

/// Returns the last revision at which a node that still owns a shard has withdrawn, or 0.
std::int64_t Ownership::newest_withdrawal(Rows& rows) const {
  std::int64_t newest = 0;
  for (std::uint32_t shard = 0; shard < options_.shards; ++shard) {
    const etcd::KeyValue& owner = rows[key_of("nodes", rows[key_of("owners", shard)].lease)];
    if (owner.value.empty()) newest = std::max(newest, owner.changed);
  }
  return newest;
}

/// Takes this node's next step in the handover that ownership.h describes.
void Ownership::arrange_handover(Rows& rows) {
  const etcd::KeyValue& own = rows[key_of("nodes", lease_)];
  if (is_candidate()) {
    const std::int64_t withdrawal = newest_withdrawal(rows);
    if (withdrawal > own.changed && withdrawal != answered_)
      tasks_.spawn(answer_withdrawal(withdrawal));
  } else if (is_failing() && own.value.empty() && newest_candidacy(rows) > own.changed) {
    log_.write(
        LogLevel::warning,
        "this node cannot use its store, catalog or port, and leaves its shards to another node",
        {{"shards", held_.size()}});
    // The shards share the store and the database, and an idle shard would notice the fault late.
    for (auto& [shard, held] : held_) {
      held.tenure->end();
      held.stop.cancel();
    }
    begin_probation();  // the self-test may be blind to the fault
  }
}

/// Returns the shard that this node should claim, if any. Starts closing a surplus shard.
std::optional<std::uint32_t> Ownership::balance(Rows& rows) {
  const MonoTime now = world_.mono_now();
  std::map<std::int64_t, std::size_t> load;  // by lease
  for (std::uint32_t shard = 0; shard < options_.shards; ++shard) {
    const std::int64_t owner = rows[key_of("owners", shard)].lease;
    if (owner == 0) {
      free_since_.try_emplace(shard, now);
    } else {
      free_since_.erase(shard);
      ++load[owner];
    }
  }
  std::size_t fewest = load[lease_];
  for (const auto& [key, row] : rows) {
    if (!row.value.empty() && key == key_of("nodes", row.lease))
      fewest = std::min(fewest, load[row.lease]);
  }
  const bool is_next = load[lease_] == fewest && is_candidate();
  const bool is_unfit = is_unhealthy_ || port_.is_lost();
  for (const auto& [shard, since] : free_since_) {
    if (is_leaving_ || is_probing_ || (is_unfit && newest_candidacy(rows) != 0)) break;
    if (!held_.contains(shard) && (is_next || now >= since + kFirstRefusal)) return shard;
  }
  const auto busiest = std::ranges::max_element(load, {}, [](auto& node) { return node.second; });
  has_surplus_ = free_since_.empty() && busiest->first == lease_ && load[lease_] >= fewest + 2;
  if (!has_surplus_) return std::nullopt;
  // The newest shard is usually the one that a returning node has lost.
  Held& newest =
      std::ranges::max_element(held_, {}, [](auto& each) { return each.second.since; })->second;
  if (now >= newest.since + kMinTenure) newest.stop.cancel();
  return std::nullopt;
}

/// If the claim takes effect but is not used, `next_correction` releases it.
Task<void> Ownership::claim(const Context& context, std::uint32_t shard, std::int64_t revision) {
  const etcd::KeyValue row{key_of("owners", shard), own_value(), lease_, revision};
  GODWIT_CO_CHECK(co_await etcd_.replace(context, row));
  if (row.lease != lease_ || !has_lease() || is_leaving_) co_return Result<void>();
  free_since_.erase(shard);
  GODWIT_ASSERT(!held_.contains(shard));
  held_[shard] = {std::make_shared<Tenure>(world_, lease_until_), world_.mono_now()};
  shards_.spawn(hold(shard));
  co_return Result<void>();
}

asio::awaitable<void> Ownership::hold(std::uint32_t shard) {
  const Held& held = held_.at(shard);
  const Result<void> served = co_await options_.serve(shard, held.tenure, held.stop.token());
  if (!served) {
    begin_probation();
    tasks_.spawn(probe_until_fit());
  }
  held.tenure->end();
  held_.erase(shard);
  changed_.cancel();
}

asio::awaitable<void> Ownership::probe_until_fit() {
  if (std::exchange(is_probing_, true)) co_return;
  do {
    const Result<void> probed = co_await options_.probe();
    if (probed) break;
    log_.write(LogLevel::error, "this node cannot take shards",
               {{"error", probed.error().to_string()}});
  } while (co_await context_.sleep(kFirstRefusal / 2));
  is_probing_ = false;
  changed_.cancel();
}

asio::awaitable<void> Ownership::answer_withdrawal(std::int64_t revision) {
  if (std::exchange(is_answering_, true)) co_return;
  if (co_await passes_self_test()) {
    answered_ = revision;
  } else {
    co_await withdraw_until_healthy();
  }
  is_answering_ = false;
  changed_.cancel();
}

asio::awaitable<void> Ownership::withdraw_until_healthy() {
  if (std::exchange(is_unhealthy_, true)) co_return;
  changed_.cancel();
  while (co_await context_.sleep(kSelfTestInterval)) {
    if (is_failing()) continue;
    if (co_await passes_self_test()) break;
  }
  is_unhealthy_ = false;
  changed_.cancel();
}

asio::awaitable<bool> Ownership::passes_self_test() {
  const Result<void> tested = co_await options_.self_test(context_);
  if (!tested && context_.check()) {
    log_.write(LogLevel::error, "this node cannot take shards",
               {{"error", tested.error().to_string()}});
  }
  co_return tested.has_value();
}

void Ownership::begin_probation() {
  const MonoTime now = world_.mono_now();
  if (now <= probation_until_) return;
  const bool is_repeated = now < probation_until_ + 2 * kMaxProbation;
  probation_ = is_repeated ? std::min(2 * probation_, kMaxProbation) : kMinProbation;
  probation_until_ = now + probation_;
}

bool Ownership::is_failing() const {
  return std::ranges::any_of(held_, [this](const auto& shard) {
    const Tenure& tenure = *shard.second.tenure;
    return tenure.is_valid() && (tenure.is_failing() || port_.is_lost());
  });
}

bool Ownership::is_candidate() const {
  return !is_leaving_ && !is_probing_ && !is_unhealthy_ && !port_.is_lost() &&
         world_.mono_now() > probation_until_;
}

std::string Ownership::key_of(std::string_view folder, std::int64_t name) const {
  return fmt::format("{}/{}/{}/{}", options_.prefix, options_.region, folder, name);
}

}  // namespace godwit

#include "sim/swarm/store_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "sim/region.h"
#include "sim/swarm/inspection.h"
#include "sim/swarm/sightings.h"

namespace godwit::swarm {

using namespace std::chrono_literals;

namespace {

std::string without_hostile_suffix(const std::string& key) {
  return key.substr(0, key.find(kSuffixMark));
}

}  // namespace

bool has_doubts(const sim::Cluster::Node& node) {
  return node.is_up && node.replicas().status().in_doubt > 0;
}

sim::LogTuning draw_tuning(const Plan& plan) {
  Dice dice(plan.seed, "tuning");
  const Bytes unusual = dice.chance(50) ? 0 : 64 * kKiB;
  return {.max_inline_size = dice.chance(75) ? kSmallInlineLimit : unusual,
          .segments_per_checkpoint = dice.any_of(std::to_array<std::size_t>({2, 4, 8, 64})),
          .pause_after_loss = dice.chance(50) ? 0s : 2s};
}

asio::awaitable<void> StoreChecks::until_settled() {
  (co_await context_.sleep(2 * cluster_.options().timeouts.late_write_window + 30s)).value();
}

asio::awaitable<void> StoreChecks::until_tidy() {
  const bool has_late_writes = plan_.has(Ingredient::late_writes);
  // A move to a cold class uploads a large body twice, and needs a spare meanwhile.
  const bool moves_slowly = plan_.has(Ingredient::tiering) && plan_.has(Ingredient::slow_transfers);
  if (has_late_writes || Dice(plan_.seed, "idle").chance(25)) {
    co_await until_settled();
    if (!moves_slowly) co_return;
  }
  const Context patience = context_.with_timeout(2 * cluster_.options().timeouts.late_write_window +
                                                 30s + (moves_slowly ? 4 : 0) * kSlowTransfer);
  for (bool is_tidy = false; !is_tidy;) {
    if (!co_await patience.sleep(10s)) break;
    is_tidy = std::ranges::none_of(cluster_.nodes(), has_doubts);
    for (const std::string& name : node().config) {
      const std::unique_ptr<Store> store = cluster_.view_of(name);
      is_tidy &= (co_await needless_spares(context_, cluster_.node_of(name), *store)).empty();
    }
  }
}

asio::awaitable<std::optional<Violation>> StoreChecks::check_spares(std::size_t crashes) {
  constexpr std::size_t kSparesPerCrash = 2;
  for (const std::string& name : node().config) {
    const std::unique_ptr<Store> store = cluster_.view_of(name);
    const std::vector<std::string> spares =
        co_await needless_spares(context_, cluster_.node_of(name), *store);
    if (!spares.empty()) context_.world().mark("a needless spare remains");
    if (spares.size() <= kSparesPerCrash * crashes) continue;
    co_return Violation{
        "the store keeps bodies that no row needs",
        fmt::format("{} after {} crashes: {}", name, crashes, fmt::join(spares, "\n    "))};
  }
  co_return std::nullopt;
}

asio::awaitable<std::optional<Violation>> StoreChecks::check_reviews() {
  const Context context = Context(*node().world).with_timeout(1min);
  const ReviewQuery everything;
  const Result<ReviewPage> page = co_await node().group->archive().review(context, everything);
  if (!page) co_return Violation{"all is well, but the review fails", page.error().to_string()};
  // A leftover is listed as a conflict, but raises no alert.
  std::int64_t leftovers =
      std::ranges::count(page->items, ReviewKind::conflict, &ReviewItem::kind) -
      static_cast<std::int64_t>(node().replicas().status().conflicts);
  for (const ReviewItem& item : page->items) {
    if (item.kind == ReviewKind::dead_letter && item.key.contains(kRefusedPrefix)) continue;
    context_.world().mark("an object awaits review");
    const auto is_cause = [&, path = without_hostile_suffix(item.key)](const Operation& each) {
      // A failover also sets deletes and new buckets aside.
      const bool fits =
          item.kind == ReviewKind::set_aside ? each.is_write() : each.request.verb <= Verb::restore;
      // The delete of a folder's last object first writes the bucket's marker.
      const bool is_marker =
          item.kind == ReviewKind::set_aside && path == each.request.bucket + '/';
      return fits && !each.is_ok() && (is_marker || path_of(each.request) == path);
    };
    if (std::ranges::none_of(client_.history(), is_cause) &&
        (item.kind != ReviewKind::conflict || --leftovers < 0))
      co_return Violation{
          "a conflict awaits review without cause",
          fmt::format("{}, {} ago: {}", item.id,
                      seconds_of(context_.world().wall_now() - item.since), item.reason)};
  }
  co_return std::nullopt;
}

asio::awaitable<std::optional<Violation>> StoreChecks::check_plain_objects(sim::Cluster::Names lost,
                                                                           bool can_commit) {
  Contents contents;
  for (const Operation& each : client_.history()) {
    if (!each.is_final || each.request.verb != Verb::get) continue;
    if (!each.is_decided() && !each.request.key.starts_with(kRefusedPrefix))
      co_return std::nullopt;  // another check reports the failure
    if (!each.is_ok()) continue;
    contents[path_of(each.request)].first =
        plain_content({.verb = Verb::put, .value = each.response.versions.front().content});
  }
  for (const std::string& name : node().config) {
    if (lost.contains(name)) continue;
    // A target applies what it receives from a new primary only after that epoch's first commit.
    const auto is_behind = [&](const TargetStatus& target) {
      return target.name == name && !target.caught_up;
    };
    if (!can_commit && std::ranges::any_of(node().replicas().status().targets, is_behind)) {
      context_.world().mark("a target awaits a commit that needs the lost store");
      continue;
    }
    if (auto violation = co_await compare(name, contents, can_commit)) co_return violation;
  }
  co_return std::nullopt;
}

asio::awaitable<std::optional<Violation>> StoreChecks::compare(std::string name, Contents contents,
                                                               bool can_commit) {
  const std::unique_ptr<Store> store = cluster_.view_of(name);
  const std::vector<ListEntry> entries = co_await sim::list_all(context_, *store);
  for (const ListEntry& entry : entries) {
    const bool is_bucket = entry.size == 0 && entry.key.find('/') + 1 == entry.key.size();
    if (is_bucket || entry.key.starts_with(kOwnKeys)) continue;
    const std::string digest = co_await sim::digest_at(context_, *store, entry.key);
    contents[without_hostile_suffix(entry.key)].second = client_.content_of(digest);
  }
  for (const auto& [path, pair] : contents) {
    const auto& [read, stored] = pair;
    const bool may_be_encrypted = plan_.has(Ingredient::encryption) && !read.empty() &&
                                  stored.starts_with(Client::kUnknownContent);
    // A body whose name the store refuses stays below `.godwit/`.
    // The judges of backups and of outages read their objects on their own.
    if (path.contains("/backup/") || path.contains("/probe")) continue;
    // The objects of a roaming bucket can be in the stores of another group.
    if (path.starts_with(kRoamingPrefix)) continue;
    if (read == stored || may_be_encrypted || path.contains(kRefusedPrefix)) continue;
    const auto is_undecided_put = [&](const Operation& each) {
      return each.request.verb <= Verb::restore && !each.is_decided() &&
             path_of(each.request) == path &&
             (read.empty() || plain_content(each.request) == stored);
    };
    // The body of a new key has its name before the commit, which needs the lost store. That
    // body can also keep a concurrent put from the name.
    if (!can_commit && std::ranges::any_of(client_.history(), is_undecided_put)) {
      context_.world().mark("the body of an uncommitted write keeps its plain name");
      continue;
    }
    co_return Violation{
        "a plain object differs from what clients read",
        fmt::format("{} has '{}' at {}, and clients read '{}'", path, stored, name, read)};
  }
  co_return std::nullopt;
}

}  // namespace godwit::swarm

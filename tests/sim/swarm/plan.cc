#include "sim/swarm/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/text.h"
#include "sim/swarm/dice.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// The groups in which an ingredient can be drawn, as a set of bits.
enum Needs : std::uint8_t {
  kAnyGroup = 0,
  kPrimary = 1,
  kNodes = 2,  ///< several nodes
  kEtcd = kPrimary | kNodes,
  kThreeStores = 4,
  kChangingMembers = 8,  ///< the stores can change without a restart
};

struct IngredientRow {
  std::string_view name;
  std::size_t percent;  ///< of the seeds that draw the ingredient, if their group allows it
  int needs = kAnyGroup;
};

/// Has a row for each `Ingredient`, in the same order.
constexpr auto kIngredients = std::to_array<IngredientRow>({
    {"versions", 55, kPrimary},
    {"suspension", 25, kPrimary},
    {"locks", 35, kPrimary},
    {"tags", 25},
    {"lifecycle", 20, kPrimary},
    {"multipart", 30},
    {"conditions", 30, kPrimary},
    {"listings", 20, kPrimary},
    {"buckets", 25, kPrimary},
    {"policies", 25, kPrimary},
    {"access_keys", 25, kPrimary},
    {"restore", 20, kPrimary},
    {"keep_versions", 15},
    {"scrub", 15},
    {"joining", 12, kChangingMembers},
    {"leaving", 12, kChangingMembers | kThreeStores},
    {"witness", 45, kEtcd},
    {"siblings", 15, kEtcd | kThreeStores},
    {"vault", 35, kEtcd | kThreeStores},
    {"degrade", 40, kPrimary},
    {"failback", 25, kPrimary},
    {"stale_reads", 15, kEtcd},
    {"read_cache", 25},
    {"tiering", 25},
    {"shards", 20, kPrimary},
    {"encryption", 25},
    {"events", 20, kPrimary},
    {"locations", 20, kPrimary},
    {"hostile_values", 20},
    {"prefilled", 15, kPrimary},
    {"direct_writer", 12, kPrimary},
    {"backups", 10, kPrimary},
    {"direct_reader", 20},
    {"lost_disks", 0, kPrimary},
    {"second_writer", 0, kPrimary},
    {"switchover", 20, kPrimary},
    {"stop", 15},
    {"kill", 30},
    {"power_loss", 20},
    {"blackout", 10, kNodes},
    {"takeover", 20, kEtcd},
    {"freeze", 20},
    {"cut_off", 45, kNodes},
    {"cut_from_nodes", 15, kEtcd},
    {"cut_from_etcd", 8, kEtcd},
    {"etcd_away", 8, kEtcd},
    {"etcd_emptied", 5, kEtcd},
    {"forced_failover", 15, kEtcd | kThreeStores},
    {"catch_up_failover", 18, kPrimary},
    {"store_away", 25},
    {"store_stalls", 15},
    {"catalog_errors", 12},
    {"catalog_full", 12},
    {"primary_lost", 29, kPrimary},
    {"target_lost", 8, kPrimary},
    {"target_hangs", 6, kPrimary},
    {"stale_site", 6, kEtcd},
    {"folder_deleted", 0, kPrimary},
    {"store_restored", 0, kPrimary},
    {"machine_restored", 0, kPrimary},
    {"while_running", 50},
    {"mid_request", 60},
    {"repeated_failovers", 30, kPrimary | kThreeStores},
    {"lost_messages", 12, kNodes},
    {"late_writes", 12},
    {"clock_skew", 25, kEtcd},
    {"slow_witness", 15, kEtcd},
    {"slow_transfers", 7, kPrimary},
    {"refusals", 18, kPrimary},
    {"bit_rot", 15},
    {"vendors", 25},
    {"directories", 0},
    {"distance", 50},
    {"short_timeouts", 30},
    {"narrow_links", 10},
    {"one_store", 0},
    {"local_targets", 0},
    {"nodes", 0, kEtcd},
    {"no_primary", 0},
    {"data_dir_lost", 0},
    {"crash_in_recovery", 0},
    {"no_conditions", 0},
    {"no_copies", 0},
    {"shared_keys", 0},
    {"strict", 0},
    {"large_upload", 0},
    {"busy_link", 0},
    {"owners", 0},
    {"port_refuses", 0},
    {"port_drops", 0},
    {"broken_tunnels", 0},
});
static_assert(kIngredients.size() == std::to_underlying(Ingredient::broken_tunnels) + 1);

bool is_episode(Ingredient ingredient) {
  return ingredient >= Ingredient::switchover && ingredient <= Ingredient::catalog_full;
}

bool is_disaster(Ingredient ingredient) {
  return ingredient >= Ingredient::primary_lost && ingredient <= Ingredient::stale_site;
}

void draw_group(Dice& dice, Plan& plan) {
  constexpr std::array kModes{Mode::async, Mode::semi_sync, Mode::semi_sync, Mode::sync};
  if (dice.chance(12)) {
    plan.topology = dice.chance(60) ? Topology::multi_primary : Topology::leaderless;
  }
  plan.mode = dice.any_of(kModes);
  plan.stores = dice.chance(30) ? 2 : 3;
  plan.has_node_per_store = dice.chance(75);
}

/// Gives each ingredient its own dice, so that a new ingredient leaves most plans as they are.
bool is_drawn(const IngredientRow& row, std::uint64_t seed) {
  return Dice(seed, row.name).chance(row.percent);
}

void draw_ingredients(Plan& plan) {
  int offers = plan.stores == 3 ? kThreeStores : kAnyGroup;
  if (plan.has_primary()) offers |= kPrimary | kChangingMembers;
  if (plan.has_node_per_store) offers |= kNodes;
  if (plan.has_node_per_store && plan.topology != Topology::leaderless) offers |= kChangingMembers;
  for (std::size_t i = 0; i < kIngredients.size(); ++i) {
    const IngredientRow& row = kIngredients[i];
    const auto ingredient = static_cast<Ingredient>(i);
    if (is_disaster(ingredient) && std::ranges::any_of(plan.drawn, is_disaster)) continue;
    if (is_drawn(row, plan.seed) && (row.needs & ~offers) == 0) plan.drawn.insert(ingredient);
  }
  // A last store accepts writes only with `degrade`, which `godwit init` chooses for two sites.
  const bool leaves_one_store = plan.stores == 2 && std::ranges::any_of(plan.drawn, is_disaster);
  if (plan.drawn.contains(Ingredient::stale_site) ||
      (leaves_one_store && Dice(plan.seed, "init").chance(70)))
    plan.drawn.insert(Ingredient::degrade);
  constexpr std::array kVersioned{Ingredient::versions, Ingredient::suspension, Ingredient::locks};
  if (std::ranges::none_of(kVersioned,
                           [&](Ingredient each) { return plan.drawn.contains(each); })) {
    plan.drawn.erase(Ingredient::restore);
  }
  // No store leaves while the primary has holes, and the simulated operator resolves none.
  if (plan.drawn.contains(Ingredient::leaving)) plan.drawn.erase(Ingredient::refusals);
  // Lifecycle rules follow the primary's clock, so the model could not tell when an object expires.
  if (plan.drawn.contains(Ingredient::lifecycle)) plan.drawn.erase(Ingredient::clock_skew);
}

/// Removes the ingredients with which a store that forgets data may hold the only copy of a write.
void prepare_amnesia(Plan& plan) {
  using enum Ingredient;
  Ingredients& drawn = plan.drawn;
  const bool is_restored = drawn.contains(store_restored) || drawn.contains(machine_restored);
  if (is_restored || drawn.contains(folder_deleted)) {
    drawn.erase(refusals);       // a hole counts as a copy
    drawn.erase(direct_reader);  // the status cannot know of the fault at once
    drawn.erase(locations);      // the fault strikes one group
  }
  // A vendor needs side objects for such values, whose loss is lasting damage (see the limits).
  if (drawn.contains(folder_deleted) && drawn.contains(vendors)) drawn.erase(hostile_values);
  if (is_restored) drawn.erase(direct_writer);  // an older object could be another program's write
  if (drawn.contains(machine_restored)) drawn.erase(takeover);  // the catalogs are elsewhere
  if (!drawn.contains(folder_deleted) && !drawn.contains(store_restored))
    drawn.erase(while_running);
}

/// Draws what happens to the stores and the catalogs of a group with several stores.
void prepare_stores(Plan& plan, const Ingredients& required) {
  using enum Ingredient;
  if (!required.contains(direct_writer)) plan.drawn.erase(direct_writer);
  for (const Ingredient each : {data_dir_lost, no_conditions, no_copies}) {
    if (Dice(plan.seed, name_of(each)).chance(25)) plan.drawn.insert(each);
  }
}

/// Removes the ingredients that need stores in memory.
void prepare_directories(Plan& plan) {
  using enum Ingredient;
  if (!plan.drawn.contains(directories)) return;
  // The judge could not tell an encrypted file from a damaged one.
  for (const Ingredient each : {vendors, late_writes, takeover, direct_reader, encryption})
    plan.drawn.erase(each);
}

/// Schedules two to four faults, if any was drawn, and one less before a fault that never heals.
/// Faults that were drawn but are not scheduled leave the plan.
void draw_episodes(Dice& dice, Plan& plan) {
  std::vector<Ingredient> faults;
  std::ranges::copy_if(plan.drawn, std::back_inserter(faults), is_episode);
  std::erase_if(plan.drawn, is_episode);
  const Duration shortest = plan.drawn.contains(Ingredient::repeated_failovers) ? 12s : 1s;
  plan.end = Plan::kStart;
  const std::size_t fewest = std::ranges::any_of(plan.drawn, is_disaster) ? 1 : 2;
  for (std::size_t left = fewest + dice.below(3); left > 0; --left) {
    const Duration start = plan.end + dice.between(2s, 5s);
    plan.end = start + dice.between(shortest, shortest + 14s);
    if (faults.empty()) continue;
    const Ingredient fault = dice.any_of(faults);
    if (fault == Ingredient::catch_up_failover)
      plan.end = std::max<Duration>(plan.end, start + 13s);
    plan.episodes.push_back({fault, start, plan.end});
    plan.drawn.insert(fault);
  }
  plan.end += dice.between(0s, 4s);
}

/// Adds the ingredients that test G3 to the plans whose failovers can lose writes.
void prepare_lossy_failovers(Plan& plan) {
  const bool is_forced = plan.drawn.contains(Ingredient::catch_up_failover);
  if (is_forced) {
    plan.drawn.insert(Ingredient::degrade);
    // G3 holds within one group, and a bucket with a location has records in two.
    plan.drawn.erase(Ingredient::locations);
  }
  const bool is_async = plan.has_primary() && plan.mode == Mode::async;
  if ((is_forced || is_async) && Dice(plan.seed, "lossy").chance(60))
    plan.drawn.insert(Ingredient::backups);
}

/// Returns a plan for `Ingredient::lost_disks`, which has its own mix of faults and no episodes.
Plan draw_jobs(std::uint64_t seed, const Ingredients& required) {
  using enum Ingredient;
  constexpr std::array kModes{Mode::async, Mode::async, Mode::semi_sync, Mode::sync};
  constexpr auto kPercents =
      std::to_array<std::pair<Ingredient, std::size_t>>({{degrade, 40},
                                                         {stop, 25},
                                                         {kill, 75},
                                                         {forced_failover, 20},
                                                         {store_away, 80},
                                                         {mid_request, 25},
                                                         {late_writes, 12},
                                                         {clock_skew, 20},
                                                         {distance, 40}});
  Dice dice(seed, "lost_disks");
  Plan plan{.seed = seed,
            .mode = dice.any_of(kModes),
            .stores = 2 + dice.below(2),
            .has_node_per_store = false,
            .drawn = required};
  for (const auto& [ingredient, percent] : kPercents) {
    if (dice.chance(percent)) plan.drawn.insert(ingredient);
  }
  plan.enabled = plan.drawn;
  return plan;
}

/// Returns a plan for `Ingredient::second_writer`, which has no episodes either.
Plan draw_writers(std::uint64_t seed, const Ingredients& required) {
  using enum Ingredient;
  constexpr std::array kModes{Mode::async, Mode::semi_sync, Mode::sync};
  constexpr auto kPercents = std::to_array<std::pair<Ingredient, std::size_t>>({{degrade, 40},
                                                                                {kill, 40},
                                                                                {freeze, 70},
                                                                                {store_away, 30},
                                                                                {clock_skew, 20},
                                                                                {distance, 40}});
  Dice dice(seed, "second_writer");
  Plan plan{.seed = seed,
            .mode = dice.any_of(kModes),
            .stores = 2 + dice.below(2),
            .has_node_per_store = false,
            .drawn = required};
  for (const auto& [ingredient, percent] : kPercents) {
    if (dice.chance(percent)) plan.drawn.insert(ingredient);
  }
  plan.enabled = plan.drawn;
  return plan;
}

/// Returns a plan for `Ingredient::owners`. The times of an episode count from the moment at which
/// the shards have settled.
Plan draw_owners(std::uint64_t seed, const Ingredients& required) {
  using enum Ingredient;
  constexpr std::array kModes{Mode::async, Mode::semi_sync, Mode::semi_sync, Mode::sync};
  constexpr std::array kFaults{stop,         kill,         power_loss,    blackout,
                               freeze,       freeze,       cut_from_etcd, store_away,
                               store_stalls, port_refuses, port_drops};
  constexpr auto kPercents = std::to_array<std::pair<Ingredient, std::size_t>>(
      {{conditions, 60}, {degrade, 40}, {lost_messages, 15}, {broken_tunnels, 60}});
  Dice dice(seed, "owners");
  Plan plan{
      .seed = seed, .mode = dice.any_of(kModes), .stores = 2 + dice.below(2), .drawn = required};
  plan.drawn.insert(owners);
  for (const auto& [ingredient, percent] : kPercents) {
    if (dice.chance(percent)) plan.drawn.insert(ingredient);
  }
  std::vector<Ingredient> faults;
  std::ranges::copy_if(required, std::back_inserter(faults),
                       [&](Ingredient each) { return std::ranges::count(kFaults, each) > 0; });
  while (faults.size() < 3) faults.push_back(dice.any_of(kFaults));
  for (const Ingredient fault : faults) {
    const Duration start = dice.between(1s, 3s);
    plan.episodes.push_back({fault, start, start + dice.between(1s, 16s)});
    plan.drawn.insert(fault);
  }
  plan.enabled = plan.drawn;
  return plan;
}

/// Returns a plan for `Ingredient::strict`.
Plan draw_strict(std::uint64_t seed, const Ingredients& required) {
  using enum Ingredient;
  constexpr std::array kModes{Mode::async, Mode::async, Mode::semi_sync, Mode::sync};
  Dice dice(seed, "strict");
  Plan plan{.seed = seed,
            .mode = dice.any_of(kModes),
            .stores = dice.chance(70) ? 2U : 3U,
            .has_node_per_store = dice.chance(75),
            .drawn = required};
  plan.has_node_per_store |= required.contains(nodes);
  plan.drawn.insert({strict, narrow_links, large_upload, busy_link});
  for (const Ingredient each : {versions, multipart}) {
    if (dice.chance(25)) plan.drawn.insert(each);
  }
  plan.enabled = plan.drawn;
  return plan;
}

/// Removes the ingredients that exclude each other in a group of one store. Required ones stay.
void prepare_one_store(Plan& plan, const Ingredients& required) {
  using enum Ingredient;
  Ingredients& drawn = plan.drawn;
  const auto exclude = [&](Ingredient one, const Ingredients& others) {
    const auto is_required = [&](Ingredient each) { return required.contains(each); };
    if (!is_required(one) && std::ranges::any_of(others, is_required)) drawn.erase(one);
    if (drawn.contains(one)) std::erase_if(drawn, [&](auto each) { return others.contains(each); });
  };
  if (required.contains(shared_keys)) drawn.insert(direct_writer);
  exclude(directories, {vendors, late_writes, no_conditions, no_copies, direct_reader, encryption});
  // The folder has the only copy of an older version, and of an object without a plain name.
  exclude(folder_deleted, {versions, suspension, locks, restore, refusals, hostile_values});
  // Another program's write must not replace an encrypted object, but destroys its only copy.
  exclude(encryption, {direct_reader, shared_keys});
  // A late request can replace another program's object, which no reader has seen yet.
  exclude(late_writes, {shared_keys});
  if (!drawn.contains(direct_writer)) drawn.erase(shared_keys);
  if (!drawn.contains(folder_deleted)) drawn.erase(while_running);
  if (!drawn.contains(versions) && !drawn.contains(suspension) && !drawn.contains(locks))
    drawn.erase(restore);
}

/// Returns a plan for `Ingredient::one_store`. No other node serves during a fault, so the faults
/// are shorter than usual, and further apart.
Plan draw_one_store(std::uint64_t seed, const Ingredients& required) {
  using enum Ingredient;
  constexpr std::array kFaults{stop,         kill,           kill,        kill,       power_loss,
                               power_loss,   power_loss,     freeze,      store_away, store_away,
                               store_stalls, catalog_errors, catalog_full};
  constexpr auto kPercents = std::to_array<std::pair<Ingredient, std::size_t>>(
      {{versions, 55},         {suspension, 25},    {locks, 35},         {tags, 30},
       {lifecycle, 20},        {multipart, 40},     {conditions, 35},    {listings, 30},
       {buckets, 25},          {policies, 20},      {access_keys, 20},   {restore, 30},
       {keep_versions, 25},    {encryption, 20},    {events, 20},        {hostile_values, 20},
       {prefilled, 25},        {direct_writer, 30}, {direct_reader, 30}, {folder_deleted, 10},
       {while_running, 50},    {mid_request, 70},   {late_writes, 55},   {refusals, 15},
       {vendors, 20},          {directories, 25},   {distance, 70},      {short_timeouts, 50},
       {data_dir_lost, 60},    {no_conditions, 50}, {no_copies, 30},     {shared_keys, 50},
       {crash_in_recovery, 25}});
  Dice dice(seed, "one_store");
  Plan plan{.seed = seed,
            .mode = Mode::async,
            .stores = 1,
            .has_node_per_store = false,
            .drawn = required,
            .end = Plan::kStart};
  plan.drawn.insert(one_store);
  for (const auto& [ingredient, percent] : kPercents) {
    if (Dice(seed, name_of(ingredient)).chance(percent)) plan.drawn.insert(ingredient);
  }
  prepare_one_store(plan, required);
  std::vector<Ingredient> faults;
  std::ranges::copy_if(required, std::back_inserter(faults), is_episode);
  for (const std::size_t count = 2 + dice.below(3); faults.size() < count;)
    faults.push_back(dice.any_of(kFaults));
  for (const Ingredient fault : faults) {
    // An opener may wait six seconds for its predecessor.
    const Duration start = plan.end + dice.between(2s, 14s);
    plan.end = start + dice.between(0s, dice.chance(75) ? 3s : 14s);
    plan.episodes.push_back({fault, start, plan.end});
    plan.drawn.insert(fault);
  }
  plan.end += dice.between(0s, 12s);
  plan.enabled = plan.drawn;
  return plan;
}

/// Returns a plan for `Ingredient::local_targets`, which adds targets and their faults to a plan
/// for one store.
Plan draw_local_targets(std::uint64_t seed, const Ingredients& required) {
  using enum Ingredient;
  constexpr std::array kModes{Mode::async, Mode::semi_sync, Mode::semi_sync, Mode::sync};
  constexpr std::array kFaults{switchover, switchover,   store_away,
                               store_away, store_stalls, catch_up_failover};
  constexpr std::array kDisasters{primary_lost, primary_lost, target_lost, target_hangs};
  Plan plan = draw_one_store(seed, required);
  Dice dice(seed, "local_targets");
  plan.mode = dice.any_of(kModes);
  plan.stores = 2 + dice.below(2);
  Ingredients& drawn = plan.drawn;
  std::erase_if(drawn, [&](Ingredient each) {
    constexpr std::array kExcluded{one_store, folder_deleted, while_running, direct_writer,
                                   shared_keys};
    return (is_episode(each) || std::ranges::count(kExcluded, each) > 0) &&
           !required.contains(each);
  });
  for (Episode& episode : plan.episodes) {
    if (!required.contains(episode.fault) && dice.chance(60)) episode.fault = dice.any_of(kFaults);
    drawn.insert(episode.fault);
  }
  if (dice.chance(40)) drawn.insert(degrade);
  if (dice.chance(40) && std::ranges::none_of(drawn, is_disaster))
    drawn.insert(dice.any_of(kDisasters));
  if (dice.chance(30) && plan.stores == 3) drawn.insert(repeated_failovers);
  if (dice.chance(15)) drawn.insert(scrub);
  if (dice.chance(15) && !drawn.contains(directories)) drawn.insert(bit_rot);
  if (dice.chance(15) && !drawn.contains(directories)) drawn.insert(joining);
  if (dice.chance(15) && plan.stores == 3) drawn.insert(leaving);
  // A store that leaves may take the only copy of a refused object with it.
  if (drawn.contains(leaving)) drawn.erase(refusals);
  prepare_lossy_failovers(plan);
  plan.enabled = drawn;
  return plan;
}

/// Returns the ingredient that selects the kind of a run which requires none.
Ingredient draw_shape(std::uint64_t seed) {
  using enum Ingredient;
  constexpr std::array kOnePercent{lost_disks,     lost_disks,     lost_disks,
                                   second_writer,  second_writer,  owners,
                                   folder_deleted, store_restored, machine_restored};
  if (const std::size_t rare = Dice(seed, "rare shape").below(100); rare < kOnePercent.size())
    return kOnePercent.at(rare);
  const std::size_t percentile = Dice(seed, "shape").below(100);
  if (percentile < 55) return nodes;
  if (percentile < 77) return local_targets;
  return percentile < 92 ? no_primary : one_store;
}

/// Returns true if `required` names that shape, or names no shape and a fault of a single node.
bool needs_one_store(const Ingredients& required) {
  using enum Ingredient;
  if (required.contains(nodes) || required.contains(no_primary)) return false;
  return required.contains(one_store) || required.contains(crash_in_recovery) ||
         required.contains(shared_keys);
}

}  // namespace

std::string_view name_of(Ingredient ingredient) {
  return kIngredients[std::to_underlying(ingredient)].name;
}

std::string to_text(const Ingredients& ingredients) {
  std::string text;
  for (const Ingredient each : ingredients)
    text.append(text.empty() ? "" : ",").append(name_of(each));
  return text;
}

Result<Ingredients> parse_ingredients(std::string_view text) {
  Ingredients ingredients;
  while (!text.empty()) {
    const std::string_view name = take_until(text, ',');
    const auto* const row = std::ranges::find(kIngredients, name, &IngredientRow::name);
    if (row == kIngredients.end()) {
      std::string message = fmt::format("unknown ingredient '{}'; choose from:", name);
      for (const IngredientRow& each : kIngredients) message.append(" ").append(each.name);
      return fail(Code::invalid_argument, std::move(message));
    }
    ingredients.insert(static_cast<Ingredient>(row - kIngredients.begin()));
  }
  return ingredients;
}

Plan Plan::draw(std::uint64_t seed, const Ingredients& required) {
  if (required.empty()) return draw(seed, {draw_shape(seed)});
  if (required.contains(Ingredient::lost_disks)) return draw_jobs(seed, required);
  if (required.contains(Ingredient::second_writer)) return draw_writers(seed, required);
  if (required.contains(Ingredient::local_targets)) return draw_local_targets(seed, required);
  if (needs_one_store(required)) return draw_one_store(seed, required);
  if (required.contains(Ingredient::directories) && !required.contains(Ingredient::power_loss)) {
    Ingredients more = required;
    more.insert(Ingredient::power_loss);
    return draw(seed, more);
  }
  if (required.lower_bound(Ingredient::owners) != required.end())
    return draw_owners(seed, required);
  if (required.lower_bound(Ingredient::strict) != required.end())
    return draw_strict(seed, required);
  Dice dice{seed};
  Plan plan{.seed = seed};
  draw_group(dice, plan);
  if (required.contains(Ingredient::no_primary))
    plan.topology = Dice(seed, "mesh").chance(60) ? Topology::multi_primary : Topology::leaderless;
  for (const Ingredient each : required) {
    const int needs = kIngredients[std::to_underlying(each)].needs;
    if ((needs & (kPrimary | kChangingMembers)) != 0) plan.topology = Topology::primary_replica;
    if ((needs & kNodes) != 0) plan.has_node_per_store = true;
    if ((needs & kThreeStores) != 0) plan.stores = 3;
  }
  plan.drawn = required;
  draw_ingredients(plan);
  prepare_stores(plan, required);
  prepare_amnesia(plan);
  draw_episodes(dice, plan);
  for (const Ingredient each : required) {
    if (is_episode(each) && plan.drawn.insert(each).second) plan.episodes.back().fault = each;
  }
  prepare_directories(plan);
  prepare_lossy_failovers(plan);
  if (required.contains(Ingredient::vault)) plan.drawn.insert(Ingredient::siblings);
  if (!plan.drawn.contains(Ingredient::siblings)) plan.drawn.erase(Ingredient::vault);
  if (required.contains(Ingredient::slow_witness)) plan.drawn.insert(Ingredient::witness);
  if (plan.drawn.contains(Ingredient::takeover)) plan.drawn.erase(Ingredient::witness);
  if (!plan.drawn.contains(Ingredient::witness)) plan.drawn.erase(Ingredient::slow_witness);
  // A config with shards has only one group.
  if (required.contains(Ingredient::locations) && !required.contains(Ingredient::shards))
    plan.drawn.erase(Ingredient::shards);
  if (plan.drawn.contains(Ingredient::shards)) plan.drawn.erase(Ingredient::locations);
  // A location has only the buckets that clients have created there.
  if (plan.drawn.contains(Ingredient::locations)) {
    plan.drawn.erase(Ingredient::prefilled);
    plan.drawn.erase(Ingredient::direct_writer);
  }
  // Nobody can read an encrypted object directly.
  if (required.contains(Ingredient::direct_reader)) plan.drawn.erase(Ingredient::encryption);
  if (plan.drawn.contains(Ingredient::encryption)) plan.drawn.erase(Ingredient::direct_reader);
  // Bodies of 8 MiB or more are streamed, but take long to hash. Both sizes keep a transfer above
  // the endpoint's minimum of 16 KiB/s.
  plan.large_size = dice.chance(20) ? 8 * kMiB + 1 : 2 * kMiB;
  plan.enabled = plan.drawn;
  return plan;
}

std::string Plan::shape() const {
  if (has_one_store()) return "one store";
  std::string kind(to_string(topology));
  if (has_primary()) kind = to_string(mode);
  if (topology == Topology::multi_primary) kind += fmt::format(" {}", to_string(mode));
  if (drawn.contains(Ingredient::owners)) return fmt::format("{}, {} regions", kind, stores);
  if (has(Ingredient::siblings)) return fmt::format("{}, {} stores on 2 nodes", kind, stores);
  return fmt::format("{}, {} {}", kind, stores,
                     has_node_per_store ? "nodes" : "stores on one node");
}

}  // namespace godwit::swarm

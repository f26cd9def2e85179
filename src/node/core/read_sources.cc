#include "node/core/read_sources.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "mesh/mesh_store.h"
#include "node/config/plan.h"

namespace godwit::node {
namespace {

/// The interval between reads of the marker of a store that has failed.
constexpr Duration kMarkerRetryInterval = std::chrono::seconds(2);
/// Limits `health_check_interval`, because only these checks reveal a new primary.
constexpr Duration kMaxMarkerInterval = std::chrono::seconds(30);
/// A store is behind if its last entry is so much older than another store's.
constexpr Duration kMaxEntryLag = 2 * kMaxMarkerInterval;

}  // namespace

ReadSources::ReadSources(World& world, const GroupConfig& config, LogSink& log)
    : world_(world), config_(config), log_(log), watches_(world.executor()) {}

void ReadSources::add(const std::string& name, std::unique_ptr<Store> store) {
  GODWIT_ASSERT(watches_.running() == 0);
  sources_.push_back({name, config_.find_store(name)->region, std::move(store)});
}

Task<void> ReadSources::start(const Context& context) {
  if (config_.topology != Topology::primary_replica) {
    GODWIT_CO_TRY(mesh_, MeshReader::of(config_));
  }
  unchecked_ = sources_.size();
  for (ReadSource& source : sources_) watches_.spawn(check_first(context, source));
  // A large log takes long to load, but a slow store must not hold up the others.
  GODWIT_CO_CHECK(co_await checked_.wait_until(context, [this] {
    return unchecked_ == 0 || std::ranges::any_of(sources_, [](const ReadSource& source) {
             return source.facts.has_value();
           });
  }));
  const Context patient = context.with_timeout(config_.health_check_timeout);
  std::ignore = co_await checked_.wait_until(patient, [this] { return unchecked_ == 0; });
  co_return same_group_;
}

asio::awaitable<void> ReadSources::check_first(Context context, ReadSource& source) {
  co_await check_health(context, source);
  --unchecked_;
  checked_.notify_all();
  co_await watch(context, source);
}

Task<void> ReadSources::close() {
  co_await watches_.join();
  Result<void> first;
  for (const ReadSource& source : sources_) {
    const Result<void> closed = co_await source.store->close();
    if (first) first = closed;
  }
  co_return first;
}

asio::awaitable<void> ReadSources::watch(Context context, ReadSource& source) {
  const Duration interval = std::min(config_.health_check_interval, kMaxMarkerInterval);
  while (true) {
    const Context until_due = context.with_timeout(interval);
    const auto has_failed = [&source] { return !source.health; };
    const bool is_retry = (co_await failed_.wait_until(until_due, has_failed)).has_value();
    if (is_retry) {
      if (!co_await context.sleep(std::min(interval, kMarkerRetryInterval))) co_return;
    }
    if (!context.check()) co_return;
    co_await check_health(context, source);
  }
}

Task<void> ReadSources::read_marker(const Context& context, ReadSource& source) {
  GODWIT_CO_TRY(std::optional<log::Marker> marker,
                co_await log::read_marker(context, *source.store));
  source.marker.reset();
  const auto unusable = [&source](const std::string& cause, const char* hint) {
    return fail(Error(Code::unavailable, cause)
                    .at({.store = source.store->identity().url})
                    .with_hint(hint));
  };
  if (!marker)
    co_return unusable("the store is new or was emptied", "check its URL, or start the writer");
  if (group_.empty()) group_ = marker->group;
  if (marker->group != group_) {
    const std::string cause =
        fmt::format("'{}' belongs to the group '{}', but another store to '{}'", source.name,
                    marker->group, group_);
    same_group_ = fail(Error(Code::invalid_argument, cause).with_hint("check the stores' URLs"));
    co_return unusable(cause, "check its URL");
  }
  source.marker = std::move(marker);
  if (!source.log)
    source.log = std::make_unique<log::ReadOnlyReplica>(world_, *source.store, *source.marker);
  co_return Result<void>();
}

Result<void> ReadSources::update_facts(ReadSource& source) const {
  if (!source.log->has_rows()) return {};
  GODWIT_TRY(LogFacts facts, facts_of(*source.log));
  if (mesh_) {
    GODWIT_TRY(facts.is_complete, mesh::is_complete(source.log->rows()));
  }
  source.facts = std::move(facts);
  return {};
}

asio::awaitable<void> ReadSources::check_health(const Context& context, ReadSource& source) {
  const Context bounded = context.with_timeout(config_.health_check_timeout);
  const MonoTime start = world_.mono_now();
  Result<void> read = co_await read_marker(bounded, source);
  const Duration round_trip = world_.mono_now() - start;
  if (read) read = co_await source.log->catch_up(context);
  if (read) read = update_facts(source);
  if (!context.check()) co_return;
  if (!read) co_return report_failure(source, read.error());
  source.read_time.add(round_trip);
  if (!std::exchange(source.health, {}) && log_.wants(LogLevel::info))
    log_.write(LogLevel::info, "a store serves reads again", {{"at", source.name}});
}

void ReadSources::report_failure(ReadSource& source, const Error& error) {
  if (source.health && log_.wants(LogLevel::warning)) {
    log_.write(LogLevel::warning, "cannot read from a store",
               {{"at", source.name}, {"error", error.to_string()}});
  }
  source.health = std::unexpected(error);
  failed_.notify_all();
}

/// Returns null if no log has been read, or the group has no primary.
const LogFacts* ReadSources::newest_facts() const {
  const LogFacts* newest = nullptr;
  for (const ReadSource& source : sources_) {
    if (mesh_ || !source.marker || !source.facts) continue;
    if (newest == nullptr || source.facts->end > newest->end) newest = &*source.facts;
  }
  return newest;
}

bool ReadSources::is_primary(const ReadSource& source) const {
  if (mesh_) return false;
  if (const LogFacts* const facts = newest_facts(); facts != nullptr && !facts->primary.empty())
    return (source.marker ? source.marker->store : source.name) == facts->primary;
  return source.name == config_.configured_primary;
}

std::string ReadSources::primary_region() const {
  const auto primary =
      std::ranges::find_if(sources_, std::bind_front(&ReadSources::is_primary, this));
  return primary == sources_.end() ? "" : primary->region;
}

/// Returns `joining` for an incomplete store, and `behind` for any other that is not in sync.
Standing ReadSources::standing_of(const ReadSource& source) const {
  if (!source.marker || !source.facts || !source.facts->is_complete) return Standing::joining;
  const LogFacts* const newest = newest_facts();
  const bool is_behind = newest != nullptr && (source.facts->moves < newest->moves ||
                                               source.facts->time + kMaxEntryLag < newest->time);
  return is_behind ? Standing::behind : Standing::in_sync;
}

Result<void> ReadSources::check_complete(ReadSource& source) const {
  // A caller has just read the log, which an emptied store does not have.
  GODWIT_CHECK(update_facts(source));
  if (standing_of(source) != Standing::joining) return {};
  return fail(Code::unavailable, fmt::format("'{}' has no complete copy yet", source.name));
}

Result<ReadSources::Order> ReadSources::order(const ReadOptions& options) {
  const ReadPreference preference = options.preference.value_or(config_.read_preference);
  if (!options.from.empty() && config_.find_store(options.from) == nullptr)
    return fail(Code::invalid_argument, fmt::format("the group has no store '{}'", options.from));
  Order order;
  Result<void> cause;
  for (ReadSource& source : sources_) {
    const bool is_excluded =
        options.from.empty() ? preference == ReadPreference::secondary_only && is_primary(source)
                             : source.name != options.from;
    if (is_excluded) continue;
    if (source.marker) order.push_back(&source);
    if (cause) cause = source.health;
  }
  if (order.empty()) {
    if (cause) return fail(Code::unavailable, "the group has no target that could serve the read");
    return fail(Error(cause.error()).with_context("no store can serve the read"));
  }

  const std::string& region = options.region.empty() ? config_.region : options.region;
  const bool prefers_targets =
      preference == ReadPreference::secondary || preference == ReadPreference::secondary_only;
  const auto rank = [&](const ReadSource* source) {
    bool is_preferred = true;
    if (prefers_targets) is_preferred = !is_primary(*source);
    if (preference == ReadPreference::primary) is_preferred = is_primary(*source);
    if (preference == ReadPreference::nearest || mesh_) is_preferred = source->region == region;
    return std::tuple(!source->health, standing_of(*source) != Standing::in_sync, !is_preferred,
                      prefers_targets ? Duration() : source->read_time.value);
  };
  std::ranges::stable_sort(order, {}, rank);
  const auto best = std::ranges::equal_range(order, rank(order.front()), {}, rank);
  std::ranges::rotate(best, best.begin() + static_cast<std::ptrdiff_t>(turn_++ % best.size()));
  return order;
}

GroupStatus ReadSources::status() const {
  GroupStatus status{.name = group_, .at = world_.wall_now()};
  status.topology = config_.topology;
  if (const LogFacts* const facts = newest_facts()) {
    status.primary = facts->primary;
    status.epoch = facts->moves + 1;
  }
  for (const ReadSource& source : sources_) {
    const Health health = source.health ? Health::healthy : Health::unhealthy;
    const std::string error = source.health ? "" : source.health.error().to_string();
    if (is_primary(source)) {
      status.primary = source.name;
      status.primary_region = source.region;
      status.primary_health = health;
      status.primary_error = error;
      continue;
    }
    status.targets.push_back({.name = source.name,
                              .region = source.region,
                              .is_known = false,
                              .health = health,
                              .standing = standing_of(source),
                              .last_error = error,
                              .round_trip = source.read_time.value});
  }
  return status;
}

}  // namespace godwit::node

#include "node/read_sources.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "store/objects.h"

namespace godwit::node {
namespace {

/// The interval between reads of the marker of a store that has failed.
constexpr Duration kMarkerRetryInterval = std::chrono::seconds(2);
/// Limits `health_check_interval`, because only the markers reveal a new primary.
constexpr Duration kMaxMarkerInterval = std::chrono::seconds(30);

std::unexpected<Error> has_no_marker(const ReadSource& source) {
  return fail(Error(Code::unavailable, "no writer has used the store, or it was emptied")
                  .at(location_of(*source.store, "get", replica::kMarkerKey))
                  .with_hint("check its URL, or start the writer"));
}

}  // namespace

ReadSources::ReadSources(World& world, const GroupConfig& config, LogSink& log)
    : world_(world), config_(config), log_(log), watches_(world.executor()) {}

void ReadSources::add(const std::string& name, std::unique_ptr<Store> store) {
  GODWIT_ASSERT(watches_.running() == 0);
  sources_.push_back({name, config_.find_store(name)->region, std::move(store)});
}

Task<void> ReadSources::start(const Context& context) {
  for (ReadSource& source : sources_) watches_.spawn(read_marker(context, source));
  co_await watches_.join();
  GODWIT_CO_CHECK(same_group_);
  for (ReadSource& source : sources_) watches_.spawn(watch(context, source));
  co_return Result<void>();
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
    if (is_retry && !co_await context.sleep(std::min(interval, kMarkerRetryInterval))) co_return;
    if (!context.check()) co_return;
    co_await read_marker(context, source);
  }
}

asio::awaitable<void> ReadSources::read_marker(const Context& context, ReadSource& source) {
  const Context bounded = context.with_timeout(config_.health_check_timeout);
  const MonoTime start = world_.mono_now();
  auto marker = co_await replica::read_marker_names(bounded, *source.store);
  if (!context.check()) co_return;
  if (!marker) co_return report_failure(source, marker.error());
  source.read_time.add(world_.mono_now() - start);
  source.marker = *std::move(marker);
  if (!source.marker) co_return report_failure(source, has_no_marker(source).error());
  if (group_.empty()) group_ = source.marker->group;
  if (source.marker->group != group_) {
    same_group_ = fail(Code::invalid_argument,
                       fmt::format("'{}' belongs to the group '{}', but another store to '{}'",
                                   source.name, source.marker->group, group_));
    source.marker.reset();
    co_return report_failure(source, same_group_.error());
  }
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

bool ReadSources::is_primary(const ReadSource& source) const {
  return source.name == config_.configured_primary;
}

Standing ReadSources::standing_of(const ReadSource& source) const {
  return source.marker ? Standing::in_sync : Standing::joining;
}

Task<void> ReadSources::check_complete(const Context& context, ReadSource& source) {
  GODWIT_CO_TRY(const auto marker,
                co_await head_if_exists(context, *source.store, replica::kMarkerKey));
  if (!marker) co_return has_no_marker(source);
  if (standing_of(source) != Standing::joining) co_return Result<void>();
  co_return fail(Code::unavailable, fmt::format("'{}' has no complete copy yet", source.name));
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
    if (preference == ReadPreference::nearest) is_preferred = source->region == region;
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

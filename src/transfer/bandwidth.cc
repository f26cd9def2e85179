#include "transfer/bandwidth.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/integer.h"
#include "base/text.h"

namespace godwit::transfer {
namespace {

using namespace std::chrono_literals;

/// Interval at which a throttled transfer checks whether the scheduled bandwidth limit has ended.
constexpr Duration kMaxSleep = 1s;
/// Maximum burst after an idle period, expressed as time at the permitted rate.
constexpr Duration kBurst = 100ms;

std::unexpected<Error> bad_timetable(std::string_view text) {
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not a bandwidth limit", text))
                  .with_hint("write '10MiB' (per second), 'off', or a timetable such as "
                             "'08:00,1MiB 18:30,10MiB 23:00,off'"));
}

std::optional<Duration> parse_time_of_day(std::string_view text) {
  if (text.size() != 5 || text[2] != ':') return std::nullopt;
  const auto hours = parse_integer<unsigned>(text.substr(0, 2));
  const auto minutes = parse_integer<unsigned>(text.substr(3));
  if (!hours || !minutes || *hours > 23 || *minutes > 59) return std::nullopt;
  return std::chrono::hours(*hours) + std::chrono::minutes(*minutes);
}

Result<std::optional<Bytes>> parse_limit(std::string_view text) {
  if (text == "off") return std::nullopt;
  GODWIT_TRY(const Bytes limit, parse_bytes(text));
  if (limit == 0) return fail(Code::invalid_argument, "a bandwidth limit must be greater than 0");
  return limit;
}

}  // namespace

Result<BandwidthTimetable> BandwidthTimetable::parse(std::string_view text) {
  BandwidthTimetable table;
  if (text.find(',') == std::string_view::npos) {
    const auto limit = parse_limit(text);
    if (!limit) return bad_timetable(text);
    if (*limit) table.entries_.push_back({Duration::zero(), *limit});
    return table;
  }
  std::string_view rest = text;
  while (!rest.empty()) {
    const std::string_view item = take_until(rest, ' ');
    if (item.empty()) continue;
    const std::size_t comma = item.find(',');
    if (comma == std::string_view::npos) return bad_timetable(text);
    const auto from = parse_time_of_day(item.substr(0, comma));
    const auto limit = parse_limit(item.substr(comma + 1));
    if (!from || !limit) return bad_timetable(text);
    table.entries_.push_back({*from, *limit});
  }
  std::ranges::sort(table.entries_, {}, &Entry::from);
  const auto twin = std::ranges::adjacent_find(table.entries_, {}, &Entry::from);
  if (twin != table.entries_.end()) return bad_timetable(text);
  return table;
}

std::optional<Bytes> BandwidthTimetable::at(WallTime now) const {
  if (entries_.empty()) return std::nullopt;
  const Duration of_day = now - std::chrono::floor<std::chrono::days>(now);
  const auto next = std::ranges::upper_bound(entries_, of_day, {}, &Entry::from);
  return next == entries_.begin() ? entries_.back().limit : std::prev(next)->limit;
}

BandwidthLimiter::BandwidthLimiter(World& world, BandwidthTimetable timetable)
    : world_(world), timetable_(std::move(timetable)) {}

void BandwidthLimiter::set(BandwidthTimetable timetable) {
  timetable_ = std::move(timetable);
  free_at_ = {};
  ++changes_;
}

Task<void> BandwidthLimiter::take(const Context& context, Bytes bytes) {
  const std::optional<Bytes> limit = timetable_.at(world_.wall_now());
  if (!limit) co_return Result<void>();
  const double seconds = static_cast<double>(bytes) / static_cast<double>(*limit);
  const auto cost = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
  free_at_ = std::max(free_at_, world_.mono_now() - kBurst) + cost;
  const MonoTime mine = free_at_;
  const std::uint64_t changes = changes_;
  while (world_.mono_now() < mine) {
    GODWIT_CO_CHECK(co_await context.sleep(std::min(mine - world_.mono_now(), kMaxSleep)));
    if (changes != changes_ || !timetable_.at(world_.wall_now())) break;
  }
  co_return Result<void>();
}

}  // namespace godwit::transfer

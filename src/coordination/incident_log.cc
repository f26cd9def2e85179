#include "coordination/incident_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "base/crc.h"
#include "base/utf8.h"

namespace godwit {
namespace {

/// Keeps the group's state small, because markers and witnesses store it.
constexpr std::size_t kMaxIncidentText = 240;

auto identity_of(const Incident& incident) { return std::tie(incident.began, incident.store); }

/// Orders the accounts of one incident. The remaining fields only grow within an account.
auto account_of(const Incident& incident) {
  return std::tie(incident.kind, incident.epoch, incident.moved, incident.successor, incident.cause,
                  incident.recovery_point);
}

/// Makes `text` survive the round trip through JSON.
void make_storable(std::string& text) {
  if (text.size() > kMaxIncidentText) text = text.substr(0, kMaxIncidentText - 3) + "...";
  const auto is_not_ascii = [](char c) { return static_cast<unsigned char>(c) >= 0x80; };
  if (!is_utf8(text)) std::ranges::replace_if(text, is_not_ascii, '?');
}

Incident joined(Incident a, const Incident& b) {
  if (account_of(a) != account_of(b)) return account_of(a) > account_of(b) ? a : b;
  if (b.ended) a.ended = std::min(a.ended.value_or(*b.ended), *b.ended);
  a.lost_writes = std::max(a.lost_writes, b.lost_writes);
  a.is_lossless = (a.is_lossless || b.is_lossless) && a.lost_writes == 0;
  return a;
}

void add_incident(IncidentLog& log, Incident incident) {
  for (std::string* const text : {&incident.store, &incident.successor, &incident.cause})
    make_storable(*text);
  incident.is_lossless = incident.is_lossless && incident.lost_writes == 0;
  const IncidentKind kind = incident.kind;
  const auto place = std::ranges::lower_bound(log, identity_of(incident), {}, identity_of);
  if (place != log.end() && identity_of(*place) == identity_of(incident)) {
    *place = joined(std::move(incident), *place);
  } else {
    log.insert(place, std::move(incident));
  }
  if (std::cmp_greater(std::ranges::count(log, kind, &Incident::kind), kMaxIncidentsPerKind))
    log.erase(std::ranges::find(log, kind, &Incident::kind));
}

}  // namespace

bool merge_incidents(IncidentLog& log, std::span<const Incident> more) {
  if (more.empty() || std::ranges::equal(log, more)) return false;
  IncidentLog merged = log;
  for (const Incident& incident : more) add_incident(merged, incident);
  return std::exchange(log, std::move(merged)) != log;
}

std::uint32_t digest_of(const IncidentLog& log) {
  const auto ticks = [](std::optional<WallTime> time) {
    return time.value_or(WallTime()).time_since_epoch().count();
  };
  std::string text;
  for (const Incident& each : log) {
    text += fmt::format("{} {} {} {} {} {} {} {} {} {} {}\n", std::to_underlying(each.kind),
                        each.store, ticks(each.began), ticks(each.ended), each.cause,
                        each.successor, ticks(each.moved), each.epoch, each.is_lossless,
                        each.lost_writes, ticks(each.recovery_point));
  }
  return crc32c(as_bytes(text));
}

const Incident* open_incident(const IncidentLog& log, const std::string& store) {
  for (const Incident& incident : std::views::reverse(log)) {
    if (incident.store == store && !incident.ended) return &incident;
  }
  return nullptr;
}

}  // namespace godwit

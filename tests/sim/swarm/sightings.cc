#include "sim/swarm/sightings.h"

#include <fmt/format.h>

#include <algorithm>

namespace godwit::swarm {
namespace {

using OperationsOfKey = std::vector<const Operation*>;

/// Returns the operations that can change a key's plain object, and the key's final gets.
std::map<std::string, OperationsOfKey> operations_by_path(const History& history) {
  std::map<std::string, OperationsOfKey> operations;
  for (const Operation& each : history) {
    const Verb verb = each.request.verb;
    if (verb <= Verb::remove_version || (verb == Verb::get && each.is_final))
      operations[path_of(each.request)].push_back(&each);
  }
  return operations;
}

bool has_lifecycle_rule(const History& history, const Request& request) {
  return std::ranges::any_of(history, [&](const Operation& each) {
    const Request& rule = each.request;
    return rule.verb == Verb::set_lifecycle && rule.bucket == request.bucket &&
           !rule.value.empty() && request.key.starts_with(rule.value);
  });
}

/// Returns the content that an operation has left or found, if its response tells.
std::optional<std::string> content_after(const Operation& operation) {
  const Request& request = operation.request;
  if (request.verb == Verb::get && operation.got("NoSuchKey")) return "";
  // A status knows nothing of another program's write until a scan has found that write.
  if (!operation.is_ok() || operation.origin == kExternal) return std::nullopt;
  if (request.verb == Verb::get)
    return plain_content({.verb = Verb::put, .value = operation.response.versions.front().content});
  if (request.verb == Verb::remove_version) return std::nullopt;
  return plain_content(request);
}

/// Returns the last operation if that operation ended before the sighting, and overlaps no write.
const Operation* last_alone(const OperationsOfKey& operations, const Sighting& sighting) {
  const Operation* last = nullptr;
  for (const Operation* const each : operations) {
    if (each->start <= sighting.end && (last == nullptr || each->start > last->start)) last = each;
  }
  if (last == nullptr || last->end >= sighting.start) return nullptr;
  const auto overlaps = [&](const Operation* each) {
    return each != last && each->is_write() && each->start <= last->start &&
           each->end >= last->start;
  };
  return std::ranges::any_of(operations, overlaps) ? nullptr : last;
}

std::string describe(const Sighting& sighting, const std::string& path,
                     const std::string& content) {
  return fmt::format("at {}, {} has {} under {}", seconds_of(sighting.start), sighting.store,
                     content.empty() ? "nothing" : content, path);
}

}  // namespace

std::string Sighting::content_for(const Request& request) const {
  const auto found = contents.find(path_of(request));
  return found == contents.end() ? "" : found->second;
}

std::string path_of(const Request& request) { return request.bucket + "/" + request.key; }

std::string plain_content(const Request& write) {
  return write.verb == Verb::remove ? "" : write.value.substr(0, write.value.find(kInParts));
}

std::optional<Violation> judge_bodies(const History& history, const Sightings& sightings) {
  std::map<std::pair<std::string, std::string>, Duration> first_writes;  // by path and content
  for (const Operation& each : history) {
    if (each.request.verb != Verb::put) continue;
    // Another program's write is recorded only when it has ended.
    const Duration start = each.origin == kExternal ? Duration() : each.start;
    const std::pair body(path_of(each.request), plain_content(each.request));
    Duration& first = first_writes.try_emplace(body, start).first->second;
    first = std::min(first, start);
  }
  for (const Sighting& sighting : sightings) {
    for (const auto& [path, content] : sighting.contents) {
      const auto write = first_writes.find({path, content});
      if (write != first_writes.end() && write->second <= sighting.end) continue;
      return Violation{"a plain object has a body that no client wrote to its key",
                       describe(sighting, path, content)};
    }
  }
  return std::nullopt;
}

std::optional<Violation> judge_currency(const History& history, const Sightings& sightings,
                                        Duration unsettled_from) {
  for (const auto& [path, operations] : operations_by_path(history)) {
    const Request& any = operations.front()->request;
    // The objects of a roaming bucket can be in the stores of another group.
    if (any.bucket.starts_with(kRoamingPrefix)) continue;
    const Duration writes_count_until =
        has_lifecycle_rule(history, any) ? Duration() : unsettled_from;
    for (const Sighting& sighting : sightings) {
      const Operation* const last =
          sighting.has_no_lag ? last_alone(operations, sighting) : nullptr;
      if (last == nullptr || (last->is_write() && sighting.end >= writes_count_until)) continue;
      const std::string shown = sighting.content_for(any);
      if (content_after(*last).value_or(shown) == shown) continue;
      return Violation{
          "the lag is zero, but a plain object is not current",
          fmt::format("{}, after\n    {}", describe(sighting, path, shown), last->to_string())};
    }
  }
  return std::nullopt;
}

}  // namespace godwit::swarm

#include "sim/swarm/performance.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// The packets of heartbeats, entries and other reads that can be ahead of a read.
constexpr std::size_t kOtherMessages = 8;
constexpr int kRoundTripsOfRead = 4;
constexpr Duration kMaxRecoveryPointAge = 2s;
/// A remote store is asked to keep the replaced body, to write the new one, and to confirm both.
constexpr int kRoundTripsOfInstall = 3;
constexpr double kMaxBytesPerByte = 1.15;
constexpr Bytes kMinCharge = 16 * kKiB;
constexpr Bytes kBytesPerRead = 2 * kKiB;

/// An acknowledged write, and the time by which every store must show it.
struct DueWrite {
  const Operation* write = nullptr;
  Duration due{};
};

/// Returns the acknowledged puts and deletes by path, in the order of their responses.
std::map<std::string, std::vector<DueWrite>> due_writes(const Line& line, const History& history) {
  std::map<std::string, std::vector<DueWrite>> writes;
  std::map<std::string, Duration> carried_at;  // by bucket
  for (const Operation& each : history) {
    if (each.request.verb > Verb::remove || !each.is_ok()) continue;
    Duration& carried = carried_at[each.request.bucket];
    carried = std::max(carried, each.end) + 2 * line.time_for(size_of(each.request));
    const Duration due = carried + kMaxRecoveryPointAge + kRoundTripsOfInstall * line.round_trip;
    writes[path_of(each.request)].push_back({&each, due});
  }
  return writes;
}

/// Returns the first of a key's writes that the store lacks, or null.
const DueWrite* first_missing(const std::vector<DueWrite>& writes, const Sighting& sighting) {
  const std::string shown = sighting.content_for(writes.front().write->request);
  const auto newest_shown = std::find_if(writes.rbegin(), writes.rend(), [&](const DueWrite& each) {
    return each.write->start <= sighting.end && plain_content(each.write->request) == shown;
  });
  return newest_shown == writes.rbegin() ? nullptr : &*newest_shown.base();
}

}  // namespace

Duration Line::time_for(Bytes size) const {
  return Duration(size * std::nano::den / bytes_per_second);
}

std::optional<Violation> judge_reads(const Line& line, const std::vector<TimedRead>& reads) {
  const auto limit_of = [&line](const TimedRead& read) {
    const Duration queue = line.time_for((read.bodies + kOtherMessages) * line.packet_size);
    return kRoundTripsOfRead * (line.round_trip + queue);
  };
  const auto excess_of = [&](const TimedRead& read) {
    return read.end - read.start - limit_of(read);
  };
  const auto worst = std::ranges::max_element(reads, {}, excess_of);
  if (worst == reads.end() || excess_of(*worst) <= 0s) return std::nullopt;
  return Violation{
      "a read or a listing waits for a write",
      fmt::format("from {} on, {} takes {} s; the limit is {} s", seconds_of(worst->start),
                  worst->request, seconds_of(worst->end - worst->start),
                  seconds_of(limit_of(*worst)))};
}

std::optional<Violation> judge_recovery_points(const Line& line, const History& history,
                                               const Sightings& sightings) {
  std::optional<Violation> worst;
  Duration worst_delay{};
  for (const auto& [path, writes] : due_writes(line, history)) {
    for (const Sighting& sighting : sightings) {
      const DueWrite* const missing = first_missing(writes, sighting);
      if (missing == nullptr || sighting.start - missing->due <= worst_delay) continue;
      worst_delay = sighting.start - missing->due;
      const Operation& write = *missing->write;
      worst = {"a bucket's recovery point falls behind",
               fmt::format("at {}, the bucket {} is {} s old at {}; the limit is {} s. It lacks\n"
                           "    {}",
                           seconds_of(sighting.start), write.request.bucket,
                           seconds_of(sighting.start - write.end), sighting.store,
                           seconds_of(missing->due - write.end), write.to_string())};
    }
  }
  return worst;
}

Bytes size_of(const Request& write) {
  const std::string content = plain_content(write);
  const std::size_t mark = content.find(kSized);
  return mark == std::string::npos ? content.size() : std::stoul(content.substr(mark + 1));
}

Bytes charge_for(const Request& write) { return std::max(size_of(write), kMinCharge); }

std::optional<Violation> judge_traffic(const Traffic& traffic) {
  const Bytes for_writes =
      traffic.carried - std::min(traffic.carried, traffic.reads * kBytesPerRead);
  const double ratio = static_cast<double>(for_writes) / static_cast<double>(traffic.written);
  if (ratio <= kMaxBytesPerByte) return std::nullopt;
  return Violation{
      "a link carries more than the written bytes",
      fmt::format("{} carries {} bytes for {} written, or {:.2f} per byte without the "
                  "reads; the limit is {}",
                  traffic.link, traffic.carried, traffic.written, ratio, kMaxBytesPerByte)};
}

}  // namespace godwit::swarm

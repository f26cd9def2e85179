#include "store/file/file_unflushed.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <utility>

namespace godwit::file {
namespace {

using namespace std::chrono_literals;

constexpr const char* kBootId = "/proc/sys/kernel/random/boot_id";
constexpr int kMarkerFormat = 1;
constexpr Bytes kMaxMarkerSize = 1 * kKiB;
/// Each interrupted run leaves a file recording its unsynced period. Above this limit, they merge.
constexpr std::size_t kMaxDoubtfulRanges = 8;
/// Maximum attempts to create the file that flags unsynced writes, if other processes interfere.
constexpr int kMaxAttempts = 20;
/// Margin around the period whose files a power loss may have damaged, for imprecise timestamps.
constexpr Duration kMargin = 2s;
/// Assumed length of an interrupted run if the clock went backwards across the power loss.
constexpr Duration kMaxRunDuration = 24h * 7;

struct MarkerContents {
  std::string boot;
  WallTime since{};
  std::optional<WallTime> until;
};

std::string encode(const MarkerContents& marker) {
  nlohmann::json json = {{"format", kMarkerFormat},
                         {"boot", marker.boot},
                         {"since", marker.since.time_since_epoch().count()}};
  if (marker.until) json["until"] = marker.until->time_since_epoch().count();
  return json.dump() + "\n";
}

/// Parses a marker file (the time range of unsynced writes). If malformed, all files are suspect.
MarkerContents parse_marker(const std::string& text) {
  MarkerContents all{.boot = {}, .since = WallTime::min(), .until = {}};
  const auto json = nlohmann::json::parse(text, nullptr, false);
  if (!json.is_object()) return all;
  try {
    if (json.value("format", 0) != kMarkerFormat) return all;
    MarkerContents marker;
    marker.boot = json.value("boot", "");
    marker.since = WallTime(Duration(json.at("since").get<Duration::rep>()));
    if (json.contains("until"))
      marker.until = WallTime(Duration(json["until"].get<Duration::rep>()));
    return marker;
  } catch (const nlohmann::json::exception&) {
    return all;
  }
}

/// Returns the boot ID, or "" if unavailable.
std::string boot_of(Disk& disk) {
  const auto file = disk.open(kBootId, OpenMode::read);
  if (!file) return {};
  std::array<char, 64> text{};
  const auto count = (*file)->read_at(0, std::as_writable_bytes(std::span(text)));
  std::string boot(text.data(), count.value_or(0));
  while (boot.ends_with('\n')) boot.pop_back();
  return boot;
}

/// Suffix added to the file that flags unsynced writes, if syncfs fails and the data may be lost.
constexpr std::string_view kLost = ".lost";

bool is_name(std::string_view name) {
  if (name.ends_with(kLost)) name.remove_suffix(kLost.size());
  return name.size() == 16 && name.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

}  // namespace

Unflushed::Unflushed(Disk& disk, std::string directory, std::function<Result<void>()> sync_names)
    : disk_(disk), directory_(std::move(directory)), sync_names_(std::move(sync_names)) {}

Result<bool> Unflushed::in_doubt(const FileStat& file) const {
  if (no_doubts_) return false;
  const std::lock_guard lock(mutex_);
  GODWIT_CHECK(load());
  const auto covers_file = [&file](const DoubtfulRange& doubt) {
    return doubt.since <= file.changed && (!doubt.until || file.changed < *doubt.until);
  };
  const auto doubt = std::ranges::find_if(doubts_, covers_file);
  if (doubt == doubts_.end()) return false;
  if (doubt->until || file.changed <= open_at_) return true;
  // The period of unsynced writes has no end yet. Reload: another process may have just ended it.
  loaded_ = false;
  GODWIT_CHECK(load());
  if (std::ranges::none_of(doubts_, covers_file)) return false;
  open_at_ = file.changed;
  return true;
}

Result<Unflushed::Writing> Unflushed::begin(Synced synced, WallTime changed) const {
  Writing writing(gate_);
  const std::lock_guard lock(mutex_);
  GODWIT_CHECK(load());
  if (!closed_) GODWIT_CHECK(close_doubts(changed));
  if (synced == Synced::by_its_writer) return writing;
  const bool is_covered = std::ranges::any_of(
      markers_, [changed](const Marker& marker) { return marker.since <= changed; });
  if (!is_covered) GODWIT_CHECK(create_marker(changed - kMargin));
  return writing;
}

Result<void> Unflushed::flush(const std::string& root) const {
  std::vector<Marker> markers;
  {
    const std::lock_guard no_writers(gate_);
    const std::lock_guard lock(mutex_);
    if (lost_) return fail(Error(*lost_));
    GODWIT_CHECK(load());
    GODWIT_CHECK(adopt_abandoned(markers));
    std::ranges::move(markers_, std::back_inserter(markers));
    markers_.clear();
  }
  if (markers.empty()) return {};
  const Result<void> synced = disk_.sync_all(root);
  if (synced) return remove(markers);
  const std::lock_guard lock(mutex_);
  lost_ = Error(synced.error())
              .with(Retry::never)
              .with_hint("files written by this run may not be durable; run again to recopy them");
  mark_lost(markers);
  return fail(Error(*lost_));
}

// Marker files, which flag unsynced writes on disk, as left by other processes.

Result<std::vector<std::string>> Unflushed::paths() const {
  const auto entries = disk_.list(directory_);
  if (!entries && entries.error().code() == Code::not_found) return std::vector<std::string>();
  if (!entries) return fail(Error(entries.error()));
  std::vector<std::string> found;
  for (const DirectoryEntry& entry : *entries) {
    if (is_name(entry.name)) found.push_back(directory_ + "/" + entry.name);
  }
  std::ranges::sort(found);
  return found;
}

Result<void> Unflushed::load() const {
  if (loaded_) return {};
  const std::string boot = boot_of(disk_);
  std::vector<DoubtfulRange> doubts;
  GODWIT_TRY(const std::vector<std::string> found, paths());
  for (const std::string& path : found) {
    GODWIT_TRY(const auto text, read_file_if_there(disk_, path, kMaxMarkerSize));
    if (!text) continue;
    const MarkerContents marker = parse_marker(*text);
    if (marker.boot == boot && !boot.empty() && !path.ends_with(kLost)) continue;
    doubts.push_back({path, marker.since, marker.until});
  }
  boot_ = boot;
  doubts_ = std::move(doubts);
  no_doubts_ = doubts_.empty();
  closed_ = std::ranges::all_of(doubts_,
                                [](const DoubtfulRange& doubt) { return doubt.until.has_value(); });
  loaded_ = true;
  return {};
}

Result<void> Unflushed::close_doubts(WallTime now) const {
  for (DoubtfulRange& doubt : doubts_) {
    if (doubt.until) continue;
    const WallTime until = doubt.since < now ? now : doubt.since + kMaxRunDuration;
    const std::string text = encode({.boot = {}, .since = doubt.since, .until = until});
    GODWIT_CHECK(replace_file(disk_, doubt.path, as_bytes(text)));
    doubt.until = until;
  }
  if (doubts_.size() > kMaxDoubtfulRanges) GODWIT_CHECK(merge_doubts());
  closed_ = true;
  return {};
}

Result<void> Unflushed::merge_doubts() const {
  DoubtfulRange all = doubts_.front();
  for (const DoubtfulRange& doubt : doubts_) {
    all.since = std::min(all.since, doubt.since);
    all.until = std::max(*all.until, *doubt.until);
  }
  const std::string text = encode({.boot = {}, .since = all.since, .until = all.until});
  GODWIT_CHECK(replace_file(disk_, all.path, as_bytes(text)));
  for (const DoubtfulRange& doubt : doubts_) {
    if (doubt.path != all.path) (void)disk_.remove_file(doubt.path);
  }
  doubts_ = {std::move(all)};
  return {};
}

/// Takes over the marker files (flags for unsynced writes) of processes that died since boot. Their
/// data is still in the page cache, so the next `flush` makes the data durable.
Result<void> Unflushed::adopt_abandoned(std::vector<Marker>& markers) const {
  if (boot_.empty()) return {};
  GODWIT_TRY(const std::vector<std::string> found, paths());
  for (const std::string& path : found) {
    if (path.ends_with(kLost)) continue;
    if (std::ranges::find(markers_, path, &Marker::path) != markers_.end()) continue;
    GODWIT_TRY(const auto text, read_file_if_there(disk_, path, kMaxMarkerSize));
    const MarkerContents marker = text ? parse_marker(*text) : MarkerContents();
    if (marker.boot != boot_) continue;
    auto lock = disk_.lock(path);
    if (lock) markers.push_back({path, marker.since, *std::move(lock)});
  }
  return {};
}

// Marker files, which flag unsynced writes on disk, as created by this process.

Result<void> Unflushed::create_marker(WallTime since) const {
  GODWIT_CHECK(disk_.make_directory(directory_, Access::shared));
  const std::string text = encode({.boot = boot_, .since = since, .until = {}});
  auto number = static_cast<std::uint64_t>(since.time_since_epoch().count());
  for (int tries = 0; tries < kMaxAttempts; ++tries, ++number) {
    const std::string path = fmt::format("{}/{:016x}", directory_, number);
    if (disk_.stat(path)) continue;
    GODWIT_CHECK(replace_file(disk_, path, as_bytes(text)));
    GODWIT_TRY(std::shared_ptr<void> lock, lock_marker(path, text));
    if (!lock) continue;
    GODWIT_CHECK(sync_names_());
    markers_.push_back({path, since, std::move(lock)});
    return {};
  }
  return fail(Code::unavailable, directory_ + ": other processes are creating markers here");
}

/// Locks a new marker file. Returns null if another process got there first, assuming a dead owner.
Result<std::shared_ptr<void>> Unflushed::lock_marker(const std::string& path,
                                                     const std::string& text) const {
  auto lock = disk_.lock(path);
  if (!lock && lock.error().code() == Code::precondition_failed) return nullptr;
  if (!lock) return fail(std::move(lock).error());
  GODWIT_TRY(const auto now, read_file_if_there(disk_, path, kMaxMarkerSize));
  if (now == text) return lock;
  // Another process deleted the marker file, and locking recreated it as an empty file.
  (void)disk_.remove_file(path);
  return nullptr;
}

Result<void> Unflushed::remove(const std::vector<Marker>& markers) const {
  for (const Marker& marker : markers) {
    const Result<void> removed = disk_.remove_file(marker.path);
    if (!removed && removed.error().code() != Code::not_found) return removed;
  }
  // Fsync the deletion, or a power loss could restore the marker and flag intact files as damaged.
  return disk_.sync_directory(directory_);
}

/// Records a failed syncfs by renaming the marker files, since a write may fail too. If a power
/// loss undoes the rename, the old boot ID in the markers still flags the same files as damaged.
void Unflushed::mark_lost(const std::vector<Marker>& markers) const {
  for (const Marker& marker : markers) {
    (void)disk_.rename(marker.path, marker.path + std::string(kLost), OnExisting::replace);
  }
}

}  // namespace godwit::file

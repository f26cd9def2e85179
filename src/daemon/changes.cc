#include "daemon/changes.h"

#include <algorithm>
#include <utility>

namespace godwit::daemon {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

/// Maximum number of concurrent key checks. High, because the primary may be far away.
constexpr std::size_t kMaxConcurrentChecks = 64;
/// Delay before retrying a failed check or watch.
constexpr Duration kOnceMore = seconds(2);
/// How often a watch thread checks for shutdown or a change of primary.
constexpr Duration kWatchPollInterval = milliseconds(500);
/// Default scan interval.
constexpr Duration kDefaultScanInterval = minutes(15);
constexpr Duration kUnwatchedScanInterval = minutes(1);
/// Initial backoff after an incomplete scan. Doubles with each failure.
constexpr Duration kFirstRetry = seconds(1);

/// Returns why a scan was incomplete, or "" if it was complete.
std::string scan_error_of(const Result<ScanReport>& report) {
  if (!report) return report.error().to_string();
  if (report->error) return report->error->to_string();
  if (report->failed > 0) {
    return std::to_string(report->failed) + " objects could not be checked";
  }
  const bool has_compared_nothing = report->total == 0 && !report->skipped.empty();
  return has_compared_nothing ? "no store could be listed" : "";
}

}  // namespace

Changes::Changes(World& world, ReplicatedStore& store, const DetectConfig& config,
                 std::shared_ptr<LogSink> log, const CheckDelays& times)
    : store_(store),
      config_(config),
      times_(times),
      log_(std::move(log)),
      queue_(world),
      places_(config.places) {
  auto listening = store_.on_event([this](const Event& event) {
    if (event.type != EventType::primary_moved) return;
    moved_ = true;
    ask_for_scan();
  });
  if (listening) handler_ = *listening;
  threads_.emplace_back([this] { import_all(); });
  threads_.emplace_back([this] { scan_all(); });
  if (!config_.inotify) return;
  if (config_.has_primary) {
    threads_.emplace_back([this] { watch_all(""); });
    return;
  }
  for (const auto& [name, place] : config_.places) {
    if (place.scheme == "file") threads_.emplace_back([this, name] { watch_all(name); });
  }
}

Changes::~Changes() {
  stop();
  store_.remove_handler(handler_);
  threads_.clear();
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return looks_ == 0; });
}

void Changes::stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  changed_.notify_all();
  queue_.stop();
}

Result<void> Changes::offer(std::vector<Change> heard) {
  for (Change& change : heard) change.rechecks_left = times_.size() - 1;
  return queue_.offer(heard, times_.front());
}

bool Changes::pause(Duration duration) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, duration, [this] { return stopped_; });
  return !stopped_;
}

void Changes::import_all() {
  while (const auto change = queue_.take()) {
    {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] { return looks_ < kMaxConcurrentChecks; });
      ++looks_;
    }
    const bool may_be_removed =
        change->absence == Absence::is_removal ||
        (change->absence == Absence::removed_on_last_check && change->rechecks_left == 0);
    const auto begun = store_.import_change_async(
        change->key, {.may_be_removed = may_be_removed, .etag = change->etag},
        [this, change = *change](const Result<ExternalChange>& found) { looked(change, found); });
    if (!begun) looked(*change, std::unexpected(begun.error()));
  }
}

void Changes::looked(Change change, const Result<ExternalChange>& found) {
  follow_up(std::move(change), found);
  const std::lock_guard lock(mutex_);
  --looks_;
  changed_.notify_all();
}

void Changes::follow_up(Change change, const Result<ExternalChange>& found) {
  const std::string key = change.key;
  if (!found && found.error().retry() == Retry::later) {
    queue_.put_back(std::move(change), kOnceMore);
    return;
  }
  const bool nothing_new =
      found && (*found == ExternalChange::none || *found == ExternalChange::kept);
  if (nothing_new && change.rechecks_left > 0 && queue_.size() < ChangeQueue::kFlood) {
    const Duration pause = times_.at(times_.size() - change.rechecks_left);
    --change.rechecks_left;
    queue_.put_back(std::move(change), pause);
  }
  const LogLevel level = found ? LogLevel::debug : LogLevel::warning;
  if (!log_->wants(level)) return;
  if (found) {
    log_->write(level, "checked key", {{"key", key}, {"change", std::string(to_string(*found))}});
  } else {
    log_->write(level, "cannot check key", {{"key", key}, {"error", found.error().to_string()}});
  }
}

// Scans.

void Changes::ask_for_scan() {
  const std::lock_guard lock(mutex_);
  scan_wanted_ = true;
  changed_.notify_all();
}

void Changes::scan_all() {
  Duration pause = Duration::zero();
  while (true) {
    {
      std::unique_lock lock(mutex_);
      const auto due = [this] { return stopped_ || scan_wanted_; };
      if (pause > Duration::zero()) {
        changed_.wait_for(lock, pause, due);
      } else {
        changed_.wait(lock, due);
      }
      if (stopped_) return;
      scan_wanted_ = false;
    }
    const auto report = store_.scan();
    record_scan_error(report);
    log_scan(report);
    pause = until_next(report);
  }
}

Duration Changes::interval() const {
  if (config_.scan_interval > Duration::zero()) return config_.scan_interval;
  if (blind_ > 0) return kUnwatchedScanInterval;
  return config_.scan ? kDefaultScanInterval : Duration::zero();
}

Duration Changes::until_next(const Result<ScanReport>& report) {
  const bool whole = report && !report->error && report->failed == 0 && report->skipped.empty();
  if (whole) {
    after_failure_ = Duration::zero();
    return interval();
  }
  const Duration most = std::max(interval(), kDefaultScanInterval);
  after_failure_ = std::clamp(2 * after_failure_, kFirstRetry, most);
  const Duration usual = interval();
  return usual > Duration::zero() ? std::min(usual, after_failure_) : after_failure_;
}

void Changes::log_scan(const Result<ScanReport>& report) const {
  if (const std::string gap = scan_error_of(report); !gap.empty()) {
    const bool is_closing = !report && report.error().code() == Code::cancelled;
    // Warn only on repeated failures: the first scan may start before a target has been compared.
    const LogLevel level = lasts_ ? LogLevel::warning : LogLevel::debug;
    if (is_closing || !log_->wants(level)) return;
    log_->write(level, "scan may have missed external changes", {{"error", gap}});
    return;
  }
  const bool news = report->written + report->removed + report->held > 0;
  const LogLevel level = news ? LogLevel::info : LogLevel::debug;
  if (!log_->wants(level)) return;
  log_->write(level, "scan finished",
              {{"keys", report->total},
               {"written", report->written},
               {"removed", report->removed},
               {"kept", report->kept},
               {"held", report->held}});
}

void Changes::record_scan_error(const Result<ScanReport>& report) {
  std::string why = scan_error_of(report);
  const std::lock_guard lock(mutex_);
  lasts_ = !why.empty() && !trouble_.empty();
  trouble_ = std::move(why);
}

std::string Changes::trouble() {
  const std::lock_guard lock(mutex_);
  return lasts_ ? trouble_ : std::string();
}

// inotify.

void Changes::watch_all(const std::string& store) {
  Watch watch{.store = store};
  do {
    watch_once(watch);
  } while (pause(watch.directory ? Duration::zero() : kOnceMore));
}

void Changes::watch_once(Watch& watch) {
  if (moved_.exchange(false)) watch.directory.reset();
  if (!watch.directory && !open_watch(watch)) return;
  const auto seen = watch.directory->wait(kWatchPollInterval);
  if (seen) queue_events(watch, *seen);
  if (!seen || seen->gone) watch.directory.reset();
  // A scan finds the changes made before the watch is reopened.
  if (!watch.directory) ask_for_scan();
}

void Changes::add_store(const std::string& name, const StoreSpec& place) {
  const std::lock_guard lock(mutex_);
  places_[name] = place;
}

std::optional<StoreSpec> Changes::place_of(const std::string& store) {
  const std::lock_guard lock(mutex_);
  const auto found = places_.find(store);
  return found == places_.end() ? std::nullopt : std::optional(found->second);
}

bool Changes::open_watch(Watch& watch) {
  const auto status = store_.status();
  if (!status) return false;
  const auto place = place_of(watch.store.empty() ? status->primary : watch.store);
  // Only local directories can be watched. Another node watches its own stores.
  if (!place || place->scheme != "file") return false;
  auto opened = DirectoryWatch::open(place->prefix, ".godwit");
  if (!opened) {
    if (opened.error().code() == Code::unavailable) {
      fall_back_to_scans(
          watch,
          "out of inotify watches, falling back to scans; raise fs.inotify.max_user_watches "
          "or max_user_instances");
    }
    return false;
  }
  watch.directory = *std::move(opened);
  if (std::exchange(watch.needs_scans, false)) --blind_;
  ask_for_scan();
  return true;
}

void Changes::fall_back_to_scans(Watch& watch, const std::string& why) {
  if (std::exchange(watch.needs_scans, true)) return;
  ++blind_;
  log_->write(LogLevel::warning, why, {});
  ask_for_scan();
}

void Changes::queue_events(Watch& watch, const DirectoryWatch::Changes& seen) {
  std::vector<Change> changes;
  for (const std::string& path : seen.paths) changes.push_back({.key = path});
  const auto taken = queue_.offer(changes, config_.settle);
  if (seen.rescan || !taken) ask_for_scan();
  if (watch.directory->sees_all()) return;
  fall_back_to_scans(watch,
                     "too few inotify watches for all directories, scanning the rest; raise "
                     "fs.inotify.max_user_watches");
}

}  // namespace godwit::daemon

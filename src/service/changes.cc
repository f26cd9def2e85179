#include "service/changes.h"

#include <algorithm>
#include <utility>

namespace godwit::service {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

/// Looks at once: a primary may be far away.
constexpr std::size_t kMostLooks = 64;
/// Before a key is looked at again that could not be.
constexpr Duration kOnceMore = seconds(2);
/// Between looks whether the watch is to end, or another directory is the primary.
constexpr Duration kBreath = milliseconds(500);
/// Scans where nothing else tells of changes.
constexpr Duration kUsual = minutes(15);
constexpr Duration kWhenBlind = minutes(1);
/// After a scan that could not look at everything; doubles.
constexpr Duration kFirstRetry = seconds(1);

/// Why a scan has not found all that others wrote; empty: it has.
std::string gap_of(const Result<ScanReport>& report) {
  if (!report) return report.error().to_string();
  if (report->error) return report->error->to_string();
  if (report->failed > 0) {
    return std::to_string(report->failed) + " objects could not be looked at";
  }
  const bool has_compared_nothing = report->total == 0 && !report->skipped.empty();
  return has_compared_nothing ? "no store could be asked for what it has" : "";
}

}  // namespace

Changes::Changes(World& world, ReplicatedStore& store, const DetectConfig& config,
                 std::shared_ptr<LogSink> log, const LookTimes& times)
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
  threads_.emplace_back([this] { notice_all(); });
  threads_.emplace_back([this] { scan_all(); });
  if (config_.inotify) threads_.emplace_back([this] { watch_all(); });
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

Result<void> Changes::offer(std::vector<Change> told) {
  for (Change& change : told) change.looks_left = times_.size() - 1;
  return queue_.offer(told, times_.front());
}

bool Changes::pause(Duration duration) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, duration, [this] { return stopped_; });
  return !stopped_;
}

void Changes::notice_all() {
  while (const auto change = queue_.take()) {
    {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] { return looks_ < kMostLooks; });
      ++looks_;
    }
    const bool may_be_removed = change->absence == Absence::is_removal ||
                                (change->absence == Absence::is_so_far && change->looks_left == 0);
    const auto begun = store_.notice_async(
        change->key, {.may_be_removed = may_be_removed, .told = change->told},
        [this, change = *change](const Result<Notice>& noticed) { looked(change, noticed); });
    if (!begun) looked(*change, std::unexpected(begun.error()));
  }
}

void Changes::looked(Change change, const Result<Notice>& noticed) {
  follow_up(std::move(change), noticed);
  const std::lock_guard lock(mutex_);
  --looks_;
  changed_.notify_all();
}

void Changes::follow_up(Change change, const Result<Notice>& noticed) {
  const std::string key = change.key;
  if (!noticed && noticed.error().retry() == Retry::later) {
    queue_.put_back(std::move(change), kOnceMore);
    return;
  }
  const bool nothing_new = noticed && (*noticed == Notice::known || *noticed == Notice::kept);
  if (nothing_new && change.looks_left > 0 && queue_.size() < ChangeQueue::kFlood) {
    const Duration pause = times_.at(times_.size() - change.looks_left);
    --change.looks_left;
    queue_.put_back(std::move(change), pause);
  }
  // It counts what is held back, for the status of the targets.
  if (noticed && *noticed == Notice::held) ask_for_scan();
  const LogLevel level = noticed ? LogLevel::debug : LogLevel::warning;
  if (!log_->wants(level)) return;
  if (noticed) {
    log_->write(level, "looked at", {{"key", key}, {"notice", std::string(to_string(*noticed))}});
  } else {
    log_->write(level, "cannot look at", {{"key", key}, {"error", noticed.error().to_string()}});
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
    note_trouble(report);
    tell(report);
    pause = until_next(report);
  }
}

Duration Changes::interval() const {
  if (config_.scan_interval > Duration::zero()) return config_.scan_interval;
  if (blind_) return kWhenBlind;
  return config_.scan ? kUsual : Duration::zero();
}

Duration Changes::until_next(const Result<ScanReport>& report) {
  const bool whole = report && !report->error && report->failed == 0 && report->skipped.empty();
  if (whole) {
    after_failure_ = Duration::zero();
    return interval();
  }
  const Duration most = std::max(interval(), kUsual);
  after_failure_ = std::clamp(2 * after_failure_, kFirstRetry, most);
  const Duration usual = interval();
  return usual > Duration::zero() ? std::min(usual, after_failure_) : after_failure_;
}

void Changes::tell(const Result<ScanReport>& report) const {
  if (const std::string gap = gap_of(report); !gap.empty()) {
    const bool is_closing = !report && report.error().code() == Code::cancelled;
    // The first one may begin before a target was compared. The next one follows soon.
    const LogLevel level = lasts_ ? LogLevel::warning : LogLevel::debug;
    if (is_closing || !log_->wants(level)) return;
    log_->write(level, "a scan has not found all that others wrote", {{"error", gap}});
    return;
  }
  const bool news = report->written + report->removed + report->held > 0;
  const LogLevel level = news ? LogLevel::info : LogLevel::debug;
  if (!log_->wants(level)) return;
  log_->write(level, "the primary was scanned",
              {{"keys", report->total},
               {"written", report->written},
               {"removed", report->removed},
               {"kept", report->kept},
               {"held", report->held}});
}

void Changes::note_trouble(const Result<ScanReport>& report) {
  std::string why = gap_of(report);
  const std::lock_guard lock(mutex_);
  lasts_ = !why.empty() && !trouble_.empty();
  trouble_ = std::move(why);
}

std::string Changes::trouble() {
  const std::lock_guard lock(mutex_);
  return lasts_ ? trouble_ : std::string();
}

// The kernel.

void Changes::watch_all() {
  do {
    watch_once();
  } while (pause(watch_ ? Duration::zero() : kOnceMore));
}

void Changes::watch_once() {
  if (moved_.exchange(false)) watch_.reset();
  if (!watch_ && !open_watch()) return;
  const auto seen = watch_->wait(kBreath);
  if (seen) heed(*seen);
  if (!seen || seen->gone) watch_.reset();
  // What happened before there is a new one is found by a scan.
  if (!watch_) ask_for_scan();
}

void Changes::add_place(const std::string& name, const StoreSpec& place) {
  const std::lock_guard lock(mutex_);
  places_[name] = place;
}

std::optional<StoreSpec> Changes::place_of(const std::string& store) {
  const std::lock_guard lock(mutex_);
  const auto found = places_.find(store);
  return found == places_.end() ? std::nullopt : std::optional(found->second);
}

bool Changes::open_watch() {
  const auto status = store_.status();
  if (!status) return false;
  const auto place = place_of(status->primary);
  // A primary of another kind tells by itself, or is scanned.
  if (!place || place->scheme != "file") return false;
  auto watch = DirectoryWatch::open(place->prefix, ".godwit");
  if (!watch) {
    if (watch.error().code() == Code::unavailable && !blind_.exchange(true)) {
      log_->write(LogLevel::warning,
                  "no inotify watches are left: scans find changes instead; raise "
                  "fs.inotify.max_user_watches or max_user_instances",
                  {{"error", watch.error().to_string()}});
      ask_for_scan();
    }
    return false;
  }
  watch_ = *std::move(watch);
  blind_ = false;
  ask_for_scan();
  return true;
}

void Changes::heed(const DirectoryWatch::Changes& seen) {
  std::vector<Change> changes;
  for (const std::string& path : seen.paths) changes.push_back({.key = path});
  const auto taken = queue_.offer(changes, config_.settle);
  if (seen.rescan || !taken) ask_for_scan();
  if (watch_->sees_all() || blind_.exchange(true)) return;
  log_->write(LogLevel::warning,
              "too few inotify watches for all directories: scans find the rest; raise "
              "fs.inotify.max_user_watches",
              {});
  ask_for_scan();
}

}  // namespace godwit::service

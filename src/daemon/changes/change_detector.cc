#include "daemon/changes/change_detector.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/session/admin.h"
#include "store/file/file_name.h"
#include "world/socket_watch.h"

namespace godwit::daemon {
namespace {

/// Maximum number of keys checked for changes concurrently. High, to hide the store's latency.
constexpr std::size_t kMaxConcurrentChecks = 64;
/// Delay before retrying after a failure to check a key for changes or to watch a directory.
constexpr Duration kRetryDelay = std::chrono::seconds(2);
constexpr Duration kScanTimeout = std::chrono::hours(1);
constexpr Duration kDefaultScanInterval = std::chrono::minutes(15);
constexpr Duration kUnwatchedScanInterval = std::chrono::minutes(1);
/// Initial backoff after an incomplete scan. Doubles with each failure.
constexpr Duration kInitialBackoff = std::chrono::seconds(1);

/// Returns why a scan was incomplete, or "" if it was complete.
std::string scan_error_of(const Result<ScanReport>& report) {
  if (!report) return report.error().to_string();
  if (report->error) return report->error->to_string();
  if (report->failed > 0) return fmt::format("{} objects could not be checked", report->failed);
  const bool has_compared_nothing = report->total == 0 && !report->skipped.empty();
  return has_compared_nothing ? "no store could be listed" : "";
}

}  // namespace

ChangeDetector::ChangeDetector(World& world, node::Host& host, config::DetectConfig config,
                               std::shared_ptr<LogSink> log, const CheckDelays& delays)
    : host_(host),
      config_(std::move(config)),
      delays_(delays),
      log_(std::move(log)),
      context_(Context(world).with_cancel(stopped_.token())),
      queue_(world),
      tasks_(world.executor()) {
  // The handler runs on another thread, and its message may arrive after this object is gone.
  auto handler = [this, &world, stopped = stopped_.token()](const Event& event) {
    if (event.type != EventType::primary_moved) return;
    asio::post(world.executor(), [this, stopped] {
      if (!stopped.cancelled()) on_primary_moved();
    });
  };
  handler_ = host_.handlers().add(std::move(handler)).value_or(0);
  tasks_.spawn(check_loop());
  tasks_.spawn(scan_loop());
  if (!config_.inotify) return;
  if (!config_.primary.empty()) {
    tasks_.spawn(watch_loop({.store = config_.primary}));
    tasks_.spawn(watch_loop({}));
    return;
  }
  for (const auto& [name, spec] : config_.places) {
    if (spec.scheme == "file") tasks_.spawn(watch_loop({.store = name}));
  }
}

void ChangeDetector::stop() {
  stopped_.cancel();
  if (handler_ != 0) host_.handlers().remove(handler_);
}

void ChangeDetector::on_primary_moved() {
  std::exchange(primary_moved_, CancelSource()).cancel();
  request_scan();
}

// Checking single keys that a webhook or inotify reported as changed.

Result<void> ChangeDetector::offer(std::vector<Change> changes) {
  if (stopped_.token().cancelled()) return fail(Code::unavailable, "the group is being closed");
  for (Change& change : changes) change.rechecks_left = delays_.size() - 1;
  return queue_.offer(changes, delays_.front());
}

asio::awaitable<void> ChangeDetector::check_loop() {
  const auto has_capacity = [this] { return checks_ < kMaxConcurrentChecks; };
  while (co_await check_ended_.wait_until(context_, has_capacity)) {
    Result<Change> change = co_await queue_.take(context_);
    if (!change) break;
    ++checks_;
    tasks_.spawn(check(*std::move(change)));
  }
}

asio::awaitable<void> ChangeDetector::check(Change change) {
  const bool may_be_removed =
      change.absence == Absence::is_removal ||
      (change.absence == Absence::removed_on_last_check && change.rechecks_left == 0);
  const ChangeHint hint{.may_be_removed = may_be_removed, .etag = change.etag};
  const Result<ExternalChange> found = co_await host_.call(node::import_change, change.key, hint);
  follow_up(std::move(change), found);
  --checks_;
  check_ended_.notify_all();
}

void ChangeDetector::follow_up(Change change, const Result<ExternalChange>& found) {
  const std::string key = change.key;
  if (!found && found.error().retry() == Retry::later) {
    queue_.put_back(std::move(change), kRetryDelay);
    return;
  }
  const bool nothing_new =
      found && (*found == ExternalChange::none || *found == ExternalChange::kept);
  if (nothing_new && change.rechecks_left > 0 && queue_.size() < ChangeQueue::kFlood) {
    const Duration delay = delays_.at(delays_.size() - change.rechecks_left);
    --change.rechecks_left;
    queue_.put_back(std::move(change), delay);
  }
  const LogLevel level = found ? LogLevel::debug : LogLevel::warning;
  if (!log_->wants(level)) return;
  if (found) {
    log_->write(level, "checked key", {{"key", key}, {"change", std::string(to_string(*found))}});
  } else {
    log_->write(level, "cannot check key", {{"key", key}, {"error", found.error().to_string()}});
  }
}

// Scanning whole stores for changes made without godwit.

void ChangeDetector::request_scan() {
  is_scan_due_ = true;
  scan_requested_.notify_all();
}

asio::awaitable<void> ChangeDetector::scan_loop() {
  while (!stopped_.token().cancelled()) {
    is_scan_due_ = false;
    const Result<ScanReport> report = co_await host_.call(node::scan, kScanTimeout);
    record_scan(report);
    const Duration delay = delay_after(report);
    const Context waiting = delay > Duration::zero() ? context_.with_timeout(delay) : context_;
    // Wait for a scan request or for the end of the interval. Both start a scan, so ignore which.
    (void)co_await scan_requested_.wait_until(waiting, [this] { return is_scan_due_; });
  }
}

Duration ChangeDetector::scan_interval() const {
  if (config_.scan_interval > Duration::zero()) return config_.scan_interval;
  if (partial_watches_ > 0) return kUnwatchedScanInterval;
  return config_.scan ? kDefaultScanInterval : Duration::zero();
}

Duration ChangeDetector::delay_after(const Result<ScanReport>& report) {
  const bool is_complete =
      report && !report->error && report->failed == 0 && report->skipped.empty();
  if (is_complete) {
    backoff_ = Duration::zero();
    return scan_interval();
  }
  const Duration max_backoff = std::max(scan_interval(), kDefaultScanInterval);
  backoff_ = std::clamp(2 * backoff_, kInitialBackoff, max_backoff);
  const Duration usual = scan_interval();
  return usual > Duration::zero() ? std::min(usual, backoff_) : backoff_;
}

void ChangeDetector::record_scan(const Result<ScanReport>& report) {
  const std::string previous = std::exchange(scan_error_, scan_error_of(report));
  fails_repeatedly_ = !scan_error_.empty() && !previous.empty();
  if (!scan_error_.empty()) {
    const bool is_closing = !report && report.error().code() == Code::cancelled;
    // Warn only on repeats: a scan can fail while a target's initial comparison is still running.
    const LogLevel level = fails_repeatedly_ ? LogLevel::warning : LogLevel::debug;
    if (is_closing || !log_->wants(level)) return;
    log_->write(level, "scan may have missed external changes", {{"error", scan_error_}});
    return;
  }
  const bool has_changes = report->written + report->removed + report->held > 0;
  const LogLevel level = has_changes ? LogLevel::info : LogLevel::debug;
  if (!log_->wants(level)) return;
  log_->write(level, "scan finished",
              {{"keys", report->total},
               {"written", report->written},
               {"removed", report->removed},
               {"kept", report->kept},
               {"held", report->held}});
}

// Watching directory stores with inotify.

asio::awaitable<void> ChangeDetector::watch_loop(Watch watch) {
  while (!stopped_.token().cancelled()) {
    const CancelScope until_moved(context_, primary_moved_.token());
    if (const auto directory = co_await open_watch(watch)) {
      // Request a scan, to find the changes that were made while inotify was not watching.
      request_scan();
      co_await read_watch(until_moved.context(), watch, *directory);
      request_scan();
    }
    (void)co_await until_moved.context().sleep(kRetryDelay);
  }
}

asio::awaitable<std::unique_ptr<DirectoryWatch>> ChangeDetector::open_watch(Watch& watch) {
  const Result<GroupStatus> status = co_await host_.status();
  if (!status) co_return nullptr;
  // The configured primary always has a watch of its own.
  if (watch.store.empty() && status->primary == config_.primary) co_return nullptr;
  const auto store = config_.places.find(watch.store.empty() ? status->primary : watch.store);
  // Only local directories can be watched. Another node watches its own stores.
  if (store == config_.places.end() || store->second.scheme != "file") co_return nullptr;
  auto open = [root = store->second.prefix] { return DirectoryWatch::open(root, ".godwit"); };
  auto opened = co_await run_blocking(context_.world(), std::move(open));
  if (opened) {
    if (std::exchange(watch.needs_scans, false)) --partial_watches_;
    co_return *std::move(opened);
  }
  if (opened.error().code() == Code::unavailable) {
    fall_back_to_scans(watch,
                       "out of inotify watches, falling back to scans; raise "
                       "fs.inotify.max_user_watches or max_user_instances");
  }
  co_return nullptr;
}

asio::awaitable<void> ChangeDetector::read_watch(const Context& context, Watch& watch,
                                                 DirectoryWatch& directory) {
  SocketWatch descriptor(context.world(), directory.descriptor());
  while (true) {
    if (!directory.sees_all()) {
      fall_back_to_scans(watch,
                         "too few inotify watches for all directories, scanning the rest; raise "
                         "fs.inotify.max_user_watches");
    }
    if (!co_await descriptor.wait(context, Ready::to_read)) co_return;
    // Use the blocking pool: reading inotify events also lists each newly created directory.
    const auto seen = co_await run_blocking(context.world(), [&] { return directory.wait({}); });
    if (!seen) co_return;
    std::vector<Change> changes;
    for (const std::string& path : seen->paths) changes.push_back({.key = file::key_of_name(path)});
    if (!queue_.offer(changes, config_.settle) || seen->rescan) request_scan();
    if (seen->gone) co_return;
  }
}

void ChangeDetector::fall_back_to_scans(Watch& watch, const std::string& reason) {
  if (std::exchange(watch.needs_scans, true)) return;
  ++partial_watches_;
  log_->write(LogLevel::warning, reason, {});
  request_scan();
}

}  // namespace godwit::daemon

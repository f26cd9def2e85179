#include "daemon/common/process.h"

#include <cstdlib>
#include <utility>

#include "base/duration.h"
#include "daemon/common/api_service.h"
#include "world/condition.h"
#include "world/real/service_manager.h"
#include "world/signal.h"

namespace godwit::daemon {
namespace {

constexpr int kInterrupted = 130;
constexpr int kFailed = 4;
/// How much longer than `ApiService::drain_timeout` a stop may take.
constexpr Duration kStopMargin = std::chrono::seconds(20);

DaemonEnd end_of(const Error& error) {
  if (error.code() == Code::invalid_argument) return DaemonEnd::bad_config;
  const bool is_taken = error.code() == Code::precondition_failed && error.retry() == Retry::never;
  return is_taken ? DaemonEnd::taken : DaemonEnd::failed;
}

/// Connects an `ApiService` to signals and systemd.
class Daemon {
 public:
  Daemon(RealWorld& world, ApiService& service, std::function<void()> on_ready)
      : world_(world),
        service_(service),
        on_ready_(std::move(on_ready)),
        helpers_(world.executor()) {}

  [[nodiscard]] asio::awaitable<void> run();
  [[nodiscard]] DaemonEnd end() const { return end_; }

 private:
  [[nodiscard]] asio::awaitable<void> feed_watchdog(Duration interval);
  [[nodiscard]] asio::awaitable<void> reload_loop();
  [[nodiscard]] asio::awaitable<void> enforce_stop_deadline(CancelToken closed);
  void on_interrupt();

  RealWorld& world_;
  ApiService& service_;
  const std::function<void()> on_ready_;
  CancelSource stop_;
  const Context context_ = Context(world_).with_cancel(stop_.token());
  ConditionVariable reload_requested_;
  TaskGroup helpers_;
  int interrupts_ = 0;
  bool is_open_ = false;  ///< `ApiService::open` has returned, even if it failed
  bool is_reload_due_ = false;
  DaemonEnd end_ = DaemonEnd::stopped;
};

void Daemon::on_interrupt() {
  // Exit immediately during startup: opening a group may wait a long time for another node.
  if (!is_open_) std::_Exit(EXIT_SUCCESS);
  if (++interrupts_ > 1) std::_Exit(kInterrupted);
  stop_.cancel();
}

asio::awaitable<void> Daemon::feed_watchdog(Duration interval) {
  do {
    notify_service_manager(world_, "WATCHDOG=1");
  } while (co_await context_.sleep(interval / 2));
}

asio::awaitable<void> Daemon::reload_loop() {
  const auto is_due = [this] { return is_reload_due_ && context_.check(); };
  while (co_await reload_requested_.wait_until(context_, is_due)) {
    is_reload_due_ = false;
    notify_service_manager(world_, "RELOADING=1");
    AuditRecord record{.operation = "SIGHUP", .access_key = "(signal)"};
    if (const auto report = co_await service_.reload(ReloadMode::apply); !report) {
      record.error = to_string(report.error().code());
      service_.log().write(LogLevel::error, "config reload failed",
                           {{"error", report.error().to_string()}});
    }
    service_.audit_log().add(std::move(record));
    notify_service_manager(world_, "READY=1");
  }
}

/// Ends the process if a thread is stuck in a hung disk. That is as safe as a crash.
asio::awaitable<void> Daemon::enforce_stop_deadline(CancelToken closed) {
  const Duration limit = service_.drain_timeout() + kStopMargin;
  if (!co_await world_.sleep_until(world_.mono_now() + limit, closed)) co_return;
  service_.log().write(LogLevel::error, "cannot stop in time, probably because a disk hangs",
                       {{"waited", format_duration(limit)}});
  std::_Exit(kFailed);
}

asio::awaitable<void> Daemon::run() {
  world_.on_interrupt([this] { on_interrupt(); });
  world_.on_hangup([this] {
    is_reload_due_ = true;
    reload_requested_.notify_all();
  });
  if (const auto interval = watchdog_interval(world_)) helpers_.spawn(feed_watchdog(*interval));
  const Result<void> opened = co_await service_.open();
  is_open_ = true;
  if (!opened) {
    service_.log().write(LogLevel::error, "cannot start", {{"error", opened.error().to_string()}});
    end_ = end_of(opened.error());
    stop_.cancel();
  } else {
    service_.log().write(LogLevel::info, "ready", {});
    notify_service_manager(world_, "READY=1\nSTATUS=ready");
    if (on_ready_) on_ready_();
    helpers_.spawn(reload_loop());
    (void)co_await world_.sleep_until(kNoDeadline, stop_.token());
    service_.log().write(LogLevel::info, "stopping", {});
  }
  notify_service_manager(world_, "STOPPING=1");
  CancelSource closed;
  helpers_.spawn(enforce_stop_deadline(closed.token()));
  co_await service_.close();
  closed.cancel();
  co_await helpers_.join();
}

}  // namespace

DaemonEnd run_service(RealWorld& world, ApiService& service, std::function<void()> on_ready) {
  Daemon daemon(world, service, std::move(on_ready));
  world.run(daemon.run());
  return daemon.end();
}

}  // namespace godwit::daemon

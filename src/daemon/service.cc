#include "daemon/service.h"

#include <fmt/format.h>

#include <utility>

#include "base/duration.h"
#include "daemon/event_webhook.h"
#include "daemon/exposure.h"
#include "daemon/forwarding.h"
#include "http/calls.h"
#include "node/admin.h"
#include "world/context.h"
#include "world/disk.h"
#include "world/secret.h"
#include "world/signal.h"

namespace godwit::daemon {
namespace {

/// Minimum time allowed for in-flight requests at shutdown.
constexpr Duration kGrace = std::chrono::seconds(3);

constexpr Duration kAccessLogInterval = std::chrono::seconds(1);
constexpr Duration kMaxFlushTime = std::chrono::seconds(5);

void log_closing(LineLog& log, const GroupClosing& closing) {
  if (!closing.report) {
    log.line(LogLevel::error, "group did not close cleanly", closing.name,
             {{"error", closing.report.error().to_string()}});
    return;
  }
  const CloseReport& report = *closing.report;
  if (report.drained) {
    log.line(LogLevel::info, "group is closed; all targets are caught up", closing.name, {});
    return;
  }
  for (const TargetBacklog& backlog : report.backlogs) {
    log.line(LogLevel::warning, "undelivered writes remain; replication resumes at the next start",
             closing.name,
             {{"target", backlog.target},
              {"tasks", backlog.tasks},
              {"dead_letters", backlog.dead_letters}});
  }
  if (report.in_doubt == 0) return;
  log.line(LogLevel::warning, "in-doubt writes remain and are resolved at the next start",
           closing.name, {{"writes", report.in_doubt}});
}

asio::awaitable<void> stop_server(http::Server* server, Duration grace, CancelSource& stopped) {
  if (server != nullptr) co_await server->stop(grace);
  stopped.cancel();
}

}  // namespace

Service::Service(World& world, config::Config config, Reader reader, std::ostream& log)
    : world_(world),
      config_(std::move(config)),
      reader_(std::move(reader)),
      log_(world, log, config_.log),
      events_(std::make_shared<EventHub>(world)),
      groups_(world, log_, events_),
      postgres_(world, log_, events_),
      jobs_(world),
      rate_limit_(rate_of(config_.api)),
      helpers_(world.executor()),
      background_(world.executor()),
      started_at_(world.mono_now()) {}

std::string Service::new_request_id() { return fmt::format("{:016x}", world_.random()); }

Result<void> Service::listen() {
  const config::ApiConfig& api = config_.api;
  GODWIT_CHECK(config::check_listen_security(api));
  GODWIT_TRY(const config::ListenAt at, config::parse_listen(api.listen));
  if (!at.is_loopback() && api.certificate_file.empty()) {
    log_.write(LogLevel::warning, "tokens are sent unencrypted: no certificate_file is set", {});
  }
  http::ServerOptions options{.address = at.address,
                              .port = at.port,
                              .max_connections = api.max_connections,
                              .certificate_file = api.certificate_file,
                              .key_file = api.key_file,
                              .log = &log_,
                              .name = "api"};
  options.refuse = [this](unsigned status, const std::string& reason) {
    const Code code = status == 500   ? Code::internal
                      : status == 501 ? Code::unsupported
                      : status == 503 ? Code::throttled
                                      : Code::invalid_argument;
    http::ServerResponse response{
        .status = status, .body = dump(error_json(Error(code, reason), new_request_id())) + "\n"};
    response.headers.set("Content-Type", "application/json");
    return response;
  };
  GODWIT_TRY(server_, http::listen(world_, std::move(options), [this](http::Exchange& exchange) {
               return serve(*this, exchange);
             }));
  // List the groups before the first request, which would otherwise find nothing amiss.
  return groups_.prepare(config_);
}

/// Listens with the token in `data_dir`, which is created if necessary. Without a token, any local
/// user could bypass the S3 access keys through the API.
Task<void> Service::listen_with_generated_token() {
  const std::string path = config::generated_token_path(config_.node);
  Disk& disk = world_.disk();
  auto read = [&] { return read_secret_if_there(disk, path, kKiB); };
  GODWIT_CO_TRY(const auto saved, co_await run_blocking(world_, std::move(read)));
  std::string& token = config_.api.generated_token;
  token = http::first_token(saved.value_or(""));
  const bool is_new = token.empty();
  if (is_new) token = new_secret(world_, 32);
  GODWIT_CO_CHECK(listen());
  if (config_.api.operate_token.empty()) {
    log_.write(LogLevel::info, "the API requires the generated token", {{"file", path}});
  }
  if (!is_new) co_return Result<void>();
  co_await groups_.make_data_dir_private();
  auto save = [&] {
    return replace_file(disk, path, as_bytes(token + "\n"), godwit::Access::owner_only);
  };
  auto file = co_await run_blocking(world_, std::move(save));
  if (!file) co_return fail(std::move(file).error().with_context("data_dir"));
  co_return Result<void>();
}

Task<void> Service::open() {
  access_log_.set_path(config_.log.access_file);
  GODWIT_CO_CHECK(co_await flush(access_log_));
  if (config_.s3) {
    GODWIT_CO_CHECK(co_await listen_with_generated_token());
  } else {
    GODWIT_CO_CHECK(listen());
  }
  background_.spawn(access_log_loop());
  log_.write(LogLevel::info, "listening",
             {{"address", server_->endpoint().to_string()}, {"node", config_.node.name}});
  start_webhooks();
  GODWIT_CO_CHECK(co_await groups_.open(config_));
  if (config_.s3) GODWIT_CO_CHECK(co_await open_s3());
  co_await postgres_.open(config_);
  GODWIT_CO_CHECK(co_await accept_forwarded(*this));
  ready_ = true;
  helpers_.spawn(history_loop());
  background_.spawn(warn_of_exposure());
  co_return Result<void>();
}

Task<void> Service::open_s3() {
  const config::S3Config& config = *config_.s3;
  s3_ = std::make_unique<S3Endpoint>(config, groups_, log_, access_log_);
  auto at = co_await s3_->listen(config);
  if (!at) co_return fail(std::move(at).error().with_context("[s3]"));
  log_.write(LogLevel::info, "listening for S3 clients", {{"address", at->to_string()}});
  background_.spawn(upload_expiry_loop());
  co_return Result<void>();
}

Task<void> Service::flush(AccessLog& access_log) {
  if (!access_log.is_enabled()) co_return Result<void>();
  auto write = [&] { return access_log.flush(world_.disk()); };
  auto flushed = co_await run_blocking(world_, std::move(write));
  if (!flushed) co_return fail(std::move(flushed).error().with_context("log.access_file"));
  co_return flushed;
}

/// Runs until the requests have ended, and then writes their last lines.
asio::awaitable<void> Service::access_log_loop() {
  const Context context = Context(world_).with_cancel(drained_.token());
  for (bool is_running = true; is_running;) {
    is_running = (co_await context.sleep(until_next(world_, kAccessLogInterval))).has_value();
    flushing_since_ = world_.mono_now();
    const Result<void> flushed = co_await flush(access_log_);
    flushing_since_.reset();
    const std::string error = flushed ? "" : flushed.error().to_string();
    if (std::exchange(flush_error_, error) == error || flushed) continue;
    log_.write(LogLevel::error, "cannot write the access log", {{"error", error}});
  }
}

std::string Service::access_log_error() const {
  const Duration waited = world_.mono_now() - flushing_since_.value_or(world_.mono_now());
  if (waited < kMaxFlushTime) return flush_error_;
  return "log.access_file: the disk has not responded for " + format_duration(waited);
}

asio::awaitable<void> Service::upload_expiry_loop() {
  const Context context = Context(world_).with_cancel(closing_.token());
  const Duration age = config_.s3->upload_expiry;
  Duration interval = std::chrono::hours(1);
  if (age > Duration::zero()) {
    interval = std::clamp<Duration>(age / 10, std::chrono::seconds(1), interval);
  }
  while (co_await context.sleep(interval)) {
    for (const auto& [name, group] : groups_.all()) {
      if (!group.host || !config_.s3->gateway.uses(name)) continue;
      // The call fails only if the group is closing.
      const auto count = co_await group.host->call(node::expire_uploads, age);
      if (count.value_or(0) > 0) {
        log_.line(LogLevel::info, "incomplete uploads have expired", name, {{"uploads", *count}});
      }
    }
  }
}

asio::awaitable<void> Service::warn_of_exposure() {
  const auto warn = [this](const std::vector<CheckResult>& findings) {
    for (const CheckResult& finding : findings) {
      if (finding.severity < Severity::warning) continue;
      log_.line(LogLevel::warning, finding.what, finding.group,
                {{"store", finding.about}, {"remedy", finding.todo}});
    }
  };
  warn(find_open_ports(config_));
  const Context context = Context(world_).with_cancel(closing_.token());
  warn(co_await find_public_versions(context, config_));
}

void Service::start_webhooks() {
  if (config_.event_webhooks.empty()) return;
  http::ClientOptions options;
  options.tls.ca_file = config_.node.ca_file;
  webhook_client_ = http::make_client(world_, options);
  const Context context = Context(world_).with_cancel(closing_.token());
  for (const auto& [group, url] : config_.event_webhooks) {
    auto events = events_->subscribe({.group = group, .writes = Writes::none});
    EventWebhook webhook{.group = group, .url = url};
    helpers_.spawn(
        post_events(context, *webhook_client_, log_, std::move(webhook), std::move(events)));
  }
}

asio::awaitable<void> Service::history_loop() {
  const Context context = Context(world_).with_cancel(closing_.token());
  do {
    co_await groups_.sample_history();
  } while (co_await context.sleep(until_next(world_, History::kInterval)));
}

asio::awaitable<void> Service::close() {
  ready_ = false;
  closing_.cancel();
  co_await helpers_.join();
  co_await postgres_.close();
  if (webhook_client_) (void)co_await webhook_client_->close();
  TaskGroup stopping(world_.executor());
  // Keep connections open while targets catch up, so that waiting clients still get their result.
  CancelSource server_stopped;
  stopping.spawn(stop_server(server_.get(), config_.node.drain + 2 * kGrace, server_stopped));
  const MonoTime begun = world_.mono_now();
  const Duration drain = config_.node.drain;
  const Duration grace = std::max(drain, kGrace);
  if (s3_) co_await s3_->close(grace);
  (void)co_await world_.sleep_until(begun + grace, server_stopped.token());
  // The targets get the time that the requests have left over, and enough for the last upload.
  const Duration left = std::max(drain - (world_.mono_now() - begun), std::min(drain, kGrace));
  jobs_.cancel_all();
  // Closing the groups also ends the HTTP requests that are still waiting for a store.
  const std::vector<GroupClosing> closings = co_await groups_.close(left);
  co_await stopping.join();
  for (const GroupClosing& closing : closings) log_closing(log_, closing);
  co_await jobs_.join();
  drained_.cancel();
  co_await background_.join();
  s3_.reset();
  groups_.destroy_groups();
}

Task<config::Config> Service::read_config() { return run_blocking(world_, reader_); }

Task<ReloadReport> Service::reload(ReloadMode mode) {
  GODWIT_CO_TRY(const config::Config fresh, co_await read_config());
  std::optional<config::Config> copy;  // a dry run changes only this copy
  if (mode == ReloadMode::dry_run) {
    copy = config_;
  } else if (fresh.log.access_file != config_.log.access_file) {
    AccessLog trial;
    trial.set_path(fresh.log.access_file);
    GODWIT_CO_CHECK(co_await flush(trial));
  }
  Reload reload({.config = copy ? *copy : config_,
                 .log = log_,
                 .rate_limit = rate_limit_,
                 .groups = groups_,
                 .server = *server_,
                 .s3 = s3_.get()},
                fresh, mode);
  ReloadReport report = co_await reload.run();
  if (mode == ReloadMode::dry_run) co_return report;
  access_log_.set_path(config_.log.access_file);
  for (const std::string& key : report.applied) {
    log_.write(LogLevel::info, "reloaded", {{"key", key}});
  }
  for (const ReloadReport::Refused& refused : report.refused) {
    log_.write(LogLevel::warning, "not reloaded", {{"key", refused.key}, {"why", refused.why}});
  }
  co_return report;
}

}  // namespace godwit::daemon

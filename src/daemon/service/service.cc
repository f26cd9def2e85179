#include "daemon/service/service.h"

#include <fmt/format.h>

#include <utility>

#include "base/assert.h"
#include "base/duration.h"
#include "daemon/monitoring/event_webhook.h"
#include "daemon/monitoring/exposure.h"
#include "daemon/monitoring/problem_tracker.h"
#include "daemon/service/forwarding.h"
#include "http/calls.h"
#include "http/webhook.h"
#include "node/admin.h"
#include "world/context.h"
#include "world/disk.h"
#include "world/secret.h"
#include "world/signal.h"

namespace godwit::daemon {
namespace {

/// Minimum time allowed for in-flight requests at shutdown.
constexpr Duration kGrace = std::chrono::seconds(3);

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

Service::Service(World& world, config::Config config, Reader reader, std::ostream& log,
                 Embedding embedding)
    : ApiService(world, config, log),
      config_(std::move(config)),
      reader_(std::move(reader)),
      embedding_(std::move(embedding)),
      groups_(world, log_, events_, embedding_.hosting),
      jobs_(world),
      helpers_(world.executor()),
      background_(world.executor()) {
  if (!shard().is_whole()) log_.set_shard(shard().index);
}

Result<void> Service::listen_and_list_groups() {
  GODWIT_CHECK(listen(embedding_.api));
  // List the groups before the first request, which would otherwise find nothing amiss.
  return groups_.prepare(config_);
}

Task<Reply> Service::handle(std::size_t route, ApiRequest request) {
  Call call{std::move(request), *this};
  co_return co_await dispatch(call, routes()[route]);
}

std::string Service::hook_secret(const ApiRequest& request) {
  const auto group = groups_.all().find(request.path.at("group"));
  return group == groups_.all().end() ? "" : group->second.detect.hook_secret;
}

Task<void> listen_with_token(ApiService& service, config::Config& config,
                             std::function<Result<void>()> listen) {
  if (!config.s3) co_return listen();
  World& world = service.world();
  const std::string path = config::generated_token_path(config.node);
  Disk& disk = world.disk();
  auto read = [&] { return read_secret_if_there(disk, path, kKiB); };
  GODWIT_CO_TRY(const auto saved, co_await run_blocking(world, std::move(read)));
  std::string& token = config.api.generated_token;
  token = http::first_token(saved.value_or(""));
  const bool is_new = token.empty();
  if (is_new) token = new_secret(world, 32);
  GODWIT_CO_CHECK(listen());
  if (config.api.operate_token.empty()) {
    service.log().write(LogLevel::info, "the API requires the generated token", {{"file", path}});
  }
  if (!is_new) co_return Result<void>();
  co_await make_data_dir_private(world, config);
  auto save = [&] {
    return replace_file(disk, path, as_bytes(token + "\n"), godwit::Access::owner_only);
  };
  auto file = co_await run_blocking(world, std::move(save));
  if (!file) co_return fail(std::move(file).error().with_context("data_dir"));
  co_return Result<void>();
}

Task<void> Service::open() {
  GODWIT_CO_CHECK(co_await open_access_log());
  if (embedding_.front != nullptr) {
    GODWIT_CO_CHECK(listen_and_list_groups());
  } else {
    GODWIT_CO_CHECK(
        co_await listen_with_token(*this, config_, [this] { return listen_and_list_groups(); }));
    background_.spawn(access_log_loop(drained_.token()));
    log_.write(LogLevel::info, "listening",
               {{"address", server_->endpoint().to_string()}, {"node", config_.node.name}});
  }
  start_webhooks();
  co_await monitor_.check_certificates();
  GODWIT_CO_CHECK(co_await groups_.open(config_));
  if (config_.s3) GODWIT_CO_CHECK(co_await open_s3());
  GODWIT_CO_CHECK(co_await accept_forwarded(*this));
  ready_ = true;
  helpers_.spawn(sampling_loop());
  helpers_.spawn(monitor_.run(Context(world_).with_cancel(closing_.token()), s3_.get()));
  if (shard().index == 0) background_.spawn(warn_of_exposure());
  co_return Result<void>();
}

Task<void> Service::open_s3() {
  const config::S3Config& config = *config_.s3;
  s3_ = std::make_unique<S3Endpoint>(config, groups_, log_, outermost().access_log());
  GODWIT_CO_CHECK(co_await s3_->set_providers(config_.providers));
  auto at = co_await s3_->listen(config, embedding_);
  if (!at) co_return fail(std::move(at).error().with_context("[s3]"));
  if (embedding_.front == nullptr)
    log_.write(LogLevel::info, "listening for S3 clients", {{"address", at->to_string()}});
  background_.spawn(upload_expiry_loop());
  co_return Result<void>();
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
  options.idle_timeout = http::kWebhookIdleTimeout;
  webhook_client_ = http::make_client(world_, options);
  const Context context = Context(world_).with_cancel(closing_.token());
  for (const auto& [group, receiver] : config_.event_webhooks) {
    auto events = events_->subscribe({.group = group, .writes = Writes::none});
    EventWebhook webhook{.group = group, .url = receiver.url, .token = receiver.token};
    helpers_.spawn(
        post_events(context, *webhook_client_, log_, std::move(webhook), std::move(events)));
  }
}

asio::awaitable<NodeState> Service::node_state() {
  NodeState state = monitor_.state();
  state.access_log_error = outermost().access_log_error();
  // Refresh the imports, because operators start an import and then poll the status for its end.
  if (ready_ && s3_) {
    if (auto imports = co_await s3_->imports()) state.imports = *std::move(imports);
  }
  co_return state;
}

void Service::emit(const std::string& group, Event event) {
  GODWIT_ASSERT(ready_);
  helpers_.spawn(groups_.emit(group, std::move(event)));
}

/// Observes the groups, for the console's charts and for the events about problems.
asio::awaitable<void> Service::sampling_loop() {
  const Context context = Context(world_).with_cancel(closing_.token());
  std::map<std::string, ProblemTracker> trackers;
  do {
    const NodeState node = co_await node_state();
    for (auto& [name, group] : groups_.all()) {
      const Result<Observation> seen = co_await group.observe(node);
      if (!seen) continue;  // an overloaded group misses a sample
      if (seen->status) group.history.add_sample(world_.mono_now(), *seen->status);
      if (embedding_.front != nullptr) continue;  // the front tracks all shards together
      for (Event& event : trackers[name].update(seen->problems, world_.mono_now()))
        co_await groups_.emit(name, std::move(event));
    }
  } while (co_await context.sleep(until_next(world_, History::kInterval)));
}

asio::awaitable<void> Service::close() {
  ready_ = false;
  closing_.cancel();
  co_await helpers_.join();
  if (webhook_client_) (void)co_await webhook_client_->close();
  const Duration drain = embedding_.hosting.limit_drain(config_.node.drain_timeout);
  TaskGroup stopping(world_.executor());
  // Keep connections open while targets catch up, so that waiting clients still get their result.
  CancelSource server_stopped;
  stopping.spawn(stop_server(server_.get(), drain + 2 * kGrace, server_stopped));
  const MonoTime begun = world_.mono_now();
  const Duration grace = std::max(drain, kGrace);
  if (s3_) co_await s3_->close(grace);
  (void)co_await world_.sleep_until(begun + grace, server_stopped.token());
  // The targets get the time that the requests have left over, and enough for the last upload.
  const Duration left = std::max(drain - (world_.mono_now() - begun), std::min(drain, kGrace));
  jobs_.cancel_all();
  // Closing the groups also ends the HTTP requests that are still waiting for a store.
  const std::vector<GroupClosing> closings = co_await groups_.close(left);
  co_await stopping.join();
  for (const GroupClosing& closing : closings) {
    if (closing.report && embedding_.hosting.has_successor()) {
      log_.line(LogLevel::info, "the shard is left to its next owner", closing.name, {});
    } else {
      log_closing(log_, closing);
    }
  }
  co_await jobs_.join();
  drained_.cancel();
  co_await background_.join();
  co_await monitor_.join();
  s3_.reset();
  groups_.destroy_groups();
}

Task<config::Config> Service::read_config() { return run_blocking(world_, reader_); }

Task<ReloadReport> Service::reload(ReloadMode mode) {
  GODWIT_CO_TRY(const config::Config fresh, co_await read_config());
  std::optional<config::Config> copy;  // a dry run changes only this copy
  if (mode == ReloadMode::dry_run) {
    copy = config_;
  } else {
    GODWIT_CO_CHECK(co_await try_access_log(fresh.log));
  }
  Reload reload({.config = copy ? *copy : config_,
                 .api = api_components(),
                 .groups = groups_,
                 .s3 = s3_.get()},
                fresh, mode);
  ReloadReport report = co_await reload.run();
  if (mode == ReloadMode::dry_run) co_return report;
  co_await monitor_.check_certificates(report.applied);
  co_await monitor_.check_secret(s3_.get());
  if (embedding_.front == nullptr) finish_reload(report);
  co_return report;
}

}  // namespace godwit::daemon

#include "daemon/resources/served_shard.h"

#include <algorithm>
#include <utility>

#include "node/session/admin.h"

namespace godwit::daemon {
namespace {

constexpr Duration kSecretCheckInterval = std::chrono::seconds(2);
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

Result<void> begin_stop(node::Session& session) {
  session.admin().shutdown().begin();
  return {};
}

asio::awaitable<void> stop_server(http::Server* server, Duration grace, CancelSource& stopped) {
  if (server != nullptr) co_await server->stop(grace);
  stopped.cancel();
}

/// Publishes the IDs of this node's secrets. Returns a store of each node whose secrets differ.
std::vector<std::string> exchange_secret_ids(node::Session& session,
                                             const std::vector<std::string>& ids) {
  std::vector<std::string> stores;
  for (const auto& [store, theirs] : session.admin().other_nodes().exchange_secret_ids(ids)) {
    if (!objects::accept_each_other(ids, theirs)) stores.push_back(store);
  }
  return stores;
}

node::Hosting hosting_of(const ServedShard::Node& node, std::uint32_t index,
                         std::shared_ptr<Tenure> tenure) {
  const config::Layout& layout = node.config.layout;
  node::Hosting hosting{.shard = {index, layout.shards},
                        .owners = layout.shared_stores.empty() ? nullptr : &node.addresses.owners,
                        .traces = node.traces,
                        .tenure = std::move(tenure),
                        .region = node.addresses.region,
                        .node = node.addresses.node,
                        .etcd = layout.etcd};
  hosting.etcd.prefix += hosting.shard.path();
  return hosting;
}

}  // namespace

ServedShard::ServedShard(Node node, std::uint32_t index, std::shared_ptr<Tenure> tenure)
    : node_(std::move(node)),
      own_log_(tenure || config_.layout.shards > 1
                   ? std::make_unique<LineLog>(world_, node_.log_stream, config_.log)
                   : nullptr),
      groups_(world_, log(), node_.publish, hosting_of(node_, index, std::move(tenure))) {
  if (!shard().is_whole()) own_log_->set_shard(index);
}

Task<void> ServedShard::open(RoutedPorts ports) {
  const auto listener_of = [&](const std::string& group) -> http::ServerFactory {
    if (ports.nodes) return listener(peers::Door::peers, group, *ports.nodes);
    return http::listen;
  };
  GODWIT_CO_CHECK(co_await groups_.open(config_, listener_of));
  if (config_.s3) GODWIT_CO_CHECK(co_await open_s3(ports.s3));
  is_open_ = true;
  co_return Result<void>();
}

Task<void> ServedShard::open_s3(std::optional<http::Endpoint> routed) {
  const config::S3Config& config = *config_.s3;
  s3_ = std::make_unique<S3Endpoint>(config, groups_, log(), node_.access_log, node_.audit_log);
  GODWIT_CO_CHECK(co_await s3_->set_providers(config_.providers));
  if (!shard().is_whole())
    GODWIT_CO_CHECK(
        co_await s3_->join_shards(shard(), node_.addresses, listener(peers::Door::shards)));
  http::ServerFactory listen = http::listen;
  if (routed) listen = listener(peers::Door::s3, {}, *routed);
  auto at = co_await s3_->listen(config, listen);
  if (!at) co_return fail(std::move(at).error().with_context("[s3]"));
  if (!routed)
    log().write(LogLevel::info, "listening for S3 clients", {{"address", at->to_string()}});
  background_.spawn(upload_expiry_loop());
  background_.spawn(secret_loop());
  co_return Result<void>();
}

Result<S3Endpoint*> ServedShard::find_s3() {
  if (s3_) return s3_.get();
  if (config_.s3) return fail(Code::unavailable, "the S3 endpoint is not open yet");
  return fail(Error(Code::precondition_failed, "this daemon has no S3 endpoint")
                  .with_hint("add [s3] to the config, or use godwit serve"));
}

http::ServerFactory ServedShard::listener(peers::Door door, const std::string& group,
                                          http::Endpoint address) {  // NOLINT(*-value-param): moved
  const auto is_owner = [tenure = groups_.hosting().tenure] {
    return !tenure || tenure->is_valid();
  };
  return doors_.try_emplace(std::pair(door, group), world_, std::move(address), is_owner)
      .first->second.factory();
}

asio::awaitable<bool> ServedShard::serve(peers::Door door, http::Exchange& exchange,
                                         std::string group) {
  const auto inlet = doors_.find({door, std::move(group)});
  // Other regions take part in the opening and closing of a shard.
  if (inlet == doors_.end() || (!is_open_ && door != peers::Door::peers)) co_return false;
  co_return co_await inlet->second.serve(exchange);
}

asio::awaitable<NodeState> ServedShard::state() {
  if (is_open_ && s3_) {
    if (auto imports = co_await s3_->imports()) measured_.imports = *std::move(imports);
  }
  NodeState state = node_.state();
  state.unreadable_records = measured_.unreadable_records;
  state.other_secrets = measured_.other_secrets;
  state.imports = measured_.imports;
  co_return state;
}

// The calls fail only if their thread is overloaded or stopping. The last results then stay.
asio::awaitable<void> ServedShard::check_secret() {
  if (!s3_) co_return;
  const auto count = [](objects::Registry& registry) -> Task<objects::SecretUse> {
    co_return registry.secret_use();
  };
  if (const auto use = co_await s3_->call(count)) measured_.unreadable_records = use->unreadable;
  const std::vector<std::string> ids = objects::secret_ids(config_.node.cluster_secret);
  for (const auto& [name, group] : groups_.all()) {
    if (!group.host || !config_.s3->gateway.uses(name)) continue;
    auto stores = co_await group.host->call(exchange_secret_ids, ids);
    if (stores) measured_.other_secrets[name] = *std::move(stores);
  }
}

asio::awaitable<void> ServedShard::secret_loop() {
  const Context context = Context(world_).with_cancel(closing_.token());
  do {
    co_await check_secret();
  } while (co_await context.sleep(until_next(world_, kSecretCheckInterval)));
}

asio::awaitable<void> ServedShard::upload_expiry_loop() {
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
        log().line(LogLevel::info, "incomplete uploads have expired", name, {{"uploads", *count}});
      }
    }
  }
}

asio::awaitable<void> ServedShard::close_all(std::vector<std::shared_ptr<ServedShard>> shards,
                                             http::Server* api) {
  GODWIT_ASSERT(!shards.empty());
  const ServedShard& first = *shards.front();
  const Duration drain = first.groups_.hosting().limit_drain(first.config_.node.drain_timeout);
  TaskGroup closings(first.world_.executor());
  // Keep connections open while targets catch up, so that waiting clients still get their result.
  CancelSource api_stopped;
  closings.spawn(stop_server(api, drain + 2 * kGrace, api_stopped));
  for (const auto& shard : shards) {
    shard->is_open_ = false;
    closings.spawn(shard->close(drain, api_stopped.token()));
  }
  co_await closings.join();
  for (const auto& shard : shards) co_await shard->jobs_.join();
}

asio::awaitable<void> ServedShard::close(Duration drain, CancelToken api_stopped) {
  closing_.cancel();
  const node::Hosting& hosting = groups_.hosting();
  if (hosting.tenure && !hosting.tenure->is_valid()) {
    // All calls of a former owner fail, which is no news.
    own_log_->configure({.level = LogLevel::error, .format = config_.log.format});
  } else {
    for (const auto& [name, group] : groups_.all()) {
      // The call fails only if the group is overloaded. Closing the group then begins the stop.
      if (group.host) std::ignore = co_await group.host->call(begin_stop);
    }
  }
  const MonoTime begun = world_.mono_now();
  const Duration grace = std::max(drain, kGrace);
  if (s3_) co_await s3_->close(grace);
  std::ignore = co_await world_.sleep_until(begun + grace, api_stopped);  // either end will do
  // The targets get the time that the requests have left over, and enough for the last upload.
  const Duration left = std::max(drain - (world_.mono_now() - begun), std::min(drain, kGrace));
  jobs_.cancel_all();
  // Closing the groups also ends the HTTP requests that are still waiting for a store.
  const std::vector<GroupClosing> closings = co_await groups_.close(left);
  for (const GroupClosing& closing : closings) {
    if (closing.report && hosting.has_successor()) {
      log().line(LogLevel::info, "the shard is left to its next owner", closing.name, {});
    } else {
      log_closing(log(), closing);
    }
  }
  co_await background_.join();
}

}  // namespace godwit::daemon

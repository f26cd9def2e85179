#include "daemon/service/service.h"

#include <fmt/format.h>

#include <utility>

#include "base/assert.h"
#include "base/duration.h"
#include "daemon/monitoring/event_webhook.h"
#include "daemon/monitoring/exposure.h"
#include "daemon/service/audit.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/scopes.h"
#include "http/calls.h"
#include "http/webhook.h"
#include "world/context.h"
#include "world/disk.h"
#include "world/secret.h"
#include "world/signal.h"

namespace godwit::daemon {
namespace {

/// Calls `listen`. With [s3], first sets the API token from `data_dir`, which is created if
/// necessary. Without a token, any local user could bypass the S3 access keys through the API.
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

/// Runs `check` of node/stores/hosting.h for each group.
Task<void> check_storage(const config::Config& config, decltype(&node::check_sharding) check,
                         Context context) {
  // A reload may replace the groups.
  for (const std::vector<GroupConfig> groups = config.groups; const GroupConfig& group : groups)
    GODWIT_CO_CHECK(co_await check(context, group, config.layout.shards));
  co_return Result<void>();
}

Task<GroupStatus> status_of_all_shards(Service& service, const std::string& group) {
  co_return co_await Dispatcher(service, {group})
      .within(kStatusTimeout)
      .run<node::calls::node_status>();
}

}  // namespace

Service::Service(World& world, config::Config config, Reader reader, std::ostream& log)
    : ApiService(world, config, log),
      config_(std::move(config)),
      reader_(std::move(reader)),
      log_stream_(log) {
  for (const GroupConfig& group : config_.groups)
    watches_.try_emplace(group.name, *this, group.name);
}

Task<Reply> Service::handle(std::size_t route, ApiRequest request) {
  Call call{std::move(request), *this};
  co_return co_await run_in_scope(call, routes()[route]);
}

void Service::audit(const RouteInfo& route, const ApiRequest& request, const Reply& reply,
                    const gateway::AccessRecord& access) {
  audit_api_request(*this, route, request, reply, access);
}

std::string Service::hook_secret(const ApiRequest& request) {
  const auto group = groups().all().find(request.path.at("group"));
  return group == groups().all().end() ? "" : group->second.detect.hook_secret;
}

std::shared_ptr<ServedShard> Service::make_shard(std::uint32_t index,
                                                 std::shared_ptr<Tenure> tenure) {
  const auto publish = [this, index](const std::string& group, const Event& event) {
    if (watches_.at(group).events().is_news(index, event)) events_->publish(group, event);
  };
  ServedShard::Node node{.world = world_,
                         .config = config_,
                         .log = log_,
                         .log_stream = log_stream_,
                         .access_log = access_log_,
                         .audit_log = audit_log(),
                         .addresses = router_.addresses(),
                         .state = std::bind_front(&Service::node_state, this),
                         .publish = publish,
                         .traces = traces_};
  return std::make_shared<ServedShard>(std::move(node), index, std::move(tenure));
}

Service::Shards Service::make_fixed_shards() {
  Shards fixed;
  for (std::uint32_t index = 0; has_fixed_shards() && index < config_.layout.shards; ++index)
    fixed[index] = make_shard(index, nullptr);
  return fixed;
}

std::shared_ptr<ServedShard> Service::shard(std::uint32_t index) const {
  const auto found = shards_.find(index);
  return found == shards_.end() ? nullptr : found->second;
}

std::vector<std::shared_ptr<ServedShard>> Service::shards() const {
  std::vector<std::shared_ptr<ServedShard>> served;
  for (const auto& [index, each] : shards_) {
    if (has_fixed_shards() || each->is_open()) served.push_back(each);
  }
  return served;
}

std::string Service::why_closed(std::uint32_t index) const {
  const auto failure = failures_.find(index);
  if (failure == failures_.end())
    return fmt::format("the shard is not open on {}", config_.node.name);
  return fmt::format("{} cannot open the shard: {}", config_.node.name,
                     failure->second.to_string());
}

Result<void> Service::listen_and_list_groups() {
  GODWIT_CHECK(listen());
  // List the groups before the first request, which would otherwise find nothing amiss.
  for (const auto& [index, each] : shards_) GODWIT_CHECK(each->groups().prepare(config_));
  return has_fixed_shards() ? Result<void>() : blueprint_.prepare(config_);
}

Task<void> Service::open() {
  if (!has_only_shard()) {
    GODWIT_CO_CHECK(check_places(config_.groups, config_.node.data_dir));
    GODWIT_CO_CHECK(co_await check_storage(config_, node::check_sharding, Context(world_)));
  }
  GODWIT_CO_CHECK(co_await open_access_log());
  GODWIT_CO_CHECK(
      co_await listen_with_token(*this, config_, [this] { return listen_and_list_groups(); }));
  background_.spawn(access_log_loop(drained_.token()));
  background_.spawn(spans_.run(Context(world_).with_cancel(drained_.token())));
  log_.write(LogLevel::info, "listening",
             {{"address", server_->endpoint().to_string()}, {"node", config_.node.name}});
  GODWIT_CO_CHECK(router_.open());
  start_webhooks();
  co_await monitor_.check_certificates();
  if (!config_.layout.shared_stores.empty()) GODWIT_CO_CHECK(join_etcd());
  if (has_fixed_shards()) {
    const auto open_one = std::bind_front(&Service::open_shard, this);
    GODWIT_CO_CHECK(
        node::combined(co_await node::ask_each<void>(world_, config_.layout.shards, open_one)));
  }
  // By now, a second daemon has failed to lock the groups in `data_dir`.
  co_await make_data_dir_private(world_, config_);
  GODWIT_CO_TRY(const Bytes audit_size, parse_bytes(config_.node.audit_size));
  audit_log().open({config_.node.data_dir + "/audit_log", audit_size, config_.node.name});
  ready_ = true;
  helpers_.spawn(sampling_loop());
  helpers_.spawn(monitor_.run(Context(world_).with_cancel(closing_.token())));
  background_.spawn(warn_of_exposure());
  co_return Result<void>();
}

Result<void> Service::join_etcd() {
  const config::Layout& layout = config_.layout;
  etcd_transport_ = http::make_client(world_);
  GODWIT_TRY(etcd_, etcd::Client::make(*etcd_transport_,
                                       node::etcd_options_of(layout.etcd, config_.groups.front())));
  peers::Addresses& addresses = router_.addresses();
  addresses.url = layout.nodes.at(config_.node.name);
  // A node with another number of shards must not take any of these shards.
  Ownership::Options options{
      .prefix = fmt::format("{}/{}/regions-{}", layout.etcd.prefix, layout.service, layout.shards),
      .region = layout.region,
      .node = config_.node.name,
      .url = addresses.url,
      .shards = layout.shards,
      .serve = std::bind_front(&Service::own_shard, this),
      .probe = [this] { return check_storage(config_, node::check_sharding, Context(world_)); },
      .self_test = std::bind_front(check_storage, std::cref(config_), node::test_storage),
      .ping = std::bind_front(&peers::TunnelClient::ping, &router_.tunnels()),
      .pings_received = std::bind_front(&peers::TunnelClient::pings_received, &router_.tunnels())};
  ownership_.emplace(world_, *etcd_, addresses.owners, log_, std::move(options)).start();
  return {};
}

Task<void> Service::open_shard(std::uint32_t index) {
  ServedShard& opening = *shards_.at(index);
  GODWIT_CO_CHECK(co_await opening.open(router_.ports()));
  co_return co_await accept_forwarded(*this, opening);
}

/// Opens a claimed shard, serves it until `stop` is cancelled, and closes it.
Task<void> Service::own_shard(std::uint32_t index, std::shared_ptr<Tenure> tenure,
                              CancelToken stop) {
  while (reloads_ > 0) co_await changed_.wait();
  const std::shared_ptr<ServedShard> owned = make_shard(index, std::move(tenure));
  GODWIT_CO_TRY(const auto api,
                owned->listener(peers::Door::api)(
                    world_, {}, std::bind_front(serve_tunnelled, std::ref(*this), index)));
  shards_[index] = owned;
  ++openings_;
  Result<void> opened = owned->groups().prepare(config_);
  if (opened) opened = co_await open_shard(index);
  --openings_;
  changed_.notify_all();
  failures_.erase(index);
  if (opened) {
    std::ignore = co_await world_.sleep_until(kNoDeadline, stop);  // ends by cancellation
  } else {
    failures_.emplace(index, opened.error());
    log_.write(LogLevel::error, "cannot open a shard",
               {{"shard", index}, {"error", opened.error().to_string()}});
  }
  while (reloads_ > 0) co_await changed_.wait();
  co_await ServedShard::close_all(std::vector(1, owned), api.get());
  shards_.erase(index);
  co_return opened;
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

NodeState Service::node_state() const {
  NodeState state = monitor_.state();
  state.access_log_error = access_log_error();
  state.span_export_error = spans_.error();
  return state;
}

asio::awaitable<void> Service::sampling_loop() {
  const Context context = Context(world_).with_cancel(closing_.token());
  bool is_due = has_fixed_shards();  // other shards have yet to be claimed
  do {
    if (std::exchange(is_due, true)) {
      for (auto& [name, watch] : watches_) co_await watch.sample(context);
      for (const auto& [index, each] : shards_) each->log().summarize_due();
    }
  } while (co_await context.sleep(until_next(world_, History::kInterval)));
}

asio::awaitable<void> Service::close() {
  ready_ = false;
  closing_.cancel();
  co_await helpers_.join();
  // A node that leaves its shards to others still passes requests on meanwhile.
  http::Server* api = server_.get();
  if (has_fixed_shards()) co_await ServedShard::close_all(shards(), std::exchange(api, nullptr));
  if (ownership_) co_await ownership_->leave();
  co_await router_.close(api);
  if (ownership_) co_await ownership_->stop();
  // Closing idle connections cannot fail in a way that matters now.
  std::ignore = co_await router_.tunnels().close();
  if (etcd_transport_) std::ignore = co_await etcd_transport_->close();
  if (webhook_client_) std::ignore = co_await webhook_client_->close();
  drained_.cancel();
  co_await background_.join();
  co_await monitor_.join();
  while (reloads_ > 0) co_await changed_.wait();
  shards_.clear();
}

Task<config::Config> Service::read_config() { return run_blocking(world_, reader_); }

Task<ReloadReport> Service::reload(ReloadMode mode) {
  GODWIT_CO_TRY(const config::Config fresh, co_await read_config());
  if (mode == ReloadMode::apply) GODWIT_CO_CHECK(co_await try_access_log(fresh.log));
  while (openings_ > 0) co_await changed_.wait();
  if (closing_.token().cancelled()) co_return fail(Code::unavailable, "the node is stopping");
  ++reloads_;
  const ReloadReport report = co_await apply(fresh, mode);
  --reloads_;
  changed_.notify_all();
  co_return report;
}

asio::awaitable<ReloadReport> Service::apply(const config::Config& fresh, ReloadMode mode) {
  std::optional<config::Config> copy;  // a dry run changes only this copy
  if (mode == ReloadMode::dry_run) copy = config_;
  Reload::Components running{.config = copy ? *copy : config_,
                             .api = api_components(),
                             .renew_s3_port = std::bind_front(&Router::renew_s3_port, &router_),
                             .renew_node_port = std::bind_front(&Router::renew_node_port, &router_),
                             .status_of = std::bind_front(status_of_all_shards, std::ref(*this))};
  const auto served = shards();
  for (const auto& each : served) {
    running.shards.push_back(&each->groups());
    if (each->s3() != nullptr) running.gateways.push_back(each->s3());
  }
  if (!has_fixed_shards()) running.shards.push_back(&blueprint_);
  Reload changes(running, fresh, mode);
  const ReloadReport report = co_await changes.run();
  if (mode == ReloadMode::dry_run) co_return report;
  traces_->configure(config_.trace);
  for (const auto& [name, group] : blueprint_.all()) {
    *std::ranges::find(config_.groups, name, &GroupConfig::name) = *group.config;
    config_.detect[name] = group.detect;
  }
  for (const auto& each : served) {
    each->log().configure(config_.log);
    co_await each->check_secret();
  }
  co_await monitor_.check_certificates(report.applied);
  finish_reload(report);
  co_return report;
}

}  // namespace godwit::daemon

#include "daemon/front/front.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "daemon/front/group_api.h"
#include "daemon/monitoring/problem_tracker.h"
#include "world/secret.h"

namespace godwit::daemon {
namespace {

/// Returns the settings on which the ports and the routing depend.
auto routing_of(const config::Config& config) {
  const config::Layout& layout = config.layout;
  const config::S3Config s3 = config.s3.value_or(config::S3Config{.listen = ""});
  return std::tuple(config.groups.front().name, config.node.name, config.node.data_dir,
                    layout.region, layout.shared_stores.empty(), layout.link.listen,
                    layout.link.client_ca_file, layout.link.certificate_file.empty(),
                    layout.etcd.prefix, s3.listen, s3.gateway.domain, s3.certificate_file.empty());
}

Result<void> check_reloadable(const config::Config& running, const config::Config& wanted) {
  if (wanted.layout.shards != running.layout.shards)
    return fail(Code::precondition_failed, "the number of shards cannot change: undo that edit");
  if (routing_of(wanted) == routing_of(running)) return {};
  return fail(Error(Code::precondition_failed,
                    "this node's region, data_dir, ports, use of TLS or domain have changed")
                  .with_hint("restart the node, or undo that change"));
}

/// Returns `running` with the tokens, cluster secret and providers of `wanted`, and without the
/// access keys and rights that `wanted` lacks.
config::Config with_revocations(config::Config running, const config::Config& wanted) {
  running.api.read_token = wanted.api.read_token;
  running.api.operate_token = wanted.api.operate_token;
  running.api.metrics_token = wanted.api.metrics_token;
  if (!running.node.cluster_secret.empty()) {
    running.providers = wanted.providers;
    running.node.cluster_secret = wanted.node.cluster_secret;
  }
  if (running.s3) {
    std::vector<objects::AccessKey>& keys = running.s3->gateway.keys;
    keys = objects::without_new_rights(keys, wanted.s3.value_or(config::S3Config()).gateway.keys);
  }
  return running;
}

/// Combines the front's report, which knows only [api] and [log], with those of the open shards.
ReloadReport combine(ReloadReport front, const std::vector<ReloadReport>& shards) {
  std::set<std::string> applied(front.applied.begin(), front.applied.end());
  std::map<std::string, ReloadReport::Refused> refused;
  for (const ReloadReport::Refused& change : front.refused) {
    applied.insert(change.key);
    if (change.key.starts_with("api.")) refused.emplace(change.key, change);
  }
  for (const ReloadReport& shard : shards) {
    applied.insert(shard.applied.begin(), shard.applied.end());
    for (const ReloadReport::Refused& change : shard.refused) {
      if (!change.key.starts_with("api.")) refused.emplace(change.key, change);
    }
    if (front.notes.empty()) front.notes = shard.notes;
  }
  front.refused.clear();
  for (const auto& [key, change] : refused) {
    applied.erase(key);
    front.refused.push_back(change);
  }
  front.applied.assign(applied.begin(), applied.end());
  return front;
}

/// Returns the problems in a merged status, with only the fields that a `ProblemTracker` reads.
std::vector<Attention> problems_in(const Json& status) {
  std::vector<Attention> problems;
  for (const Json& each : status["attention"]) {
    problems.push_back(
        {.kind = each.value("kind", ""),
         .subject = {.target = each.value("target", ""), .resource = each.value("resource", "")},
         .message = each.value("message", "")});
  }
  return problems;
}

/// Stops two servers concurrently. Either may be null.
asio::awaitable<void> stop_ports(World& world, http::Server* first, http::Server* second) {
  TaskGroup stopping(world.executor());
  for (http::Server* const port : {first, second}) {
    if (port != nullptr) stopping.spawn(port->stop(kOwnerPatience));
  }
  co_await stopping.join();
}

}  // namespace

Front::Front(World& world, config::Config config, Service::Reader reader, std::ostream& log)
    : ApiService(world, config, log),
      config_(std::move(config)),
      reader_(std::move(reader)),
      addresses_(config_.layout.region, config_.node.name, config_.node.ca_file),
      local_(*this, config_, addresses_, log) {}

Task<void> Front::open() {
  const config::Layout& layout = config_.layout;
  GODWIT_CO_CHECK(check_places(config_.groups, config_.node.data_dir));
  GODWIT_CO_CHECK(co_await check_storage());
  GODWIT_CO_CHECK(co_await open_access_log());
  GODWIT_CO_CHECK(co_await listen_with_token(*this, config_, [this] { return open_ports(); }));
  background_.spawn(access_log_loop(drained_.token()));
  if (!layout.shared_stores.empty()) GODWIT_CO_CHECK(join_etcd());
  tracking_.spawn(track_problems());
  if (!layout.region.empty()) co_return Result<void>();
  for (std::uint32_t shard = 0; shard < layout.shards; ++shard)
    fixed_shards_.spawn(store_result(local_.run(shard, nullptr, closing_.token()), last_run_));
  co_return co_await local_.wait_until_open(layout.shards);
}

Task<void> Front::check_storage() {
  const GroupConfig group = config_.groups.front();  // a reload may replace `config_`
  co_return co_await node::check_sharding(Context(world_), group, config_.layout.shards);
}

Task<void> Front::test_storage(const Context& context) {
  const GroupConfig group = config_.groups.front();
  co_return co_await node::test_storage(context, group, config_.layout.shards);
}

Result<void> Front::open_ports() {
  GODWIT_CHECK(renew_credentials(config_));
  GODWIT_TRY(http::ServerOptions options, peers::port_options_of({.listen = "127.0.0.1:1"}, log_));
  options.port = 0;
  GODWIT_TRY(loopback_,
             http::listen(world_, options, std::bind_front(&Router::serve_loopback, &router_)));
  addresses_.loopback = {loopback_->endpoint(), new_secret(world_, 32)};
  GODWIT_CHECK(listen());
  log_.write(LogLevel::info, "listening",
             {{"address", endpoint().to_string()}, {"node", config_.node.name}});
  if (!config_.layout.link.listen.empty()) {
    GODWIT_TRY(options, peers::port_options_of(config_.layout.link, log_));
    GODWIT_TRY(nodes_,
               http::listen(world_, options, std::bind_front(&Router::serve_node, &router_)));
  }
  if (!config_.s3) return {};
  GODWIT_TRY(options, port_options_of(*config_.s3));
  options.log = &log_;
  options.name = "s3";
  options.refuse = std::bind_front(gateway::refusal_response, std::ref(world_));
  GODWIT_TRY(s3_, http::listen(world_, options, std::bind_front(&Router::serve_s3, &router_)));
  local_.set_s3_endpoint(s3_->endpoint());
  log_.write(LogLevel::info, "listening for S3 clients",
             {{"address", s3_->endpoint().to_string()}});
  return {};
}

Result<void> Front::join_etcd() {
  const config::Layout& layout = config_.layout;
  const GroupConfig& group = config_.groups.front();
  GODWIT_TRY(etcd_,
             etcd::Client::make(*etcd_transport_, node::etcd_options_of(layout.etcd, group)));
  addresses_.url = layout.nodes.at(config_.node.name);
  // A node with another number of shards must not take any of these shards.
  Ownership::Options options{
      .prefix = fmt::format("{}/{}/regions-{}", layout.etcd.prefix, group.name, layout.shards),
      .region = layout.region,
      .node = config_.node.name,
      .url = addresses_.url,
      .shards = layout.shards,
      .serve = std::bind_front(&LocalShards::run, &local_),
      .probe = std::bind_front(&Front::check_storage, this),
      .self_test = std::bind_front(&Front::test_storage, this),
      .ping = std::bind_front(&TunnelClient::ping, &tunnels_),
      .pings_received = std::bind_front(&TunnelClient::pings_received, &tunnels_)};
  ownership_.emplace(world_, *etcd_, addresses_.owners, log_, std::move(options)).start();
  return {};
}

/// Emits one event for a problem, however many shards have it. Every node of the region tracks and
/// logs the problems, but only the owner of the first served shard adds them to the group's events.
asio::awaitable<void> Front::track_problems() {
  const Context context = Context(world_).with_cancel(closing_.token());
  const ShardedGroup group{*this, config_, addresses_, local_, tunnels_};
  const std::string name = config_.groups.front().name;
  ProblemTracker tracker;
  std::vector<ShardStatus> last_known;
  while (co_await context.sleep(until_next(world_, History::kInterval))) {
    const MonoTime now = world_.mono_now();
    ShardsObservation seen = co_await observe_shards(context, group);
    if (!context.check()) break;
    const auto first_served = static_cast<std::uint32_t>(
        std::ranges::find_if(seen.shards, &ShardStatus::is_served) - seen.shards.begin());
    // The problems of a shard do not end because the shard is silent.
    for (std::size_t shard = 0; shard < last_known.size(); ++shard) {
      if (!seen.shards[shard].is_served()) seen.shards[shard] = std::move(last_known[shard]);
    }
    last_known = std::move(seen.shards);
    const Json status = merge_status(name, last_known, seen.problems);
    for (const Event& event : tracker.update(problems_in(status), now)) {
      if (!local_.emit(first_served, event)) log_event(log_, name, event);
    }
  }
}

Result<void> Front::renew_credentials(const config::Config& wanted) {
  const NodeLink& link = wanted.layout.link;
  const http::TlsOptions own{.certificate_file = link.certificate_file, .key_file = link.key_file};
  if (nodes_ && !own.certificate_file.empty()) GODWIT_CHECK(nodes_->renew_certificate(own));
  if (s3_ && !wanted.s3->certificate_file.empty()) {
    GODWIT_CHECK(s3_->renew_certificate(
        {.certificate_file = wanted.s3->certificate_file, .key_file = wanted.s3->key_file}));
  }
  http::Node credentials{.token = link.token};
  if (!link.client_ca_file.empty()) credentials.tls = own;
  addresses_.set_credentials(std::move(credentials));
  return {};
}

asio::awaitable<void> Front::close() {
  closing_.cancel();
  co_await tracking_.join();
  co_await fixed_shards_.join();
  if (ownership_) co_await ownership_->leave();
  // Owners need the nodes' port to extend the permits of the last clients.
  co_await stop_ports(world_, server_.get(), s3_.get());
  co_await stop_ports(world_, nodes_.get(), loopback_.get());
  if (ownership_) co_await ownership_->stop();
  // Closing idle connections cannot fail in a way that matters now.
  std::ignore = co_await tunnels_.close();
  std::ignore = co_await etcd_transport_->close();
  drained_.cancel();
  co_await background_.join();
}

Task<Reply> Front::handle(std::size_t route, ApiRequest request) {
  // A login works while no shard is open.
  if (route_infos()[route].path.starts_with(kLoginPath)) co_return co_await sign_on_.serve(request);
  co_return co_await serve_as_one_group({*this, config_, addresses_, local_, tunnels_},
                                        route_infos()[route], std::move(request));
}

Task<ReloadReport> Front::reload(ReloadMode mode) {
  GODWIT_CO_TRY(config::Config wanted, co_await run_blocking(world_, reader_));
  Result<void> accepted = check_reloadable(config_, wanted);
  if (accepted && mode == ReloadMode::apply) accepted = co_await try_access_log(wanted.log);
  if (accepted && mode == ReloadMode::apply) accepted = renew_credentials(wanted);
  if (!accepted) wanted = with_revocations(config_, wanted);
  config::Config running = config_;
  CommonReload common(running, wanted, api_components(), mode);
  common.apply_common();
  ReloadReport own = common.finish();
  wanted.api = running.api;
  if (mode == ReloadMode::apply) config_ = wanted;
  GODWIT_CO_TRY(const auto shards, co_await local_.reload(wanted, mode));
  GODWIT_CO_CHECK(accepted);
  ReloadReport report = combine(std::move(own), shards);
  if (mode == ReloadMode::apply) finish_reload(report);
  co_return report;
}

}  // namespace godwit::daemon

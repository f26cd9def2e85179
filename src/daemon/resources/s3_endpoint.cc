#include "daemon/resources/s3_endpoint.h"

#include <algorithm>
#include <utility>

#include "daemon/monitoring/attention.h"
#include "objects/records/import_state.h"
#include "store/coding/coding_spec.h"

namespace godwit::daemon {
namespace {

/// Maximum number of calls queued for the S3 gateway's thread, by the HTTP API and by reloads.
constexpr std::size_t kMaxCalls = 16384;

std::shared_ptr<EventLoop> loop_of(const objects::Config& config, const Groups& groups) {
  for (const auto& [name, group] : groups.all()) {
    if (config.uses(name)) return group.config->event_loop;
  }
  return nullptr;
}

objects::Groups open_groups(const objects::Config& config, const Groups& groups) {
  objects::Groups open;
  for (const auto& [name, served] : groups.all()) {
    if (!served.host || !config.uses(name)) continue;
    node::Session& session = served.host->session();
    open.emplace(name, objects::Group{&session.group(), session.streaming_context({}, {}),
                                      session.region(), session.call_timeout(),
                                      session.has_primary(), &session.admin().failures()});
  }
  return open;
}

/// Returns a function that applies the rule of /readyz to the gateway's groups, on their thread.
std::function<bool()> readiness_check(const objects::Registry& registry, const Groups& groups) {
  std::vector<std::pair<group::GroupInterface*, GroupConfig>> used;
  for (const auto& [name, served] : groups.all()) {
    if (!registry.config().uses(name)) continue;
    if (!served.host) return [] { return false; };
    used.emplace_back(&served.host->session().group(), *served.config);
  }
  return [&registry, owners = groups.hosting().owners, used = std::move(used)] {
    if (owners != nullptr && owners->is_cut_off()) return false;
    return registry.is_loaded() && std::ranges::all_of(used, [](const auto& group) {
             return readiness_of(group.first->status(), group.second) == "open";
           });
  };
}

std::optional<AdoptedService> adopted_service(const objects::Config& config, const Groups& groups) {
  const auto group = groups.all().find(config.new_buckets_in);
  if (group == groups.all().end() || !group->second.host) return std::nullopt;
  const GroupConfig& settings = *group->second.config;
  const StoreConfig* const primary = settings.find_store(settings.configured_primary);
  if (primary == nullptr) return std::nullopt;
  Result<StoreSpec> spec = parse_store_url(primary->url, "/");
  const bool is_service = spec && spec->scheme == "s3" && spec->name == s3::kAllBuckets;
  if (!is_service || !coding::take_coding(*spec)) return std::nullopt;
  spec->secrets = primary->secrets;
  return AdoptedService{primary->name, *std::move(spec), settings.ca_file};
}

}  // namespace

S3Endpoint::S3Endpoint(const config::S3Config& config, const Groups& groups, LogSink& log,
                       AccessLog& access_log, AuditLog& audit_log)
    : engine_(kMaxCalls, loop_of(config.gateway, groups)),
      gateway_(std::in_place, engine_.world(), config.gateway, open_groups(config.gateway, groups),
               log),
      adopted_(adopted_service(config.gateway, groups)) {
  gateway_->trace_with(groups.hosting().traces);
  gateway_->set_readiness(readiness_check(gateway_->registry(), groups));
  gateway_->observe([&access_log](const gateway::AccessRecord& record) { access_log.add(record); });
  gateway_->audit(std::bind_front(&AuditLog::add, &audit_log));
}

Result<http::ServerOptions> port_options_of(const config::S3Config& config) {
  GODWIT_TRY(const config::ListenAt at, config::parse_listen(config.listen));
  return http::ServerOptions{.address = at.address,
                             .port = at.port,
                             .max_connections = config.max_connections,
                             .certificate_file = config.certificate_file,
                             .key_file = config.key_file,
                             .trusted_proxies = config.gateway.trusted_proxies};
}

http::Endpoint client_address(const config::S3Config& config, http::Endpoint bound) {
  const bool is_wildcard = bound.host == "0.0.0.0" || bound.host == "::";
  if (is_wildcard && !config.node_host.empty()) bound.host = config.node_host;
  return bound;
}

Task<void> S3Endpoint::join_shards(Shard own, const peers::Addresses& addresses,
                                   http::ServerFactory make_server) {
  const auto join = [&] {
    other_shards_ = std::make_unique<peers::TunnelClient>(engine_.world(), addresses);
    return gateway_->join_shards(own, *other_shards_, make_server);
  };
  co_return co_await engine_.call(node::deferred(join));
}

Task<http::Endpoint> S3Endpoint::listen(const config::S3Config& config,
                                        http::ServerFactory make_server) {
  GODWIT_CO_TRY(const http::ServerOptions options, port_options_of(config));
  const auto start = [&]() -> Result<http::Endpoint> {
    GODWIT_CHECK(gateway_->listen(options, make_server));
    if (adopted_) {
      importer_.emplace(engine_.world(), gateway_->registry(), adopted_->store, adopted_->spec,
                        adopted_->ca_file);
    }
    return gateway_->server().endpoint();
  };
  GODWIT_CO_TRY(const http::Endpoint bound, co_await engine_.call(node::deferred(start)));
  address_ = client_address(config, bound);
  co_return bound;
}

Task<void> S3Endpoint::set_keys(const std::vector<objects::AccessKey>& keys) {
  return engine_.call(node::deferred([this, &keys] {
    gateway_->registry().keys().configure(keys);
    return Result<void>();
  }));
}

Task<void> S3Endpoint::set_providers(const identity::Providers& providers) {
  return engine_.call(node::deferred([this, providers] {
    gateway_->token_service().set_providers(providers);
    return Result<void>();
  }));
}

Task<void> S3Endpoint::set_cluster_secret(const std::string& secrets) {
  return engine_.call(node::deferred(
      [this, &secrets] { return gateway_->registry().set_cluster_secret(secrets); }));
}

Task<gateway::RequestMetrics> S3Endpoint::metrics() {
  return engine_.call(
      node::deferred([this] { return Result<gateway::RequestMetrics>(gateway_->metrics()); }));
}

Task<bool> S3Endpoint::is_loaded() {
  return engine_.call(
      node::deferred([this] { return Result<bool>(gateway_->registry().is_loaded()); }));
}

Task<Imports> S3Endpoint::imports() {
  return engine_.call(node::deferred([this] {
    objects::Registry& registry = gateway_->registry();
    imports_.group = registry.config().new_buckets_in;
    const std::uint64_t generation = registry.buckets().generation();
    if (std::exchange(imports_generation_, generation) != generation) {
      imports_.incomplete.clear();
      imports_.unfinished.clear();
      for (const auto& [name, fields] : registry.buckets().records()) {
        if (objects::has_unaccepted_losses(fields)) imports_.incomplete.push_back(name);
        const bool is_requested =
            importer_ && objects::has_import(fields) && objects::wants_import(fields);
        if (is_requested || objects::unfinished_import_source(fields))
          imports_.unfinished.push_back(name);
      }
    }
    std::set<std::string> unfinished(imports_.unfinished.begin(), imports_.unfinished.end());
    if (importer_)
      unfinished.insert(importer_->unfinished().begin(), importer_->unfinished().end());
    Imports all = imports_;
    all.unfinished.assign(unfinished.begin(), unfinished.end());
    return Result<Imports>(std::move(all));
  }));
}

Task<void> S3Endpoint::renew_certificate(const http::TlsOptions& own) {
  return engine_.call(
      node::deferred([this, &own] { return gateway_->server().renew_certificate(own); }));
}

asio::awaitable<void> S3Endpoint::close(Duration grace) {
  if (!engine_.refuse_calls()) co_return;
  (void)co_await node::run_on(engine_.world(), stop_gateway(grace));
}

/// Stops the gateway, waits for the calls in flight, and destroys the gateway. Runs on the
/// gateway's thread.
Task<void> S3Endpoint::stop_gateway(Duration grace) {
  co_await gateway_->stop(grace);
  if (importer_) co_await importer_->join();
  GODWIT_CO_CHECK(co_await engine_.wait_until_idle(Context(engine_.world())));
  importer_.reset();
  gateway_.reset();
  if (const auto transport = std::move(other_shards_)) co_return co_await transport->close();
  co_return Result<void>();
}

}  // namespace godwit::daemon

#include "node/session/session.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "coordination/etcd_coordinator.h"
#include "coordination/local_coordinator.h"
#include "node/stores/witness_opener.h"
#include "world/tracer.h"
#include "world/window.h"

namespace godwit::node {
namespace {

/// Minimum timeout for connections to other nodes. A live node sends data at least once per second.
constexpr Duration kMinNodeTimeout = std::chrono::seconds(3);

}  // namespace

Session::Session(Engine& engine, std::shared_ptr<LogSink> log, Hosting hosting)
    : engine_(engine), log_(std::move(log)), hosting_(std::move(hosting)), handlers_(this->log()) {}

Task<void> Session::open(const GroupConfig& config) {
  GODWIT_CO_TRY(const Plan plan, make_plan(config));
  region_ = config.region;
  has_primary_ = config.topology == Topology::primary_replica;
  call_timeout_ = config.call_timeout;
  http::ClientOptions client;
  client.tls.ca_file = config.ca_file;
  if (hosting_.tenure) client.may_send = std::bind_front(&Tenure::is_valid, hosting_.tenure);
  // A full window of background work must leave the usual number of connections to clients.
  client.connections_per_host += Window::max_size(world());
  client_ = http::make_client(world(), client);
  client.connect_timeout = client.idle_timeout =
      std::max(config.health_check_timeout, kMinNodeTimeout);
  node_client_ = http::make_client(world(), client);
  auto listener =
      hosting_.traces ? hosting_.traces : listener_for(config.observer, config.slow_request, log());
  opener_.emplace(world(), *client_, databases_, plan.data_dir,
                  std::make_shared<Tracer>(world(), log(), std::move(listener), config.name),
                  config.sheds_overload ? OnOverload::shed : OnOverload::wait);
  opener_->confine(config.name, hosting_);
  const Context opening = context({});
  const GroupResources resources{
      .world = world(),
      .log = log(),
      .background = streaming_context({}, {}),
      .hosting = hosting_,
      .opener = *opener_,
      .catalogs = catalogs_,
      .to_nodes = to_owners(*node_client_),
      .for_forwarding = to_owners(*client_),
      .open_coordinator = [&] { return open_coordinator(opening, config, plan); }};
  auto opened = co_await open_group(opening, config, plan, resources);
  if (!opened) {
    (void)co_await release();  // ignore errors, so that the failure to open is reported
    co_return fail(std::move(opened).error());
  }
  group_ = *std::move(opened);
  group().events().subscribe([this](const Event& event) { handlers_.push(event); });
  co_return Result<void>();
}

Task<Coordinator*> Session::open_coordinator(const Context& context, const GroupConfig& config,
                                             const Plan& plan) {
  if (plan.witness) {
    auto check = [&config] { return check_places(std::span(&config, 1), ""); };
    GODWIT_CO_CHECK(co_await run_blocking(world(), std::move(check)));
    GODWIT_CO_TRY(coordinator_, open_witness(world(), *node_client_, *plan.witness, config.name));
    co_return coordinator_.get();
  }
  const EtcdConfig& shared = hosting_.tenure ? hosting_.etcd : config.etcd;
  if (shared.endpoints.empty()) {
    auto local = co_await LocalCoordinator::open(context, plan.data_dir + "/coordinator");
    GODWIT_CO_TRY(coordinator_, in_field("data_dir", std::move(local)));
    co_return coordinator_.get();
  }
  etcd::Options options = etcd_options_of(shared, config);
  GODWIT_CO_TRY(auto client, etcd::Client::make(*node_client_, options));
  etcd_members_.emplace(world(), *node_client_, std::move(options), log());
  coordinator_ = make_etcd_coordinator(std::move(client), shared.prefix);
  co_return coordinator_.get();
}

/// Returns a transport that also reaches the owners in regions with several nodes.
http::Transport& Session::to_owners(http::Transport& client) {
  if (hosting_.owners == nullptr) return client;
  return owner_transports_.emplace_back(world(), client, *hosting_.owners);
}

Task<CloseReport> Session::close(Duration drain_for) {
  GODWIT_ASSERT(engine_.is_refusing());
  const Context draining = Context(world()).with_timeout(drain_for);
  catalogs_.stop_waiting();
  Shutdown& shutdown = group_->shutdown();
  co_await shutdown.hand_over(drain_for);
  if (co_await engine_.wait_until_idle(draining)) co_await shutdown.drain(draining);
  cancel_.cancel();
  GODWIT_CO_CHECK(co_await engine_.wait_until_idle(Context(world())));
  CloseReport report = co_await shutdown.finish();
  GODWIT_CO_CHECK(co_await release());
  co_return report;
}

/// Closes everything, continuing after errors. Returns the first error.
Task<void> Session::release() {
  Result<void> first;
  const auto record = [&first](Result<void> result) {
    if (first && !result) first = std::move(result);
  };
  released_.cancel();
  if (group_) record(co_await group_->close());
  group_.reset();
  if (coordinator_) record(co_await coordinator_->close());
  coordinator_.reset();
  if (etcd_members_) co_await etcd_members_->stop();
  etcd_members_.reset();
  for (OwnerTransport& transport : owner_transports_) record(co_await transport.close());
  for (auto* const client : {&client_, &node_client_}) {
    record(co_await (*client)->close());
    client->reset();
  }
  handlers_.stop();
  co_return first;
}

Context Session::context(Duration timeout, const std::string& request_id) const {
  return streaming_context(timeout > Duration::zero() ? timeout : call_timeout_, request_id);
}

Context Session::streaming_context(Duration timeout, const std::string& request_id) const {
  const Context context = Context(world())
                              .with_cancel(cancel_.token())
                              .with_retry_budget(budget_)
                              .with_request_id(request_id);
  return timeout > Duration::zero() ? context.with_timeout(timeout) : context;
}

ReplicationMetrics Session::metrics() const {
  ReplicationMetrics metrics = group_->objects().metrics();
  metrics.store_calls = opener_->store_calls();
  return metrics;
}

GroupStatus Session::status() const {
  GroupStatus status = group_->objects().status();
  status.handler_errors = handlers_.errors();
  status.events_dropped = handlers_.dropped();
  status.nodes = group_->other_nodes().versions();
  if (!etcd_members_) return status;
  for (auto& [endpoint, error] : etcd_members_->members()) {
    status.etcd_members.push_back({std::move(endpoint), std::move(error)});
  }
  return status;
}

}  // namespace godwit::node

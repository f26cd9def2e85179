#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>

#include "postgres/cluster_impl.h"

namespace godwit::postgres {
namespace {

/// Startup time limit once the primary is known or every server has been polled.
constexpr Duration kForOthers = std::chrono::milliseconds(300);
/// Poll interval during startup, to measure the standbys' lag quickly.
constexpr Duration kFirstInterval = std::chrono::milliseconds(10);
/// After a failed poll, the interval is multiplied by this factor.
constexpr int kRest = 5;

std::vector<std::string> names_of(const std::vector<Address>& addresses) {
  std::vector<std::string> names;
  for (const Address& each : addresses) names.push_back(each.name);
  return names;
}

}  // namespace

Cluster::Impl::Impl(const ClusterOptions& given, std::vector<Address> addresses)
    : options(given), view(names_of(addresses), given.max_lag, given.check_interval) {
  for (Address& address : addresses) {
    servers.push_back(std::make_unique<Server>(std::move(address), options.max_connections));
  }
}

Cluster::Impl::~Impl() {
  is_stopping = true;
  changed.notify_all();
  for (RealThread& thread : watchers) thread.join();
}

void Cluster::Impl::start() {
  for (std::size_t i = 0; i < servers.size(); ++i) {
    watchers.emplace_back([this, i] { watch(i); });
  }
  std::unique_lock lock(mutex);
  const MonoTime begun = real_mono_now();
  while (!view.is_settled()) {
    const MonoTime now = real_mono_now();
    // The primary is enough to start, but give the standbys a moment to respond.
    const bool is_enough = view.are_all_known() || view.primary(now);
    const Duration limit = is_enough ? kForOthers : options.connect_timeout;
    if (now - begun > limit) break;
    changed.wait_for(lock, kForOthers / 10);
  }
  is_open = true;
}

void Cluster::Impl::watch(std::size_t server) {
  // If only one server is configured, discover its standbys by querying it.
  const bool is_alone = servers.size() == 1;
  Watcher watcher(servers[server]->address(),
                  is_alone ? Watcher::Followers::named : Watcher::Followers::left_out);
  while (!is_stopping) {
    const MonoTime now = real_mono_now();
    {
      const std::scoped_lock lock(mutex);
      view.asked(server, now);
    }
    Reached reached{};
    const WaitLimit patience{.deadline = now + options.connect_timeout,
                             .should_abort = [this] { return is_stopping.load(); }};
    const Result<Watcher::Look> look = watcher.look(patience, reached);
    std::unique_lock lock(mutex);
    if (look) {
      view.learn_ends(look->ends);
      view.answered(server, look->sight);
    } else {
      view.failed(server, look.error(), reached);
    }
    changed.notify_all();
    const Duration interval = is_open ? options.check_interval : kFirstInterval;
    const MonoTime next = real_mono_now() + interval * (look ? 1 : kRest);
    while (!is_stopping && real_mono_now() < next) {
      changed.wait_for(lock, next - real_mono_now());
    }
  }
}

Cluster::Cluster(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Cluster::~Cluster() = default;

Result<std::unique_ptr<Cluster>> Cluster::open(const ClusterOptions& options) {
  GODWIT_TRY(std::vector<Address> addresses, parse_servers(options.servers));
  if (addresses.empty()) return fail(Code::invalid_argument, "no servers are configured");
  if (addresses.size() > kMaxServers) {
    return fail(Code::invalid_argument,
                "more than " + std::to_string(kMaxServers) + " servers in one cluster");
  }
  if (options.max_connections == 0 || options.check_interval <= Duration::zero()) {
    return fail(Code::invalid_argument,
                "max_connections and check_interval must be greater than 0");
  }
  auto impl = std::make_unique<Impl>(options, std::move(addresses));
  impl->start();
  {
    const std::scoped_lock lock(impl->mutex);
    GODWIT_CHECK(impl->view.check_one_cluster());
  }
  return std::unique_ptr<Cluster>(new Cluster(std::move(impl)));
}

ClusterStatus Cluster::health() const {
  const std::scoped_lock lock(impl_->mutex);
  return impl_->view.status(real_mono_now());
}

std::optional<Duration> Cluster::lag() const {
  std::optional<Duration> most;
  for (const ServerStatus& server : health().servers) {
    if (server.role == ServerRole::primary) continue;
    if (!server.lag) return std::nullopt;
    most = std::max(most.value_or(Duration::zero()), *server.lag);
  }
  return most;
}

bool Cluster::is_synchronized(Duration max_lag) const {
  const ClusterStatus status = health();
  std::size_t standbys = 0;
  for (const ServerStatus& server : status.servers) {
    if (server.name == status.primary) continue;
    const bool answers = server.health == Health::healthy || server.health == Health::degraded;
    if (!answers || !server.lag || *server.lag > max_lag) return false;
    ++standbys;
  }
  return standbys > 0;
}

}  // namespace godwit::postgres

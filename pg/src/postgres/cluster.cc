#include <fmt/format.h>

#include <algorithm>

#include "postgres/cluster_impl.h"

namespace godwit::postgres {
namespace {

/// How long startup waits for the standbys once the primary is known or all servers were polled.
constexpr Duration kStandbyGracePeriod = std::chrono::milliseconds(300);
/// Poll interval during startup, to measure the standbys' lag quickly.
constexpr Duration kFirstInterval = std::chrono::milliseconds(10);
/// After a failed poll, the interval is multiplied by this factor.
constexpr int kBackoffFactor = 5;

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
  {
    const std::scoped_lock lock(mutex);  // so that no polling thread misses the notification
    is_stopping = true;
  }
  changed.notify_all();
  for (RealThread& thread : watchers) thread.join();
}

std::unique_ptr<Cluster::Impl> Cluster::Impl::reopen() const {
  std::vector<Address> addresses;
  for (const auto& server : servers) addresses.push_back(server->address());
  auto fresh = std::make_unique<Impl>(options, std::move(addresses));
  fresh->start();
  return fresh;
}

void Cluster::Impl::start() {
  for (std::size_t i = 0; i < servers.size(); ++i) {
    watchers.emplace_back([this, i] { watch(i); });
  }
  std::unique_lock lock(mutex);
  const MonoTime started = real_mono_now();
  while (!view.is_settled()) {
    const MonoTime now = real_mono_now();
    // The primary is enough to start, but give the standbys a moment to respond.
    const bool is_enough = view.are_all_polled() || view.primary(now);
    const Duration limit = is_enough ? kStandbyGracePeriod : options.connect_timeout;
    if (now - started >= limit) break;
    changed.wait_for(lock, started + limit - now);
  }
  is_open = true;
}

void Cluster::Impl::watch(std::size_t server) {
  // If only one server is configured, discover its standbys by querying it.
  const bool is_alone = servers.size() == 1;
  Watcher watcher(servers[server]->address(),
                  is_alone ? Watcher::Followers::query : Watcher::Followers::skip);
  while (!is_stopping) {
    const MonoTime now = real_mono_now();
    {
      const std::scoped_lock lock(mutex);
      view.on_poll_started(server, now);
    }
    Reached reached{};
    const WaitLimit limit{.deadline = now + options.connect_timeout,
                          .should_abort = [this] { return is_stopping.load(); }};
    const Result<Watcher::Poll> poll = [&] {
      const DelayFork until_polled;  // libpq and OpenSSL take process-wide locks
      return watcher.poll(limit, reached);
    }();
    std::unique_lock lock(mutex);
    if (poll) {
      view.record_timeline_ends(poll->ends);
      view.on_poll_succeeded(server, poll->report);
    } else {
      view.on_poll_failed(server, poll.error(), reached);
    }
    changed.notify_all();
    const Duration interval = is_open ? options.check_interval : kFirstInterval;
    changed.wait_for(lock, interval * (poll ? 1 : kBackoffFactor),
                     [this] { return is_stopping.load(); });
  }
}

Cluster::Cluster(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Cluster::~Cluster() { Impl::leak_inherited(impl_); }

Result<std::unique_ptr<Cluster>> Cluster::open(const ClusterOptions& options) {
  GODWIT_TRY(std::vector<Address> addresses, parse_servers(options.servers));
  if (addresses.empty()) return fail(Code::invalid_argument, "no servers are configured");
  if (addresses.size() > kMaxServers) {
    return fail(Code::invalid_argument,
                fmt::format("more than {} servers in one cluster", kMaxServers));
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

std::uint64_t Cluster::identifier() const {
  Impl& impl = impl_->in_this_process();
  const std::scoped_lock lock(impl.mutex);
  return impl.view.identifier();
}

ClusterStatus Cluster::health() const {
  Impl& impl = impl_->in_this_process();
  std::unique_lock lock(impl.mutex);
  impl.changed.wait(lock, [&impl] { return impl.view.are_all_polled(); });
  return impl.view.status(real_mono_now());
}

std::optional<Duration> Cluster::lag() const {
  std::optional<Duration> highest;
  for (const ServerStatus& server : health().servers) {
    if (server.role == ServerRole::primary) continue;
    if (!server.lag) return std::nullopt;
    highest = std::max(highest.value_or(Duration::zero()), *server.lag);
  }
  return highest;
}

bool Cluster::is_synchronized(Duration max_lag) const {
  const ClusterStatus status = health();
  std::size_t standbys = 0;
  for (const ServerStatus& server : status.servers) {
    if (server.name == status.primary) continue;
    const bool is_reachable = server.health == Health::healthy || server.health == Health::degraded;
    if (!is_reachable || !server.lag || *server.lag > max_lag) return false;
    ++standbys;
  }
  return standbys > 0;
}

}  // namespace godwit::postgres

#include "library/owner.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "codec/codec.h"
#include "node/session/admin.h"

namespace godwit::library {
namespace {

/// How long a closing owner, which already declines new calls, waits for its clients' last calls.
constexpr Duration kLastCallsTimeout = std::chrono::seconds(2);

/// Returns digests of the settings that decide where data is kept and which guarantees hold.
/// Secrets and timeouts may differ between processes.
std::map<std::string, std::string> shared_settings_of(const GroupConfig& config) {
  using codec::encode;
  std::map<std::string, std::string> settings{
      {"name", config.name},
      {"topology", encode(config.topology)},
      {"primary", config.configured_primary},
      {"mode", encode(config.mode)},
      {"min_sync_replicas", encode(config.min_sync_replicas)},
      {"the quorums", encode(config.write_quorum, config.read_quorum)},
      {"on_insufficient_acks", encode(config.on_insufficient_acks)},
      {"diverged_writes", encode(config.diverged_writes)},
      {"read_preference", encode(config.read_preference)},
      {"max_staleness", encode(config.max_staleness)},
      {"max_replication_lag", encode(config.max_replication_lag)},
      {"conflict_resolution", encode(config.conflict_policy(), config.merger)},
      {"conflict_retention", encode(config.conflict_retention)},
      {"keep_versions", encode(config.keep_versions)},
      {"late_write_window", encode(config.late_write_window)},
      {"failover", encode(config.failover)},
      {"detection", encode(config.detection)},
      {"nodes.listen", config.nodes.listen},
      {"coordinator", encode(config.etcd.endpoints, config.etcd.prefix, config.coordinator.url)}};
  for (const StoreConfig& store : config.stores) {
    const Result<StoreSpec> spec = node::parse_url(store.url);
    const std::string url = spec ? spec->to_url() : "";  // a remote or custom store has no URL
    settings[fmt::format("the store '{}'", store.name)] =
        encode(url, store.node, store.catalog, store.region, store.priority, store.is_read_replica);
  }
  for (auto& [name, value] : settings) value = to_base64(sha256(as_bytes(value)));
  return settings;
}

/// Returns null if the data_dir is already locked. Performs blocking I/O.
Result<std::shared_ptr<void>> lock_data_dir(Disk& disk, const GroupConfig& config) {
  GODWIT_TRY(const node::Plan plan, node::make_plan(config));
  GODWIT_CHECK(node::prepare_data_dir(disk, plan));
  auto lock = disk.lock(plan.data_dir + node::kOwnerLock);
  if (!lock && lock.error().code() == Code::precondition_failed) return nullptr;
  return node::in_field("data_dir", std::move(lock));
}

}  // namespace

std::string owner_socket_in(const std::string& data_dir) { return data_dir + "/owner.sock"; }

Result<void> check_can_share(const GroupConfig& config,
                             const std::map<std::string, std::string>& settings) {
  const auto refuse = [&](const std::string& why, const char* hint) {
    return fail(Error(Code::precondition_failed,
                      fmt::format("data_dir {} is already open, and {}", config.data_dir, why))
                    .with_hint(hint));
  };
  for (const StoreConfig& store : config.stores) {
    if (!store.store && !store.url.starts_with("memory:")) continue;
    return refuse(fmt::format("the custom or in-memory store '{}' cannot be shared", store.name),
                  "use a directory, a bucket or a database, or open the group only once");
  }
  std::vector<std::pair<std::string, std::string>> differences;
  std::ranges::set_symmetric_difference(shared_settings_of(config), settings,
                                        std::back_inserter(differences));
  if (differences.empty()) return {};
  return refuse("its owner's config differs in " + differences.front().first,
                "use the same config, or close the other processes first");
}

Owner::Owner(node::Engine& engine, GroupConfig config, std::shared_ptr<void> lock)
    : engine_(engine),
      config_(std::move(config)),
      lock_(std::move(lock)),
      session_(engine, config_.log) {}

Task<std::unique_ptr<Owner>> Owner::try_open(node::Engine& engine, GroupConfig config) {
  auto try_lock = [&disk = engine.world().disk(), &config] { return lock_data_dir(disk, config); };
  GODWIT_CO_TRY(auto lock, co_await run_blocking(engine.world(), std::move(try_lock)));
  if (!lock) co_return nullptr;
  std::unique_ptr<Owner> owner(new Owner(engine, std::move(config), std::move(lock)));
  GODWIT_CO_CHECK(co_await owner->session_.open(owner->config_));
  owner->listen();
  co_return owner;
}

void Owner::listen() {
  calls_.settings = shared_settings_of(config_);
  http::ServerOptions options;
  options.socket = owner_socket_in(config_.data_dir);
  // Clients are trusted like this process's own threads, and their connections end with them.
  options.max_connections = engine_.world().max_open_files();
  options.head_timeout = options.keep_alive = options.idle_timeout = std::chrono::days(1);
  auto listening = http::listen(engine_.world(), options, std::bind_front(&Owner::serve, this));
  if (listening) {
    socket_ = *std::move(listening);
  } else {
    session_.log().write(LogLevel::warning, "other processes cannot share the data_dir",
                         {{"error", listening.error().to_string()}});
  }
}

asio::awaitable<void> Owner::serve(http::Exchange& exchange) {
  const Result<void> sent =
      co_await calls_.serve(engine_.world(), exchange, exchange.head().target.substr(1));
  if (sent || !session_.log().wants(LogLevel::debug)) co_return;
  session_.log().write(LogLevel::debug, "cannot respond to another process",
                       {{"error", sent.error().to_string()}});
}

Task<CloseReport> Owner::close(const Context& context, const node::OwnKeys& keys) {
  const auto has_earlier_calls = calls_.watch_running_calls();
  bool has_own_calls = engine_.calls() > calls_.running();
  const auto are_running = [&] {
    has_own_calls = engine_.calls() > calls_.running();
    return has_own_calls || has_earlier_calls();
  };
  const node::Callers callers{.are_running = are_running,
                              .have_company = [this] { return calls_.has_had_clients(); },
                              .keys = &keys};
  const CloseReport own = co_await session_.admin().shutdown().await_callers(context, callers);
  GODWIT_CO_CHECK(engine_.refuse_calls());

  // Stopping the socket interrupts the clients' upkeep, and lets their other calls finish.
  TaskGroup stopping(engine_.world().executor());
  if (socket_) stopping.spawn(socket_->stop(2 * kLastCallsTimeout));
  const Context last_calls = Context(engine_.world()).with_timeout(kLastCallsTimeout);
  if (calls_.running() > 0) {
    if (!co_await engine_.wait_until_idle(last_calls))
      session_.log().write(LogLevel::warning, "closing interrupts calls of other processes", {});
  }
  std::uint64_t interrupted = 0;
  const CancelRegistration after_last_call = session_.on_release(
      [&] { interrupted = session_.admin().shutdown().count_unanswered_writes(keys); });
  Result<CloseReport> left = co_await session_.close(Duration::zero());
  co_await stopping.join();
  lock_.reset();
  if (!left) co_return left;
  // The next owner finishes the clients' later writes.
  if (!left->backlogs.empty() && calls_.has_had_clients() && !has_own_calls)
    left->backlogs = own.backlogs;
  left->in_doubt = std::max(own.in_doubt, interrupted);
  left->drained = left->in_doubt == 0 && left->backlogs.empty();
  co_return left;
}

Task<void> Owner::add_target(const StoreConfig& target) {
  return change_stores(node::add_target(session_, target), target.name, &target);
}

Task<void> Owner::remove_target(const std::string& target) {
  return change_stores(node::remove_target(session_, target), target, nullptr);
}

/// Runs `change`, which replaces the store `name` with `added`, or removes it if `added` is null.
Task<void> Owner::change_stores(Task<void> change, std::string name, const StoreConfig* added) {
  if (socket_ && socket_->connections() > 0) {
    co_return fail(Error(Code::precondition_failed,
                         "targets cannot be added or removed while processes share the data_dir")
                       .with_hint("close the other processes first"));
  }
  calls_.settings["its targets, which are changing"] = name;  // turns new clients away
  const Result<void> changed = co_await std::move(change);
  if (changed) {
    std::erase_if(config_.stores, [&](const StoreConfig& store) { return store.name == name; });
    if (added != nullptr) config_.stores.push_back(*added);
  }
  calls_.settings = shared_settings_of(config_);
  co_return changed;
}

}  // namespace godwit::library

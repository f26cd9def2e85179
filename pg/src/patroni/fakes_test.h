#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coordination/etcd.h"
#include "patroni/machines.h"
#include "support/scripted_transport.h"
#include "support/sim/sim_world.h"

namespace godwit::test {

/// A simulated environment (clock, timers, disk) whose process can stall while time advances.
class StallingWorld final : public World {
 public:
  [[nodiscard]] bool run(asio::awaitable<void> main) { return sim_.run(std::move(main)); }
  void stall(Duration duration) { stalled_ += duration; }

  WallTime wall_now() override { return sim_.wall_now() + stalled_; }
  MonoTime mono_now() override { return sim_.mono_now() + stalled_; }
  std::uint64_t random() override { return sim_.random(); }
  void fill_secure_random(std::span<std::byte> into) override { sim_.fill_secure_random(into); }
  asio::any_io_executor executor() override { return sim_.executor(); }
  Task<void> sleep_until(MonoTime deadline, CancelToken cancel) override {
    if (deadline != kNoDeadline) deadline -= stalled_;
    return sim_.sleep_until(deadline, std::move(cancel));
  }
  void post_blocking(std::move_only_function<void()> work) override {
    sim_.post_blocking(std::move(work));
  }
  Disk& disk() override { return sim_.disk(); }
  std::optional<std::string> environment(const std::string& name) override {
    return sim_.environment(name);
  }

 private:
  SimWorld sim_{1};
  Duration stalled_{};
};

/// A single etcd that fails only on request. Leases expire by the simulated clock.
class FakeEtcd final : public etcd::Client {
 public:
  explicit FakeEtcd(World& world) : world_(world) {}

  void put(const std::string& key, std::string value, std::int64_t lease = 0) {
    keys_[key] = {.key = key, .value = std::move(value), .lease = lease, .changed = ++revision_};
    changed_[key] = revision_;
  }
  /// Starts or renews an etcd lease.
  void grant(std::int64_t lease, Duration ttl) { ends_[lease] = {world_.mono_now() + ttl, ttl}; }
  void end(std::int64_t lease) {
    ends_.erase(lease);
    std::erase_if(keys_, [&](const auto& each) {
      const bool is_gone = lease != 0 && each.second.lease == lease;
      if (is_gone) changed_[each.first] = ++revision_;
      return is_gone;
    });
  }

  Task<etcd::Snapshot> list(const Context& context, const std::string& prefix) override {
    GODWIT_CO_CHECK(co_await answer(context));
    etcd::Snapshot snapshot{.revision = revision_, .keys = {}};
    for (const auto& [key, value] : keys_) {
      if (key.starts_with(prefix)) snapshot.keys.push_back(value);
    }
    co_return snapshot;
  }
  Task<void> wait(const Context& context, const std::string& prefix,
                  std::int64_t revision) override {
    for (;;) {
      GODWIT_CO_CHECK(co_await answer(context));
      for (const auto& [key, changed] : changed_) {
        if (key.starts_with(prefix) && changed > revision) co_return Result<void>();
      }
      GODWIT_CO_CHECK(co_await context.sleep(std::chrono::milliseconds(5)));
    }
  }
  Task<void> replace(const Context& context, const etcd::KeyValue& next) override {
    GODWIT_CO_CHECK(co_await answer(context));
    if (!may_write) co_return fail(Code::permission_denied, "etcdserver: permission denied");
    const auto found = keys_.find(next.key);
    if (next.changed != (found == keys_.end() ? 0 : found->second.changed)) {
      co_return fail(Code::precondition_failed, "the key was modified concurrently");
    }
    put(next.key, next.value);
    co_return Result<void>();
  }
  Task<void> renew(const Context&, std::int64_t) override { std::abort(); }
  Task<std::int64_t> grant(const Context& context, std::chrono::seconds) override {
    GODWIT_CO_CHECK(co_await answer(context));
    if (is_full) co_return fail(Code::unavailable, "etcdserver: mvcc: database space exceeded");
    co_return std::int64_t{1000};
  }
  Task<etcd::Lease> time_to_live(const Context& context, std::int64_t lease) override {
    GODWIT_CO_CHECK(co_await answer(context));
    const auto found = ends_.find(lease);
    if (found == ends_.end()) co_return fail(Code::not_found, "the session has ended");
    const Duration left = found->second.first - world_.mono_now();
    co_return etcd::Lease{.left = std::chrono::floor<std::chrono::seconds>(left),
                          .granted = found->second.second};
  }
  Task<void> revoke(const Context& context, std::int64_t lease) override {
    GODWIT_CO_CHECK(co_await answer(context));
    if (!may_write) co_return fail(Code::permission_denied, "etcdserver: permission denied");
    if (!ends_.contains(lease)) co_return fail(Code::not_found, "the session has ended");
    revoked.push_back(lease);
    end(lease);
    co_return Result<void>();
  }
  Task<void> check_revoke(const Context& context, std::int64_t) override {
    GODWIT_CO_CHECK(co_await answer(context));
    if (!may_write) co_return fail(Code::permission_denied, "etcdserver: permission denied");
    co_return Result<void>();
  }

  bool is_away = false;
  bool is_full = false;  ///< rejects new leases, but still revokes them
  bool may_write = true;
  std::vector<std::int64_t> revoked;

 private:
  Task<void> answer(const Context& context) {
    constexpr Duration kTimeout = std::chrono::seconds(2);
    const Duration delay = is_away ? kTimeout : std::chrono::milliseconds(1);
    GODWIT_CO_CHECK(co_await context.sleep(delay));
    if (is_away) co_return fail(Code::unavailable, "no endpoint answers");
    std::vector<std::int64_t> over;
    for (const auto& [lease, end] : ends_) {
      if (end.first <= world_.mono_now()) over.push_back(lease);
    }
    for (const std::int64_t lease : over) end(lease);
    co_return Result<void>();
  }

  World& world_;
  std::int64_t revision_ = 1;
  std::map<std::string, etcd::KeyValue> keys_;
  std::map<std::string, std::int64_t> changed_;
  std::map<std::int64_t, std::pair<MonoTime, Duration>> ends_;
};

/// Returns Patroni's member record for `name`. Member "a" listens at 10.0.0.1.
inline std::string member_json(const std::string& name, const std::string& role) {
  const std::string host = "10.0.0." + std::to_string(name[0] - 'a' + 1);
  return R"({"conn_url":"postgres://)" + host + R"(:5432/postgres","api_url":"http://)" + host +
         R"(:8008/patroni","state":"running","role":")" + role + R"("})";
}

/// Writes Patroni's keys for the members "a", "b" and "c". The leader "a" holds etcd lease 7.
inline void fill(FakeEtcd& etcd, const std::string& prefix) {
  etcd.grant(7, std::chrono::seconds(30));
  etcd.put(prefix + "leader", "a", 7);
  etcd.put(prefix + "members/a", member_json("a", "master"));
  etcd.put(prefix + "members/b", member_json("b", "replica"));
  etcd.put(prefix + "members/c", member_json("c", "replica"));
}

/// Machines whose state is set by the test. The ports belong to the leader's machine.
class FakeMachines final : public patroni::Machines {
 public:
  asio::awaitable<patroni::Connected> connect(const Context& context, const std::string& host,
                                              std::uint16_t port) override {
    constexpr std::uint16_t kPostgres = 5432;
    if (!co_await context.sleep(round_trip)) co_return patroni::Connected();
    patroni::Port found = patroni::Port::open;
    if (host == leader) found = port == kPostgres ? postgres : api;
    patroni::Connected connected{.port = found, .socket = nullptr};
    if (found == patroni::Port::open) connected.socket = std::make_shared<patroni::Socket>();
    co_return connected;
  }
  asio::awaitable<void> wait_for_close(const Context& context, patroni::SharedSocket) override {
    ++held;
    World& world = context.world();
    while (postgres == patroni::Port::open && context.check()) {
      const MonoTime next = world.mono_now() + std::chrono::milliseconds(5);
      (void)co_await world.sleep_until(std::min(next, context.deadline()), context.cancel());
    }
    --held;
  }
  asio::awaitable<patroni::Wal> query_standby(const Context&, const patroni::Member&) override {
    if (on_ask) on_ask();
    co_return patroni::Wal{.stream = wal, .sender = sender, .last_message_age = last_message_age};
  }
  Task<void> fence(const Context& context, const patroni::Member&) override {
    ++fences;
    GODWIT_CO_CHECK(co_await context.sleep(std::chrono::seconds(1)));
    co_return fence_result;
  }

  std::string leader;
  Duration round_trip = std::chrono::milliseconds(1);
  patroni::Port postgres = patroni::Port::open;
  patroni::Port api = patroni::Port::open;  ///< Patroni's REST API
  patroni::WalStream wal = patroni::WalStream::streaming;
  std::string sender = "10.0.0.1:5432";  ///< the standbys' WAL sender
  std::optional<Duration> last_message_age;
  std::function<void()> on_ask;
  Result<void> fence_result;
  int fences = 0;
  int held = 0;  ///< number of connections currently held open
};

}  // namespace godwit::test

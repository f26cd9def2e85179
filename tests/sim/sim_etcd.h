#pragma once

#include <functional>
#include <map>
#include <string>

#include "coordination/etcd.h"

namespace godwit::sim {

/// The keys and leases of a simulated etcd.
struct EtcdState {
  struct Lease {  // NOLINT(*-member-init): each lease gives both fields
    Duration ttl;
    MonoTime end;
  };

  World& world;  ///< the shared world, whose clock ends the leases
  std::map<std::string, etcd::KeyValue> rows = {};
  std::map<std::int64_t, Lease> leases = {};
  std::int64_t revision = 0;
  std::int64_t last_lease = 0;
};

/// One connection to etcd, which delays and loses requests and responses.
class SimEtcd final : public etcd::Client {
 public:
  /// No message passes while `is_connected` returns false. `state` must outlive this object.
  explicit SimEtcd(
      EtcdState& state, std::function<bool()> is_connected = [] { return true; })
      : state_(state), is_connected_(std::move(is_connected)) {}

  Task<etcd::Snapshot> list(const Context& context, const std::string& prefix) override;
  Task<void> wait(const Context& context, const std::string& prefix,
                  std::int64_t revision) override;
  Task<void> replace(const Context& context, const etcd::KeyValue& next) override;
  Task<std::int64_t> grant(const Context& context, std::chrono::seconds ttl) override;
  Task<void> renew(const Context& context, std::int64_t lease) override;
  Task<etcd::Lease> time_to_live(const Context& context, std::int64_t lease) override;
  Task<void> revoke(const Context& context, std::int64_t lease) override;
  Task<void> check_revoke(const Context& context, std::int64_t lease) override {
    return send(context, lease);
  }

  double loss = 0;
  Duration latency = std::chrono::milliseconds(50);  ///< the maximum, one way

 private:
  Task<void> travel(const Context& context);
  /// Like `travel`, but fails with not_found unless `lease` exists or is 0.
  Task<void> send(const Context& context, std::int64_t lease);

  EtcdState& state_;
  const std::function<bool()> is_connected_;
};

}  // namespace godwit::sim

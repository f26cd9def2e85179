#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "http/transport.h"

/// JSON gateway client for etcd 3.4+: https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/
namespace godwit::etcd {

struct Options {
  std::vector<std::string> endpoints;  ///< "http://HOST:2379"; one reachable endpoint is enough
  std::string user;                    ///< empty if etcd requires no authentication
  std::string password;                ///< never printed
  http::TlsOptions tls;
  Duration timeout = std::chrono::seconds(2);  ///< per endpoint, before trying the next
};

struct KeyValue {
  std::string key;
  std::string value;
  std::int64_t lease = 0;    ///< the attached lease; 0 if the key is permanent
  std::int64_t changed = 0;  ///< the revision of the last write (mod_revision)
};

/// All keys under a prefix, sorted, at one revision.
struct Snapshot {
  std::int64_t revision = 0;
  std::vector<KeyValue> keys;
};

struct Lease {
  Duration left{};     ///< the remaining time to live when etcd responded, rounded down
  Duration granted{};  ///< the time to live after each renewal
};

/// Errors of all calls: unavailable if no endpoint responds or etcd has no quorum;
/// permission_denied for a wrong password or insufficient permissions.
/// Thread safety: calls may run concurrently on the engine's executor.
class Client {
 public:
  /// Creates a client without connecting. `transport` must outlive it.
  /// Errors: invalid_argument if an endpoint is not a URL.
  [[nodiscard]] static Result<std::unique_ptr<Client>> make(http::Transport& transport,
                                                            Options options);
  virtual ~Client() = default;

  /// Returns the keys under `prefix`, with a linearizable read.
  [[nodiscard]] virtual Task<Snapshot> list(const Context& context, const std::string& prefix) = 0;
  /// Waits until a key under `prefix` is written or deleted after `revision`. Uses one endpoint.
  /// Additional errors: timed_out if nothing changed; precondition_failed if etcd has compacted the
  /// revision.
  [[nodiscard]] virtual Task<void> wait(const Context& context, const std::string& prefix,
                                        std::int64_t revision) = 0;
  /// Writes a key if its last write has the revision `next.changed` (0: if the key does not exist).
  /// Additional errors: precondition_failed. The write may have been applied after any error,
  /// because a request that gets no response is repeated at the next endpoint.
  [[nodiscard]] virtual Task<void> replace(const Context& context, const KeyValue& next) = 0;
  /// Grants a lease and returns its ID. etcd may choose a longer `ttl`.
  [[nodiscard]] virtual Task<std::int64_t> grant(const Context& context,
                                                 std::chrono::seconds ttl) = 0;
  /// Renews a lease. Additional errors: not_found if the lease has expired.
  [[nodiscard]] virtual Task<void> renew(const Context& context, std::int64_t lease) = 0;
  /// Returns a lease's time to live. Additional errors: not_found if the lease has expired.
  [[nodiscard]] virtual Task<Lease> time_to_live(const Context& context, std::int64_t lease) = 0;
  /// Revokes a lease, which deletes its keys. Additional errors: not_found if it has expired.
  [[nodiscard]] virtual Task<void> revoke(const Context& context, std::int64_t lease) = 0;
  /// Checks, without changing anything, that the user may revoke the lease, which requires write
  /// permission on all its keys.
  /// Additional errors: not_found; permission_denied, with the command that grants the permission.
  [[nodiscard]] virtual Task<void> check_revoke(const Context& context, std::int64_t lease) = 0;
};

}  // namespace godwit::etcd

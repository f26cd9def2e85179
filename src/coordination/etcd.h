#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "http/transport.h"

/// etcd 3.4 and later, by its JSON gateway: https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/
namespace godwit::etcd {

struct Options {
  std::vector<std::string> endpoints;  ///< "http://HOST:2379"; one that answers is enough
  std::string user;                    ///< empty: etcd asks for none
  std::string password;                ///< never printed
  http::TlsOptions tls;
  Duration timeout = std::chrono::seconds(2);  ///< of one endpoint, before the next is asked
};

struct KeyValue {
  std::string key;
  std::string value;
  std::int64_t lease = 0;    ///< 0: it stays when its writer is gone
  std::int64_t changed = 0;  ///< the revision in which it was written last
};

/// All keys of a prefix, in their order, at one revision.
struct Snapshot {
  std::int64_t revision = 0;
  std::vector<KeyValue> keys;
};

struct Lease {
  Duration left{};     ///< when etcd answered, rounded down; it ends by itself when this is over
  Duration granted{};  ///< what each renewal sets it to
};

/// Failure of all calls: unavailable when no endpoint answers, or no majority is there;
/// permission_denied for a wrong password, or a user who may not do it.
/// Concurrency: the World's executor; any number of calls at once.
class Client {
 public:
  /// Asks nobody yet. `transport` outlives it. Failure: invalid_argument for an endpoint that is no
  /// URL.
  [[nodiscard]] static Result<std::unique_ptr<Client>> make(http::Transport& transport,
                                                            Options options);
  virtual ~Client() = default;

  /// What a majority agrees on.
  [[nodiscard]] virtual Task<Snapshot> list(const Context& context, const std::string& prefix) = 0;
  /// Returns when a key of the prefix was written or removed after `revision`. Asks one endpoint.
  /// Failure also: timed_out when nothing was; precondition_failed for a revision that etcd has
  /// forgotten.
  [[nodiscard]] virtual Task<void> wait(const Context& context, const std::string& prefix,
                                        std::int64_t revision) = 0;
  /// Writes a key if it was last written in the revision `next.changed`; 0: if there is none.
  /// Failure also: precondition_failed. After any failure it may have been written: a call that
  /// gets no answer is repeated at the next endpoint.
  [[nodiscard]] virtual Task<void> replace(const Context& context, const KeyValue& next) = 0;
  /// A new lease. etcd may make it longer.
  [[nodiscard]] virtual Task<std::int64_t> grant(const Context& context,
                                                 std::chrono::seconds ttl) = 0;
  /// Failure also: as `look`.
  [[nodiscard]] virtual Task<void> renew(const Context& context, std::int64_t lease) = 0;
  /// Failure also: not_found for one that has ended.
  [[nodiscard]] virtual Task<Lease> look(const Context& context, std::int64_t lease) = 0;
  /// Ends it: the keys that were written with it are gone. Failure also: as `look`.
  [[nodiscard]] virtual Task<void> revoke(const Context& context, std::int64_t lease) = 0;
  /// Whether the user may end it, which takes the permission to write all its keys. Changes
  /// nothing. Failure also: as `look`; permission_denied with the command that grants it.
  [[nodiscard]] virtual Task<void> check_revoke(const Context& context, std::int64_t lease) = 0;
};

}  // namespace godwit::etcd

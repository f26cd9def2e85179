#pragma once

#include <optional>
#include <string>

#include "primary/commit/bucket_guard.h"
#include "primary/commit/refused_writes.h"

namespace godwit::primary {

/// Executes a client's operation at the local primary, so that a crash or a failover leaves all of
/// the operation or nothing.
///
/// The operations on a key with versions run one at a time, and each begins from a committed state.
/// At most one operation of the key is therefore ever incomplete at the targets, and that operation
/// has a single commit point (replica/write/versioned_write.h). Lock order: the bucket, and then
/// the key. Thread safety: engine executor only.
class Executor {
 public:
  /// All arguments must outlive this object.
  Executor(const LocalNode& node, const PrimaryLease& lease, Committer& committer,
           const CommitGate& gate)
      : node_(node),
        committer_(committer),
        gate_(gate),
        refused_(node, lease, committer, histories_) {}

  /// Errors: those of the operation, of BucketGuard and of Committer::write.
  [[nodiscard]] Task<Receipt> execute(const Context& context, Member& primary,
                                      group::ClientWrite& write);

  /// Excludes the operations that change the history of `key`, while the result lives.
  [[nodiscard]] Task<KeyLocks::Held> lock_history(const Context& context, const std::string& key);
  [[nodiscard]] BucketGuard& buckets() { return buckets_; }
  [[nodiscard]] RefusedWrites& refused_writes() { return refused_; }

 private:
  [[nodiscard]] Task<Receipt> change_history(const Context& context, Member& primary,
                                             group::ClientWrite& write);
  [[nodiscard]] Task<void> tidy(const Context& context, Member& primary,
                                const group::ClientWrite& write, const Receipt& receipt);

  const LocalNode& node_;
  Committer& committer_;
  const CommitGate& gate_;
  BucketGuard buckets_{node_, committer_, gate_};
  KeyLocks histories_{node_.world};
  RefusedWrites refused_;
};

}  // namespace godwit::primary

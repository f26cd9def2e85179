#pragma once

#include <optional>
#include <string>
#include <unordered_map>

#include "group/key_rw_locks.h"
#include "primary/commit/commit_gate.h"

namespace godwit::primary {

/// Decides at the primary whether a bucket exists and is empty, so that no decision depends on a
/// front end's copy of the settings. Writes share the bucket's lock, and creating or deleting the
/// bucket takes the lock exclusively.
///
/// A bucket exists while it has a record (replica/format/bucket_record.h), or its folder has an
/// object or is a directory of the store. The record is the commit point of both operations, and
/// each step is committed before the next:
///
///   create  write or delete the versioning policy; WRITE THE RECORD; write the object "NAME/"
///   delete  delete the object "NAME/"; DELETE THE RECORD; delete the versioning policy
///
/// Errors of all calls: those of the catalog and of CommitGate. Thread safety: engine executor
/// only.
class BucketGuard {
 public:
  /// All arguments must outlive this object.
  BucketGuard(const LocalNode& node, Committer& committer, const CommitGate& gate)
      : node_(node), committer_(committer), gate_(gate) {}

  /// Keeps the bucket `name` from being created or deleted while the result lives.
  [[nodiscard]] Task<group::KeyRwLocks::Held> share(const Context& context,
                                                    const std::string& name) {
    return locks_.lock_shared(context, name);
  }

  /// Checks that the bucket that `options` names still exists. REQUIRES: the bucket is locked.
  /// Errors: also those of replica::bucket_is_gone.
  [[nodiscard]] Task<void> check(const Context& context, const Member& primary,
                                 const WriteParams& options);

  /// Waits until the bucket's record and the versioning policies that `write` has obeyed are
  /// committed. A failover could otherwise keep the write, but undo its bucket or its versioning.
  [[nodiscard]] Task<void> confirm_settings(const Context& context, const Member& primary,
                                            const group::ClientWrite& write);

  /// Returns true if the bucket of `key` was deleted or created in an epoch after `epoch`.
  [[nodiscard]] Task<bool> has_changed_since(const Context& context, const Member& primary,
                                             const std::string& key, std::uint32_t epoch);

  /// Executes a replica::CreateBucket or a replica::DeleteBucket. Errors: also those of the
  /// operation, of `check` and of Committer::write.
  [[nodiscard]] Task<Receipt> execute(const Context& context, Member& primary,
                                      const group::ClientWrite& write);

 private:
  /// A system record in the primary's catalog.
  struct Row {
    std::uint64_t generation = 0;  ///< of the records when the row was read
    bool exists = false;
    std::string incarnation = {};
    bool has_settings = false;
    std::uint32_t epoch = 0;  ///< of the latest write or delete
    bool is_committed = false;
  };

  [[nodiscard]] Task<Row> find(const Context& context, const Member& primary,
                               const std::string& key);
  [[nodiscard]] Task<void> confirm(const Context& context, const Member& primary,
                                   const std::string& key);
  [[nodiscard]] Task<Receipt> create(const Context& context, Member& primary,
                                     const group::ClientWrite& write, const std::string& name);
  [[nodiscard]] Task<Receipt> remove(const Context& context, Member& primary,
                                     const group::ClientWrite& write, const std::string& name);
  [[nodiscard]] Task<void> check_absent(const Context& context, const Member& primary,
                                        const std::string& name);
  [[nodiscard]] Task<void> check_no_settings(const Context& context, const Member& primary,
                                             const std::string& name);
  [[nodiscard]] Task<void> check_empty(const Context& context, const Member& primary,
                                       const std::string& folder);
  [[nodiscard]] Task<Receipt> step(const Context& context, Member& primary,
                                   const group::ClientWrite& parent, std::string key,
                                   std::optional<std::string> value);

  const LocalNode& node_;
  Committer& committer_;
  const CommitGate& gate_;
  group::KeyRwLocks locks_{node_.world};
  std::unordered_map<std::string, Row> rows_;  ///< a cache, valid in `epoch_`
  std::uint32_t epoch_ = 0;
};

/// Returns true if `key` is the record or the versioning policy of a bucket that is not empty.
/// Errors: those of the catalog.
[[nodiscard]] Task<bool> protects_objects(const Context& context, const Member& primary,
                                          const std::string& key);

}  // namespace godwit::primary

#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <set>
#include "catalog/catalog.h"
#include "replica/format/cut_record.h"
#include "replica/format/system_record.h"
#include "replica/format/version_key.h"
#include "replica/state/exposed_keys.h"
#include "replica/state/peer.h"
#include "replica/state/policy_cache.h"
#include "replica/state/types.h"
#include "store/errors.h"
#include "world/key_locks.h"

namespace godwit::replica {

/// Maximum number of attempts when a key keeps changing.
inline constexpr int kMaxAttempts = 8;
/// Maximum number of keys that await a repair, and of those that await a scrub.
inline constexpr std::size_t kMaxDamagedKeys = 1000;
/// The write ID that stands for "no object", as the result of a delete.
inline constexpr catalog::Dot kNoObject{};

/// Proof that the caller holds the lock of the key `held.key()`.
using Held = KeyLocks::Held;

/// Returns true if a read has failed because the stored object is invalid.
[[nodiscard]] inline bool is_damage(const Error& error) {
  return error.code() == Code::corrupted && error.retry() != Retry::later;
}

/// Returns true if a store has answered a request by refusing it. Timeouts, throttling, a full disk
/// and lost connections are no refusals.
[[nodiscard]] inline bool is_refusal(const Error& error) {
  const Code code = error.code();
  const bool is_conflict = code == Code::precondition_failed && !is_unmet_condition(error);
  const bool is_refused = is_conflict || code == Code::invalid_argument ||
                          code == Code::permission_denied || code == Code::unsupported ||
                          (code == Code::unavailable && error.reason() == Reason::server_error);
  return is_refused && !error.where().store.empty();
}

/// The resources that all components of one Replica use. The core outlives the components.
struct ReplicaCore {
  World& world;
  Store& store;
  catalog::Catalog& catalog;
  PolicyCache& policies;
  const Roles& roles;
  HybridClock& clock;
  FailureLog& failures;
  const ReplicaOptions options;
  /// Per-key locks. Lock order: a key before the keys of its old versions, and "a/b" before "a".
  KeyLocks locks{world};
  std::vector<Peer*> peers = {};  ///< all other replicas of the group
  PushInbox pushes = {};
  ExposedKeys exposed = {};  ///< changed only by IntentLog, with the key's lock
  /// Covers each version that a repair has replaced, since the replica was opened, because no store
  /// held the version. Being a version vector, it also covers all earlier write IDs.
  catalog::VersionVector lost = {};
  /// The keys whose objects contradict their checksums, until Scrubber has repaired them.
  std::set<std::string> damaged = {};
  /// The keys that Scrubber reads ahead of its next pass.
  std::set<std::string> to_scrub = {};

  [[nodiscard]] bool is_target() const {
    return roles.has_primary && roles.primary != options.name;
  }
  /// Returns true if this replica's copy of a write keeps its catalog::OwnWrite.
  [[nodiscard]] bool copies_marks() const { return roles.targets_are_siblings && is_target(); }
  /// Returns true if this target may apply a peer's `change` only as part of a cut.
  [[nodiscard]] bool defers(const catalog::FeedEntry& change) const {
    const catalog::ReplicaState& self = catalog.self();
    const bool is_listed =
        options.mode == Mode::async || std::ranges::count(change.cut_followers, options.name) > 0;
    const bool must_begin = is_listed && self.stage == SyncStage::synced && !self.cut.is_torn;
    return is_target() && (self.cut.timeline || must_begin) && !overtakes_cuts(change);
  }
  /// Returns the epoch for a write that originates at this replica. A target's write, such as a
  /// repair, must hide no write of a primary, and under primary_wins must always lose.
  [[nodiscard]] std::uint32_t write_epoch() const {
    if (!is_target()) return roles.epoch;
    return options.policy == ConflictPolicy::primary_wins ? 0 : catalog::kFirstEpoch;
  }
  /// Returns true if other programs' changes to this store are replicated. Such programs do not
  /// follow a failover, so the configured primary remains a source even while it is a target.
  [[nodiscard]] bool is_source() const {
    return !is_target() || (options.is_configured_primary && options.detection.others_write);
  }
  /// Returns true if the store became a source by promotion, and has not been scanned since. Nobody
  /// watches a target for deletes, so a missing object may be old damage instead of a new delete.
  [[nodiscard]] bool is_unscanned_source() const {
    const bool was_source = options.is_configured_primary && options.detection.others_write;
    const bool is_promoted =
        roles.has_primary && !is_target() && roles.epoch > catalog::kFirstEpoch;
    return is_promoted && !was_source && catalog.self().scanned_epoch != roles.epoch;
  }
  /// Returns true if the store's existing objects belong to the group, even after a demotion,
  /// because this replica was a new group's first primary and has not scanned them all yet.
  [[nodiscard]] bool is_seeding() const {
    return catalog.self().stage == SyncStage::seeding &&
           std::ranges::none_of(peers, &Peer::has_synced);
  }
  /// Returns true if versions of `key` are retained when they are replaced.
  [[nodiscard]] bool keeps_versions_of(const std::string& key) const {
    return options.keep_versions > Duration::zero() && kind_of(key).is_user_data;
  }
  /// Returns the version that the conflict policy selects, or nullopt if `versions` is empty.
  [[nodiscard]] std::optional<catalog::Version> winner(
      std::span<const catalog::Version> versions) const {
    const catalog::Version* const version = chosen(options.policy, versions);
    return version == nullptr ? std::nullopt : std::optional(*version);
  }
  /// Returns true if `error` comes from this replica's store.
  [[nodiscard]] bool is_own(const Error& error) const {
    return error.where().store == store.identity().url;
  }
  /// Parses the write ID in `object`'s metadata. Returns nullopt if none is valid for `key`.
  [[nodiscard]] std::optional<Stamp> stamp(const ObjectInfo& object, const std::string& key) const {
    return stamp_of(object.metadata, options.owner_of(key));
  }
  /// Adds `key` to `damaged`. If that set is full, the next pass of the scrub finds the key again.
  void report_damage(const std::string& key) {
    if (damaged.size() < kMaxDamagedKeys) damaged.insert(key);
  }
  /// Adds `key` to `to_scrub`. Returns false if that is needless, or if the set is full.
  bool scrub_soon(const std::string& key) {
    return to_scrub.size() < kMaxDamagedKeys && !damaged.contains(key) &&
           to_scrub.insert(key).second;
  }
  /// Reports damage if the store has refused the object `key`, as an encrypted store does with a
  /// forged object.
  template <class T>
  void report_if_damaged(const std::string& key, const Result<T>& read) {
    if (!read && is_damage(read.error())) report_damage(key);
  }
  /// Returns the peers' replica IDs, with 0 for each peer that has not reported yet.
  [[nodiscard]] std::vector<catalog::ReplicaId> peer_ids() const {
    std::vector<catalog::ReplicaId> ids;
    for (const Peer* const peer : peers) ids.push_back(peer->self().id);
    return ids;
  }
  /// Logs the failure of a step that the caller can do without. See FailureLog::report.
  template <class T>
  void report(std::string work, const Result<T>& result) const {
    failures.report({std::move(work), options.name}, result);
  }
  [[nodiscard]] std::unexpected<Error> in_doubt_error(const std::string& key) const {
    return fail(Error(Code::unavailable, "an earlier write of the key is still in doubt")
                    .at(location_of(store, "put", key)));
  }
};

/// Returns true if an error with `code` says nothing about the store's other keys.
[[nodiscard]] inline bool affects_only_one_key(Code code) {
  return code == Code::permission_denied || code == Code::corrupted ||
         code == Code::invalid_argument || code == Code::unsupported;
}

template <class T>
[[nodiscard]] bool is_out_of_space(const Result<T>& result) {
  return !result && result.error().code() == Code::no_space;
}

}  // namespace godwit::replica

#pragma once

#include <optional>
#include <string>

#include "replica/reconcile/reconciler.h"

namespace godwit::replica {

/// The result of reading an object.
enum class Integrity : std::uint8_t {
  intact,      ///< the bytes have the recorded checksum
  damaged,     ///< the bytes differ, or the store works but cannot deliver them
  unverified,  ///< the bytes are readable, but no checksum was recorded
  unread       ///< the object is absent, is changing, or may not be read
};

/// The part of the scrub that reads contents; Scanner compares the store's listing with the
/// catalog. A pass reads the objects of all catalog rows, including older versions and system
/// records, and continues after a restart. A damaged object, whether a pass, a client's read or a
/// repair job has found it, is replaced by a copy that has the recorded checksum. Errors of all
/// calls: those of the store and the catalog. Thread safety: engine executor only.
class Scrubber {
 public:
  /// `self` is this replica. All arguments must outlive this object.
  Scrubber(ReplicaCore& core, Peer& self, Reconciler& reconciler)
      : core_(core), self_(self), reconciler_(reconciler) {}

  /// Reads the saved progress. Call this first.
  [[nodiscard]] Task<void> load();
  /// Returns true if a pass is due or unfinished, or if single objects await a read or a repair.
  [[nodiscard]] bool is_due() const {
    return is_pass_due() || is_repair_due() || !core_.to_scrub.empty();
  }
  /// Continues the pass for a few seconds, at a limited rate, and repairs the damaged objects.
  /// REQUIRES: no other `step` is running.
  [[nodiscard]] Task<void> step(const Context& context);
  /// Returns nullopt until a pass has finished or an object was found damaged.
  [[nodiscard]] std::optional<ScrubStatus> status() const;

  /// Reads the object `key` at full speed. Like a pass, also replaces coarse checksums.
  [[nodiscard]] Task<Integrity> check(const Context& context, const std::string& key);
  /// Replaces the object `key` with a verified copy from another store, and archives the old bytes.
  /// Errors: also corrupted if no reachable store has a good copy.
  [[nodiscard]] Task<void> repair(const Context& context, const std::string& key);
  /// Calls `check`, and `repair` if the object is damaged. Returns the result of `check`.
  [[nodiscard]] Task<Integrity> scrub(const Context& context, const std::string& key);

 private:
  enum class Pace : std::uint8_t { full, limited };

  [[nodiscard]] bool is_pass_due() const;
  [[nodiscard]] bool is_repair_due() const;
  [[nodiscard]] Task<void> continue_pass(const Context& context);
  [[nodiscard]] Task<void> scrub_early(const Context& context);
  [[nodiscard]] asio::awaitable<void> repair_damaged(const Context& context);
  [[nodiscard]] Task<Integrity> read(const Context& context, Peer& holder,
                                     const catalog::FeedEntry& entry, Pace pace);
  [[nodiscard]] Task<Integrity> read_own(const Context& context, const std::string& key, Pace pace);
  [[nodiscard]] Task<void> save();

  ReplicaCore& core_;
  Peer& self_;
  Reconciler& reconciler_;
  const MonoTime opened_ = core_.world.mono_now();
  std::string cursor_;   ///< the last key that the running pass has read; empty between passes
  ScrubStatus running_;  ///< the counts of that pass
  ScrubStatus last_;
  std::size_t unrepaired_ = 0;  ///< the damaged objects that the last attempt could not repair
  MonoTime next_repair_{};      ///< when to try those objects again
};

}  // namespace godwit::replica

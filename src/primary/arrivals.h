#pragma once

#include "primary/peer.h"

namespace godwit::log {

/// Counts and reports the writes at a target. A write has *arrived* once the target has installed
/// the write, or a later write of the same key. Thread safety: engine executor only.
class Arrivals {
 public:
  /// `options` must outlive this object.
  Arrivals(World& world, const MemberOptions& options)
      : world_(world), options_(options), counted_since_(world.wall_now()) {}

  /// Takes notice of an applied entry. `check_new` must follow.
  void add(const format::Entry& entry);
  /// Counts the new writes without a pending install.
  void check_new(const Installer& installer);
  /// Counts the writes of `key` that a pass of `installer`, begun at `begun`, has covered.
  void end_pass(const Installer& installer, const std::string& key, MonoTime begun);
  /// Counts a failed attempt to copy or to install `key`.
  void add_failure(const std::string& key);
  /// Forgets the pending writes of a closed replica.
  void clear();

  /// Sets the fields of `report` about replicated writes.
  void add_counts(StoreReport& report) const;
  /// Returns the number of failed attempts for `key`. Only the latest thousands of keys count.
  [[nodiscard]] std::uint64_t failures_of(const std::string& key) const;
  [[nodiscard]] const DurationHistogram& times() const { return times_; }
  /// Returns the time during which some write was on its way.
  [[nodiscard]] Duration moving_time() const { return moving_time_; }

 private:
  struct Write {
    WallTime written;
    MonoTime applied;
    Bytes size = 0;
    bool has_failed = false;  ///< The write is a hole, and no longer in `waiting_`.
  };

  World& world_;
  const MemberOptions& options_;
  const WallTime counted_since_;
  std::multimap<std::string, Write> writes_;  ///< applied, and not installed
  std::multiset<MonoTime> waiting_;           ///< Write::applied of those writes
  std::vector<std::string> new_keys_;
  std::map<std::string, std::uint64_t> failures_;
  std::uint64_t replicated_ = 0;
  std::uint64_t failed_ = 0;
  Bytes bytes_ = 0;
  DurationHistogram times_;
  Duration moving_time_{};
  WallTime last_arrival_ = counted_since_;
};

}  // namespace godwit::log

#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "catalog/tables.h"
#include "world/time.h"
#include "world/window.h"

namespace godwit::group {

/// Concurrency and retry limits for copies to a store. See StoreConfig.
struct CopyLimits {
  std::size_t workers = Window::kMaxSize;  ///< the operator's limit for the follower's window
  std::uint32_t attempts = 8;
  Duration retry_delay = std::chrono::seconds(1);
  Duration max_retry_delay = std::chrono::minutes(1);
  /// The follower stops reading the feed while this many keys are queued.
  std::size_t max_queued = 10'000;
};

/// Why copying a key from a peer to the local store failed, which determines how it is retried.
enum class Fault : std::uint8_t {
  store,      ///< a store is unreachable, throttling or full: retry after one second
  key,        ///< only this key fails: retry with backoff, then list it for review (a dead letter)
  permanent,  ///< a permanent error: list the key for review (a dead letter) immediately
  rejected    ///< the store works, but not for this object: a dead letter that is retried rarely
};

[[nodiscard]] inline bool is_delete(const catalog::FeedEntry& offer) {
  return offer.record.versions.empty();
}

/// The work queue of a Follower: the keys that a peer has changed and whose copy to the local store
/// is queued, in flight, or waiting for a retry.
///
/// The follower keeps reading new changes, so one slow key blocks no others. Only a few large
/// objects are copied concurrently, and small objects overtake them. While the store is full,
/// deletes overtake all other changes. Other keys overtake those under a throttled prefix, and a
/// key overtakes its large older versions. Thread safety: use from a single executor. No call
/// blocks.
class ReplicationQueue {
 public:
  /// Maximum number of large objects in flight.
  static constexpr std::size_t kMaxLargeCopies = 16;
  /// The delay of a dead letter doubles up to this limit, because each retry may be a download.
  static constexpr Duration kMaxDeadLetterDelay = std::chrono::days(1);

  /// Objects of more than `large` bytes count as large. `limits` must outlive this, and may change.
  ReplicationQueue(Bytes large, const CopyLimits& limits)
      : large_threshold_(large), limits_(limits) {}

  /// Returns true if the queue has room, and few small objects are ready to start (none, or fewer
  /// than `read_ahead`) or keys are failing. Failing keys may never leave the queue, and must not
  /// hide the later changes.
  [[nodiscard]] bool wants_more(MonoTime now, std::size_t read_ahead = 0) const {
    const bool runs_out = !small_.is_due(now) || small_.waiting.size() < read_ahead;
    return items_.size() < limits_.max_queued && (has_failures() || runs_out);
  }
  /// Returns true if a key is waiting for space in the store.
  [[nodiscard]] bool is_store_full() const { return lacking_space_ > 0; }
  /// Returns true if the queue has no room, and its keys are waiting for space in the store.
  [[nodiscard]] bool is_blocked_by_full_store() const {
    return is_store_full_ && items_.size() >= limits_.max_queued;
  }
  /// Checks that the changes in `page` can follow those that were added up to position `after`.
  /// Errors: corrupted if the page is out of order; unavailable if the feed now ends before
  /// `after`, as after a restore of the peer's catalog, and could reuse a queued position.
  [[nodiscard]] Result<void> check_page(const catalog::FeedPage& page,
                                        catalog::FeedPosition after) const;
  /// Adds a peer's change. If the key is already in the queue, the new change replaces the old one.
  /// REQUIRES: no other key is queued at the change's position.
  void add(catalog::FeedEntry offer);

  /// One attempt to apply a peer's change of a key (a put or a delete) to the local store.
  struct Attempt {
    catalog::FeedEntry offer;
    bool has_failed = false;       ///< this is a retry, so the peer may have a newer version by now
    std::uint64_t generation = 0;  ///< how often the queue had been cleared at the start
  };
  [[nodiscard]] bool may_start(MonoTime now) const { return next_due(now).has_value(); }
  /// Starts an attempt for the oldest key that is due, or returns nullopt if none may start. Every
  /// attempt must end with `finish` or `fail`, even after `clear`.
  [[nodiscard]] std::optional<Attempt> start(MonoTime now);
  /// Records a successful attempt, which removes the key unless it has changed again.
  void finish(const Attempt& attempt);
  /// Records a failed attempt and schedules a retry, even after the retry limit (a dead letter).
  void fail(const Attempt& attempt, const Error& error, Fault fault, MonoTime now);
  /// Makes `key` due immediately, and clears its dead-letter state until it fails again.
  void retry(const std::string& key);
  /// Removes all keys. Attempts in flight no longer affect the queue, even if their keys return.
  void clear();

  /// The failure state of a key whose last attempt failed.
  struct Failure {
    Error error;
    std::uint32_t tries = 0;
    std::uint32_t key_failures = 0;  ///< failed attempts, excluding store outages
    std::optional<MonoTime> dead_since = {};
    bool lacks_space = false;  ///< only outages have followed the key's last `no_space`
  };
  struct DeadLetter {
    const catalog::FeedEntry& offer;
    const Failure& failure;
    MonoTime next_try;
  };
  /// Returns the keys that failed all attempts. The references are valid until the queue changes.
  [[nodiscard]] std::vector<DeadLetter> dead_letters() const;
  [[nodiscard]] std::size_t dead_letter_count() const { return dead_; }
  /// Returns the failure state of `key`, or null if it has not failed.
  [[nodiscard]] const Failure* failure_of(const std::string& key) const;
  /// Returns true if each change up to position `end` is applied or has failed all its attempts.
  [[nodiscard]] bool has_tried_up_to(catalog::FeedPosition end) const;
  [[nodiscard]] std::size_t active() const { return small_.active + large_.active; }

  /// Returns the peer's newest change of `key`, or null if the key is not in the queue.
  [[nodiscard]] const catalog::FeedEntry* find(const std::string& key) const {
    const auto found = positions_.find(key);
    return found == positions_.end() ? nullptr : &items_.at(found->second).offer;
  }
  /// Returns true if a key below `prefix`, or an older version of one, is queued and no dead
  /// letter.
  [[nodiscard]] bool awaits(std::string_view prefix) const;
  [[nodiscard]] std::size_t size() const { return items_.size(); }
  [[nodiscard]] bool empty() const { return items_.empty(); }
  [[nodiscard]] bool has_failures() const { return failing_ > 0; }
  /// Returns the position of the oldest unapplied change.
  [[nodiscard]] std::optional<catalog::FeedPosition> oldest() const;

 private:
  struct Item {
    catalog::FeedEntry offer;
    std::unique_ptr<Failure> failure;
    bool is_active = false;
    /// The position of the first change that arrived during the current attempt; 0 if none did.
    catalog::FeedPosition next = 0;
    MonoTime due = {};
  };
  using Items = std::map<catalog::FeedPosition, Item>;
  /// One size class, small or large: the waiting keys by due time, and the number in flight.
  struct Lane {
    std::set<std::pair<MonoTime, catalog::FeedPosition>> waiting;
    std::size_t active = 0;
    [[nodiscard]] bool is_due(MonoTime now) const {
      return !waiting.empty() && waiting.begin()->first <= now;
    }
  };
  void add(catalog::FeedPosition since, catalog::FeedEntry offer);
  [[nodiscard]] std::optional<catalog::FeedPosition> next_due(MonoTime now) const;
  [[nodiscard]] Lane& lane_of(const catalog::FeedEntry& offer) {
    return offer.stored.size > large_threshold_ ? large_ : small_;
  }
  void enqueue(Items::iterator item, MonoTime due);
  void dequeue(Items::iterator item);
  /// Moves the keys of `lane` that start with `prefix` and are due at `due` behind untried keys.
  void defer(Lane& lane, MonoTime due, std::string_view prefix);
  [[nodiscard]] std::string_view throttled_prefix(const catalog::FeedEntry& offer);
  [[nodiscard]] bool waits_for_current_version(const Item& item) const;

  [[nodiscard]] Duration retry_delay_of(const Item& item, Fault fault) const;

  const Bytes large_threshold_;
  const CopyLimits& limits_;
  Items items_;  ///< keyed by the position of the key's oldest unapplied change
  std::unordered_map<std::string, catalog::FeedPosition> positions_;  ///< index into `items_`
  Lane small_;
  Lane large_;
  std::uint64_t generation_ = 0;   ///< the number of calls of `clear`
  Lane deletes_;                   ///< a second index of the waiting deletes; `active` is unused
  bool is_store_full_ = false;     ///< no copy has succeeded since the last `no_space`
  std::size_t failing_ = 0;        ///< keys whose last attempt failed
  std::size_t dead_ = 0;           ///< failing keys that have used up all their attempts
  std::size_t lacking_space_ = 0;  ///< see Failure::lacks_space
  std::size_t consecutive_failures_ = 0;  ///< failures since the last success
  MonoTime pause_until_{};
  std::string last_throttled_;  ///< the key of the latest throttled attempt
};

}  // namespace godwit::group

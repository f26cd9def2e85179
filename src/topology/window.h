#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "catalog/tables.h"
#include "world/time.h"

namespace godwit::topology {

/// How a store is given what it lacks: see ReplicaTarget.
struct CopyLimits {
  std::size_t workers = 64;
  std::uint32_t attempts = 8;
  Duration retry_delay = std::chrono::seconds(1);
  Duration longest_retry_delay = std::chrono::minutes(1);
};

/// Why a key was not applied.
enum class Fault : std::uint8_t {
  of_store,  ///< a store is out of reach, busy or full: the key is tried again after a second
  of_key,  ///< the stores answer: it is tried less and less often, and is a dead letter in the end
  lasting  ///< it will not pass by itself: a dead letter at once
};

/// The keys of a peer's feed that were read and are not applied yet: they wait, are under way, or
/// have failed and are tried again.
///
/// The feed is read on meanwhile, so that one key holds up no other. Large objects have few places
/// among those that are under way: all others overtake them.
/// Concurrency: one executor. No call waits.
class Window {
 public:
  /// Keys in all; then the feed is read no further.
  static constexpr std::size_t kMost = 10'000;
  /// Large ones that are applied at once.
  static constexpr std::size_t kMostLarge = 16;

  /// Objects of more than `large` bytes are large. `limits` outlives this, and may change.
  Window(Bytes large, const CopyLimits& limits) : large_from_(large), limits_(limits) {}

  /// The feed is to be read on: there is room, and nothing small waits for its turn.
  [[nodiscard]] bool wants_more(MonoTime now) const {
    return items_.size() < kMost && !small_.is_due(now);
  }
  /// A row of the feed. Of a key that is here already only the newer row counts from now on.
  void add(catalog::Offer offer);
  /// A key that is to be applied now.
  struct Turn {
    catalog::Offer offer;
    bool has_failed = false;  ///< an earlier try has: the peer may know more of it since
  };
  [[nodiscard]] bool may_begin(MonoTime now) const { return next_lane(now) != nullptr; }
  /// The one whose row is the oldest; nothing where none may begin. Each turn is followed by `end`
  /// or `fail`, also after `clear`.
  [[nodiscard]] std::optional<Turn> begin(MonoTime now);
  void end(const Turn& turn);
  /// It is tried again, also as a dead letter.
  void fail(const Turn& turn, const Error& error, Fault fault, MonoTime now);
  /// Its next try is now, and it is no dead letter until that has failed.
  void retry(const std::string& key);
  void clear();

  /// A key whose last try has failed.
  struct Failure {
    Error error;
    std::uint32_t tries = 0;
    std::uint32_t counted = 0;  ///< of those, the ones that were not for Fault::of_store
    std::optional<MonoTime> dead_since = {};
  };
  struct DeadLetter {
    const catalog::Offer& offer;
    const Failure& failure;
    MonoTime next_try;
  };
  /// Valid until the next call that changes anything.
  [[nodiscard]] std::vector<DeadLetter> dead_letters() const;
  [[nodiscard]] std::size_t dead() const { return dead_; }
  /// Null where it has not failed.
  [[nodiscard]] const Failure* failure_of(const std::string& key) const;
  /// Whether all changes up to there are applied, or dead letters.
  [[nodiscard]] bool has_tried_up_to(catalog::FeedPosition end) const;
  [[nodiscard]] std::size_t active() const { return small_.active + large_.active; }

  /// The newest row of a key; null where it has none here.
  [[nodiscard]] const catalog::Offer* find(const std::string& key) const {
    const auto found = positions_.find(key);
    return found == positions_.end() ? nullptr : &items_.at(found->second).offer;
  }
  [[nodiscard]] std::size_t size() const { return items_.size(); }
  [[nodiscard]] bool empty() const { return items_.empty(); }
  [[nodiscard]] bool has_failures() const { return failing_ > 0; }
  /// The position of the oldest change that is not applied.
  [[nodiscard]] std::optional<catalog::FeedPosition> oldest() const;

 private:
  struct Item {
    catalog::Offer offer;
    std::unique_ptr<Failure> failure;
    bool is_active = false;
    /// Of the first change since it became active; 0: there is none.
    catalog::FeedPosition next = 0;
    MonoTime due = {};
  };
  using Items = std::map<catalog::FeedPosition, Item>;
  struct Lane {
    std::set<std::pair<MonoTime, catalog::FeedPosition>> waiting;
    std::size_t active = 0;
    [[nodiscard]] bool is_due(MonoTime now) const {
      return !waiting.empty() && waiting.begin()->first <= now;
    }
  };
  void add(catalog::FeedPosition since, catalog::Offer offer);
  [[nodiscard]] const Lane* next_lane(MonoTime now) const;
  [[nodiscard]] Lane& lane_of(const catalog::Offer& offer) {
    return offer.stored.size > large_from_ ? large_ : small_;
  }
  void wait(Items::iterator item, MonoTime due);
  void stop_waiting(Items::iterator item);

  [[nodiscard]] Duration pause_after(const Item& item, Fault fault) const;

  const Bytes large_from_;
  const CopyLimits& limits_;
  Items items_;  ///< by the oldest change of the key that is not applied
  std::unordered_map<std::string, catalog::FeedPosition> positions_;  ///< of each key in `items_`
  Lane small_;
  Lane large_;
  std::size_t failing_ = 0;  ///< keys whose last try has failed
  std::size_t dead_ = 0;     ///< of those
  std::size_t misses_ = 0;   ///< failures since something was applied
  MonoTime pause_until_{};
};

}  // namespace godwit::topology

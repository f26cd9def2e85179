#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>

#include "catalog/tables.h"
#include "world/time.h"

namespace godwit::topology {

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
  /// That are applied at once.
  static constexpr std::size_t kMostActive = 64;
  /// Of these, large ones.
  static constexpr std::size_t kMostLarge = 16;

  /// Objects of more than `large` bytes are large.
  explicit Window(Bytes large) : large_from_(large) {}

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
  /// It is tried again: after a second where the error may pass, else less and less often.
  void fail(const Turn& turn, Retry retry, MonoTime now);
  void clear();

  /// The newest row of a key; null where it has none here.
  [[nodiscard]] const catalog::Offer* find(const std::string& key) const {
    const auto found = places_.find(key);
    return found == places_.end() ? nullptr : &items_.at(found->second).offer;
  }
  [[nodiscard]] std::size_t size() const { return items_.size(); }
  [[nodiscard]] bool empty() const { return items_.empty(); }
  [[nodiscard]] bool has_failures() const { return failing_ > 0; }
  /// The place of the oldest change that is not applied.
  [[nodiscard]] std::optional<catalog::FeedPosition> oldest() const;

 private:
  struct Item {
    catalog::Offer offer;
    std::size_t failures = 0;
    bool is_active = false;
    catalog::FeedPosition next =
        0;  ///< of the first change since it became active; 0: there is none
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

  const Bytes large_from_;
  Items items_;  ///< by the oldest change of the key that is not applied
  std::unordered_map<std::string, catalog::FeedPosition> places_;  ///< of each key in `items_`
  Lane small_;
  Lane large_;
  std::size_t failing_ = 0;  ///< keys whose last try has failed
  std::size_t misses_ = 0;   ///< failures since something was applied
  MonoTime pause_until_{};
};

}  // namespace godwit::topology

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "catalog/rules.h"
#include "godwit/object.h"
#include "world/time.h"

namespace godwit::replica {

/// The keys of one store that an abandoned write can still change.
///
/// A write without a response can reach the store until `late_write_window` ends. So that the next
/// write of the key need not wait, IntentLog abandons the write: the catalog records that the write
/// did not happen. Until the window ends, the key is *exposed*, and three rules apply:
/// 1. The key's current version has a safety copy in the same store (SafetyCopies).
/// 2. An abandoned write that arrives is undone from that copy. No read or listing shows it.
/// 3. A new version is visible only once its own safety copy and its catalog entry are durable.
///
/// See docs/decisions/0041-abandoned-writes.md and tests/model/replica.py.
/// Thread safety: engine executor only.
class ExposedKeys {
 public:
  /// Beyond these limits, no write is abandoned, and the key's next write waits for its window.
  static constexpr std::size_t kMaxKeys = 1000;
  static constexpr std::size_t kMaxWritesPerKey = 1000;
  /// The key prefix of all safety copies.
  static constexpr std::string_view kFolder = ".godwit/safety/";

  [[nodiscard]] bool contains(const std::string& key) const { return keys_.contains(key); }
  [[nodiscard]] std::size_t size() const { return keys_.size(); }
  [[nodiscard]] std::set<std::string> keys() const;
  /// Returns true if `write` (kNoObject: a delete) is an abandoned write of `key`.
  [[nodiscard]] bool is_abandoned(const std::string& key, const catalog::Dot& write) const;
  /// Returns true if an abandoned write of `key` can still arrive at `now`.
  [[nodiscard]] bool can_change(const std::string& key, MonoTime now) const;
  [[nodiscard]] bool has_room(const std::string& key) const;

  /// Exposes `key`. `token` is a random number that keeps the names of this exposure's safety
  /// copies apart from earlier names, which a late delete can still hit.
  void expose(const std::string& key, std::uint64_t token) { keys_[key].token = token; }
  /// Records an abandoned write that can arrive until `window_end`. REQUIRES: `key` is exposed.
  void add(const std::string& key, const catalog::Dot& write, MonoTime window_end);
  /// Forgets the key's writes whose window ended before `time`. Returns true if none is left.
  bool forget_before(const std::string& key, MonoTime time);
  void release(const std::string& key) { keys_.erase(key); }

  /// Returns the store key for the safety copy of version `dot`, or nullopt if `key` is not
  /// exposed.
  [[nodiscard]] std::optional<std::string> safety_key(const std::string& key,
                                                      const catalog::Dot& dot) const;
  /// The exposure that a safety copy was made for.
  struct Origin {
    std::string key;
    std::uint64_t token = 0;
  };
  /// Parses the name of an object below kFolder. Returns nullopt unless `safety_key` produced it.
  [[nodiscard]] static std::optional<Origin> origin_of(const ObjectInfo& safety_copy);
  /// Returns true if `safety_key` belongs to a key that is still exposed.
  [[nodiscard]] bool uses(std::string_view safety_key) const;

  /// Returns the catalog row of an exposed key. The row has no times: a restart begins a new
  /// window.
  [[nodiscard]] std::string encode(const std::string& key) const;
  /// Exposes `key` as its catalog row describes, until `window_end`. Errors: corrupted.
  [[nodiscard]] Result<void> decode(const std::string& key, std::string_view row,
                                    MonoTime window_end);

 private:
  struct Exposure {
    std::uint64_t token = 0;
    std::map<catalog::Dot, MonoTime> writes;  ///< until when each abandoned write can arrive
  };

  std::map<std::string, Exposure> keys_;
};

}  // namespace godwit::replica

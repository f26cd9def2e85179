#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>

#include "godwit/types.h"
#include "world/time.h"

namespace godwit::replica {

/// When a change that others have made in a store counts: a file once it rests, removals up to a
/// limit. Pure.
class ExternalChanges {
 public:
  explicit ExternalChanges(const Detection& detection) : detection_(detection) {}

  /// Whether an object that was changed `age` ago is to be imported now. If not, it is remembered
  /// as being written, until `forget`.
  [[nodiscard]] bool is_ready(const std::string& key, Duration age, MonoTime now);
  void forget(const std::string& key) { being_written_.erase(key); }
  /// A scan that began then has seen all that are being written.
  void forget_before(MonoTime scan);
  [[nodiscard]] std::size_t being_written() const { return being_written_.size(); }
  /// Since the first of them was seen; 0: there is none.
  [[nodiscard]] Duration longest_wait(MonoTime now) const;

  /// How many more removals may be believed now: `most_removals` at once, and as many again within
  /// an hour.
  [[nodiscard]] std::uint64_t removals_left(MonoTime now) const;
  /// Counts one, if one is left.
  [[nodiscard]] bool take_removal(MonoTime now);

 private:
  static constexpr std::size_t kMostRemembered = 10'000;
  struct Seen {
    MonoTime first;
    MonoTime last;
  };
  [[nodiscard]] double removals_at(MonoTime now) const;

  Detection detection_;
  std::unordered_map<std::string, Seen> being_written_;
  double removals_ = 0;  ///< that counted at `counted_`
  MonoTime counted_{};
};

}  // namespace godwit::replica

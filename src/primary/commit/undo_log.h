#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "base/result.h"

namespace godwit::primary {

/// Tells a read whether it may have seen a write that RefusedWrites has undone. The commit of a
/// later change normally commits a write too, but an undone write must never have been visible.
/// Keys share slots, so a read may be repeated needlessly. Thread safety: engine executor only.
class UndoLog {
 public:
  /// Returns the value that a read notes before it touches the store.
  [[nodiscard]] std::uint64_t count() const { return count_; }

  void begin(const std::string& key) { running_.insert(key); }
  [[nodiscard]] bool has_begun(const std::string& key) const { return running_.contains(key); }
  /// Does nothing unless an undo of `key` has begun.
  void end(const std::string& key) {
    if (running_.erase(key) > 0) ended_[slot_of(key)] = ++count_;
  }

  /// Checks that no undo of `key` is running, or has ended since `count` returned `noted`.
  /// Errors: unavailable, with Reason::key_rejected.
  [[nodiscard]] Result<void> check_none_since(std::uint64_t noted, const std::string& key) const {
    if (!has_begun(key) && (noted == count_ || ended_[slot_of(key)] <= noted)) return {};
    return fail(Error(Code::unavailable, "a refused write of the key is being undone")
                    .with(Reason::key_rejected));
  }

 private:
  static constexpr std::size_t kSlots = 1024;
  static std::size_t slot_of(const std::string& key) {
    return std::hash<std::string>()(key) % kSlots;
  }

  std::uint64_t count_ = 0;
  std::set<std::string> running_;
  std::array<std::uint64_t, kSlots> ended_{};  ///< `count_` after the last undo in each slot
};

}  // namespace godwit::primary

#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "world/time.h"

namespace godwit::sim {

/// The write history of one key. Detects reads of a value that was certainly replaced before the
/// read began.
///
/// Source: the regular register of Lamport, "On Interprocess Communication", 1986.
class Register {
 public:
  /// Records the start of a write and returns its ID. `body` must be unique, or "" for a delete.
  std::size_t begin(std::string body, MonoTime now) {
    writes_.push_back({.body = std::move(body), .begun = now});
    return writes_.size() - 1;
  }
  /// Records that the write was acknowledged.
  void end(std::size_t write, MonoTime now) { writes_[write].ended = now; }

  /// Returns true if a read that began at `time` may return `body`. "" means no object.
  [[nodiscard]] bool may_show(const std::string& body, MonoTime time) const {
    return std::ranges::any_of(writes_, [&](const Write& shown) {
      const auto replaces = [&](const Write& other) {
        return other.begun > shown.ended && other.ended < time;
      };
      return shown.body == body && std::ranges::none_of(writes_, replaces);
    });
  }

 private:
  struct Write {
    std::string body;
    MonoTime begun{};
    MonoTime ended = MonoTime::max();
  };
  std::vector<Write> writes_ = {
      {.body = "", .begun = {}, .ended = {}}};  ///< the key is initially absent
};

}  // namespace godwit::sim

#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "world/time.h"

namespace godwit::sim {

/// All writes of one key, to tell whether a read shows what was certainly replaced before it began.
///
/// Source: Lamport: "On Interprocess Communication", 1986: a regular register.
class Register {
 public:
  /// A write begins; `body`: unlike all others, "" for a removal. Yields its name.
  std::size_t begin(std::string body, MonoTime now) {
    writes_.push_back({.body = std::move(body), .begun = now});
    return writes_.size() - 1;
  }
  /// It was acknowledged.
  void end(std::size_t write, MonoTime now) { writes_[write].ended = now; }

  /// Whether a read that has begun at `time` may show `body`; "": no object.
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
      {.body = "", .begun = {}, .ended = {}}};  ///< nothing is there first
};

}  // namespace godwit::sim

#pragma once

#include <memory>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "world/context.h"

namespace godwit {

/// How long a call waits for its turn, and how often it looks for it.
inline constexpr Duration kLongestTurn = std::chrono::seconds(10);
inline constexpr Duration kLookForTurn = std::chrono::milliseconds(10);

/// The answer to a call whose turn has not come in time.
[[nodiscard]] inline std::unexpected<Error> too_busy(std::string why) {
  return fail(Error(Code::throttled, std::move(why))
                  .with(Retry::later)
                  .with_retry_after(std::chrono::seconds(1)));
}

/// Memory that bodies share.
/// Concurrency: the World's executor.
class Budget {
 public:
  /// A part of it; gives it back.
  class Share {
   public:
    Share(Budget& budget, Bytes size) : budget_(budget), size_(size) {}
    Share(Share&&) = delete;
    ~Share() { budget_.used_ -= size_; }

   private:
    Budget& budget_;
    Bytes size_;
  };

  /// Waits until there is so much left of `most`; who wants less may come first. The first always
  /// gets its share. Failure: throttled when there is none within kLongestTurn.
  [[nodiscard]] Task<std::unique_ptr<Share>> take(World& world, Bytes size, Bytes most) {
    const Context patient = Context(world).with_timeout(kLongestTurn);
    while (used_ > 0 && used_ + size > most) {
      const Result<void> slept = co_await patient.sleep(kLookForTurn);
      if (!slept) co_return too_busy("too many bodies are on their way");
    }
    used_ += size;
    co_return std::make_unique<Share>(*this, size);
  }

 private:
  Bytes used_ = 0;
};

}  // namespace godwit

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

/// What bodies share: memory, or connections.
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

  /// Null unless there is so much left of `most`. The first always gets its share.
  [[nodiscard]] std::unique_ptr<Share> take_now(Bytes size, Bytes most) {
    if (used_ > 0 && used_ + size > most) return nullptr;
    used_ += size;
    return std::make_unique<Share>(*this, size);
  }
  /// Waits until there is so much left; who wants less may come first.
  /// Failure: throttled when there is none within kLongestTurn.
  [[nodiscard]] Task<std::unique_ptr<Share>> take(World& world, Bytes size, Bytes most) {
    const Context patient = Context(world).with_timeout(kLongestTurn);
    while (true) {
      if (auto share = take_now(size, most)) co_return share;
      const Result<void> slept = co_await patient.sleep(kLookForTurn);
      if (!slept) co_return too_busy("too many bodies are on their way");
    }
  }

 private:
  Bytes used_ = 0;
};

}  // namespace godwit

#pragma once

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "base/bytes.h"
#include "world/context.h"
#include "world/world.h"

namespace godwit::service {

/// The answer to a call whose turn has not come in time.
[[nodiscard]] inline std::unexpected<Error> too_busy(std::string why) {
  return fail(Error(Code::throttled, std::move(why))
                  .with(Retry::later)
                  .with_retry_after(std::chrono::seconds(1)));
}

/// Blocking calls of the library, made on the World's blocking pool, so that many slow ones leave
/// room for short ones.
/// Concurrency: the World's executor.
class Calls {
 public:
  /// Threads of the pool that a service should have.
  static constexpr std::size_t kThreads = 16;
  static constexpr std::size_t kMostSlow = 12;
  /// For one's turn, and how often it is looked for.
  static constexpr Duration kLongestWait = std::chrono::seconds(10);
  static constexpr Duration kLook = std::chrono::milliseconds(10);

  explicit Calls(World& world) : world_(world) {}

  /// One that ends soon whatever the stores do.
  template <class F>
  [[nodiscard]] asio::awaitable<std::invoke_result_t<F&>> quick(F work) {
    co_return co_await run_blocking(world_, std::move(work));
  }
  /// One that may wait for stores. `work` yields a Result. While kMostSlow are under way it waits
  /// for its turn. Failure: its own; throttled when that does not come within kLongestWait.
  template <class F>
  [[nodiscard]] asio::awaitable<std::invoke_result_t<F&>> slow(F work) {
    const Context patient = Context(world_).with_timeout(kLongestWait);
    while (slow_ >= kMostSlow) {
      const Result<void> slept = co_await patient.sleep(kLook);
      if (!slept) co_return too_busy("too many calls wait for stores");
    }
    ++slow_;
    auto result = co_await run_blocking(world_, std::move(work));
    --slow_;
    co_return result;
  }

 private:
  World& world_;
  std::size_t slow_ = 0;
};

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
  /// gets its share. Failure: throttled when there is none within Calls::kLongestWait.
  [[nodiscard]] Task<std::unique_ptr<Share>> take(World& world, Bytes size, Bytes most) {
    const Context patient = Context(world).with_timeout(Calls::kLongestWait);
    while (used_ > 0 && used_ + size > most) {
      const Result<void> slept = co_await patient.sleep(Calls::kLook);
      if (!slept) co_return too_busy("too many bodies are on their way");
    }
    used_ += size;
    co_return std::make_unique<Share>(*this, size);
  }

 private:
  Bytes used_ = 0;
};

}  // namespace godwit::service

#pragma once

// The I/O threads, one per core, encrypt and hash bodies, so that the event loop only makes
// decisions. Their jobs must never block: disk calls belong in a `Bulkhead`. A simulation runs the
// jobs as ordinary events of its loop, and so stays deterministic.

#include <functional>
#include <memory>
#include <utility>

#include "base/bytes.h"
#include "world/world.h"

namespace godwit {

/// Fewer bytes than this are processed on the event loop, where they cost less than two thread
/// switches.
inline constexpr Bytes kMinIoJobSize = 64 * kKiB;

/// Runs `work`, which processes about `size` bytes, on an I/O thread, or immediately if `size` is
/// below `kMinIoJobSize`. Cannot be cancelled, so `work` may refer to the caller's data.
[[nodiscard]] asio::awaitable<void> run_on_io_thread(World& world, Bytes size,
                                                     std::move_only_function<void()> work);

/// Passes a stream of bytes, in order, to a consumer that runs on the I/O threads while the caller
/// continues. Holds at most two buffers. May be destroyed while the consumer runs.
/// Thread safety: event loop thread only, one call at a time.
class IoPipeline {
 public:
  using Consumer = std::move_only_function<void(ByteSpan)>;
  static constexpr std::size_t kBufferSize = 256 * kKiB;

  /// REQUIRES: `consumer` owns all data that it uses.
  IoPipeline(World& world, Consumer consumer);
  IoPipeline(IoPipeline&&) noexcept = default;
  IoPipeline& operator=(IoPipeline&&) noexcept = default;

  /// Copies `bytes` for the consumer. Waits only while both buffers are full.
  [[nodiscard]] asio::awaitable<void> push(ByteSpan bytes);
  /// Waits until the consumer has processed all bytes.
  [[nodiscard]] asio::awaitable<void> drain();

 private:
  struct State;
  [[nodiscard]] asio::awaitable<void> submit();

  std::shared_ptr<State> state_;
};

/// Feeds an incremental hash through an `IoPipeline`. `Hash` has a member `update(ByteSpan)`.
template <class Hash>
class PipelinedHash {
 public:
  explicit PipelinedHash(World& world, Hash hash = Hash())
      : hash_(std::make_shared<Hash>(std::move(hash))),
        pipeline_(world, [shared = hash_](ByteSpan bytes) { shared->update(bytes); }) {}

  [[nodiscard]] asio::awaitable<void> update(ByteSpan bytes) { return pipeline_.push(bytes); }
  /// Returns the hash once it covers all bytes. The caller may use it until the next `update`.
  [[nodiscard]] asio::awaitable<Hash*> drain() {
    co_await pipeline_.drain();
    co_return hash_.get();
  }

 private:
  std::shared_ptr<Hash> hash_;
  IoPipeline pipeline_;
};

}  // namespace godwit

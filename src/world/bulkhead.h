#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "world/admission_queue.h"

namespace godwit {

/// The classes of blocking work. Each class has threads that the other classes cannot take.
enum class Traffic : std::uint8_t { reads, writes, health_checks };

/// Describes one job to a `Bulkhead`.
struct BlockingCall {
  Traffic traffic = Traffic::reads;
  /// The names that the job reads or changes. While an abandoned job runs, later jobs that share a
  /// name with that job wait briefly and then fail. A late write can therefore never replace a
  /// later write.
  std::vector<std::string> names = {};
  Outcome if_abandoned = Outcome::not_applied;  ///< `unknown` if the job changes visible state
  OnOverload overload = OnOverload::wait;
  Bytes size = 0;  ///< the data that the job may have to copy or sync
};

/// The bounded threads of one store or catalog, so that a hung disk stalls only its own users.
/// Copies of a `Bulkhead` share the threads. Thread safety: event loop thread only.
class Bulkhead {
 public:
  static constexpr std::size_t kReadThreads = 8;
  static constexpr std::size_t kWriteThreads = 16;
  static constexpr std::size_t kHealthCheckThreads = 4;
  /// How long a caller whose context has ended still waits for a running job, so that a working
  /// disk reports a definite outcome. Each `kMinBytesPerSecond` of the job's size add a second.
  static constexpr Duration kGrace = std::chrono::seconds(1);
  static constexpr Bytes kMinBytesPerSecond = 10 * kMiB;

  explicit Bulkhead(World& world);

  /// Runs `work`, which returns a `Result`, on a thread. If `context` ends and the grace period
  /// passes, the job is *abandoned*: this call fails, and the job keeps running on its thread.
  /// REQUIRES: `work` owns all data that it uses, or that data outlives `join`.
  /// Errors: those of `work`; cancelled, timed_out or throttled if the job never started; cancelled
  /// or timed_out with the outcome `call.if_abandoned`.
  template <class F>
  [[nodiscard]] asio::awaitable<std::invoke_result_t<F&>> run(const Context& context,
                                                              BlockingCall call, F work) const {
    const auto result = std::make_shared<std::optional<std::invoke_result_t<F&>>>();
    Job job = [result, work = std::move(work)]() mutable { result->emplace(work()); };
    GODWIT_CO_CHECK(co_await execute(context, std::move(call), std::move(job)));
    co_return *std::move(*result);
  }

  /// Like `run`, but never abandons `work`, which may therefore refer to the caller's data.
  template <class F>
  [[nodiscard]] asio::awaitable<std::invoke_result_t<F&>> run_to_end(Traffic traffic,
                                                                     F work) const {
    std::optional<std::invoke_result_t<F&>> result;
    Job job = [&result, work = std::move(work)]() mutable { result.emplace(work()); };
    co_await execute_to_end(traffic, std::move(job));
    co_return *std::move(result);
  }

  /// Returns true if a running job, abandoned or not, may change `name`.
  [[nodiscard]] bool is_changing(const std::string& name) const;

  /// Waits until all abandoned jobs have finished.
  [[nodiscard]] asio::awaitable<void> join() const;

 private:
  using Job = std::move_only_function<void()>;
  struct State;
  [[nodiscard]] Task<void> execute(const Context& context, BlockingCall call, Job job) const;
  [[nodiscard]] asio::awaitable<void> execute_to_end(Traffic traffic, Job job) const;

  std::shared_ptr<State> state_;
};

}  // namespace godwit

#pragma once

#include <array>
#include <deque>
#include <memory>
#include <optional>

#include "godwit/types.h"
#include "group/member.h"
#include "group/stall_watch.h"
#include "world/condition.h"
#include "world/signal.h"

namespace godwit::group {

/// Decides whether one replica has failed (decision 0039). The detector sends four kinds of probe:
/// a HEAD at all times, a GET while health checks fail or client reads stall, and a store write and
/// a catalog commit while client writes fail or make no progress. A kind of probe has failed after
/// either of these:
///
/// - Errors: at least three consecutive errors that span the detection window.
/// - Silence: no success for five seconds, or for ten times the recent 99th percentile of the
///   probes' latency if that is longer. Timeouts, throttling and calls that never return are
///   silence. A client's successful download ends the silence of reads, and a successful write that
///   of all probes but the GET.
///
/// Time during which this process was stalled does not count.
/// Thread safety: engine executor only. Await `join` before destruction.
class FailureDetector {
 public:
  /// Notifies `checked`, which must outlive this object, after each probe.
  FailureDetector(World& world, const FailoverConfig& config, ConditionVariable& checked)
      : world_(world), config_(config), checked_(checked), tasks_(world.executor()) {}

  /// Starts the probes that are due. Call four times per `check_interval`. Sends a HEAD on every
  /// call while a busy store is written to or any store is failing, rarely while the store is quiet
  /// and its calls succeed, and otherwise once per interval. A different `store` resets the state.
  void tick(const Context& context, Member& store);
  /// Records that clients use the store.
  void record_use() { is_used_ = true; }
  /// Records that a client write is in flight. Call before each `tick` for which that is true.
  void record_pending_write() { is_used_ = has_pending_write_ = true; }
  /// Records the result of a client write to `store`.
  void record_write(const Member& store, const Result<Receipt>& result);
  /// Records the result of a client's download from `store`; null is a success.
  void record_download(const Member& store, const Error* error);

  // A stall is reported, but causes no failover, since its cause may be a target or a client.
  StallWatch& client_reads() { return client_reads_; }
  /// Excludes large writes, whose speed depends on the client.
  StallWatch& client_writes() { return client_writes_; }

  /// Returns the error of a store whose last two probes failed, or that has been silent for too
  /// long. Returns nullopt until the first HEAD has succeeded or failed.
  [[nodiscard]] std::optional<Result<void>> last_result() const;
  /// Returns the start time of the last successful HEAD.
  [[nodiscard]] MonoTime last_success() const { return last_success_; }
  /// Returns true if the store's reads or writes have failed.
  [[nodiscard]] bool is_lost() const {
    return has_failed(kRead) || has_failed(kWrite) || has_failed(kGet);
  }
  /// Returns true if the store takes longer than `check_timeout` to respond. A store that returns
  /// errors is failing, not slow.
  [[nodiscard]] bool is_slow() const;
  /// Returns true if a download has recently failed because the store was throttling.
  [[nodiscard]] bool throttles_reads() const { return world_.mono_now() < throttled_until_; }
  /// Returns the error of a catalog whose commits have failed.
  [[nodiscard]] std::optional<Error> catalog_failure() const;
  /// Returns true if the catalog's last commit failed or has been pending for `check_timeout`.
  [[nodiscard]] bool is_catalog_suspect() const;
  [[nodiscard]] asio::awaitable<void> join() { return tasks_.join(); }

 private:
  enum Kind : std::uint8_t { kRead, kWrite, kCommit, kGet };
  /// The state of one kind of probe. Times are readings of `observed_time`.
  struct Probes {
    std::size_t in_flight = 0;
    std::uint64_t started = 0;  ///< the number of the latest probe
    bool is_latest_pending = false;
    Duration latest_start{};
    std::uint64_t succeeded = 0;           ///< the highest number of a successful probe
    std::optional<Duration> silent_since;  ///< absent: no probe has started since the last success
    std::optional<Error> error;            ///< the last error since the last success
    int errors = 0;                        ///< consecutive errors, excluding silence
    Duration first_error{};                ///< the start of the first of these probes
  };
  struct Sample {
    Duration time{};
    Duration latency{};
  };

  /// Returns the time on a clock that stops while `tick` is overdue.
  [[nodiscard]] Duration observed_time() const;
  [[nodiscard]] Duration silence_limit() const;
  [[nodiscard]] Duration silence(Kind kind) const;
  [[nodiscard]] bool has_failed(Kind kind) const;
  [[nodiscard]] std::optional<Error> error_of(Kind kind) const;
  [[nodiscard]] bool may_skip_head() const;
  void check_downloads(const Context& context);
  void start(const Context& context, Kind kind);
  [[nodiscard]] asio::awaitable<void> probe(Context context, Member& store, Kind kind,
                                            std::uint64_t number, Duration begun);
  void record_probe(Kind kind, std::uint64_t number, Duration begun, Result<void> result);
  void record_latency(Duration latency);

  World& world_;
  FailoverConfig config_;
  ConditionVariable& checked_;
  const std::shared_ptr<RetryBudget> no_retries_ = std::make_shared<RetryBudget>(0);
  StallWatch client_reads_{world_};
  StallWatch client_writes_{world_};
  Member* store_ = nullptr;
  MonoTime last_tick_ = world_.mono_now();
  Duration observed_{};  ///< `observed_time` at `last_tick_`
  std::array<Probes, 4> probes_;
  std::uint64_t last_number_ = 0;   ///< probes are numbered in the order of their start
  std::uint64_t reset_number_ = 0;  ///< probes up to this number belong to a previous store
  std::deque<Sample> samples_;      ///< recent successful probes
  Duration p99_{};                  ///< of `samples_`
  Duration read_latency_{};         ///< of the last successful HEAD
  MonoTime last_success_{};
  MonoTime throttled_until_ = MonoTime::min();
  Duration write_progress_{};  ///< when a write last succeeded, or none was in flight
  bool is_used_ = false;
  bool has_pending_write_ = false;
  bool has_failed_write_ = false;  ///< a client write has failed since the last write probe began
  TaskGroup tasks_;
};

}  // namespace godwit::group

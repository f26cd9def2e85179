#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "godwit/log.h"
#include "world/world.h"

namespace godwit {

/// Receives the results of background work, which has no caller to return an error to. Every
/// failure is counted and logged, as is the recovery from a persistent failure.
/// Cancellation is not a failure. Thread safety: engine executor only.
class FailureLog {
 public:
  /// An activity that has failed twice, at least this far apart and without a success in between,
  /// is failing persistently.
  static constexpr Duration kPersistence = std::chrono::seconds(5);

  /// A kind of work on one resource.
  struct Activity {
    std::string work;     ///< completes the sentence "cannot ...", such as "scan the store"
    std::string subject;  ///< the name of a store or server; empty for the whole group
    auto operator<=>(const Activity&) const = default;
  };
  struct PersistentFailure {
    Activity activity;
    WallTime since{};
    std::string error;  ///< the most recent error
  };

  /// Both arguments must outlive this object.
  FailureLog(World& world, LogSink& log) : world_(world), log_(log) {}

  /// Records one round of periodic work. A success ends a series of failures.
  template <class T>
  void record(const Activity& activity, const Result<T>& result) {
    result ? record_success(activity) : record_failure(activity, result.error());
  }
  /// Logs and counts a failure of work that does not recur. The failure never becomes persistent.
  template <class T>
  void report(const Activity& activity, const Result<T>& result) {
    if (!result) log_failure(activity, result.error());
  }
  /// Ends the series of failures of all work on `subject`, such as a store that left the group.
  void forget(std::string_view subject);

  [[nodiscard]] std::vector<PersistentFailure> persistent() const;
  /// Returns the total number of failures.
  [[nodiscard]] std::uint64_t count() const { return count_; }
  [[nodiscard]] LogSink& sink() const { return log_; }

 private:
  /// Consecutive failures of an activity.
  struct Series {
    MonoTime first{};
    MonoTime last{};
    PersistentFailure failure;

    [[nodiscard]] bool is_persistent() const { return last - first >= kPersistence; }
  };

  void record_success(const Activity& activity);
  void record_failure(const Activity& activity, const Error& error);
  void log_failure(const Activity& activity, const Error& error);

  World& world_;
  LogSink& log_;
  std::map<Activity, Series> series_;
  std::uint64_t count_ = 0;
};

}  // namespace godwit

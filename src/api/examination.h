#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "godwit/verification.h"
#include "repair/verify.h"
#include "world/context.h"
#include "world/signal.h"

namespace godwit::api {

/// A verify, repair or sync that runs in the background while a caller fetches its findings.
/// Thread safety: engine executor only.
class BackgroundVerify {
 public:
  /// Maximum number of buffered findings. The work pauses when the buffer is full.
  static constexpr std::size_t kMaxQueued = 1000;
  /// The callbacks through which the work reports findings and progress.
  struct Sinks {
    repair::FindingSink finding;
    ProgressSink progress;
  };
  /// The operation to run. A verify sets only `found` in the report, and a sync sets nothing.
  using Work = std::function<Task<RepairReport>(const Context&, const Sinks&)>;
  /// The findings and progress since the last call of `next`.
  struct News {
    std::vector<Finding> findings;
    std::optional<WorkProgress> progress;
    bool ended = false;  ///< the work has finished, and no more findings follow
  };

  BackgroundVerify(const Context& context, Work work);
  BackgroundVerify(BackgroundVerify&&) = delete;

  void start();
  /// Waits for findings, progress or the end of the work. One call at a time.
  [[nodiscard]] Task<News> next();
  /// Returns the result. Valid once the work has ended.
  [[nodiscard]] const Result<RepairReport>& result() const { return result_; }
  /// Cancels the work. The result then reports the cancellation.
  void cancel() { cancel_.cancel(); }
  /// Cancels the work and waits for it to end. Await this before destruction.
  [[nodiscard]] asio::awaitable<void> stop();

 private:
  [[nodiscard]] asio::awaitable<void> run();
  [[nodiscard]] Task<void> take(Finding finding);

  CancelSource cancel_;
  Context context_;
  Work work_;
  Sinks sinks_;
  Result<RepairReport> result_;
  std::optional<WorkProgress> progress_;
  std::vector<Finding> waiting_;
  bool ended_ = false;
  Signal changed_;
  TaskGroup task_;
};

}  // namespace godwit::api

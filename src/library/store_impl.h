#pragma once

#include <atomic>
#include <utility>

#include "library/read_only.h"
#include "library/runner.h"
#include "node/session.h"
#include "node/thrown_by.h"
#include "world/log_limiter.h"

namespace godwit {

struct ReplicatedStore::Impl {
  explicit Impl(const GroupSettings& config)
      : engine(config.max_pending_calls, config.event_loop),
        log(config.log ? std::make_shared<LimitedLog>(engine.world(), config.log) : nullptr),
        session(engine, log) {}

  /// Runs `work(session, args...)` on the engine thread and blocks until it has ended.
  template <class Work, class... Args>
  // NOLINTNEXTLINE(*-missing-std-forward): `work` borrows `args`, which may be temporaries
  node::ResultOf<Work, node::Session, Args...> call(Work work, Args&&... args) {
    if (reader) return library::store_is_read_only();
    return library::run(engine, node::deferred(std::move(work), session, args...));
  }
  /// Starts `work(session, args...)` on the engine thread, with copies of `args`, and passes the
  /// result to `callback`. Catches, counts and logs the exceptions of `callback`.
  template <class T, class Work, class... Args>
  Result<void> start(Callback<T> callback, Work work, Args... args) {
    if (reader) return library::store_is_read_only();
    auto bound = [this, work, ... args = std::move(args)] { return work(session, args...); };
    return start_task(std::move(callback), node::deferred(std::move(bound)));
  }
  template <class T>
  Result<void> start_task(Callback<T> callback, Task<T> task) {
    auto guarded = [this, callback = std::move(callback)](Result<T> result) mutable {
      const auto thrown = node::thrown_by([&] { callback(std::move(result)); });
      if (!thrown) return;
      ++callback_errors;
      session.log().write(LogLevel::error, "a callback threw an exception", {{"what", *thrown}});
    };
    return library::start<T>(engine, std::move(task), std::move(guarded));
  }

  /// Closes the session, and logs the outstanding work. REQUIRES: `engine` refuses calls.
  [[nodiscard]] Result<CloseReport> close(std::optional<Duration> limit,
                                          const std::stop_token& stop);

  std::atomic<std::uint64_t> callback_errors = 0;
  node::Engine engine;
  std::shared_ptr<LimitedLog> log;  ///< null if the application has no log
  node::Session session;
  std::optional<node::ReadOnlyStore> reader;  ///< with `read_only`; `session` then stays closed
};

}  // namespace godwit

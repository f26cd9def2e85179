#pragma once

#include <atomic>
#include <utility>

#include "library/attachment.h"
#include "library/read_only.h"
#include "library/runner.h"
#include "library/update_relay.h"
#include "node/threads/thrown_by.h"
#include "world/log_limiter.h"
#include "world/process_local.h"

namespace godwit {

/// The state of a ReplicatedStore in one process.
struct ReplicatedStore::Impl : ProcessLocal<Impl> {
  explicit Impl(library::Destination where);
  [[nodiscard]] static Result<std::unique_ptr<ReplicatedStore>> open(library::Destination where);
  /// Closes the store, and logs the outstanding work. Errors: those of ReplicatedStore::close.
  [[nodiscard]] Result<CloseReport> close(std::optional<Duration> limit,
                                          const std::stop_token& stop);

  /// Fails if the store is closing or read-only.
  [[nodiscard]] Result<void> check_attached() const;

  /// Runs `work(attachment, args...)` on the engine thread and blocks until it has ended.
  template <class Work, class... Args>
  // NOLINTNEXTLINE(*-missing-std-forward): `work` borrows `args`, which may be temporaries
  node::ResultOf<Work, library::Attachment, Args...> run(Work work, Args&&... args) {
    GODWIT_CHECK(check_attached());
    return library::run(engine, node::deferred(std::move(work), attachment, args...));
  }
  /// Like `run`, with copies of `args`, for work that takes no stop token. See `run_or_abandon`.
  template <class Work, class... Args>
  node::ResultOf<Work, library::Attachment, const Args...> run_to_end(Work work, Args... args) {
    GODWIT_CHECK(check_attached());
    auto bound = [this, work = std::move(work), ... args = std::move(args)] {
      return work(attachment, args...);
    };
    return library::run_or_abandon(engine, node::deferred(std::move(bound)));
  }
  /// Runs `function` of node/calls/calls.h in the process that has the group, and blocks meanwhile.
  template <auto function, class... Args>
  Result<node::ValueOf<function>> call(const Args&... args) {
    // A function of a session has the session's context, which the caller cannot cancel.
    if constexpr (std::is_invocable_v<decltype(function), node::Session&, const Args&...>) {
      const auto work = [](library::Attachment& group, const Args&... copies) {
        return group.call<function>({}, copies...);
      };
      return run_to_end(work, args...);
    } else {
      GODWIT_CHECK(check_attached());
      const library::CallStreams streams{.stop = Cancellable::current()};
      return library::run(engine, attachment.call<function>(streams, args...));
    }
  }
  /// Like `call`, but `relay` passes the call's updates to the calling thread.
  template <auto function, class... Args>
  Result<node::ValueOf<function>> call_with(library::UpdateRelay& relay, const Args&... args) {
    GODWIT_CHECK(check_attached());
    return relay.run(engine, attachment.call<function>(relay.streams(), args...));
  }
  /// Starts `work(attachment, args...)` on the engine thread, with copies of `args`, and passes the
  /// result to `callback`. Catches, counts and logs the exceptions of `callback`.
  template <class T, class Work, class... Args>
  Result<void> start(Callback<T> callback, Work work, Args... args) {
    GODWIT_CHECK(check_attached());
    auto bound = [this, work, ... args = std::move(args)] { return work(attachment, args...); };
    return start_task(std::move(callback), node::deferred(std::move(bound)));
  }
  template <class T>
  Result<void> start_task(Callback<T> callback, Task<T> task) {
    auto guarded = [this, callback = std::move(callback)](Result<T> result) mutable {
      const auto thrown = node::thrown_by([&] { callback(std::move(result)); });
      if (!thrown) return;
      ++callback_errors;
      attachment.log().write(LogLevel::error, "a callback threw an exception", {{"what", *thrown}});
    };
    return library::start<T>(engine, std::move(task), std::move(guarded));
  }

  [[nodiscard]] std::unique_ptr<Impl> reopen() const;
  [[nodiscard]] static Impl& of(ReplicatedStore& store) { return store.impl_->in_this_process(); }

  const library::Destination destination;
  std::atomic<bool> is_closing = false;
  std::atomic<std::uint64_t> callback_errors = 0;
  node::Engine engine;
  std::shared_ptr<LimitedLog> log;            ///< null if the application has no log
  std::optional<node::ReadOnlyStore> reader;  ///< with `read_only`; `attachment` is then unused
  library::Attachment attachment;
};

}  // namespace godwit

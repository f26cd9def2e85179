#pragma once

#include <utility>

#include "node/calls/call_server.h"
#include "node/session/session.h"
#include "node/threads/engine.h"

namespace godwit::node {

/// A Session and its Engine, for coroutines on another event loop such as the daemon's. No method
/// blocks a thread; a call costs two thread switches.
///
/// Thread safety: thread-safe. REQUIRES: `open` has failed or `close` has completed before the host
/// is destroyed, and the destructor does not run on the engine thread.
class Host {
 public:
  explicit Host(const GroupConfig& config, Hosting hosting = {})
      : engine_(config.max_pending_calls, config.event_loop),
        session_(engine_, config.log, std::move(hosting)) {}

  /// See ReplicatedStore::open.
  [[nodiscard]] Task<void> open(const GroupConfig& config) {
    return run_on(engine_.world(), session_.open(config));
  }
  /// Rejects new calls, then runs Session::close.
  [[nodiscard]] Task<CloseReport> close(Duration drain_for) {
    GODWIT_CO_CHECK(engine_.refuse_calls());
    co_return co_await run_on(engine_.world(), session_.close(drain_for));
  }

  /// Runs `work(session, args...)` on the engine thread. `work` returns a Task, a Result or a plain
  /// value. Nothing else may modify `args` until the call ends.
  /// Errors: those of `work` and Engine::admit.
  template <class Work, class... Args>
  // NOLINTNEXTLINE(*-missing-std-forward): `work` borrows `args`, which may be temporaries
  [[nodiscard]] TaskOf<Work, Session, Args...> call(Work work, Args&&... args) {
    return engine_.call(deferred(std::move(work), session_, args...));
  }
  [[nodiscard]] Task<GroupStatus> status() { return call(std::mem_fn(&Session::status)); }
  [[nodiscard]] Task<ReplicationMetrics> metrics() { return call(std::mem_fn(&Session::metrics)); }
  /// See ReplicatedStore::events.
  [[nodiscard]] Task<std::vector<Event>> recent_events() {
    return call([](Session& session) { return session.group().events().recent(); });
  }

  [[nodiscard]] CallServer& library_calls() { return library_calls_; }
  [[nodiscard]] EventPump& handlers() { return session_.handlers(); }
  /// Returns the session, for code that runs on the engine thread and ends before `close`.
  [[nodiscard]] Session& session() { return session_; }

 private:
  Engine engine_;
  Session session_;
  CallServer library_calls_{engine_, session_};
};

}  // namespace godwit::node

#pragma once

#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <stop_token>
#include <utility>

#include "answers.h"
#include "convert.h"
#include "godwit/async.h"

/// How a binding makes a blocking call: without the GIL, cancellably, and safely around fork and
/// the interpreter's shutdown.
namespace godwit::python {

/// Detects use after fork() of an object that owns threads, which the child does not inherit.
class OneProcess {
 public:
  OneProcess() {
    static const int watches = ::pthread_atfork(nullptr, nullptr, begin_child);
    (void)watches;
  }
  [[nodiscard]] bool is_here() const { return forks_before_ == forks_; }
  void check() const {
    if (is_here()) return;
    raise(Error(Code::precondition_failed, "the store was opened before a fork")
              .with_hint("open the store in the process that uses it"));
  }

  /// Makes this process skip C++ static destructors at exit.
  static void leave_out_end() {
    (void)::on_exit(
        [](int status, void* /*unused*/) {
          (void)std::fflush(nullptr);
          ::_exit(status);
        },
        nullptr);
  }

 private:
  /// Runs in a forked child, which would otherwise hang at exit joining RocksDB's missing threads.
  static void begin_child() {
    ++forks_;
    CallbackQueue::forget_unfinished();
    leave_out_end();
  }

  static inline int forks_ = 0;  ///< forks between the original process and this process
  int forks_before_ = forks_;
};

/// Counts a call in flight. Interpreter shutdown waits for these calls, because their threads could
/// not reacquire the GIL afterwards.
class InFlightCall {
 public:
  InFlightCall() {
    // A forked child has none of the threads whose calls were counted.
    [[maybe_unused]] static const int watches =
        ::pthread_atfork(nullptr, nullptr, [] { count_ = 0; });
    check();
    ++count_;
  }
  InFlightCall(InFlightCall&&) = delete;
  ~InFlightCall() { --count_; }
  static void check() {
    if (is_over_) raise(Error(Code::precondition_failed, "the interpreter is shutting down"));
  }
  [[nodiscard]] static int count() { return count_; }
  /// Marks the interpreter as shutting down, so `refused` returns true. Both require the GIL.
  static void refuse() { is_over_ = true; }
  [[nodiscard]] static bool refused() { return is_over_; }
  /// Counts a long call as in flight again before it reacquires the GIL. Never returns if the
  /// interpreter has shut down in the meantime.
  static void come_back() {
    ++count_;
    if (!is_over_) return;
    --count_;
    while (true) ::pause();
  }
  static void came_back() { --count_; }

 private:
  static inline std::atomic<int> count_ = 0;
  static inline std::atomic<bool> is_over_ = false;
};

/// Cancels the native calls of one thread, as Ctrl-C does for the main thread.
class Cancellation {
 public:
  /// Applies this object to all later calls of the calling thread.
  void bind() { current_ = source_.get_token(); }
  void cancel() { source_.request_stop(); }

  /// Returns the token of the calling thread.
  [[nodiscard]] static const std::stop_token& token() { return current_; }
  /// Raises if the calling thread's call has been cancelled. Requires the GIL.
  static void check() {
    if (current_.stop_requested()) raise(Error(Code::cancelled, "the call was cancelled"));
  }

 private:
  static inline thread_local std::stop_token current_;
  std::stop_source source_;
};

/// Runs `work` with the GIL released and returns the result.
template <class F>
auto without_gil(F work) {
  Cancellation::check();
  const InFlightCall call;
  auto result = [&] {
    const py::gil_scoped_release released;
    const Cancellable scope(Cancellation::token());
    return work();
  }();
  return value_of(std::move(result));
}

inline int long_calls = 0;  ///< number of running calls that may take minutes; guarded by the GIL

/// Like `without_gil`, for calls that may take minutes. Interpreter shutdown does not wait for
/// them.
template <class F>
auto at_length(F work) {
  InFlightCall::check();
  ++long_calls;
  auto result = [&] {
    const py::gil_scoped_release released;
    auto opened = work();
    InFlightCall::come_back();
    return opened;
  }();
  InFlightCall::came_back();
  --long_calls;
  return value_of(std::move(result));
}

/// Bodies of at least this size are copied with the GIL released.
inline constexpr std::size_t kLargeBody = 1 << 20;

template <class F>
void copy_body(std::size_t size, F copy) {
  if (size < kLargeBody || InFlightCall::refused()) return copy();
  const InFlightCall call;
  const py::gil_scoped_release released;
  copy();
}

inline py::bytes to_bytes(std::string body) {
  py::bytes bytes(nullptr, body.size());
  char* into = PyBytes_AS_STRING(bytes.ptr());
  copy_body(body.size(), [&] {
    const std::string from = std::move(body);  // freeing a large body is slow, too
    (void)from.copy(into, from.size());
  });
  return bytes;
}

inline std::string copy_of(const py::bytes& body) {
  const std::string_view bytes(body);
  std::string copy;
  copy_body(bytes.size(), [&] { copy = bytes; });
  return copy;
}

}  // namespace godwit::python

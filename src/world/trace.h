#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/enum_names.h"
#include "godwit/trace.h"
#include "world/context.h"

// The stages of one request (decision 84). Code that waits for something declares a StageTimer, and
// needs nothing else from this file. tracer.h begins and reports requests.
// Thread safety: a trace belongs to the event loop on which its request has begun.
namespace godwit {

BOOST_DESCRIBE_ENUM(StageKind, admission, client, forward, primary, lock, catalog, store, commit,
                    target)
inline constexpr std::size_t kStageKinds = 9;
/// The operation of the `store` stage that reads the body of a get.
inline constexpr std::string_view kReadBody = "read";

/// The headers in which a request's ID and trace reach another node.
inline constexpr const char* kRequestIdHeader = "X-Request-Id";
inline constexpr const char* kTraceparentHeader = "traceparent";

/// A span's place in a distributed trace. Source: W3C Trace Context, section 3.2.
struct SpanContext {
  std::uint64_t trace_high = 0;
  std::uint64_t trace_low = 0;
  std::uint64_t span = 0;
  bool is_sampled = false;

  /// Returns nullopt if `traceparent` is empty or malformed.
  [[nodiscard]] static std::optional<SpanContext> parse(std::string_view traceparent);
  [[nodiscard]] std::string trace_id() const;
  [[nodiscard]] std::string span_id() const;
  [[nodiscard]] std::string traceparent() const;
};

/// What a Context knows about its request or background task.
class Trace {
 public:
  /// From this number on, a call is added to the last similar stage. At twice the number, a call
  /// without a similar stage is omitted.
  static constexpr std::size_t kMaxSeparateStages = 64;

  /// Creates a trace that has an ID for the logs, and collects nothing.
  explicit Trace(std::string id) : id_(std::move(id)) {}

  [[nodiscard]] const std::string& id() const { return id_; }
  /// Returns when the request has arrived, or nullopt for background work.
  [[nodiscard]] std::optional<MonoTime> arrival() const { return arrival_; }
  /// Returns true between `Tracer::begin` and `Tracer::finish`.
  [[nodiscard]] bool is_collecting() const { return world_ != nullptr; }
  /// Returns the value to pass on to other nodes and to background copies, or "".
  [[nodiscard]] const std::string& traceparent() const { return passed_on_; }
  /// The durations are valid once the request has finished.
  [[nodiscard]] std::span<const Stage> stages() const { return stages_; }
  /// Adds a stage that has ended. Its `start` is ignored. REQUIRES: `is_collecting`.
  void add(Stage stage, MonoTime began);

 private:
  friend class StageTimer;
  friend class Tracer;

  /// Returns the stage that counts a call, or null.
  [[nodiscard]] Stage* stage_for(Stage call);
  [[nodiscard]] Duration elapsed() const { return world_->mono_now() - *arrival_; }

  const std::string id_;
  World* world_ = nullptr;
  std::optional<MonoTime> arrival_;
  /// A running call has subtracted its start from `duration`, and will add its end.
  std::vector<Stage> stages_;
  Bytes stored_ = 0;  ///< sent to stores
  std::optional<SpanContext> parent_;
  std::optional<SpanContext> own_;  ///< set if this process exports the request
  std::string passed_on_;
};

/// Measures a stage until `end` or the end of the scope. Costs one test unless the trace collects.
/// The trace must outlive this object.
class StageTimer {
 public:
  /// `trace` may be null.
  StageTimer(Trace* trace, StageKind kind, std::string_view store = {},
             std::string_view operation = {}) {
    if (trace != nullptr && trace->is_collecting()) begin(*trace, kind, store, operation);
  }
  StageTimer(const Context& context, StageKind kind, std::string_view store = {},
             std::string_view operation = {})
      : StageTimer(context.trace().get(), kind, store, operation) {}
  StageTimer(StageTimer&&) = delete;
  ~StageTimer() { end(); }

  /// Ends the stage. Later calls have no effect.
  void end(std::optional<Code> error = {}) {
    if (trace_ != nullptr) finish(error);
  }
  template <class T>
  void end(const Result<T>& result) {
    end(result ? std::nullopt : std::optional(result.error().code()));
  }

 private:
  void begin(Trace& trace, StageKind kind, std::string_view store, std::string_view operation);
  void finish(std::optional<Code> error);

  Trace* trace_ = nullptr;
  std::size_t index_ = 0;
};

/// Awaits `task` as a stage of the request of `context`. The other arguments must outlive the task.
template <class T>
[[nodiscard]] Task<T> as_stage(const Context& context, StageKind kind, std::string_view store,
                               std::string_view operation, Task<T> task) {
  StageTimer stage(context, kind, store, operation);
  Result<T> result = co_await std::move(task);
  stage.end(result);
  co_return result;
}

/// A request's ID with its trace, for code that derives its own contexts.
class RequestId {
 public:
  /// Converts an ID without a trace.
  RequestId(const std::string& id) : trace_(std::make_shared<Trace>(id)) {}
  /// REQUIRES: `trace` is not null.
  explicit RequestId(std::shared_ptr<Trace> trace) : trace_(std::move(trace)) {}

  [[nodiscard]] const std::shared_ptr<Trace>& trace() const { return trace_; }
  [[nodiscard]] const std::string& text() const { return trace_->id(); }
  operator const std::string&() const { return text(); }

 private:
  std::shared_ptr<Trace> trace_;
};

/// Returns one stage for each kind, store and operation in `stages`, in the order of appearance.
[[nodiscard]] std::vector<Stage> totals_of(std::span<const Stage> stages);
/// Returns the innermost of `totals` that explains a request of `duration`, or null. For example,
/// a commit that has mostly waited for one target's store yields that store's call.
[[nodiscard]] const Stage* main_wait(std::span<const Stage> totals, Duration duration);

}  // namespace godwit

#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>

#include "godwit/log.h"
#include "world/trace.h"

namespace godwit {

/// Determines which requests a Tracer reports.
struct TracePolicy {
  Duration slow_request{};        ///< see `GroupSettings::slow_request`
  bool wants_all = false;         ///< otherwise only slow and exported requests are reported
  bool exports = false;           ///< sampled, slow and faulty requests get a span ID
  std::size_t sample_one_in = 0;  ///< of the clients' requests without a traceparent; 0: none
};

/// Receives the requests of the tracers of a process. Implementations must be thread-safe.
class TraceListener {
 public:
  virtual ~TraceListener() = default;
  /// Must be cheap, because every request asks.
  [[nodiscard]] virtual TracePolicy policy() const = 0;
  virtual void receive(const RequestTrace& request) = 0;
};

/// How a request arrives.
struct RequestOrigin {
  enum class Sender : std::uint8_t {
    client,
    node  ///< has decided already whether the request is sampled
  };
  std::string_view request_id = {};
  std::string_view traceparent = {};
  Sender sender = Sender::client;
};

/// The fields of a RequestTrace that only the request's handler knows.
struct RequestOutcome {
  std::string_view operation = {};
  std::string_view key = {};
  Bytes bytes = 0;  ///< 0: the bytes that the request has sent to stores
  std::string_view bucket = {};
  unsigned status = 0;
  std::string_view error = {};
  bool is_fault = false;
};

/// Returns true unless the caller has caused or expects an error with `code`.
[[nodiscard]] bool is_fault(Code code);

/// Begins the traces of requests, logs the slow requests, and passes requests to a listener.
/// Formats nothing for other requests. Thread safety: event loop thread only.
///
/// A background copy has no request, so the tracer remembers the traceparents of the latest sampled
/// writes by key. The next background write of such a key to each further store joins that trace.
class Tracer {
 public:
  /// `world` and `log` must outlive this object. With a null `listener`, traces collect nothing.
  Tracer(World& world, LogSink& log, std::shared_ptr<TraceListener> listener,
         std::string group = {})
      : world_(world), log_(log), listener_(std::move(listener)), group_(std::move(group)) {}

  [[nodiscard]] std::shared_ptr<Trace> begin(const RequestOrigin& origin);
  /// Ends the unfinished stages, and reports the request. Does nothing unless `trace` collects.
  void finish(Trace& trace, const RequestOutcome& outcome);

  /// A call to a store that has just ended.
  struct StoreCall {
    Stage stage;
    MonoTime began{};
    std::string_view key = {};
    Bytes bytes = 0;
    bool has_changed_key = false;
  };
  /// Adds `call` to the request of `context`. Reports background work as RequestTrace describes.
  void record(const Context& context, StoreCall call);
  /// Records the latest write of `key`. `store` already has the write, unless it is empty.
  void remember_write(std::string_view key, const std::string& traceparent,
                      const std::string& store = {});

 private:
  /// The tracer remembers between one and two times this number of writes.
  static constexpr std::size_t kWritesPerGeneration = 4096;

  struct Write {
    std::string traceparent;
    std::set<std::string> stores = {};  ///< those that have the write
  };

  [[nodiscard]] Write* find_write(std::string_view key);
  [[nodiscard]] SpanContext new_span(const std::optional<SpanContext>& parent);
  void conclude(Trace& trace, const RequestOutcome& outcome, Duration duration,
                const TracePolicy& policy);

  World& world_;
  LogSink& log_;
  const std::shared_ptr<TraceListener> listener_;
  const std::string group_;
  std::unordered_map<std::string, Write> writes_;
  std::unordered_map<std::string, Write> older_writes_;
};

/// Traces a request until the end of the scope.
class TracedRequest {
 public:
  /// `tracer` may be null. It must outlive this object, as must the texts of `outcome`.
  TracedRequest(Tracer* tracer, const Context& context, const RequestOrigin& origin,
                const RequestOutcome& outcome)
      : tracer_(tracer),
        context_(tracer == nullptr ? context : context.with_trace(tracer->begin(origin))),
        outcome_(outcome) {}
  /// Takes the origin from a WriteOptions or a ReadOptions.
  template <class Options>
  TracedRequest(Tracer& tracer, const Context& context, const Options& options,
                const RequestOutcome& outcome)
      : TracedRequest(&tracer, context, {options.request_id, options.traceparent}, outcome) {}
  TracedRequest(TracedRequest&&) = delete;
  ~TracedRequest() {
    if (tracer_ != nullptr) tracer_->finish(*context_.trace(), outcome_);
  }

  /// Returns the context for the request's work.
  [[nodiscard]] const Context& context() const { return context_; }
  void set_bytes(Bytes bytes) { outcome_.bytes = bytes; }
  void set_error(const Error& error);
  /// Returns `result`. An error becomes the request's error.
  template <class T>
  [[nodiscard]] Result<T> check(Result<T> result) {
    if (!result) set_error(result.error());
    return result;
  }

 private:
  Tracer* tracer_;
  const Context context_;
  RequestOutcome outcome_;
};

/// Returns the listener of a library, which passes all requests to `observer` unless that is null.
/// Writes the observer's exceptions to `log`, which must outlive the listener.
[[nodiscard]] std::shared_ptr<TraceListener> listener_for(
    std::function<void(const RequestTrace&)> observer, Duration slow_request, LogSink& log);

}  // namespace godwit

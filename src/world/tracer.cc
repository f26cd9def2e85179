#include "world/tracer.h"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <utility>

#include "base/duration.h"

namespace godwit {
namespace {

constexpr std::size_t kUsualStages = 8;
/// No client waits for background work, which queues at a store by design.
constexpr int kBackgroundPatience = 10;

bool exceeds(Duration slow_request, Duration duration, Bytes bytes) {
  return slow_request > Duration::zero() && duration > slow_request &&
         static_cast<Bytes>((duration - slow_request) / std::chrono::seconds(1)) >= bytes / kMiB;
}

/// Formats stages for the log: "catalog 3x 4ms, store home put 2ms, target office 1.5s unfinished".
std::string describe_totals(std::span<const Stage> totals) {
  std::string text;
  for (const Stage& stage : totals) {
    text += (text.empty() ? "" : ", ") + to_string(stage);
    if (stage.calls > 1) text += fmt::format(" {}x", stage.calls);
    text += " " + format_duration(stage.duration);
    if (stage.error) text += fmt::format(" {}", to_string(*stage.error));
    if (stage.unfinished > 0) text += " unfinished";
  }
  return text;
}

void log_slow(LogSink& log, const RequestTrace& request, std::span<const Stage> totals) {
  if (!log.wants(LogLevel::warning)) return;
  log.write(LogLevel::warning, "slow request",
            {{"request_id", request.request_id},
             {"operation", request.operation},
             {"bucket", request.bucket},
             {"key", request.key},
             {"ms", request.duration / std::chrono::milliseconds(1)},
             LogField::subject("waited_for", request.waited_for),
             {"stages", describe_totals(totals)},
             {"error", request.error},
             {"trace_id", request.trace_id}});
}

class ObserverListener final : public TraceListener {
 public:
  ObserverListener(std::function<void(const RequestTrace&)> observer, Duration slow_request,
                   LogSink& log)
      : observer_(std::move(observer)), slow_request_(slow_request), log_(log) {}

  TracePolicy policy() const override {
    return {.slow_request = slow_request_, .wants_all = observer_ != nullptr};
  }
  void receive(const RequestTrace& request) override {
    constexpr const char* kThrown = "the observer threw an exception";
    try {
      if (observer_) observer_(request);
    } catch (const std::exception& thrown) {
      log_.write(LogLevel::error, kThrown, {{"what", std::string(thrown.what())}});
    } catch (...) {
      log_.write(LogLevel::error, kThrown, {});
    }
  }

 private:
  const std::function<void(const RequestTrace&)> observer_;
  const Duration slow_request_;
  LogSink& log_;
};

}  // namespace

bool is_fault(Code code) {
  return code != Code::not_found && code != Code::precondition_failed &&
         code != Code::invalid_argument && code != Code::cancelled;
}

std::shared_ptr<Trace> Tracer::begin(const RequestOrigin& origin) {
  auto trace = std::make_shared<Trace>(std::string(origin.request_id));
  trace->arrival_ = world_.mono_now();
  if (!listener_) return trace;
  trace->world_ = &world_;
  trace->stages_.reserve(kUsualStages);
  if (!origin.traceparent.empty()) trace->parent_ = SpanContext::parse(origin.traceparent);
  const std::optional<SpanContext>& parent = trace->parent_;
  if (const TracePolicy policy = listener_->policy(); policy.exports) {
    const bool may_draw =
        origin.sender == RequestOrigin::Sender::client && policy.sample_one_in > 0;
    if (parent ? parent->is_sampled : may_draw && world_.random() % policy.sample_one_in == 0)
      trace->own_ = new_span(parent);
  }
  // A process that exports no span must not name one as the parent of others.
  if (const auto& next = trace->own_ ? trace->own_ : parent)
    trace->passed_on_ = next->traceparent();
  return trace;
}

SpanContext Tracer::new_span(const std::optional<SpanContext>& parent) {
  return {.trace_high = parent ? parent->trace_high : world_.random(),
          .trace_low = parent ? parent->trace_low : world_.random(),
          .span = world_.random() | 1U,
          .is_sampled = true};
}

void Tracer::finish(Trace& trace, const RequestOutcome& outcome) {
  if (trace.is_collecting()) conclude(trace, outcome, trace.elapsed(), listener_->policy());
}

void Tracer::conclude(Trace& trace, const RequestOutcome& outcome, Duration duration,
                      const TracePolicy& policy) {
  trace.world_ = nullptr;
  for (Stage& stage : trace.stages_) stage.duration += stage.unfinished * duration;
  const Bytes bytes = outcome.bytes > 0 ? outcome.bytes : trace.stored_;
  const bool is_slow = exceeds(policy.slow_request, duration, bytes);
  if (policy.exports && !trace.own_ && (is_slow || outcome.is_fault))
    trace.own_ = new_span(trace.parent_);
  if (!is_slow && !policy.wants_all && !trace.own_) return;

  RequestTrace request{.request_id = trace.id(),
                       .operation = std::string(outcome.operation),
                       .group = group_,
                       .bucket = std::string(outcome.bucket),
                       .key = std::string(outcome.key),
                       .time = world_.wall_now() - duration,
                       .duration = duration,
                       .bytes = bytes,
                       .status = outcome.status,
                       .error = std::string(outcome.error),
                       .is_fault = outcome.is_fault,
                       .is_slow = is_slow,
                       .stages = trace.stages_};
  if (trace.parent_) request.traceparent = trace.parent_->traceparent();
  if (const auto& span = trace.own_ ? trace.own_ : trace.parent_)
    request.trace_id = span->trace_id();
  if (trace.own_) request.span_id = trace.own_->span_id();
  std::ranges::stable_sort(request.stages, {}, &Stage::start);
  const std::vector<Stage> totals = totals_of(request.stages);
  if (const Stage* const wait = main_wait(totals, duration)) request.waited_for = to_string(*wait);
  if (is_slow) log_slow(log_, request, totals);
  listener_->receive(request);
}

void Tracer::record(const Context& context, StoreCall call) {
  if (Trace* const trace = context.trace().get(); trace != nullptr && trace->is_collecting()) {
    if (call.has_changed_key) remember_write(call.key, trace->traceparent(), call.stage.store);
    trace->stored_ += call.bytes;
    return trace->add(std::move(call.stage), call.began);
  }
  if (!listener_) return;
  Write* const write = call.has_changed_key ? find_write(call.key) : nullptr;
  const bool is_copy = write != nullptr && write->stores.insert(call.stage.store).second;
  TracePolicy policy = listener_->policy();
  policy.slow_request *= kBackgroundPatience;
  const Duration duration = call.stage.duration;
  if (!is_copy && !exceeds(policy.slow_request, duration, call.bytes)) return;
  const std::shared_ptr<Trace> alone =
      begin({context.request_id(), is_copy ? write->traceparent : std::string_view(),
             RequestOrigin::Sender::node});
  RequestOutcome outcome{is_copy ? "copy" : "background", call.key, call.bytes};
  if (const std::optional<Code> error = call.stage.error) {
    outcome.error = to_string(*error);
    outcome.is_fault = is_fault(*error);
  }
  alone->add(std::move(call.stage), *alone->arrival_);
  conclude(*alone, outcome, duration, policy);
}

Tracer::Write* Tracer::find_write(std::string_view key) {
  for (auto* const generation : {&writes_, &older_writes_}) {
    if (generation->empty()) continue;
    const auto found = generation->find(std::string(key));
    if (found != generation->end()) return &found->second;
  }
  return nullptr;
}

void Tracer::remember_write(std::string_view key, const std::string& traceparent,
                            const std::string& store) {
  Write* write = find_write(key);
  if (write != nullptr && write->traceparent != traceparent) {
    for (auto* const generation : {&writes_, &older_writes_}) generation->erase(std::string(key));
    write = nullptr;
  }
  const std::optional<SpanContext> span = SpanContext::parse(traceparent);
  if (!span || !span->is_sampled) return;
  if (write == nullptr) {
    if (writes_.size() == kWritesPerGeneration) older_writes_ = std::exchange(writes_, {});
    write = &writes_.emplace(key, Write{traceparent}).first->second;
  }
  if (!store.empty()) write->stores.insert(store);
}

void TracedRequest::set_error(const Error& error) {
  outcome_.error = to_string(error.code());
  outcome_.is_fault = is_fault(error.code());
}

std::shared_ptr<TraceListener> listener_for(std::function<void(const RequestTrace&)> observer,
                                            Duration slow_request, LogSink& log) {
  return std::make_shared<ObserverListener>(std::move(observer), slow_request, log);
}

}  // namespace godwit

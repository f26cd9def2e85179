#include "node/calls/call_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <boost/asio/dispatch.hpp>
#include <utility>

#include "base/checksum.h"
#include "base/version.h"
#include "http/calls.h"
#include "node/calls/table.h"
#include "node/threads/stop_scope.h"

namespace godwit::node {
namespace {

constexpr Bytes kMaxCallArguments = 256 * kKiB;
/// An object of up to this size is sent in one piece with the call's result.
constexpr Bytes kMaxHeldOutput = 64 * kKiB;

struct CallHandler {
  CallInfo info;
  bool spans_nodes = false;
  Task<std::string> (*run)(Call&, const std::string& arguments) = nullptr;
};

template <auto function>
Task<std::string> run_here(Call& call, const std::string& arguments) {
  return run_encoded<function>(
      arguments, [&call](const auto&... each) { return deferred(function, call, each...); });
}

Result<CallHandler> find_handler(std::string_view name) {
  static const auto handlers = calls::kLibraryCalls.map([]<class R>(const R& row) {
    return CallHandler{row, R::kSpansNodes, run_here<R::kFunction>};
  });
  for (const CallHandler& handler : handlers) {
    if (handler.info.name == name) return handler;
  }
  return fail(Error(Code::unsupported,
                    fmt::format("godwit {} cannot serve this library's call '{}'", kVersion, name))
                  .with_hint("use the same release in all processes"));
}

Error write_expired() {
  return Error(Code::unavailable, "the client's write expired before it could start")
      .with_hint("retry the write");
}

}  // namespace

/// Only `deadline` is used on other threads than the engine thread.
class CallServer::Permit final : public WritePermit {
 public:
  Permit(Context context, MonoTime deadline)
      : WritePermit(deadline), context_(std::move(context)) {}

  bool needs_extension(Duration needed) const override {
    return context_.world().mono_now() + needed > deadline();
  }
  Task<void> ensure(Duration needed) override {
    needed_ = std::max(needed_, needed);
    while (needs_extension(needed)) {
      if (context_.world().mono_now() >= deadline()) co_return fail(write_expired());
      GODWIT_CO_CHECK(co_await extended_.wait(context_, deadline()));
    }
    co_return Result<void>();
  }
  Duration renew(MonoTime until) {
    extend(until);
    extended_.notify_all();
    return needed_;
  }

 private:
  const Context context_;
  Duration needed_{};
  ConditionVariable extended_;
};

/// One call, from its header to its last frame. As a Body, yields the request's bytes.
class CallServer::Request final : public Body {
 public:
  Request(CallServer& server, World& home, http::Exchange& exchange, BucketRules rules,
          RunAtNodes at_nodes, ObserveCall observe)
      : server_(server),
        home_(home),
        exchange_(exchange),
        rules_(std::move(rules)),
        at_nodes_(std::move(at_nodes)),
        observe_(std::move(observe)) {}

  Task<void> serve(const std::string& name) {
    using Kind = codec::Frame::Kind;
    Result<std::string> result = co_await answer(name);
    const codec::Frame last = result ? codec::Frame{Kind::value, *std::move(result)}
                                     : codec::Frame{is_declined_ ? Kind::declined : Kind::error,
                                                    codec::encode(std::optional(result.error()))};
    output_ += last.bytes();
    if (!exchange_.has_responded())
      co_return co_await exchange_.respond(response_of(std::move(output_)));
    GODWIT_CO_CHECK(co_await flush());
    co_return co_await exchange_.end();
  }

  Task<std::size_t> read(MutableByteSpan into) override { return at_home(exchange_.read(into)); }

 private:
  static http::ServerResponse response_of(std::string body) {
    http::ServerResponse response{.body = std::move(body)};
    response.headers.set("Content-Type", "application/octet-stream");
    return response;
  }

  template <class T>
  Task<T> at_home(Task<T> task) {
    return &home_ == &server_.engine_.world() ? std::move(task) : run_on(home_, std::move(task));
  }

  std::unexpected<Error> decline(const char* why, Outcome outcome = Outcome::not_applied) {
    is_declined_ = true;
    return fail(Error(Code::unavailable, why).with(outcome));
  }

  Task<std::string> answer(const std::string& name) {
    constexpr const char* kClosing = "the process that serves the group is closing";
    const auto header = exchange_.head().headers.find(http::kArgumentsHeader).and_then(from_base64);
    GODWIT_CO_TRY(header_, codec::decode<CallHeader>(header.value_or("")));
    GODWIT_CO_TRY(handler_, find_handler(name));
    const auto is_closing = [this] {
      return server_.engine_.is_refusing() || exchange_.stopping().cancelled();
    };
    if (is_closing()) co_return decline(kClosing);
    if (header_.deadline.process != server_.id_ && handler_.run != run_here<calls::greet>)
      co_return decline("another process now serves the group");
    GODWIT_CO_TRY(const auto arguments, co_await codec::Frame::read_from(*this, kMaxCallArguments));

    const bool is_upkeep = handler_.info.kind == CallKind::upkeep;
    std::stop_source stop;
    const auto request_stop = [&stop] { stop.request_stop(); };
    const CancelRegistration if_abandoned = exchange_.abandoned().on_cancel(request_stop);
    CancelRegistration if_stopping;
    if (is_upkeep) if_stopping = exchange_.stopping().on_cancel(request_stop);
    auto result = co_await server_.engine_.call(execute(arguments.payload, stop.get_token()));
    if (observe_ && has_started_) observe_(handler_.info, arguments.payload, result);

    // Upkeep states a cancellation inside its report.
    const bool is_cancelled = is_upkeep || (!result && result.error().code() == Code::cancelled);
    // A call that spans nodes enters the engine again, and a closing engine refuses it then.
    const bool is_refused =
        handler_.spans_nodes && !result && result.error().code() == Code::precondition_failed;
    if (!is_closing() || (has_started_ && !is_cancelled && !is_refused)) co_return result;
    co_return decline(kClosing, result ? Outcome::not_applied : result.error().outcome());
  }

  Task<void> flush() {
    if (!exchange_.has_responded()) GODWIT_CO_CHECK(co_await exchange_.begin(response_of(""), {}));
    const std::string bytes = std::exchange(output_, {});
    co_return co_await exchange_.send(as_bytes(bytes));
  }

  // The coroutines below run on the engine thread.

  Task<std::string> execute(const std::string& arguments, std::stop_token stop) {
    const StopScope scope(server_.session_.streaming_context({}, {}), stop);
    Call call{.session = server_.session_,
              .server = server_,
              .context = scope.context(),
              .upload = this,
              .emit = std::bind_front(&Request::emit, this),
              .rules = rules_};
    CancelRegistration if_cancelled;
    std::shared_ptr<Permit> permit;
    if (handler_.info.kind == CallKind::write) {
      const MonoTime deadline(header_.deadline.time);
      is_declined_ = call.context.world().mono_now() >= deadline;
      if (is_declined_) co_return fail(write_expired());
      permit = std::make_shared<Permit>(call.context, deadline);
      server_.permits_[header_.id] = permit;
      call.context = call.context.with_permit(permit);
      // The abort reaches the home thread before the result does, so the exchange is still alive.
      if_cancelled = call.context.cancel().on_cancel(
          [this] { asio::dispatch(home_.executor(), [this] { exchange_.abort_body(); }); });
    }
    has_started_ = true;
    const auto entry = server_.running_.emplace(++server_.started_, handler_.info.kind).first;
    auto running = handler_.spans_nodes && at_nodes_
                       ? at_home(at_nodes_({handler_.info, arguments}, permit, stop))
                       : handler_.run(call, arguments);
    Result<std::string> result = co_await std::move(running);
    server_.running_.erase(entry);
    server_.permits_.erase(header_.id);
    co_return result;
  }

  Task<void> emit(const Context& /*context*/, CallUpdate update) {
    output_ += codec::Frame{codec::Frame::Kind::update, codec::encode(update)}.bytes();
    if (handler_.info.kind != CallKind::upkeep && output_.size() < kMaxHeldOutput)
      co_return Result<void>();
    co_return co_await at_home(flush());
  }

  CallServer& server_;
  World& home_;
  http::Exchange& exchange_;
  const BucketRules rules_;
  const RunAtNodes at_nodes_;
  const ObserveCall observe_;
  CallHeader header_;
  CallHandler handler_;
  std::string output_;  ///< frames that have not been sent
  bool has_started_ = false;
  bool is_declined_ = false;
};

CallServer::CallServer(Engine& engine, Session& session) : engine_(engine), session_(session) {
  engine.world().fill_secure_random(std::as_writable_bytes(std::span(&id_, 1)));
}

Task<void> CallServer::serve(World& home, http::Exchange& exchange, std::string name,
                             BucketRules rules, RunAtNodes at_nodes, ObserveCall observe) {
  Request request(*this, home, exchange, std::move(rules), std::move(at_nodes), std::move(observe));
  co_return co_await request.serve(name);
}

Duration CallServer::extend(std::uint64_t call, MonoTime deadline) {
  const auto found = permits_.find(call);
  return found == permits_.end() ? Duration() : found->second->renew(deadline);
}

std::function<bool()> CallServer::watch_running_calls() const {
  return [this, last = started_] {
    return std::any_of(running_.begin(), running_.upper_bound(last),
                       [](const auto& call) { return call.second != CallKind::upkeep; });
  };
}

}  // namespace godwit::node

#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <vector>

#include "library/call_client.h"
#include "library/owner.h"
#include "library/sharded_calls.h"
#include "node/threads/stop_scope.h"
#include "world/admission_queue.h"
#include "world/tracer.h"

namespace godwit::library {

/// Where a ReplicatedStore finds its group.
struct Destination {
  /// Has absolute paths. With `daemons`, has only the settings of a ConnectConfig.
  GroupConfig config;
  std::vector<http::Endpoint> daemons = {};
  std::string token = {};
  std::uint32_t shard = 0;
};

/// Keeps a ReplicatedStore attached to its group, and runs each call where the group is: in this
/// process, at the owner of the data_dir, or at one of several daemons. A client whose server ends
/// becomes the owner or finds the next server, and calls wait meanwhile. An owner stays the owner.
/// If the daemons' group has shards, the attachment of shard 0 owns one for each further shard.
///
/// Thread safety: engine thread only, except for the constructor, `is_owner` and `handlers`.
class Attachment {
 public:
  Attachment(node::Engine& engine, Destination destination);

  /// Attaches for the first time. Leaves nothing open on failure. Without `open`, the first call
  /// attaches. Errors: those of ReplicatedStore::open and ReplicatedStore::connect.
  [[nodiscard]] Task<void> open();
  /// See ReplicatedStore::close. REQUIRES: the application starts no more calls.
  [[nodiscard]] Task<CloseReport> close(std::optional<Duration> limit, std::stop_token stop);

  /// Runs `function` of node/calls/table.h. `args` must outlive the task.
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> call(CallStreams streams, const Args&... args) {
    auto routed = route<function>(std::move(streams), args...);
    if constexpr ((requires(const Args& options) { options.traceparent; } || ...)) {
      const auto& options = std::get<sizeof...(Args) - 1>(std::tie(args...));
      const std::string_view name =
          node::calls::kLibraryCalls.find(node::CallType<function>()).name;
      std::optional<Bytes> size;
      if constexpr (std::same_as<node::CallType<function>, node::CallType<node::calls::put>>)
        size = std::get<1>(std::tie(args...));
      // An owner traces the call where it runs.
      if (!is_owner_)
        return traced({options.request_id, options.traceparent},
                      {name, node::subject_of(args...), size.value_or(0)}, std::move(routed));
    }
    return routed;
  }

  /// Makes `close` answer for writes in doubt of `key`. Call this before a write that bypasses
  /// `call`.
  void will_write(std::string_view key) { own_keys_.add(key); }

  [[nodiscard]] bool is_owner() const { return is_owner_; }
  /// REQUIRES: `is_owner`.
  [[nodiscard]] Owner& owner() {
    GODWIT_ASSERT(owner_ != nullptr);
    return *owner_;
  }
  /// Returns a context without a deadline, which `close` cancels.
  [[nodiscard]] const Context& context() const { return context_; }
  [[nodiscard]] const GroupConfig& config() const { return destination_.config; }
  [[nodiscard]] LogSink& log() const { return config().log ? *config().log : null_log(); }
  [[nodiscard]] node::EventPump& handlers() { return handlers_; }

 private:
  template <auto function, class... Args>
  [[nodiscard]] Task<node::ValueOf<function>> route(CallStreams streams, const Args&... args) {
    constexpr auto kRow = node::calls::kLibraryCalls.find(node::CallType<function>());
    using Row = decltype(kRow);
    if constexpr (Row::kKeys == node::WritesKeys::its_key) will_write(node::subject_of(args...));
    if constexpr (Row::kKeys == node::WritesKeys::any) own_keys_.has_all = true;
    if (!owner_) {
      const node::StopScope scope(context_, streams.stop);
      // The first greeting has the number of shards.
      if (uses_daemons() && !link_)
        GODWIT_CO_CHECK(co_await until_attached(scope.context(), streams.timeout));
      if (!other_shards_.empty()) {
        const ShardedCall sharded(engine_.world(), shard_count(), kRow.kind, streams,
                                  std::bind_front(&Attachment::forward_to, this, scope.context()));
        co_return co_await Row::Shards::template run<function>(sharded, args...);
      }
      GODWIT_CO_TRY(const auto answer,
                    co_await forward(scope.context(), encode_call<function>(args...), streams));
      if (answer) co_return codec::decode<node::ValueOf<function>>(*answer);
    }
    node::Session& session = owner_->session();
    const node::StopScope scope(session.streaming_context({}, {}), streams.stop);
    node::Call local{session, owner_->calls(), scope.context(), streams.upload, streams.emit};
    co_return co_await node::deferred(function, local, args...);
  }
  /// Reports a call that another process serves as a request with one stage.
  template <class T>
  [[nodiscard]] Task<T> traced(RequestOrigin origin, RequestOutcome outcome, Task<T> forwarded) {
    TracedRequest request(&tracer_, context_, origin, outcome);
    Result<T> result =
        co_await as_stage(request.context(), StageKind::forward, {}, {}, std::move(forwarded));
    if constexpr (std::same_as<T, Head>) {
      if (result && outcome.operation == "get") request.set_bytes(result->info.size);
    }
    co_return request.check(std::move(result));
  }
  /// Returns the encoded result of a call, or nullopt if this process has become the owner.
  [[nodiscard]] Task<std::optional<std::string>> forward(Context context, EncodedCall call,
                                                         const CallStreams& streams);
  [[nodiscard]] Task<std::string> forward_to(Context context, std::uint32_t shard, EncodedCall call,
                                             const CallStreams& streams);
  [[nodiscard]] std::uint32_t shard_count() const {
    return static_cast<std::uint32_t>(other_shards_.size()) + 1;
  }
  void attach_other_shards(std::uint32_t count);
  [[nodiscard]] Task<void> until_attached(Context context, Duration timeout);
  [[nodiscard]] asio::awaitable<void> stay_attached();
  [[nodiscard]] Task<void> attach_to_data_dir(const Context& context);
  [[nodiscard]] Task<void> attach_to_daemon(const Context& context);
  [[nodiscard]] Task<void> greet(const Context& context, http::Endpoint endpoint);
  [[nodiscard]] asio::awaitable<void> poll(const Context& context, std::shared_ptr<Link> link);
  void drop(const Link& link, const Error& why);
  [[nodiscard]] Task<CloseReport> finish_as_client(const Context& context);
  [[nodiscard]] bool uses_daemons() const { return !destination_.daemons.empty(); }
  [[nodiscard]] Duration silence_limit() const;

  node::Engine& engine_;
  const Destination destination_;
  CancelSource closed_;
  const Context context_ = Context(engine_.world()).with_cancel(closed_.token());
  CancelRegistration until_owner_closes_;
  Tracer tracer_{engine_.world(), log(),
                 listener_for(config().observer, config().slow_request, log()), config().name};
  CallClient client_;
  AdmissionQueue writes_;  ///< keeps a write's permit from expiring in the queue for a connection
  node::OwnKeys own_keys_;
  std::unique_ptr<Owner> owner_;
  std::atomic<bool> is_owner_ = false;
  std::shared_ptr<Link> link_;  ///< the current or the last server
  bool is_linked_ = false;
  std::size_t next_daemon_ = 0;
  std::uint64_t last_event_ = 0;
  /// Why this process is not attached. Waiting calls fail whenever `refusals_` grows.
  Error obstacle_{Code::unavailable, "the group is still being opened"};
  std::uint64_t refusals_ = 0;
  ConditionVariable changed_;
  CancelSource detached_;  ///< ends `stay_attached`
  TaskGroup attaching_{engine_.world().executor()};
  Attachment* first_shard_ = this;  ///< has the application's event handlers
  std::vector<std::unique_ptr<Attachment>> other_shards_;
  node::EventMerger events_;
  node::EventPump handlers_{log()};  ///< declared last, so that its thread is joined first
};

}  // namespace godwit::library

#include "library/attachment.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

namespace godwit::library {
namespace {

using namespace std::chrono_literals;

/// How often a client reads its server's clock and events, and so notices the server's end.
constexpr Duration kPollInterval = 500ms;
/// The pause between attempts to attach grows from the first value to the second.
constexpr Duration kFirstAttachPause = 10ms;
constexpr Duration kMaxAttachPause = 250ms;
/// How long a server may take to report that a call has timed out.
constexpr Duration kResponseGrace = 3s;
/// How long a closing client waits for its own calls, before its server judges their progress.
constexpr Duration kOwnCallsTimeout = 10s;

constexpr std::size_t kConnectionsPerLane = 64;

CallClient client_for(World& world, const Destination& destination) {
  const GroupConfig& config = destination.config;
  // Calls can be silent for hours. Polls detect a silent server.
  http::ClientOptions options{.idle_timeout = std::chrono::days(1),
                              .connections_per_host = kConnectionsPerLane,
                              .tls = {.ca_file = config.ca_file}};
  std::string path = "/";
  if (destination.daemons.empty()) {
    options.socket = owner_socket_in(config.data_dir);
  } else {
    path = fmt::format("/api/v1/groups/{}/calls/", config.name);
  }
  return {world, std::move(options), std::move(path), destination.token, destination.shard};
}

/// Returns true if the error suggests that a daemon is cut off from the rest of its group.
bool suggests_isolation(const Error& error) {
  return error.code() == Code::unavailable || error.code() == Code::timed_out;
}

}  // namespace

Attachment::Attachment(node::Engine& engine, Destination destination)
    : engine_(engine),
      destination_(std::move(destination)),
      client_(client_for(engine.world(), destination_)),
      writes_(kConnectionsPerLane) {}

Task<void> Attachment::open() {
  auto first = uses_daemons() ? attach_to_daemon(context_) : attach_to_data_dir(context_);
  Result<void> attached = co_await std::move(first);
  if (attached) attached = co_await until_attached(context_, {});
  if (attached) co_return attached;
  detached_.cancel();
  co_await attaching_.join();
  if (owner_) co_return Result<void>();  // a takeover was under way
  GODWIT_CO_CHECK(co_await client_.close());
  co_return attached;
}

Task<std::optional<std::string>> Attachment::forward(Context context, EncodedCall call,
                                                     const CallStreams& streams) {
  if (streams.timeout > 0s) context = context.with_timeout(streams.timeout + kResponseGrace);
  auto leave = [](AdmissionQueue* queue) { queue->leave(); };
  std::unique_ptr<AdmissionQueue, decltype(leave)> turn;
  if (call.info.kind == node::CallKind::write) {
    GODWIT_CO_CHECK(co_await writes_.enter(context));
    turn.reset(&writes_);
  }
  while (true) {
    GODWIT_CO_CHECK(co_await until_attached(context, streams.timeout));
    if (owner_) co_return std::nullopt;
    const std::shared_ptr<Link> link = link_;
    CallClient::Attempt attempt = co_await client_.attempt(context, *link, call, streams);
    if (attempt.result) co_return *std::move(attempt.result);
    Error error = std::move(attempt.result).error();
    const bool has_lost_server = attempt.has_lost_server && error.retry() == Retry::later;
    if (has_lost_server || (destination_.daemons.size() > 1 && suggests_isolation(error)))
      drop(*link, error);
    if (attempt.fenced_at != MonoTime()) {
      // Both ends of this wait prove that the write can no longer start.
      std::ignore = co_await context.world().sleep_until(attempt.fenced_at, link->ended.token());
      co_return fail(std::move(error)
                         .with_context("the process that serves the group was lost during a write")
                         .with_hint("the write may have taken effect; check it or repeat it"));
    }
    const bool may_repeat = has_lost_server && error.outcome() == Outcome::not_applied;
    if (!may_repeat || !context.check() || !streams.restart()) co_return fail(std::move(error));
  }
}

Task<std::string> Attachment::forward_to(Context context, std::uint32_t shard, EncodedCall call,
                                         const CallStreams& streams) {
  Attachment& attachment = shard == 0 ? *this : *other_shards_.at(shard - 1);
  GODWIT_CO_TRY(auto answer, co_await attachment.forward(context, std::move(call), streams));
  GODWIT_ASSERT(answer.has_value());
  co_return *std::move(answer);
}

void Attachment::attach_other_shards(std::uint32_t count) {
  while (shard_count() < count) {
    Destination destination = destination_;
    destination.shard = shard_count();
    Attachment& other =
        *other_shards_.emplace_back(std::make_unique<Attachment>(engine_, std::move(destination)));
    other.first_shard_ = this;
    other.next_daemon_ = next_daemon_ - 1;
    other.attaching_.spawn(other.stay_attached());
  }
}

Task<void> Attachment::until_attached(Context context, Duration timeout) {
  if (!owner_ && attaching_.running() == 0 && !detached_.token().cancelled())
    attaching_.spawn(stay_attached());
  if (timeout == 0s) timeout = config().call_timeout;
  if (timeout > 0s) context = context.with_timeout(timeout);
  const auto is_decided = [this, before = refusals_] {
    return owner_ || is_linked_ || refusals_ != before;
  };
  const Result<void> waited = co_await changed_.wait_until(context, is_decided);
  if (owner_ || is_linked_ || context.cancel().cancelled()) co_return waited;
  co_return fail(Error(obstacle_).with(Outcome::not_applied));
}

asio::awaitable<void> Attachment::stay_attached() {
  const Context context = context_.with_cancel(detached_.token());
  Duration pause = kFirstAttachPause;
  while (!owner_ && context.check()) {
    if (is_linked_) {
      const Context interval = context.with_timeout(kPollInterval);
      if (co_await changed_.wait_until(interval, [this] { return !is_linked_; })) continue;
      co_await poll(context, link_);
      pause = kFirstAttachPause;
      continue;
    }
    if (!co_await context.sleep(std::exchange(pause, std::min(2 * pause, kMaxAttachPause)))) break;
    auto attaching = uses_daemons() ? attach_to_daemon(context) : attach_to_data_dir(context);
    const Result<void> attached = co_await std::move(attaching);
    if (!attached && context.check()) {
      obstacle_ = attached.error();
      log().write(LogLevel::warning, "cannot reach the group", {{"error", obstacle_.to_string()}});
      // A killed owner releases its locks one by one, so the first errors are never final.
      if (obstacle_.retry() == Retry::never && pause == kMaxAttachPause) ++refusals_;
    }
    changed_.notify_all();
  }
}

/// Becomes the owner or its client. Does neither while another owner is opening or closing.
Task<void> Attachment::attach_to_data_dir(const Context& context) {
  GODWIT_CO_TRY(owner_, co_await Owner::try_open(engine_, config()));
  if (owner_) {
    is_owner_ = true;
    node::Session& session = owner_->session();
    session.group().events().subscribe([this](const Event& event) { handlers_.push(event); });
    until_owner_closes_ = session.context({}).cancel().on_cancel([this] { closed_.cancel(); });
    if (link_) link_->ended.cancel();
    if (link_ && log().wants(LogLevel::info))
      log().write(LogLevel::info, "this process has taken over the data_dir", {});
    co_return Result<void>();
  }
  const Result<void> greeted = co_await greet(context, {.host = "owner.sock", .port = 80});
  if (greeted || greeted.error().retry() == Retry::never) co_return greeted;
  obstacle_ = Error(greeted.error()).with_context("the owner of the data_dir does not respond");
  co_return Result<void>();
}

/// Tries each daemon once, starting after the one that was used last.
Task<void> Attachment::attach_to_daemon(const Context& context) {
  const std::vector<http::Endpoint>& daemons = destination_.daemons;
  std::vector<Error> errors;
  while (errors.size() < daemons.size()) {
    const Result<void> greeted = co_await greet(context, daemons[next_daemon_++ % daemons.size()]);
    if (greeted) co_return greeted;
    errors.push_back(greeted.error());
  }
  // A refusal, as of a wrong token, explains more than a daemon that is down.
  const auto [refusal, transient] = std::ranges::minmax(errors, {}, &Error::retry);
  co_return fail(Error(refusal).with(transient.retry()).with_context("cannot use any daemon"));
}

Task<void> Attachment::greet(const Context& context, http::Endpoint endpoint) {
  Link link{std::move(endpoint)};
  const Context limited = context.with_timeout(silence_limit());
  GODWIT_CO_TRY(const auto greeting, co_await client_.ask<node::calls::greet>(limited, link));
  if (!link_ && destination_.shard == 0 && greeting.shards <= Shard::kMaxCount)
    attach_other_shards(greeting.shards);
  if (greeting.shards != first_shard_->shard_count())
    co_return fail(Code::precondition_failed, "the daemon's group has another number of shards");
  const bool is_new = !link_ || link_->clock.reading.process != greeting.clock.process;
  // A data_dir has a new owner only after the previous one has ended.
  if (is_new && link_ && !uses_daemons()) link_->ended.cancel();
  if (!uses_daemons()) GODWIT_CO_CHECK(check_can_share(config(), greeting.settings));
  if (!link_ || (is_new && uses_daemons()))
    last_event_ = static_cast<std::uint64_t>(greeting.now.time_since_epoch() / 1us);
  if (is_new || link_->silent.token().cancelled()) link_ = std::make_shared<Link>(std::move(link));
  link_->clock = {greeting.clock, context.world().mono_now()};
  is_linked_ = true;
  co_return Result<void>();
}

/// Reads the server's clock and its new events, or drops the link.
asio::awaitable<void> Attachment::poll(const Context& context, std::shared_ptr<Link> link) {
  const Context limited = context.with_timeout(silence_limit());
  auto greeting = co_await client_.ask<node::calls::greet>(limited, *link);
  if (!context.check()) co_return;
  if (greeting && greeting->clock.process != link->clock.reading.process)
    greeting = fail(Code::unavailable, "another process now serves the group");
  if (!greeting) {
    // A server that declines new calls still finishes its running calls.
    if (greeting.error().code() == Code::timed_out) link->silent.cancel();
    co_return drop(*link, greeting.error());
  }
  link->clock = {greeting->clock, context.world().mono_now()};
  const auto events = co_await client_.ask<node::calls::new_events>(limited, *link, last_event_);
  if (events) {
    for (const Event& event : *events) {
      if (first_shard_->events_.is_news(destination_.shard, event))
        first_shard_->handlers_.push(event);
    }
    if (!events->empty()) last_event_ = events->back().number;
  } else if (events.error().retry() == Retry::never && context.check()) {
    log().write(LogLevel::warning, "cannot read the group's events",
                {{"error", events.error().to_string()}});
  }
}

void Attachment::drop(const Link& link, const Error& why) {
  if (&link != link_.get() || !std::exchange(is_linked_, false)) return;
  obstacle_ = why;
  changed_.notify_all();
  if (!uses_daemons()) return;
  log().write(LogLevel::warning, "trying the next daemon",
              {{"failed", link.endpoint.to_string()}, {"error", why.to_string()}});
}

/// A frozen owner keeps its lock, so a client gains nothing by giving up early.
Duration Attachment::silence_limit() const { return uses_daemons() ? 5s : 60s; }

Task<CloseReport> Attachment::close(std::optional<Duration> limit, std::stop_token stop) {
  const Context unlimited(engine_.world());
  const node::StopScope scope(limit ? unlimited.with_timeout(*limit) : unlimited, stop);
  Result<CloseReport> left;
  if (!owner_) left = co_await finish_as_client(scope.context());
  detached_.cancel();
  co_await attaching_.join();
  if (owner_) {
    left = co_await owner_->close(scope.context(), own_keys_);
  } else {
    GODWIT_CO_CHECK(engine_.refuse_calls());
    closed_.cancel();
    GODWIT_CO_CHECK(co_await engine_.wait_until_idle(unlimited));
  }
  for (const auto& other : other_shards_) {
    other->detached_.cancel();
    co_await other->attaching_.join();
    other->handlers_.stop();
  }
  until_owner_closes_ = {};
  handlers_.stop();
  for (const auto& other : other_shards_) GODWIT_CO_CHECK(co_await other->client_.close());
  GODWIT_CO_CHECK(co_await client_.close());
  co_return left;
}

/// Waits for this client's calls, and for the owner's copies. The result is meaningless if this
/// process becomes the owner meanwhile.
Task<CloseReport> Attachment::finish_as_client(const Context& context) {
  const Context own_calls = context.with_timeout(kOwnCallsTimeout);
  const bool is_idle = (co_await engine_.wait_until_idle(own_calls)).has_value();
  if (uses_daemons() || !link_)
    co_return CloseReport{.drained = is_idle, .in_doubt = engine_.calls()};
  auto left =
      co_await forward(context, encode_call<node::calls::finish>(std::nullopt, own_keys_), {});
  if (!left) {
    const Context brief = context_.with_timeout(kResponseGrace);
    left =
        co_await forward(brief, encode_call<node::calls::finish>(Duration::zero(), own_keys_), {});
  }
  if (!left) co_return fail(std::move(left).error().with_context("cannot confirm the copies"));
  co_return *left ? codec::decode<CloseReport>(**left) : CloseReport();
}

}  // namespace godwit::library

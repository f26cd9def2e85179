#include "primary/nodes/remote_node.h"

#include <fmt/core.h>

#include "base/described.h"
#include "primary/nodes/download.h"
#include "primary/nodes/trailer.h"
#include "transfer/verified_body.h"
#include "world/trace.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

/// A node that sends no reply for this long counts as unreachable.
constexpr Duration kSilenceUntilAway = 2s;
constexpr Duration kUrgentHeartbeatInterval = 50ms;

Upload upload_of(const transfer::PrefetchedBody& bytes) {
  const transfer::Incoming& rest = bytes.rest;
  Upload upload{bytes.is_whole ? bytes.begun.size() : rest.size, rest.s3_etag, rest.etag,
                rest.part_sizes};
  if (rest.uploaded != nullptr) upload.parts = *rest.uploaded;
  upload.is_streamed = bytes.is_stream();
  upload.origin = rest.origin;
  return upload;
}

/// Replaces the cancellation of a call whose node has become unreachable.
Error explain(const Peer& node, const Context& context, Error error) {
  if (error.code() != Code::cancelled || !context.check()) return error;
  return Error(Code::unavailable, fmt::format("the node of '{}' is unreachable", node.name()))
      .with(error.outcome());
}

}  // namespace

std::optional<Error> find_mismatch(const SharedSettings& own, const SharedSettings& other) {
  // Other settings follow from the topology, so that one explains the most.
  std::vector<std::pair<std::string, std::string>> settings(own.begin(), own.end());
  std::ranges::stable_partition(settings,
                                [](const auto& each) { return each.first == "topology"; });
  for (const auto& [key, value] : settings) {
    const auto theirs = other.find(key);
    if (theirs == other.end() || theirs->second == value) continue;
    return Error(Code::invalid_argument,
                 fmt::format("the nodes have different settings: {} is '{}' here, and '{}' there",
                             key, value, theirs->second))
        .with_hint("use the same config on all nodes");
  }
  return std::nullopt;
}

/// The permit of one call to the node (http/permits.h).
class RemoteNode::Permitted {
 public:
  Permitted(RemoteNode& node, const Context& context)
      : node_(node), grant_(node.permits_, node.name()), terms_(grant_.terms("")) {
    node_.permitted_.emplace(terms_.id, context);
  }
  Permitted(Permitted&&) = delete;
  ~Permitted() { node_.permitted_.erase(terms_.id); }

  /// A permit must not outlast the one with which the request has reached this node.
  static Task<void> prepare(const Context& context) {
    WritePermit* const own = context.permit();
    if (own == nullptr) co_return Result<void>();
    co_return co_await own->ensure(http::kFirstPermitPeriod);
  }
  [[nodiscard]] const http::PermitTerms& terms() const { return terms_; }
  asio::awaitable<void> expire(const Context& context, const Error& error) {
    node_.permitted_.erase(terms_.id);
    return grant_.expire(context, error.outcome());
  }

 private:
  RemoteNode& node_;
  http::PermitIssuer::Grant grant_;
  const http::PermitTerms terms_;
};

RemoteNode::RemoteNode(World& world, ThisNode& self, const Transports& transports,
                       NodeAddress address, Duration heartbeat_timeout, Duration lease_period)
    : world_(world),
      self_(self),
      options_(std::move(address.store)),
      heartbeat_timeout_(heartbeat_timeout),
      lease_period_(lease_period),
      heartbeats_(transports.prompt, address.node, address.path, http::Lane::control),
      entries_(transports.prompt, address.node, address.path),
      urgent_(transports.prompt, address.node, address.path, http::Lane::second),
      bodies_(transports.patient, address.node, address.path, http::Lane::second),
      forwarding_(transports.patient, address.node, address.path),
      permits_(world) {
  if (address.path.empty()) disconnect();
}

void RemoteNode::disconnect() {
  silence_ = Error(Code::unavailable, fmt::format("this node's config omits '{}'", name()))
                 .with(Outcome::not_applied)
                 .with_hint("add the store; switch over before you remove a primary");
  contact_.is_omitted = true;
  connection_.cancel();
  presence_.cancel();
}

void RemoteNode::set_token(const std::string& token) {
  for (http::RpcClient* const client : {&heartbeats_, &entries_, &urgent_, &bodies_, &forwarding_})
    client->set_token(token);
}

// Heartbeats.

asio::awaitable<void> RemoteNode::run(Context until_closed) {
  const CancelScope while_connected(until_closed, connection_.token());
  const Context& context = while_connected.context();
  // A reply to an entry usually reports the progress within this time.
  constexpr Duration kProgressDelay = 20ms;
  const auto lacks_news = [this] {
    const Sender sender = self_.introduce({});
    const FollowerState& own = sender.follower;
    const FollowerState& told = told_[sender.store];
    return std::tie(own.complete, own.ahead, own.missed_goals, own.is_filling) !=
           std::tie(told.complete, told.ahead, told.missed_goals, told.is_filling);
  };
  while (context.check()) {
    // Keep the rate on a slow link, so that `vouches_until` does not lapse between replies.
    const MonoTime sent = world_.mono_now();
    is_hurried_ = false;
    co_await exchange(context);
    // The next heartbeats decide whether a node that has just begun to refuse connections is dead.
    const bool is_dying = contact_.refusals > 0 && sent - contact_.responded < lease_period_;
    const Context pause =
        context.with_deadline(sent + (is_dying ? kUrgentHeartbeatInterval : kHeartbeatInterval));
    while (co_await is_due_.wait_until(pause, [this] { return is_hurried_ || has_progress_; })) {
      if (is_hurried_) break;
      if (!co_await pause.sleep(kProgressDelay)) break;
      has_progress_ = false;
      if (!contact_.failure && lacks_news()) break;
    }
  }
}

void RemoteNode::hurry() {
  is_hurried_ = true;
  is_due_.notify_all();
}

void RemoteNode::report_progress() {
  if (!std::exchange(has_progress_, true)) is_due_.notify_all();
}

asio::awaitable<void> RemoteNode::exchange(Context context) {
  const MonoTime sent = world_.mono_now();
  Heartbeat own = self_.heartbeat({});
  own.wants_check = std::exchange(wants_check_, false);
  const Context limited = context.with_timeout(heartbeat_timeout_);
  auto reply = co_await call<Heartbeat>(limited, heartbeats_, "heartbeat", std::move(own));
  if (!context.check() || contact_.is_omitted) co_return;
  const MonoTime now = world_.mono_now();
  const bool is_refused = !reply && reply.error().reason() == Reason::connection_refused;
  contact_.refusals = is_refused ? contact_.refusals + 1 : 0;
  contact_.failure = reply ? reply->error : reply.error();
  if (contact_.failure) {
    const bool is_away = reply || contact_.refusals > 1 || contact_.responded == MonoTime() ||
                         now - heard_ >= kSilenceUntilAway;
    if (is_away) silence_ = contact_.failure;
    if (is_away && !reply)
      silence_ = Error(Code::unavailable, "the node is unreachable: " + reply.error().message());
    if (is_away) presence_.cancel();
    self_.on_message(*this, /*is_heartbeat=*/true);
    co_return;
  }
  if (std::exchange(silence_, std::nullopt)) presence_ = CancelSource();
  contact_.responded = now;
  round_trip_ = round_trip_ == Duration() ? now - sent : (7 * round_trip_ + (now - sent)) / 8;
  const bool follows = reply->value.follows;
  contact_.vouches_until = follows ? sent + less_drift(kSilenceUntilDead) : MonoTime();
  contact_.follows_until = follows ? sent + less_drift(lease_period_) : MonoTime();
  const std::optional<ReadGrant> reads = reply->value.reads;
  // After an error, `fault` has the reason.
  if (hear(reply->sender, std::move(reply->value), /*is_request=*/false) && reads)
    self_.on_grant(sent, *reads);
}

Sender RemoteNode::introduce(const std::string& store) {
  Sender sender = self_.introduce(store);
  if (sender.state_digest != contact_.state_digest) sender.state = self_.roles().state();
  told_[sender.store] = sender.follower;
  return sender;
}

Result<void> RemoteNode::hear(const Sender& sender) {
  if (std::exchange(process_, sender.clock.process) != sender.clock.process) {
    ++contact_.restarts;
    last_count_ = last_heartbeat_count_ = 0;
  }
  if (sender.count > last_count_) {
    last_count_ = sender.count;
    follower_ = sender.follower;
    contact_.state_digest = sender.state_digest;
    GODWIT_CHECK(permits_.record_clock(name(), pack(sender.clock.process, sender.clock.time)));
  }
  if (sender.state && !mismatch_) self_.roles().learn(*sender.state);
  self_.on_message(*this, /*is_heartbeat=*/false);
  return {};
}

Result<void> RemoteNode::hear(const Sender& sender, Heartbeat heartbeat, bool is_request) {
  mismatch_ = find_mismatch(self_.heartbeat({}).settings, heartbeat.settings);
  Result<void> heard = hear(sender);
  if (mismatch_) heard = fail(*mismatch_);
  if (is_request && heard) contact_.called = world_.mono_now();
  if (is_request && heard && silence_) hurry();
  if (sender.count > last_heartbeat_count_) {
    last_heartbeat_count_ = sender.count;
    contact_.heartbeat = std::move(heartbeat);
  }
  self_.on_message(*this, /*is_heartbeat=*/true);
  return heard;
}

const Error* RemoteNode::fault() const {
  for (const auto* const error : {&mismatch_, &silence_, &contact_.heartbeat.fault}) {
    if (*error) return &**error;
  }
  return nullptr;
}

bool RemoteNode::is_readable() const {
  return !is_paused() && (fault() == nullptr || fault()->code() == Code::no_space);
}

StoreReport RemoteNode::report() const {
  StoreReport report = contact_.heartbeat.report;
  if (silence_ || mismatch_) report.health = Health::unhealthy;
  return report;
}

// Calls.

Duration forwarded_timeout(const Context& context) {
  if (context.deadline() == kNoDeadline) return {};
  const Duration remaining = context.deadline() - context.world().mono_now();
  return std::max(remaining - std::min<Duration>(remaining / 4, 500ms), Duration(1));
}

Task<std::string> RemoteNode::send(const Context& context, const http::RpcClient& client,
                                   const std::string& name, const std::string& request,
                                   transfer::PrefetchedBody* bytes) {
  if (contact_.is_omitted) co_return fail(*silence_);
  const std::string frame = codec::Frame{.payload = request}.bytes();
  MemoryBody nothing("");
  const bool is_streamed = bytes != nullptr && bytes->is_stream();
  const ByteSpan begun = bytes != nullptr ? as_bytes(bytes->begun) : ByteSpan();
  ChainedBody object(begun, is_streamed ? *bytes->rest.body : nothing);
  ChainedBody body(as_bytes(frame), object);
  const std::optional<Bytes> size = is_streamed ? bytes->rest.size : begun.size();
  const CancelScope while_present(context,
                                  &client == &heartbeats_ ? CancelToken() : presence_.token());
  const Bytes total = size ? frame.size() + *size : http::kUnknownSize;
  Result<std::string> reply = co_await client.send(while_present.context(), name, "", body, total);
  if (!reply) co_return fail(explain(*this, context, std::move(reply).error()));
  heard_ = world_.mono_now();
  co_return reply;
}

template <class T, class Arguments>
Task<T> RemoteNode::ask(const Context& context, const http::RpcClient& client, std::string name,
                        Arguments arguments, transfer::PrefetchedBody* bytes) {
  using Value = std::conditional_t<std::is_void_v<T>, Nothing, T>;
  GODWIT_CO_TRY(Reply<Value> reply, co_await call<Value>(context, client, std::move(name),
                                                         std::move(arguments), bytes));
  if (reply.error) co_return fail(*std::move(reply.error));
  if constexpr (std::is_void_v<T>) {
    co_return Result<void>();
  } else {
    co_return std::move(reply.value);
  }
}

template <class T, class Arguments>
RemoteNode::Answer<std::pair<T, std::unique_ptr<Body>>> RemoteNode::download(
    const Context& context, const http::RpcClient& client, std::string name, Arguments arguments) {
  using Opened = Result<std::pair<T, std::unique_ptr<Body>>>;
  if (contact_.is_omitted) co_return fail(*silence_);
  const std::string request =
      codec::Frame{.payload = codec::encode(introduce(), arguments)}.bytes();
  auto scope = std::make_unique<CancelScope>(context, presence_.token());
  Result<http::Response> response = co_await client.begin(scope->context(), name, request);
  if (!response)
    co_return fail(explain(*this, context, std::move(response).error()).with(Outcome::not_applied));
  auto bytes = std::make_unique<IncomingDownload>(std::move(scope), std::move(response->body));
  GODWIT_CO_TRY(const codec::Frame frame,
                co_await codec::Frame::read_from(*bytes, codec::kMaxFrameSize));
  GODWIT_CO_TRY(Reply<T> reply, codec::decode<Reply<T>>(frame.payload));
  heard_ = world_.mono_now();
  std::ignore = hear(reply.sender);  // as in `call`
  if (reply.error) co_return Opened(fail(*std::move(reply.error)));
  co_return Opened(std::pair(std::move(reply.value), std::unique_ptr<Body>(std::move(bytes))));
}

Task<LogState> RemoteNode::describe(const Context& context) {
  return ask<LogState>(context, urgent_, "describe", Nothing());
}

Task<LogState> RemoteNode::RemoteFollower::promise(const Context& context, const Epoch& epoch) {
  return node_.ask<LogState>(context, node_.urgent_, "promise", epoch);
}

Task<LogState> RemoteNode::RemoteFollower::join(const Context& context, const Join& join) {
  return node_.ask<LogState>(context, node_.urgent_, "join", join);
}

Task<PageDifferences> RemoteNode::RemoteFollower::compare(const Context& context,
                                                          const RowPage& page) {
  return node_.ask<PageDifferences>(context, node_.entries_, "compare", page);
}

Task<void> RemoteNode::RemoteFollower::append(const Context& context, Append message) {
  return node_.ask<void>(context, node_.entries_, "append", std::move(message));
}

Task<void> RemoteNode::RemoteFollower::stage(const Context& context, const Staging& body,
                                             transfer::PrefetchedBody& bytes) {
  return node_.ask<void>(context, node_.bodies_, "stage", std::pair(body, upload_of(bytes)),
                         &bytes);
}

Task<void> RemoteNode::RemoteFollower::await_install(const Context& context, const std::string& key,
                                                     const Position& entry) {
  return node_.ask<void>(context, node_.bodies_, "await_install",
                         node_.forwarded(context, InstallQuery{key, entry}));
}

Task<void> RemoteNode::keep_for_review(const Context& context, const format::Row& item) {
  return ask<void>(context, urgent_, "keep_for_review", item);
}

Task<GetResult> RemoteNode::open_body(const Context& context, const format::Body& body,
                                      const std::optional<ByteRange>& range) {
  GODWIT_CO_TRY(auto answer,
                co_await download<ObjectInfo>(context, bodies_, "body", BodyQuery{body, range}));
  GODWIT_CO_TRY(auto opened, std::move(answer));
  GetResult object{std::move(opened.first), std::move(opened.second)};
  if (range) co_return object;
  transfer::verify_whole(world_, object,
                         {.expected = {transfer::BlockChecksums::decode(body.block_checksums())}});
  co_return object;
}

RemoteNode::Answer<group::ReadResult> RemoteNode::get(const Context& context, ReadCall read) {
  using Read = Result<group::ReadResult>;
  const StageTimer stage(context, StageKind::forward, name());
  GODWIT_CO_TRY(auto answer, co_await download<Head>(context, forwarding_, "get",
                                                     forwarded(context, std::move(read))));
  if (!answer) co_return Read(fail(std::move(answer).error()));
  auto& [head, bytes] = *answer;
  co_return Read(group::ReadResult{
      {std::move(head.info), std::move(bytes)}, std::move(head.version), std::move(head.from)});
}

RemoteNode::Answer<Receipt> RemoteNode::write(const Context& context, WriteCall write,
                                              transfer::PrefetchedBody* bytes) {
  GODWIT_CO_CHECK(co_await Permitted::prepare(context));
  const CancelScope in_epoch(context, self_.roles().until_move());
  const StageTimer stage(context, StageKind::forward, name());
  Receipt* const receipt = write.options.receipt;
  if (bytes != nullptr) write.put = upload_of(*bytes);
  std::optional<TrailerWriter> trailed;
  if (bytes != nullptr && bytes->rest.seal) {
    write.put->has_trailer = true;
    bytes = &trailed.emplace(*bytes).as_stream();
  }
  const bool ends_with_epoch = !write.put || !write.put->is_streamed;
  Permitted permit(*this, context);
  Forwarded<WriteCall> arguments = forwarded(context, std::move(write));
  arguments.permit = permit.terms();
  auto reply = co_await call<Receipt>(context, forwarding_, "write", std::move(arguments), bytes);
  if (!reply) {
    const Context& waiting = ends_with_epoch ? in_epoch.context() : context;
    co_await permit.expire(waiting, reply.error());
    co_return fail(std::move(reply).error());
  }
  const bool is_applied = !reply->error || reply->error->outcome() == Outcome::applied;
  if (is_applied && receipt != nullptr) *receipt = reply->value;
  co_return reply->error ? fail(*std::move(reply->error))
                         : Result<Receipt>(std::move(reply->value));
}

Task<void> RemoteNode::forward(const Context& context, const group::WholeRequest& request) {
  GODWIT_CO_CHECK(co_await Permitted::prepare(context));
  const StageTimer stage(context, StageKind::forward, name());
  Permitted permit(*this, context);
  Forwarded<EnvelopeCall> arguments = forwarded(context, EnvelopeCall{request.head});
  const bool is_write = request.kind == group::RequestKind::write;
  if (is_write) arguments.permit = permit.terms();
  // The body of this call is the client's, so the arguments travel in a header.
  const std::string header = codec::encode(introduce(), arguments);
  const CancelScope while_present(context, presence_.token());
  const Result<http::Response> response = co_await forwarding_.stream(
      while_present.context(), "request", header, request.body,
      request.size.value_or(http::kUnknownSize),
      request.is_streamed ? http::Expect::continue_100 : http::Expect::nothing);
  Result<void> received = response ? Result<void>() : fail(response.error());
  if (response) received = co_await request.receive(*response->body);
  if (received) co_return received;
  const bool may_write =
      is_write && (response || response.error().outcome() != Outcome::not_applied);
  Error error = explain(*this, context, std::move(received).error())
                    .with(may_write ? Outcome::unknown : Outcome::not_applied);
  if (is_write) co_await permit.expire(context, error);
  co_return fail(std::move(error));
}

Task<std::string> RemoteNode::administer(const Context& context, std::string envelope,
                                         const std::string& body) {
  if (silence_) co_return fail(Error(*silence_).with(Outcome::not_applied));
  GODWIT_CO_CHECK(co_await Permitted::prepare(context));
  Permitted permit(*this, context);
  Forwarded<EnvelopeCall> arguments{{std::move(envelope)}};
  arguments.permit = permit.terms();
  transfer::PrefetchedBody bytes{.begun = body, .is_whole = true};
  auto reply =
      co_await call<AdminResponse>(context, entries_, "admin", std::move(arguments), &bytes);
  if (!reply) co_await permit.expire(context, reply.error());
  if (!reply || reply->error) co_return fail(reply ? *reply->error : reply.error());
  co_return std::move(reply->value.text);
}

std::shared_ptr<http::HeldPermit> RemoteNode::hold(const http::PermitTerms& terms,
                                                   const std::string& store) {
  const auto ask_sender = [this, store](http::PermitExtension extension) -> Task<void> {
    const Context limited = Context(world_).with_timeout(extension.period);
    co_return co_await ask<void>(limited, urgent_, "extend", std::pair(store, extension));
  };
  return std::make_shared<http::HeldPermit>(world_, self_.introduce({}).clock.process, terms,
                                            ask_sender);
}

Task<void> RemoteNode::extend(const http::PermitExtension& extension) {
  if (const auto call = permitted_.find(extension.id); call != permitted_.end()) {
    const Context context = call->second;  // The call can end during the wait.
    if (WritePermit* const own = context.permit())
      GODWIT_CO_CHECK(co_await own->ensure(extension.period));
    if (permits_.extend(extension)) co_return Result<void>();
  }
  co_return fail(Code::unavailable, "the sender no longer awaits the response");
}

}  // namespace godwit::log

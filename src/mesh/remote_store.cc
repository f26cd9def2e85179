#include "mesh/remote_store.h"

#include <fmt/core.h>

#include "primary/nodes/download.h"
#include "transfer/verified_body.h"

namespace godwit::mesh {

using namespace std::chrono_literals;

RemoteStore::RemoteStore(World& world, const NodeFacts& self, const log::Transports& transports,
                         log::NodeAddress address, std::function<void()> on_change)
    : world_(world),
      self_(self),
      options_(std::move(address.store)),
      on_change_(std::move(on_change)),
      heartbeats_(transports.prompt, address.node, address.path, http::Lane::control),
      rows_(transports.prompt, address.node, address.path),
      bodies_(transports.patient, address.node, address.path, http::Lane::second),
      permits_(world) {}

asio::awaitable<void> RemoteStore::run(Context until_closed) {
  const CancelScope while_connected(until_closed, connection_.token());
  const Context& context = while_connected.context();
  const MonoTime introduced = world_.mono_now() + kIntroductionTime;
  while (context.check()) {
    co_await exchange(context);
    // A call from a silent node ends the wait, but must not cause a storm of heartbeats.
    if (!co_await context.sleep(50ms)) break;
    if (!awaits_recognition() || world_.mono_now() >= introduced)
      std::ignore = co_await is_due_.wait(context, world_.mono_now() + 450ms);
  }
}

asio::awaitable<void> RemoteStore::exchange(const Context& context) {
  constexpr Duration kSilenceUntilAway = 2s;
  const MonoTime sent = world_.mono_now();
  const Context limited = context.with_timeout(options_.check_timeout);
  const Result<std::string> reply = co_await heartbeats_.ask(limited, "news", request_with());
  Result<News> news = reply ? codec::decode<News>(*reply) : fail(reply.error());
  if (!context.check()) co_return;
  const MonoTime now = world_.mono_now();
  if (news) {
    if (std::exchange(silence_, std::nullopt)) presence_ = CancelSource();
    news_ = *std::move(news);
    mismatch_ = log::find_mismatch(self_.settings, news_.settings);
    std::ignore = permits_.record_clock(name(), news_.clock);  // A permit then asks for more time.
    if (!reaches_other_process() || now - responded_ > kSilenceUntilAway) recognized_ = now;
    responded_ = now;
    round_trip_ = round_trip_ == Duration() ? now - sent : (7 * round_trip_ + (now - sent)) / 8;
  } else if (is_opening() || now - responded_ >= kSilenceUntilAway ||
             news.error().reason() == Reason::connection_refused) {
    silence_ = Error(Code::unavailable, "the node is unreachable: " + news.error().to_string())
                   .with(Outcome::not_applied);
    presence_.cancel();
  }
  on_change_();
}

bool RemoteStore::reaches_other_process() const {
  return awaits_recognition() && news_.caller != 0;
}

// After a restart, the node names the previous process until its next heartbeat.
bool RemoteStore::reaches_clone() const {
  return !silence_ && responded_ - recognized_ > options_.check_timeout + 2s;
}

void RemoteStore::disconnect() {
  silence_ = Error(Code::unavailable, fmt::format("this node's config omits '{}'", name()));
  connection_.cancel();
  presence_.cancel();
}

Result<void> RemoteStore::hear() {
  if (silence_) is_due_.notify_all();
  return mismatch_ ? fail(*mismatch_) : Result<void>();
}

void RemoteStore::set_token(const std::string& token) {
  for (http::RpcClient* const client : {&heartbeats_, &rows_, &bodies_}) client->set_token(token);
}

Result<void> RemoteStore::check_reachable() const {
  if (silence_) return fail(*silence_);
  return mismatch_ ? fail(Code::unavailable, mismatch_->message()) : Result<void>();
}

const Error* RemoteStore::fault() const {
  for (const auto* const error : {&silence_, &mismatch_, &news_.report.fault}) {
    if (*error) return &**error;
  }
  return nullptr;
}

Report RemoteStore::report() const {
  Report report = news_.report;
  if (check_reachable()) return report;
  report.store.health = Health::unhealthy;
  report.fault = *fault();
  report.backlogs.clear();
  return report;
}

/// Replaces the cancellation of a call whose node has become unreachable.
Error RemoteStore::explain(const Context& context, Error error) const {
  if (error.code() != Code::cancelled || !context.check()) return error;
  return Error(Code::unavailable, fmt::format("the node of '{}' is unreachable", name()));
}

template <class T>
Task<T> RemoteStore::ask(const Context& context, const http::RpcClient& client, std::string name,
                         std::string request) {
  // A node that has just returned is worth a try before the next heartbeat.
  if (connection_.token().cancelled() || mismatch_) GODWIT_CO_CHECK(check_reachable());
  const CancelScope while_present(context, silence_ ? connection_.token() : presence_.token());
  Result<std::string> reply = co_await client.ask(while_present.context(), name, request);
  if (!reply) co_return fail(explain(context, std::move(reply).error()));
  co_return codec::decode<T>(*reply);
}

Task<ChangePage> RemoteStore::changes(const Context& context, const ChangeQuery& query) {
  GODWIT_CO_CHECK(check_reachable());
  co_return co_await ask<ChangePage>(context, rows_, "changes", request_with(query));
}

Task<Vote> RemoteStore::vote(const Context& context, const std::string& key, bool pins) {
  return ask<Vote>(context, rows_, "vote", request_with(key, pins));
}

Task<void> RemoteStore::take(const Context& context, const Push& push) {
  return ask<void>(context, rows_, "take", request_with(push));
}

Task<GetResult> RemoteStore::open_body(const Context& context, const format::Body& body,
                                       const std::optional<ByteRange>& range) {
  auto scope =
      std::make_unique<CancelScope>(context, silence_ ? connection_.token() : presence_.token());
  const std::string request = request_with(body, range);
  Result<http::Response> response = co_await bodies_.begin(scope->context(), "body", request);
  if (!response)
    co_return fail(explain(context, std::move(response).error()).with(Outcome::not_applied));
  GetResult object{
      .body = std::make_unique<log::IncomingDownload>(std::move(scope), std::move(response->body))};
  GODWIT_CO_TRY(const codec::Frame frame,
                co_await codec::Frame::read_from(*object.body, codec::kMaxFrameSize));
  GODWIT_CO_TRY(object.info, codec::decode<ObjectInfo>(frame.payload));
  if (!range) {
    transfer::verify_whole(
        world_, object, {.expected = {transfer::BlockChecksums::decode(body.block_checksums())}});
  }
  co_return object;
}

Task<std::string> RemoteStore::administer(const Context& context, std::string envelope,
                                          std::string body) {
  if (silence_) co_return fail(*silence_);
  http::PermitIssuer::Grant grant(permits_, name());
  const std::string request = request_with(AdminCall{std::move(envelope), grant.terms("")});
  MemoryBody bytes(body);
  Result<std::string> response = co_await rows_.send(context, "admin", request, bytes, body.size());
  if (!response) co_await grant.expire(context, response.error().outcome());
  co_return response;
}

std::shared_ptr<http::HeldPermit> RemoteStore::hold(const http::PermitTerms& terms) {
  const auto ask_sender = [this](http::PermitExtension extension) -> Task<void> {
    const Context limited = Context(world_).with_timeout(extension.period);
    co_return co_await ask<void>(limited, heartbeats_, "extend", request_with(extension));
  };
  return std::make_shared<http::HeldPermit>(world_, self_.process, terms, ask_sender);
}

Result<void> RemoteStore::extend(const http::PermitExtension& extension) {
  if (permits_.extend(extension)) return {};
  return fail(Code::unavailable, "the sender no longer awaits the response");
}

}  // namespace godwit::mesh

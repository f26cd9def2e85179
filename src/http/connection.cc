#include "http/connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/error.hpp>
#include <utility>

namespace godwit::http {
namespace {

using namespace std::chrono_literals;
using boost::system::error_code;

constexpr Duration kWatchInterval = 200ms;
constexpr std::size_t kReceiveBuffer = 16 * kKiB;
/// A connection to another continent is set up within this time, unless a machine is overloaded.
constexpr Duration kPromptHandshake = 750ms;
constexpr std::size_t kMaxAvoidedAddresses = 64;

/// Postpones the idle timeout to `idle` if the server has received more of the request's body.
void credit_upload(Connection& connection, MonoTime idle) {
  if (!connection.upload || connection.aborted) return;
  UploadWatch& upload = *connection.upload;
  const Bytes before = std::exchange(upload.moved, connection.stream->bytes_moved());
  if (upload.moved > before) connection.expire_at(idle, upload.deadline);
}

}  // namespace

MutableByteSpan Connection::space(std::size_t min_size) {
  if (begin == end) begin = end = 0;
  if (input.size() - end < min_size && begin > 0) {
    std::copy(input.begin() + static_cast<std::ptrdiff_t>(begin),
              input.begin() + static_cast<std::ptrdiff_t>(end), input.begin());
    end -= std::exchange(begin, 0);
  }
  if (input.size() - end < min_size) {
    input.resize(std::max({kReceiveBuffer, input.size() * 2, end + min_size}));
  }
  return std::as_writable_bytes(std::span(input)).subspan(end);
}

void Connection::abort(Error reason) {
  if (!aborted) aborted = std::move(reason);
  if (stream) stream->close();
  if (interrupt) interrupt();
}

void Connection::expire_at(MonoTime idle, MonoTime deadline) {
  limit = idle < deadline ? TimeoutKind::idle : TimeoutKind::deadline;
  expires = std::min(idle, deadline);
}

Lease::Lease(std::shared_ptr<Pool> pool, std::unique_ptr<Connection> connection)
    : pool_(std::move(pool)), connection_(std::move(connection)) {}

Lease::~Lease() {
  if (!connection_) return;
  cancel_ = CancelRegistration();
  pool_->release(std::move(connection_), keep_);
}

void Lease::watch_cancel(const Context& context) {
  cancel_ = context.cancel().on_cancel(
      [connection = connection_.get()] { connection->abort(Error(Code::cancelled, "cancelled")); });
}

void Lease::extend(MonoTime deadline) {
  connection_->expire_at(pool_->world().mono_now() + pool_->options().idle_timeout, deadline);
}

Error Lease::explain(std::string_view doing, const error_code& error) const {
  const std::string where = fmt::format("{} {}: ", doing, connection_->endpoint.to_string());
  if (connection_->aborted) {
    return Error(connection_->aborted->code(), where + connection_->aborted->message());
  }
  if (is_rejected_connection(error)) return connection_refused(where + error.message());
  Error failure(Code::unavailable, where + error.message());
  if (is_tls_error(error)) {
    return std::move(failure)
        .with(Retry::never)
        .with_hint("the server aborted TLS: does it require a client certificate?");
  }
  return failure;
}

const ClientOptions& Lease::options() const { return pool_->options(); }
ClientStats& Lease::stats() const { return pool_->stats(); }
World& Lease::world() const { return pool_->world(); }

void Host::avoid(const asio::ip::address& address) {
  std::erase(avoided, address);
  if (avoided.size() == kMaxAvoidedAddresses) avoided.erase(avoided.begin());
  avoided.push_back(address);
  const auto leads_there = [&](const auto& connection) { return connection->address == address; };
  std::erase_if(idle, leads_there);
  std::erase_if(idle_control, leads_there);
}

Pool::Pool(World& world, ClientOptions options, Resolver resolver)
    : world_(world),
      options_(std::move(options)),
      // Each new connection follows a changed address, unless the lookup is slow.
      names_(world, {.max_age = {}, .max_wait = 250ms, .resolve = std::move(resolver)}),
      helpers_(world.executor()),
      returned_(world.executor()) {}

Result<Host*> Pool::host(const Request& request) {
  static const TlsOptions kClientDefaults;
  const TlsOptions& requested_tls = request.tls == nullptr ? kClientDefaults : *request.tls;
  std::vector<std::unique_ptr<Host>>& variants = hosts_[request.endpoint];
  for (const std::unique_ptr<Host>& server : variants) {
    if (server->requested_tls == requested_tls && server->proxying == request.proxying)
      return server.get();
  }
  auto server = std::make_unique<Host>();
  server->requested_tls = requested_tls;
  server->proxying = request.proxying;
  server->tls = &tls_.try_emplace(requested_tls, world_.executor()).first->second;
  if (request.proxying == Proxying::as_environment) {
    GODWIT_TRY(server->proxy, proxy_for(world_, request.endpoint));
  }
  return variants.emplace_back(std::move(server)).get();
}

bool Pool::is_reusable(const Connection& connection) const {
  return connection.stream->is_idle_and_open() &&
         connection.idle_since + options_.keep_alive >= world_.mono_now();
}

std::unique_ptr<Connection> Pool::take_idle(Host& server, Lane lane) {
  for (auto& idle = server.idle_for(lane); !idle.empty();) {
    std::unique_ptr<Connection> connection = std::move(idle.back());
    idle.pop_back();
    if (is_reusable(*connection)) return connection;
  }
  return nullptr;
}

Task<Lease> Pool::acquire(const Context& context, const Request& request, Reuse reuse) {
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_TRY(Host* const server, host(request));
  std::unique_ptr<Connection> connection;
  LaneUse& use = server->use(request.lane);
  if (use.used >= options_.connections_per_host) {
    GODWIT_CO_TRY(connection, co_await wait_for_slot(context, *server, request.lane));
  } else {
    ++use.used;
  }
  if (!connection || !is_reusable(*connection)) connection = take_idle(*server, request.lane);
  if (reuse == Reuse::never) connection.reset();
  const bool must_queue =
      !connection && request.endpoint.scheme == Scheme::https && request.lane != Lane::control;
  if (must_queue) co_return co_await lease_in_turn(context, request, *server, reuse);
  co_return co_await lease(context, request, *server, std::move(connection));
}

Task<Lease> Pool::lease_in_turn(const Context& context, const Request& request, Host& server,
                                Reuse reuse) {
  AdmissionQueue& turns = server.handshakes;
  if (turns.admitted() == 0) turns.set_limit(kMinHandshakes);
  const Context bounded = context.with_timeout(options_.connect_timeout);
  ++waiting_;
  Result<void> admitted = co_await turns.enter(bounded);
  if (--waiting_ == 0) returned_.notify_all();
  if (!admitted) {
    hand_over_slot(server, request.lane, nullptr);
    co_return fail(std::move(admitted).error().with_context("waiting to connect to " +
                                                            request.endpoint.to_string()));
  }
  // Another request may have finished meanwhile, which saves the handshake.
  auto idle = reuse == Reuse::allowed ? take_idle(server, request.lane) : nullptr;
  const bool is_new = !idle;
  const MonoTime begun = world_.mono_now();
  Result<Lease> leased = co_await lease(context, request, server, std::move(idle));
  if (is_new) {
    const bool is_prompt = leased && world_.mono_now() - begun < kPromptHandshake;
    turns.set_limit(std::clamp(is_prompt ? turns.limit() + 1 : turns.limit() / 2, kMinHandshakes,
                               kMaxHandshakes));
  }
  turns.leave();
  co_return leased;
}

Task<Lease> Pool::lease(const Context& context, const Request& request, Host& server,
                        std::unique_ptr<Connection> connection) {
  if (!connection) {
    connection = std::make_unique<Connection>();
    connection->endpoint = request.endpoint;
    connection->host = &server;
    connection->proxy = server.proxy ? &*server.proxy : nullptr;
  }
  connection->lane = request.lane;
  in_use_.push_back(connection.get());
  Lease lease(shared_from_this(), std::move(connection));
  if (!std::exchange(watching_, true)) helpers_.spawn(watch());
  lease.watch_cancel(context);
  if (!lease->stream) GODWIT_CO_CHECK(co_await connect(context, lease));
  lease.extend(context.deadline());
  co_return std::move(lease);
}

Task<std::unique_ptr<Connection>> Pool::wait_for_slot(const Context& context, Host& server,
                                                      Lane lane) {
  Waiter waiter;
  std::deque<Waiter*>& waiters = server.use(lane).waiters;
  waiters.push_back(&waiter);
  ++waiting_;
  Result<void> wanted =
      co_await waiter.woken.wait_until(context, [&waiter] { return waiter.granted; });
  if (wanted) wanted = context.check();
  if (--waiting_ == 0) returned_.notify_all();
  if (!waiter.granted) std::erase(waiters, &waiter);
  if (wanted) co_return std::move(waiter.connection);
  // This request gave up just as it was granted a connection slot. Pass the slot on, or it leaks.
  if (waiter.granted) hand_over_slot(server, lane, std::move(waiter.connection));
  co_return fail(std::move(wanted).error().with_context("waiting for a free connection"));
}

void Pool::hand_over_slot(Host& server, Lane lane, std::unique_ptr<Connection> connection) {
  LaneUse& use = server.use(lane);
  if (!use.waiters.empty()) {
    Waiter& next = *use.waiters.front();
    use.waiters.pop_front();
    next.granted = true;
    next.connection = std::move(connection);
    next.woken.notify_all();
    return;
  }
  --use.used;
  if (!connection) return;
  server.idle_for(lane).push_back(std::move(connection));
  if (!std::exchange(reaping_, true)) helpers_.spawn(reap());
}

void Pool::release(std::unique_ptr<Connection> connection, bool keep) {
  const auto slot = std::ranges::find(in_use_, connection.get());
  std::swap(*slot, in_use_.back());
  in_use_.pop_back();
  Host& server = *connection->host;
  const Lane lane = connection->lane;
  const bool is_timed_out = connection->aborted && connection->aborted->code() == Code::timed_out;
  if (is_timed_out && connection->address) server.avoid(*connection->address);
  // Extra bytes after the response would corrupt the next response, so do not reuse the connection.
  const bool is_reusable =
      keep && connection->stream && !connection->aborted && connection->unread().empty();
  if (is_reusable) {
    connection->expires = kNoDeadline;
    connection->idle_since = world_.mono_now();
    ++connection->uses;
  } else {
    connection.reset();
  }
  hand_over_slot(server, lane, std::move(connection));
  if (in_use_.empty()) returned_.notify_all();
}

std::string Pool::describe(TimeoutKind limit) const {
  switch (limit) {
    case TimeoutKind::connecting:
      return "no connection within " + format_duration(options_.connect_timeout);
    case TimeoutKind::idle:
      return "no data transferred for " + format_duration(options_.idle_timeout);
    case TimeoutKind::deadline: break;
  }
  return "the deadline has passed";
}

asio::awaitable<void> Pool::watch() {
  while (!in_use_.empty()) {
    (void)co_await world_.sleep_until(world_.mono_now() + kWatchInterval, stop_.token());
    if (stop_.token().cancelled()) break;
    const MonoTime now = world_.mono_now();
    for (Connection* connection : in_use_) {
      credit_upload(*connection, now + options_.idle_timeout);
      if (connection->expires > now) continue;
      connection->abort(Error(Code::timed_out, describe(connection->limit)));
    }
  }
  watching_ = false;
}

asio::awaitable<void> Pool::reap() {
  for (bool any = true; any;) {
    const Duration pause = std::max(options_.keep_alive / 2, kWatchInterval);
    (void)co_await world_.sleep_until(world_.mono_now() + pause, stop_.token());
    if (stop_.token().cancelled()) break;
    const MonoTime oldest = world_.mono_now() - options_.keep_alive;
    any = false;
    const auto too_old = [oldest](const auto& idle) { return idle->idle_since < oldest; };
    for (const auto& [endpoint, servers] : hosts_) {
      for (const std::unique_ptr<Host>& server : servers) {
        std::erase_if(server->idle, too_old);
        std::erase_if(server->idle_control, too_old);
        any = any || !server->idle.empty() || !server->idle_control.empty();
      }
    }
  }
  reaping_ = false;
}

asio::awaitable<void> Pool::close() {
  while (!in_use_.empty() || waiting_ > 0) co_await returned_.wait();
  stop_.cancel();
  co_await helpers_.join();
  co_await names_.close();
  hosts_.clear();
}

}  // namespace godwit::http

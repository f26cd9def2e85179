#include "patroni/sessions.h"

#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/redirect_error.hpp>
#include <cerrno>
#include <utility>

namespace godwit::patroni {

Sessions::Sessions(World& world, const Leadership& leadership)
    : world_(world), leadership_(leadership), executor_(world.executor()), tasks_(executor_) {}

std::shared_ptr<Server> Sessions::server_at(const ServerAddress& address, Access access) {
  std::erase_if(servers_, [](const auto& server) { return server.use_count() == 1; });
  const auto matches = [&address](const auto& server) { return server->address == address; };
  auto found = std::ranges::find_if(servers_, matches);
  if (found == servers_.end()) {
    found = servers_.insert(found, std::make_shared<Server>(Server{.address = address}));
  }
  const ServerAddress* leader = leadership_.leader();
  const bool leads = access == Access::read_write || (leader != nullptr && *leader == address);
  if (leads) (*found)->has_led = true;
  return *found;
}

std::size_t Sessions::count_at(const ServerAddress& address) const {
  for (const std::shared_ptr<Server>& server : servers_) {
    if (server->address == address) return static_cast<std::size_t>(server.use_count()) - 1;
  }
  return 0;
}

void Sessions::begin(Socket client, Socket server, std::shared_ptr<Server> backend,
                     Opening opening) {
  const auto session = std::make_shared<Session>(
      Session{.client = {.socket = std::move(client), .watch = Watch(executor_)},
              .server = {.socket = std::move(server), .watch = Watch(executor_)},
              .backend = std::move(backend)});
  if (opening.awaits_client) session->evictable_from = world_.mono_now() + std::chrono::seconds(2);
  sessions_.push_front(session);
  session->self = sessions_.begin();
  boost::system::error_code full;  // set if the system cannot watch more descriptors
  for (End* end : {&session->client, &session->server}) {
    if (!full) end->watch.assign(end->socket.number(), full);
  }
  if (full) return end(*session);
  (void)send(*session, session->server, opening.bytes);
  if (!session->server.socket.is_open()) return;
  tasks_.spawn(relay(session, session->client, session->server));
  tasks_.spawn(relay(session, session->server, session->client));
}

bool Sessions::evict_silent() {
  const auto is_silent = [now = world_.mono_now()](const auto& session) {
    return session->evictable_from <= now;
  };
  const auto oldest = std::find_if(sessions_.rbegin(), sessions_.rend(), is_silent);
  if (oldest == sessions_.rend()) return false;
  end(**oldest);
  return true;
}

asio::awaitable<void> Sessions::relay(std::shared_ptr<Session> session, End& from, End& to) {
  bool is_relaying = true;
  while (is_relaying) {
    const bool has_unsent = !to.unsent.empty();
    End& next = has_unsent ? to : from;
    const auto ready = has_unsent ? Watch::wait_write : Watch::wait_read;
    boost::system::error_code ended;
    co_await next.watch.async_wait(ready, asio::redirect_error(asio::use_awaitable, ended));
    // The session may have ended after this wakeup was queued.
    if (ended || !next.socket.is_open()) co_return;
    if (has_unsent) {
      const std::string unsent = std::exchange(to.unsent, {});
      is_relaying = send(*session, to, unsent);
    } else {
      is_relaying = relay_block(*session, from, to);
    }
  }
}

bool Sessions::relay_block(Session& session, const End& from, End& to) {
  const auto count = ::recv(from.socket.number(), buffer_.data(), buffer_.size(), 0);
  if (count > 0 && &from == &session.client) session.evictable_from = kNoDeadline;
  if (count > 0) return send(session, to, {buffer_.data(), static_cast<std::size_t>(count)});
  if (count < 0 && errno == EAGAIN) return true;
  // A client that has closed its sending side may still be waiting for a response.
  if (count == 0 && &from == &session.client) {
    (void)::shutdown(to.socket.number(), SHUT_WR);
  } else {
    end(session);
  }
  return false;
}

bool Sessions::send(Session& session, End& to, std::string_view bytes) {
  // Check leadership just before the write, because the process may have stalled since the read.
  if (!may_relay(*session.backend)) {
    cut(session);
    return false;
  }
  const auto count = ::send(to.socket.number(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (count < 0 && errno != EAGAIN) {
    // If the server is gone, keep the session so that its final error still reaches the client.
    if (&to == &session.client) end(session);
    return false;
  }
  const std::size_t sent = count < 0 ? 0 : static_cast<std::size_t>(count);
  bytes_ += sent;
  if (sent < bytes.size()) to.unsent = bytes.substr(sent);
  return true;
}

bool Sessions::may_relay(const Server& server) const {
  if (!server.has_led) return true;
  const ServerAddress* leader = leadership_.leader();
  return leader != nullptr && *leader == server.address;
}

void Sessions::end(Session& session) {
  for (End* end : {&session.client, &session.server}) {
    // Deregister from epoll first: close() would not do so while a child process has the socket.
    if (end->watch.is_open()) (void)end->watch.release();
    end->socket.close();
  }
  session.backend.reset();
  sessions_.erase(session.self);
}

void Sessions::cut(Session& session) {
  ++cuts_;
  // Discard unsent data, so that the former leader cannot receive and commit it later.
  session.server.socket.reset_when_closed();
  end(session);
}

void Sessions::close_former_leader_sessions() {
  const ServerAddress* leader = leadership_.leader();
  for (const std::shared_ptr<Server>& server : servers_) {
    if (leader != nullptr && server->address == *leader) server->has_led = true;
  }
  for (auto each = sessions_.begin(); each != sessions_.end();) {
    Session& session = **each++;
    if (!may_relay(*session.backend)) cut(session);
  }
}

asio::awaitable<void> Sessions::close() {
  while (!sessions_.empty()) end(*sessions_.front());
  co_await tasks_.join();
}

}  // namespace godwit::patroni

#include "store/redis/redis_session.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "world/bulkhead.h"

namespace godwit::table::redis {
namespace {

struct Meaning {
  std::string_view word;  ///< prefix of the error reply
  Code code;
};

constexpr std::array kMeanings{Meaning{"NOAUTH", Code::permission_denied},
                               Meaning{"WRONGPASS", Code::permission_denied},
                               Meaning{"NOPERM", Code::permission_denied},
                               Meaning{"OOM", Code::no_space},
                               Meaning{"MISCONF", Code::unavailable},
                               Meaning{"LOADING", Code::unavailable},
                               Meaning{"BUSY", Code::unavailable},
                               Meaning{"READONLY", Code::unavailable},
                               Meaning{"MASTERDOWN", Code::unavailable},
                               Meaning{"NOREPLICAS", Code::unavailable},
                               Meaning{"CLUSTERDOWN", Code::unavailable},
                               Meaning{"TRYAGAIN", Code::unavailable},
                               Meaning{"ERR max number", Code::throttled},
                               Meaning{"MOVED", Code::unsupported},
                               Meaning{"ERR invalid password", Code::permission_denied}};

/// Returns the value of a "NAME:VALUE" line in the output of INFO.
std::string_view value_of(std::string_view info, std::string_view name) {
  const std::size_t at = info.find(name);
  if (at == std::string_view::npos) return {};
  info.remove_prefix(at + name.size());
  return info.substr(0, info.find('\r'));
}

/// Rejects a server that evicts keys, because an evicted object would look deleted.
Result<void> check_eviction(std::string_view memory) {
  const std::string_view policy = value_of(memory, "maxmemory_policy:");
  if (value_of(memory, "maxmemory:") == "0" || !policy.starts_with("allkeys")) return {};
  return fail(
      Error(Code::unsupported,
            fmt::format("the server evicts objects when its memory is full: maxmemory-policy is {}",
                        policy))
          .with_hint("set maxmemory-policy to noeviction"));
}

}  // namespace

Error error_of(std::string_view reply) {
  const auto found = std::ranges::find_if(
      kMeanings, [reply](const Meaning& each) { return reply.starts_with(each.word); });
  const Code code = found == kMeanings.end() ? Code::internal : found->code;
  return {code, "the server returned an error: " + std::string(reply)};
}

Session::Session(World& world, Connection connection)
    : connection_(std::move(connection)),
      socket_(std::make_unique<SocketWatch>(world, connection_->fd)) {}

Task<std::unique_ptr<Session>> Session::open(const Context& context, const Server& server) {
  // Connecting resolves the host name, which blocks.
  auto connect = [server] {
    return Connection(::redisConnectNonBlock(server.host.c_str(), server.port));
  };
  const Bulkhead thread(context.world());
  Connection connection = co_await thread.run_to_end(Traffic::reads, std::move(connect));
  if (!connection || connection->err != 0) {
    const std::string why =
        connection ? static_cast<const char*>(connection->errstr) : "out of memory";
    co_return fail(Code::unavailable, "connect: " + why);
  }
  std::unique_ptr<Session> session(new Session(context.world(), std::move(connection)));
  GODWIT_CO_CHECK(co_await session->socket_->wait(context, Ready::to_write));
  GODWIT_CO_CHECK(co_await session->log_in(context, server));
  co_return session;
}

Task<void> Session::log_in(const Context& context, const Server& server) {
  std::vector<std::string_view> auth = {"AUTH"};
  if (!server.user.empty()) auth.emplace_back(server.user);
  auth.emplace_back(server.password);
  if (!server.password.empty()) GODWIT_CO_CHECK(co_await run(context, auth));
  const std::array<std::string_view, 2> select = {"SELECT", server.database};
  GODWIT_CO_CHECK(co_await run(context, select));
  const std::array<std::string_view, 2> info = {"INFO", "memory"};
  const auto memory = co_await run(context, info);
  // Skip the eviction check if this user may not run INFO.
  if (!memory && memory.error().code() == Code::permission_denied) co_return Result<void>();
  if (!memory) co_return std::unexpected(memory.error());
  co_return check_eviction({(*memory)->str, (*memory)->len});
}

Task<Reply> Session::run(const Context& context, std::span<const std::string_view> command) {
  std::vector<const char*> texts;
  std::vector<std::size_t> sizes;
  for (const std::string_view each : command) {
    texts.push_back(each.data());
    sizes.push_back(each.size());
  }
  is_busy_ = true;
  const int count = static_cast<int>(command.size());
  if (::redisAppendCommandArgv(connection_.get(), count, texts.data(), sizes.data()) != REDIS_OK) {
    co_return broken();
  }
  GODWIT_CO_CHECK(co_await send(context));
  auto reply = co_await receive(context);
  // The command was sent, so the server may have executed it or may still do so.
  if (!reply) co_return fail(std::move(reply).error().with(Outcome::unknown));
  is_busy_ = false;
  if ((*reply)->type == REDIS_REPLY_ERROR) co_return fail(error_of({(*reply)->str, (*reply)->len}));
  co_return reply;
}

/// Sends the buffered command. After a failure, the server has too little of it to execute.
Task<void> Session::send(const Context& context) {
  while (true) {
    int is_sent = 0;
    if (::redisBufferWrite(connection_.get(), &is_sent) != REDIS_OK) co_return broken();
    if (is_sent != 0) co_return Result<void>();
    GODWIT_CO_CHECK(co_await socket_->wait(context, Ready::to_write));
  }
}

Task<Reply> Session::receive(const Context& context) {
  while (true) {
    void* reply = nullptr;
    if (::redisGetReplyFromReader(connection_.get(), &reply) != REDIS_OK) co_return broken();
    if (reply != nullptr) co_return Reply(static_cast<redisReply*>(reply));
    GODWIT_CO_CHECK(co_await socket_->wait(context, Ready::to_read));
    if (::redisBufferRead(connection_.get()) != REDIS_OK) co_return broken();
  }
}

std::unexpected<Error> Session::broken() const {
  return fail(Code::unavailable, "the connection failed: " +
                                     std::string(static_cast<const char*>(connection_->errstr)));
}

}  // namespace godwit::table::redis

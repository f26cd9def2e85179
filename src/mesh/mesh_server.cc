#include "mesh/mesh_server.h"

#include <fmt/core.h>

#include "base/checksum.h"
#include "base/version.h"
#include "primary/nodes/download.h"

namespace godwit::mesh {

/// One call of another node.
class MeshServer::Call {
 public:
  Call(MeshServer& server, http::Exchange& exchange, MeshStore& store)
      : server_(server),
        exchange_(exchange),
        store_(store),
        until_abandoned_(Context(server.world_).with_cancel(exchange.stopping()),
                         exchange.abandoned()),
        context_(until_abandoned_.context()) {}

  /// Errors: those of a call that has not begun.
  Task<void> answer(std::string_view name) {
    if (const auto header = exchange_.head().headers.find(http::kArgumentsHeader);
        name == "admin") {
      request_ = from_base64(header.value_or("")).value_or("");
    } else {
      GODWIT_CO_TRY(request_, co_await exchange_.read_body(codec::kMaxFrameSize));
    }
    if (name == "body") co_return co_await send_body();
    static const std::map<std::string_view, Task<std::string> (Call::*)()> handlers{
        {"news", &Call::news}, {"changes", &Call::changes},  {"vote", &Call::vote},
        {"take", &Call::take}, {"admin", &Call::administer}, {"extend", &Call::extend}};
    const auto handler = handlers.find(name);
    if (handler == handlers.end()) {
      co_return fail(
          Error(Code::unsupported, fmt::format("the node does not know the call '{}'", name))
              .with_hint("use the same topology and release on all nodes"));
    }
    is_reading_ = name == "admin";
    co_await http::serve_call(server_.world_, exchange_, (this->*handler->second)(), &is_reading_);
    co_return Result<void>();
  }

 private:
  /// Returns the caller's name and the arguments.
  template <class... Arguments>
  Result<std::tuple<std::string, Arguments...>> decode() {
    using Request = std::tuple<std::string, Arguments...>;
    GODWIT_TRY(Request request, codec::decode_arguments<Request>(request_));
    std::list<RemoteStore>& others = server_.stores_.remote();
    const auto caller = std::ranges::find(others, std::get<0>(request), &Peer::name);
    if (caller == others.end()) {
      return fail(
          Error(Code::unavailable,
                fmt::format("the remote node's config does not list '{}'", std::get<0>(request)))
              .with_hint("add the store to the config on all nodes"));
    }
    caller_ = &*caller;
    // The news show whether the nodes belong together.
    if (const Result<void> heard = caller_->hear(); sizeof...(Arguments) > 0) GODWIT_CHECK(heard);
    return request;
  }

  Task<std::string> news() {
    GODWIT_CO_CHECK(decode<>());
    const NodeFacts& self = server_.stores_.facts();
    co_return codec::encode(News{store_.report(), self.settings, std::string(kVersion),
                                 self.secret_ids, http::clock_report(server_.world_, self.process),
                                 self.process,
                                 caller_->fault() == nullptr ? caller_->news().process : 0});
  }

  Task<std::string> changes() {
    GODWIT_CO_TRY(const auto request, decode<ChangeQuery>());
    GODWIT_CO_TRY(const ChangePage page, co_await store_.changes(context_, std::get<1>(request)));
    co_return codec::encode(page);
  }

  Task<std::string> vote() {
    GODWIT_CO_TRY(const auto request, (decode<std::string, bool>()));
    if (const Error* const fault = store_.fault(); fault != nullptr && !std::get<2>(request))
      co_return fail(Code::unavailable, fault->message());
    GODWIT_CO_TRY(const Vote vote,
                  co_await store_.vote(context_, std::get<1>(request), std::get<2>(request)));
    co_return codec::encode(vote);
  }

  Task<std::string> take() {
    GODWIT_CO_TRY(const auto request, decode<Push>());
    GODWIT_CO_CHECK(co_await store_.take(context_, std::get<1>(request)));
    co_return "";
  }

  Task<void> send_body() {
    GODWIT_CO_TRY(const auto request, (decode<format::Body, std::optional<ByteRange>>()));
    const auto& [caller, body, range] = request;
    GODWIT_CO_TRY(GetResult object, co_await store_.open_body(context_, body, range));
    std::string reply = codec::encode(object.info);
    log::OutgoingDownload download;
    GODWIT_CO_CHECK(co_await download.prepare(std::move(object), range));
    co_return co_await download.send(exchange_, std::move(reply));
  }

  Task<std::string> administer() {
    GODWIT_CO_TRY(const auto request, decode<AdminCall>());
    const AdminCall& call = std::get<1>(request);
    if (!server_.admin_)
      co_return fail(Code::unavailable, "the node is starting, or is not a daemon");
    std::optional<http::Envelope> envelope = http::Envelope::decode(call.envelope);
    if (!envelope) co_return fail(codec::malformed());
    const auto permit = caller_->hold(call.permit);
    http::EnvelopeExchange forwarded(exchange_, *std::move(envelope), permit);
    GODWIT_CO_CHECK(co_await forwarded.prefetch(kMiB));
    is_reading_ = false;
    GODWIT_CO_CHECK(co_await permit->activate());
    co_return co_await server_.admin_(forwarded);
  }

  Task<std::string> extend() {
    GODWIT_CO_TRY(const auto request, decode<http::PermitExtension>());
    // The permit belongs to any store of the calling node.
    Result<void> extended;
    for (RemoteStore& store : server_.stores_.remote()) {
      extended = store.extend(std::get<1>(request));
      if (extended) co_return "";
    }
    co_return fail(extended.error());
  }

  MeshServer& server_;
  http::Exchange& exchange_;
  MeshStore& store_;
  const CancelScope until_abandoned_;
  const Context& context_;
  std::string request_;
  bool is_reading_ = false;
  RemoteStore* caller_ = nullptr;
};

asio::awaitable<void> MeshServer::answer(http::Exchange& exchange) {
  const http::RequestHead& head = exchange.head();
  const http::Login login = http::check_token(head, token_);
  if (!co_await exchange.log_in(login)) co_return co_await http::refuse_call(exchange, 503);
  if (login.result != http::Login::Result::accepted)
    co_return co_await http::refuse_call(exchange, 401);
  const std::string rest = head.target.starts_with(path_) ? head.target.substr(path_.size()) : "";
  const std::size_t slash = rest.find('/');
  const Result<MeshStore*> store = stores_.find(rest.substr(0, slash));
  if (!store) co_return co_await http::refuse_call(exchange, 404);
  Call call(*this, exchange, **store);
  Result<void> answered =
      http::check_protocols(head.headers.find(http::kProtocolHeader).value_or(""), log::kProtocols);
  if (answered) answered = co_await call.answer(std::string_view(rest).substr(slash + 1));
  if (!answered && !exchange.has_responded())
    co_await http::refuse_call(exchange, answered.error());
}

}  // namespace godwit::mesh

#include "primary/nodes/node_server.h"

#include <fmt/core.h>

#include "base/checksum.h"
#include "base/text.h"
#include "primary/nodes/download.h"
#include "primary/nodes/trailer.h"
#include "transfer/attributes.h"

namespace godwit::log {
namespace {

/// The body of a request. An error ends it, too.
struct RequestBody final : Body {
  explicit RequestBody(http::Exchange& from) : exchange(from) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (!is_reading) co_return 0;
    GODWIT_CO_TRY(const std::size_t count, co_await exchange.read(into));
    size += count;
    is_reading = count > 0 && size != exchange.body_size();
    co_return count;
  }

  http::Exchange& exchange;
  bool is_reading = true;
  Bytes size = 0;
};

transfer::Incoming incoming_of(const Upload& upload, Body& bytes) {
  if (upload.parts) return {.size = upload.size, .etag = upload.etag, .uploaded = &*upload.parts};
  if (upload.origin) return {.size = upload.size, .etag = upload.etag, .origin = upload.origin};
  return {.body = &bytes,
          .size = upload.size,
          .s3_etag = upload.s3_etag,
          .etag = upload.etag,
          .part_sizes = upload.part_sizes};
}

replica::Operation operation_of(const WriteCall& call, transfer::PrefetchedBody& bytes) {
  if (call.put) return replica::Put{&bytes};
  if (call.delete_version) return *call.delete_version;
  if (call.set_lock) return *call.set_lock;
  if (call.set_label) return *call.set_label;
  if (call.set_class) return *call.set_class;
  if (call.create_bucket) return *call.create_bucket;
  if (call.delete_bucket) return *call.delete_bucket;
  if (call.confirms_protections) return replica::ConfirmProtections();
  return replica::Delete();
}

}  // namespace

/// One call of another node.
class NodeServer::Call {
 public:
  Call(NodeServer& server, Member& store, http::Exchange& exchange)
      : server_(server),
        stores_(server.parts_.stores),
        store_(store),
        own_(server.parts_.own),
        exchange_(exchange),
        body_(exchange),
        context_(Context(server.world_).with_cancel(exchange.stopping())) {}

  /// Errors: those of a call that has not begun.
  Task<void> answer(std::string_view name) {
    if (name == "request") co_return co_await serve_request();
    using Handler = Task<void> (*)(Call&);
    static const std::map<std::string_view, Handler> handlers{
        {"heartbeat", &serve<&Call::heartbeat>},
        {"describe", &serve<&Call::describe>},
        {"promise", &serve<&Call::promise>},
        {"join", &serve<&Call::join>},
        {"compare", &serve<&Call::compare>},
        {"append", &serve<&Call::append>},
        {"stage", &serve<&Call::stage>},
        {"await_install", &serve<&Call::await_install>},
        {"keep_for_review", &serve<&Call::keep_for_review>},
        {"body", &serve<&Call::open_body, /*sends_object=*/true>},
        {"extend", &serve<&Call::extend>},
        {"write", &serve<&Call::write>},
        {"get", &serve<&Call::get, /*sends_object=*/true>},
        {"head", &serve<&Call::head>},
        {"list", &serve<&Call::list>},
        {"records", &serve<&Call::records>},
        {"move", &serve<&Call::move>},
        {"admin", &serve<&Call::administer>}};
    // A sibling keeps the node running although this store has never opened.
    const bool needs_follower =
        name == "compare" || name == "append" || name == "stage" || name == "await_install";
    if (needs_follower && store_.replica() == nullptr)
      co_return fail(Error(Code::unavailable, "the store is not open").with(Outcome::not_applied));
    const auto handler = handlers.find(name);
    if (handler == handlers.end()) {
      co_return fail(
          Error(Code::unsupported, fmt::format("the node does not know the call '{}'", name))
              .with_hint("upgrade that node"));
    }
    GODWIT_CO_TRY(codec::Frame frame,
                  co_await codec::Frame::read_from(body_, codec::kMaxFrameSize));
    arguments_ = std::move(frame.payload);
    co_return co_await handler->second(*this);
  }

 private:
  template <class T>
  struct Signature;
  template <class R, class A>
  struct Signature<Task<void> (Call::*)(A&, R&)> {
    using Arguments = A;
    using Value = R;
  };

  template <class Arguments>
  Result<Arguments> decode(std::string_view text) {
    GODWIT_TRY(auto request, (codec::decode_arguments<std::tuple<Sender, Arguments>>(text)));
    sender_ = std::move(std::get<0>(request));
    const auto caller = std::ranges::find(stores_.others(), sender_.store, &RemoteNode::name);
    if (caller == stores_.others().end() || caller->contact().is_omitted) {
      // A node that the config omits could promote itself, or accept writes that nobody copies.
      return fail(Error(Code::unavailable,
                        fmt::format("the remote node's config does not list '{}'", sender_.store))
                      .with(Outcome::not_applied)
                      .with_hint("add the store to the config on all nodes"));
    }
    caller_ = &*caller;
    // A heartbeat first shows whether the nodes belong together.
    if constexpr (!std::same_as<Arguments, Heartbeat>) GODWIT_CHECK(caller_->hear(sender_));
    return std::move(std::get<1>(request));
  }

  /// Runs a handler, which takes the arguments and fills the value. A handler that sends an object
  /// prepares `download_`.
  template <auto handler, bool sends_object = false>
  static Task<void> serve(Call& call) {
    using Types = Signature<decltype(handler)>;
    GODWIT_CO_TRY(auto arguments, call.decode<typename Types::Arguments>(call.arguments_));
    const auto execute = [&]() -> Task<std::string> {
      Reply<typename Types::Value> reply{};
      if (Result<void> done = co_await (call.*handler)(arguments, reply.value); !done)
        reply.error = std::move(done).error();
      reply.sender = call.caller_->introduce(call.store_.name());
      co_return codec::encode(reply);
    };
    if constexpr (sends_object) {
      GODWIT_CO_TRY(std::string reply, co_await execute());
      co_return co_await call.download_.send(call.exchange_, std::move(reply));
    } else {
      co_await http::serve_call(call.server_.world_, call.exchange_, execute(),
                                &call.body_.is_reading);
      co_return Result<void>();
    }
  }

  // The calls between stores.

  Task<void> heartbeat(Heartbeat& theirs, Heartbeat& own) {
    GODWIT_CO_CHECK(caller_->hear(sender_, std::move(theirs), /*is_request=*/true));
    own = stores_.heartbeat(store_.name());
    own.follows = stores_.lease().primary() == caller_ && stores_.lease().follows();
    own.reads = stores_.grant_reads(*caller_);
    co_return Result<void>();
  }

  Task<void> describe(Nothing& /*arguments*/, LogState& log) {
    GODWIT_CO_TRY(log, co_await store_.describe(context_));
    co_return Result<void>();
  }

  Task<void> promise(Epoch& epoch, LogState& log) {
    GODWIT_CO_CHECK(co_await stores_.await_following(context_, store_, *caller_));
    const CancelScope in_epoch(context_, stores_.roles().until_move());
    GODWIT_CO_TRY(log, co_await follower().promise(in_epoch.context(), epoch));
    co_return Result<void>();
  }

  Task<void> join(Join& join, LogState& log) {
    GODWIT_CO_CHECK(co_await stores_.await_following(context_, store_, *caller_));
    const CancelScope in_epoch(context_, stores_.roles().until_move());
    GODWIT_CO_TRY(log, co_await follower().join(in_epoch.context(), join));
    co_return Result<void>();
  }

  Task<void> compare(RowPage& page, PageDifferences& differences) {
    GODWIT_CO_TRY(differences, co_await follower().compare(context_, page));
    co_return Result<void>();
  }

  /// The reply is the acknowledgement, if the primary waits for one.
  Task<void> append(Append& message, Nothing& /*value*/) {
    const bool is_awaited = message.is_awaited;
    GODWIT_CO_CHECK(co_await follower().append(context_, std::move(message)));
    if (is_awaited) GODWIT_CO_CHECK(co_await store_.replica()->journal().secure(context_));
    co_return Result<void>();
  }

  Task<void> stage(std::pair<Staging, Upload>& arguments, Nothing& /*value*/) {
    const transfer::Incoming incoming = incoming_of(arguments.second, body_);
    GODWIT_CO_TRY(transfer::PrefetchedBody bytes, co_await transfer::prefetch_body(incoming));
    const CancelScope in_epoch(context_, stores_.roles().until_move());
    co_return co_await follower().stage(in_epoch.context(), arguments.first, bytes);
  }

  Task<void> await_install(Forwarded<InstallQuery>& call, Nothing& /*value*/) {
    const Context limited = limit(call);
    co_return co_await follower().await_install(limited, call.arguments.key, call.arguments.entry);
  }

  Task<void> keep_for_review(format::Row& item, Nothing& /*value*/) {
    return store_.keep_for_review(context_, item);
  }

  Task<void> open_body(BodyQuery& query, ObjectInfo& info) {
    GODWIT_CO_TRY(GetResult object, co_await store_.open_body(context_, query.body, query.range));
    info = object.info;
    co_return co_await download_.prepare(std::move(object), query.range);
  }

  /// The permit is that of a call to the named store, which may be a sibling of the caller.
  Task<void> extend(std::pair<std::string, http::PermitExtension>& arguments, Nothing& /*value*/) {
    const auto callee = std::ranges::find(stores_.others(), arguments.first, &RemoteNode::name);
    if (callee == stores_.others().end()) co_return fail(primary_has_moved());
    co_return co_await callee->extend(arguments.second);
  }

  // The calls of clients.

  template <class T>
  [[nodiscard]] Context limit(const Forwarded<T>& call) const {
    return call.timeout > Duration() ? context_.with_timeout(call.timeout) : context_;
  }

  /// Continues the trace of the client's request. `operation` and `key` must outlive the result.
  [[nodiscard]] TracedRequest trace(std::string_view operation, std::string_view key) {
    const http::Headers& headers = exchange_.head().headers;
    const RequestOrigin origin{headers.find(kRequestIdHeader).value_or(""),
                               headers.find(kTraceparentHeader).value_or(""),
                               RequestOrigin::Sender::node};
    return {server_.parts_.tracer, context_, origin, {operation, key}};
  }

  /// Runs `work` in the caller's epoch. A result of a former primary counts only for a write.
  template <class Arguments, class T>
  Task<void> in_epoch(const Forwarded<Arguments>& call, T& value, auto work) {
    Roles& roles = stores_.roles();
    if (call.epoch != roles.state().epoch) co_return fail(primary_has_moved());
    const CancelScope scope(limit(call), roles.until_move());
    Result<T> result = co_await work(scope.context());
    if (call.epoch != roles.state().epoch && (!result || !std::same_as<T, Receipt>)) {
      const bool has_effect = std::same_as<T, Receipt> && !result;
      co_return fail(
          primary_has_moved().with(has_effect ? result.error().outcome() : Outcome::not_applied));
    }
    GODWIT_CO_TRY(value, std::move(result));
    co_return Result<void>();
  }

  Task<void> write(Forwarded<WriteCall>& call, Receipt& receipt) {
    const ClientCall counted(server_);
    WriteCall& write = call.arguments;
    // The sender could not know the checksum of a stream.
    const auto attributes = transfer::Attributes::decode(write.options.attributes);
    transfer::ChecksummedBody hashed(
        server_.world_, body_,
        attributes.awaits_digest() ? attributes.kind : transfer::ChecksumKind::none);
    TrailerReader trailer;
    write.options.receipt = &receipt;
    const auto permit = caller_->hold(call.permit, store_.name());
    const bool is_streamed = write.put && write.put->is_streamed;
    group::GroupInterface* group = &own_;
    if (is_streamed) group = &server_.parts_.group;
    const auto apply = [&](const Context& context) -> Task<Receipt> {
      Result<transfer::PrefetchedBody> bytes;
      if (write.put) {
        transfer::Incoming incoming = incoming_of(*write.put, hashed);
        if (incoming.body != nullptr) incoming.digest = [&hashed] { return hashed.digest(); };
        if (write.put->has_trailer) trailer.take_over(incoming);
        bytes = co_await transfer::prefetch_body(incoming);
        if (!bytes) co_return fail(std::move(bytes).error().with(Outcome::not_applied));
      }
      GODWIT_CO_CHECK(co_await permit->activate());
      const Context permitted = context.with_permit(permit);
      co_return co_await group->apply(permitted, write.key, operation_of(write, *bytes),
                                      write.options);
    };
    TracedRequest traced = trace(write.put ? "forwarded put" : "forwarded change", write.key);
    context_ = traced.context();
    if (!is_streamed) co_return traced.check(co_await in_epoch(call, receipt, apply));
    if (call.epoch != stores_.roles().state().epoch) co_return fail(primary_has_moved());
    const Context limited = limit(call);
    GODWIT_CO_TRY(receipt, traced.check(co_await apply(limited)));
    co_return Result<void>();
  }

  Task<void> get(Forwarded<ReadCall>& call, Head& head) {
    const auto& [key, options] = call.arguments;
    group::ReadResult read;
    TracedRequest traced = trace("forwarded get", key);
    context_ = traced.context();
    // The download outlasts the epoch and the timeout.
    const auto open = [&](const Context& /*context*/) { return own_.get(context_, key, options); };
    GODWIT_CO_CHECK(traced.check(co_await in_epoch(call, read, open)));
    head = {read.object.info, std::move(read.version), std::move(read.from)};
    co_return co_await download_.prepare(std::move(read.object), options.range);
  }

  Task<void> head(Forwarded<ReadCall>& call, Head& head) {
    TracedRequest traced = trace("forwarded head", call.arguments.key);
    context_ = traced.context();
    const auto read = [&](const Context& context) {
      return own_.head(context, call.arguments.key, call.arguments.options);
    };
    co_return traced.check(co_await in_epoch(call, head, read));
  }

  Task<void> list(Forwarded<ListCall>& call, ListPage& page) {
    co_return co_await in_epoch(call, page, [&](const Context& context) {
      return server_.parts_.group.list_here(context, call.arguments);
    });
  }

  Task<void> records(Forwarded<group::RecordQuery>& call, group::RecordChanges& changes) {
    co_return co_await in_epoch(call, changes, [&](const Context& context) {
      return own_.record_changes(context, call.arguments);
    });
  }

  Task<void> move(Forwarded<MoveOptions>& call, MoveReport& report) {
    if (call.epoch != stores_.roles().state().epoch || !stores_.has_primary())
      co_return fail(primary_has_moved());
    const Context limited = limit(call);
    GODWIT_CO_TRY(report, co_await stores_.move_primary(limited, call.arguments));
    co_return Result<void>();
  }

  Task<void> administer(Forwarded<EnvelopeCall>& call, AdminResponse& response) {
    if (!server_.admin_)
      co_return fail(Code::unavailable, "the node is starting, or is not a daemon");
    std::optional<http::Envelope> envelope = http::Envelope::decode(call.arguments.envelope);
    if (!envelope) co_return fail(codec::malformed());
    const auto permit = caller_->hold(call.permit, store_.name());
    http::EnvelopeExchange request(exchange_, *std::move(envelope), permit);
    GODWIT_CO_CHECK(co_await request.prefetch(kMiB));
    body_.is_reading = false;
    GODWIT_CO_CHECK(co_await permit->activate());
    GODWIT_CO_TRY(response.text, co_await server_.admin_(request));
    co_return Result<void>();
  }

  /// Passes a whole request to the gateway, or declines it.
  Task<void> serve_request() {
    const ClientCall counted(server_);
    const auto header = exchange_.head().headers.find(http::kArgumentsHeader).value_or("");
    GODWIT_CO_TRY(auto call, decode<Forwarded<EnvelopeCall>>(from_base64(header).value_or("")));
    const group::RequestChannel::Handler& handler = server_.parts_.group.handler();
    const auto permit = call.permit.id != 0 ? caller_->hold(call.permit, store_.name()) : nullptr;
    bool is_accepted = handler && stores_.has_primary();
    if (is_accepted && permit) is_accepted = static_cast<bool>(co_await permit->activate());
    if (is_accepted) co_await handler(exchange_, std::move(call.arguments.envelope), permit);
    if (!exchange_.has_responded()) co_await http::refuse_call(exchange_, http::kDeclinedStatus);
    co_return Result<void>();
  }

  [[nodiscard]] Follower& follower() const { return store_.follower(); }

  /// Counts a call for `drain`.
  struct ClientCall {
    explicit ClientCall(NodeServer& of) : server(of) { ++server.client_calls_; }
    ClientCall(ClientCall&&) = delete;
    ~ClientCall() {
      if (--server.client_calls_ == 0) server.call_ended_.notify_all();
    }
    NodeServer& server;
  };

  NodeServer& server_;
  NodeSet& stores_;
  Member& store_;  ///< that the call addresses
  PrimaryGroup& own_;
  http::Exchange& exchange_;
  RequestBody body_;
  Context context_;
  std::string arguments_;
  Sender sender_;
  RemoteNode* caller_ = nullptr;
  OutgoingDownload download_;
};

asio::awaitable<void> NodeServer::answer(http::Exchange& exchange) {
  const http::RequestHead& head = exchange.head();
  const http::Login login = http::check_token(head, token_);
  if (!co_await exchange.log_in(login)) co_return co_await http::refuse_call(exchange, 503);
  if (login.result != http::Login::Result::accepted)
    co_return co_await http::refuse_call(exchange, 401);
  if (!head.target.starts_with(parts_.path)) co_return co_await http::refuse_call(exchange, 404);
  std::string_view name = std::string_view(head.target).substr(parts_.path.size());
  const Result<Member*> store = parts_.stores.find(std::string(take_until(name, '/')));
  if (!store) co_return co_await http::refuse_call(exchange, 404);
  Call call(*this, **store, exchange);
  Result<void> answered =
      http::check_protocols(head.headers.find(http::kProtocolHeader).value_or(""), kProtocols);
  if (answered) answered = co_await call.answer(name);
  if (!answered && !exchange.has_responded())
    co_await http::refuse_call(exchange, answered.error());
}

asio::awaitable<void> NodeServer::drain(const Context& context) {
  std::ignore = co_await call_ended_.wait_until(context, [this] { return client_calls_ == 0; });
}

}  // namespace godwit::log

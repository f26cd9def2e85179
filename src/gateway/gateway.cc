#include "gateway/gateway.h"

#include <utility>

#include "http/stream.h"

namespace godwit::gateway {
namespace {

Reply carry_out(Operation operation, const Call& call) {
  switch (operation) {
    case Operation::list_buckets: return list_buckets(call);
    case Operation::create_bucket: return create_bucket(call);
    case Operation::head_bucket: return head_bucket(call);
    case Operation::delete_bucket: return delete_bucket(call);
    case Operation::get_location: return get_location(call);
    case Operation::get_versioning: return get_versioning(call);
    case Operation::list_objects: return list_objects(call);
    case Operation::delete_objects: return delete_objects(call);
    case Operation::list_uploads: return list_uploads(call);
    case Operation::get_object: return get_object(call);
    case Operation::get_tags: return get_tags(call);
    case Operation::put_object: return put_object(call);
    case Operation::delete_object: return delete_object(call);
    case Operation::create_upload: return create_upload(call);
    case Operation::put_part: return put_part(call);
    case Operation::list_parts: return list_parts(call);
    case Operation::complete_upload: return complete_upload(call);
    case Operation::abort_upload: return abort_upload(call);
  }
  std::unreachable();
}

/// As the config says it.
const char* word_for(Right right) {
  switch (right) {
    case Right::read: return "read";
    case Right::write: return "write";
    case Right::remove: return "delete";
    case Right::list: return "list";
    case Right::any: return "read, write, delete or list";
  }
  std::unreachable();
}

/// Of what the server refuses by itself.
S3Code code_of_status(unsigned status) {
  if (status == kSlowDown.status) return kSlowDown;
  if (status == kNotImplemented.status) return kNotImplemented;
  if (status == kInternalError.status) return kInternalError;
  return status == 408 ? kRequestTimeout : kInvalidRequest;
}

}  // namespace

struct Gateway::Admitted {
  Request request;
  Signed by;
};

Gateway::Gateway(World& world, Config config, Groups groups, LogSink& log)
    : world_(world),
      log_(log),
      config_(std::move(config)),
      authenticator_(config_.keys),
      buckets_(config_, std::move(groups), stopped_.token()),
      room_(world) {}

Result<void> Gateway::listen(http::ServerOptions options, const ServerFactory& make_server) {
  options.refuse = [this](unsigned status, const std::string& why) {
    return refusal_of({code_of_status(status), why}, new_request_id());
  };
  GODWIT_TRY(server_, make_server(world_, std::move(options),
                                  [this](http::Exchange& exchange) { return answer(exchange); }));
  return {};
}

asio::awaitable<void> Gateway::stop(Duration grace) {
  if (!server_) co_return;
  http::Alarm impatience(world_, world_.mono_now() + grace, [this] { stopped_.cancel(); });
  co_await server_->stop(grace);
  (void)co_await impatience.stop();
}

asio::awaitable<void> Gateway::answer(http::Exchange& exchange) {
  const std::string id = new_request_id();
  OrRefused<http::Answer> reply = co_await serve(exchange, id);
  note(exchange.head(), id, reply);
  // One that was begun, and has failed, breaks off.
  if (exchange.answered()) co_return;
  http::Answer whole = reply ? *std::move(reply) : refusal_of(reply.error(), id);
  (void)co_await exchange.respond(std::move(whole));
}

/// The client has signed the host that it knows. A proxy passes that on, or says what it was.
OrRefused<Gateway::Admitted> Gateway::admit(const http::RequestHead& head) {
  const auto admit_at = [&](std::string_view host) -> OrRefused<Admitted> {
    GODWIT_TRY(Request request, parse_request(head, host, config_.domain));
    GODWIT_TRY(Signed by, authenticator_.check(request, world_.wall_now()));
    return Admitted{std::move(request), std::move(by)};
  };
  auto admitted = admit_at(head.headers.find("Host").value_or(""));
  if (admitted || admitted.error().code != kSignatureMismatch) return admitted;
  const auto forwarded = head.headers.find("X-Forwarded-Host");
  return forwarded ? admit_at(forwarded->substr(0, forwarded->find(','))) : admitted;
}

Reply Gateway::serve(http::Exchange& exchange, const std::string& id) {
  GODWIT_CO_TRY(const Admitted admitted, admit(exchange.head()));
  exchange.keep_place();
  const Request& request = admitted.request;
  const AccessKey& key = *admitted.by.key;
  GODWIT_CO_TRY(const Asked asked, operation_of(request));
  if (!request.bucket.empty() && !key.may(asked.right, request.bucket)) {
    co_return refuse(kAccessDenied, "the access key '" + key.id + "' may not " +
                                        word_for(asked.right) + " in '" + request.bucket + "'");
  }
  GODWIT_CO_TRY(const auto payload, Payload::open(exchange, request, admitted.by));
  const Call call{world_, config_, buckets_, room_, exchange, id, request, key, *payload};
  OrRefused<http::Answer> reply = co_await carry_out(asked.operation, call);
  // A store knows only that the body has failed.
  if (const auto& why = payload->refusal()) co_return std::unexpected(*why);
  co_return reply;
}

http::Answer Gateway::refusal_of(const S3Error& error, const std::string& id) {
  http::Answer answer = answer_of(world_, id, error.code.status);
  if (error.code.status == kUnavailable.status) answer.headers.add("Retry-After", "1");
  return with_document(std::move(answer), error_document(error, id));
}

std::string Gateway::new_request_id() {
  const std::uint64_t number = world_.random();
  return to_hex(std::as_bytes(std::span(&number, 1)));
}

/// The query is left out: that of a link is as good as a key.
void Gateway::note(const http::RequestHead& head, const std::string& id,
                   const OrRefused<http::Answer>& reply) {
  const unsigned status = reply ? reply->status : reply.error().code.status;
  const bool is_ours = status >= 500 && status != kNotImplemented.status;
  const LogLevel level = is_ours ? LogLevel::warning : LogLevel::debug;
  if (!log_.wants(level)) return;
  log_.write(level, "s3 request",
             {{"method", head.method},
              {"path", head.target.substr(0, head.target.find('?'))},
              {"status", status},
              {"client", head.peer},
              {"request_id", id},
              {"error", reply ? "" : reply.error().message}});
}

}  // namespace godwit::gateway

#include "gateway/forwarder.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/described.h"
#include "gateway/calls/encryption_headers.h"
#include "gateway/calls/forwarded_exchange.h"
#include "gateway/calls/version_calls.h"

namespace godwit::gateway {
namespace {

using group::RequestKind;

/// Limits of the growing time for which a declined kind of request is not forwarded.
constexpr Duration kFirstPause = std::chrono::milliseconds(500);
constexpr Duration kLongestPause = std::chrono::minutes(1);
constexpr std::size_t kMaxPauses = 1000;

/// The prefixes of the headers that make a put or a delete read before it writes.
constexpr std::array<std::string_view, 4> kReadingHeaders{"if-", "x-amz-if-", "x-amz-copy-source",
                                                          "x-amz-object-lock-"};

bool has_request_body(const http::Exchange& exchange) {
  return exchange.body_size() > 0U || exchange.head().headers.find("Transfer-Encoding");
}

/// Returns the kind of a request that can have several steps, or nullopt if the request stays here.
std::optional<RequestKind> kind_to_forward(const Call& call, const Route& route) {
  const Request& request = call.request;
  const http::Headers& headers = request.headers;
  // A request that ignores its body could take effect although the body was not sent completely.
  const bool ignores_body = request.is_read() || request.method == "DELETE" ||
                            headers.find("x-amz-copy-source") || route.selector == "uploads";
  if (ignores_body && has_request_body(call.exchange)) return std::nullopt;
  if (route.handler == &get_object) return RequestKind::download;
  const bool is_versioning_read =
      route.handler == &get_versioning || route.handler == &get_lock_configuration;
  // This node has its own copy of the buckets' settings, which must show its clients' changes. The
  // tags and the ACL of an object can also change those settings.
  const bool is_setting = route.level == Route::Level::bucket && !route.name.starts_with("List") &&
                          route.handler != &delete_objects && !is_versioning_read;
  if (is_setting) return std::nullopt;
  if (request.is_read()) return RequestKind::read;
  if (route.selector == "tagging" || route.selector == "acl" ||
      headers.find("x-amz-acl").value_or("private") != "private") {
    return std::nullopt;
  }
  const auto reads_first = [](const http::Headers::Field& field) {
    return std::ranges::any_of(kReadingHeaders,
                               [&](auto prefix) { return field.first.starts_with(prefix); });
  };
  // The group forwards a single write itself.
  if (route.selector.empty() && std::ranges::none_of(headers.fields(), reads_first))
    return std::nullopt;
  return RequestKind::write;
}

/// Returns the buckets that `request` reads or writes.
std::vector<std::string> buckets_in(const Request& request) {
  if (request.bucket.empty()) return {};
  const auto source = parse_copy_source(request.headers.find("x-amz-copy-source").value_or(""));
  if (!source) return {request.bucket};
  return {request.bucket, source->bucket};
}

/// Sends `call` through `channel`. Returns the error of a request that had no effect and whose body
/// is still available, or else nullopt. Errors: see `Forwarder::forward`.
S3Task<std::optional<Error>> send_whole(const Call& call, const Route& route,
                                        const objects::Group& target, RequestKind kind,
                                        std::string view) {
  http::Exchange& exchange = call.exchange;
  Payload raw(call.world, exchange);
  raw.trace_in(*call.id.trace());
  transfer::Incoming incoming{.body = &raw, .size = exchange.body_size(), .s3_etag = true};
  if (!has_request_body(exchange)) incoming.size = 0;
  GODWIT_CO_TRY(const AdmissionControl::Share share,
                co_await call.admission.for_put(call.holder(), incoming));
  Result<transfer::PrefetchedBody> body = co_await transfer::prefetch_body(incoming);
  if (raw.refusal()) co_return std::unexpected(*raw.refusal());
  GODWIT_CO_CHECK(body);
  // As in `read_document`. The primary's node may not know yet that this node has revoked the key.
  if (call.confirm_signer && route.handler != &put_object && route.handler != &put_part) {
    GODWIT_CO_CHECK(call.confirm_signer());
    if (!body->is_whole) {
      call.payload.unread(std::move(body->begun));
      co_return Error(Code::limit_exceeded, "only a complete document is forwarded");
    }
  }

  // As in `get_object`, the deadline of a read applies only to the first byte.
  const bool is_write = kind == RequestKind::write;
  if (!is_write) exchange.set_response_deadline(target.operation_context().deadline());
  const CancelScope scope(target.context.with_permit(exchange.permit()).with_trace(call.id.trace()),
                          is_write ? CancelToken() : exchange.abandoned());
  ViewBody buffered(as_bytes(body->begun));
  ChainedBody streamed(as_bytes(body->begun), raw);
  const http::Envelope envelope{exchange.head(), exchange.body_size(), pack(view, call.id.text())};
  const group::WholeRequest request{
      .kind = kind,
      .head = envelope.encode(),
      .body = body->is_whole ? static_cast<Body&>(buffered) : streamed,
      .size = body->is_whole ? body->begun.size() : incoming.size,
      .is_streamed = !body->is_whole,
      .receive = [&call](Body& frames) { return relay_response(call, frames); }};
  const Result<void> sent = co_await target.replicas->requests()->forward(scope.context(), request);
  if (sent) co_return std::nullopt;
  if (raw.refusal()) co_return std::unexpected(*raw.refusal());
  const Error& error = sent.error();
  if (exchange.has_responded() && error.code() == Code::cancelled)
    co_return refuse(kRequestTimeout, error.message());
  const bool is_consumed = exchange.has_responded() || raw.bytes_read() > body->begun.size();
  if (is_consumed || error.outcome() != Outcome::not_applied)
    co_return fail(
        Error(Code::unavailable, error.message()).caused_by(error).with(error.outcome()));
  call.payload.unread(std::move(body->begun));
  co_return error;
}

}  // namespace

S3Task<std::string> view_of(const Call& call) {
  const Config& config = call.config;
  const AccessKey& key = call.signer;
  Packer packer;
  pack_into(packer, kForwardingFormat, config.region, config.domain, config.new_buckets_in,
            config.cluster_secret, key.id, key.read, key.write, key.remove, key.list,
            key.incarnation);
  if (call.request.bucket.empty()) {
    for (const auto& [name, location] : config.buckets) packer.add(name);
  }
  for (const std::string& name : buckets_in(call.request)) {
    const BucketLocation location = call.buckets.location_of(name);
    pack_into(packer, name, location.group, location.prefix, config.buckets.contains(name));
    GODWIT_CO_TRY(const auto settings, co_await call.buckets.settings(name));
    packer.add(settings ? settings->fields : Fields());
  }
  co_return std::string(as_text(sha256(as_bytes(packer.take()))));
}

/// Returns the only group that `request` uses, if that group has other nodes. Returns null if this
/// node has yet to learn whether a bucket exists, which it does by executing the request.
const objects::Group* Forwarder::group_of(const Request& request) const {
  const Config& config = registry_.config();
  const std::string name = request.bucket.empty()
                               ? config.new_buckets_in
                               : registry_.buckets().location_of(request.bucket).group;
  const auto found = registry_.groups().find(name);
  if (found == registry_.groups().end() || found->second.replicas->requests() == nullptr)
    return nullptr;
  for (const std::string& bucket : buckets_in(request)) {
    if (!registry_.buckets().is_current(bucket)) return nullptr;
    if (bucket != request.bucket && registry_.buckets().location_of(bucket).group != name)
      return nullptr;
  }
  return &found->second;
}

S3Task<bool> Forwarder::forward(const Call& call, const Route& route) {
  const std::optional<RequestKind> kind = kind_to_forward(call, route);
  const objects::Group* const target = kind ? group_of(call.request) : nullptr;
  if (target == nullptr) co_return false;
  const group::RequestChannel* const channel = target->replicas->requests();
  if (!channel->should_forward(*kind)) co_return false;
  if (has_customer_key(call.request)) co_return false;  // the key never leaves this region
  if (call.may_be_local && channel->has_local_store(*kind)) co_return false;
  const S3Result<std::string> view = co_await view_of(call);
  if (!view) co_return false;
  const auto paused = pauses_.find(*view);
  if (paused != pauses_.end() && call.world.mono_now() < paused->second.until) co_return false;
  GODWIT_CO_TRY(const auto failure, co_await send_whole(call, route, *target, *kind, *view));
  if (!failure) pauses_.erase(*view);
  if (failure && failure->code() == Code::precondition_failed) pause(*view, call.world.mono_now());
  co_return !failure;
}

/// Keeps a lasting difference between the nodes from adding a round trip to every request.
void Forwarder::pause(const std::string& view, MonoTime now) {
  if (pauses_.size() >= kMaxPauses) pauses_.clear();
  Pause& entry = pauses_[view];
  if (now < entry.until) return;
  entry.length = std::clamp(2 * entry.length, kFirstPause, kLongestPause);
  entry.until = now + entry.length;
}

}  // namespace godwit::gateway

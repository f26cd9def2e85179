#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gateway/admission/flood_control.h"
#include "gateway/calls/call.h"
#include "gateway/calls/notifier.h"
#include "gateway/calls/other_shards.h"
#include "gateway/calls/token_service.h"
#include "gateway/forwarder.h"
#include "gateway/protocol/audit_record.h"
#include "godwit/log.h"
#include "objects/registry.h"
#include "objects/tasks/expiry.h"
#include "world/tracer.h"

namespace godwit::gateway {

/// Returns the response for `error` in the request `id`.
[[nodiscard]] http::ServerResponse error_response(World& world, const S3Error& error,
                                                  const std::string& id);
/// Returns the response for an error of the HTTP server itself; see `http::ServerOptions::refuse`.
[[nodiscard]] http::ServerResponse refusal_response(World& world, unsigned status,
                                                    const std::string& why);

/// Serves the S3 API on top of replication groups. Requests run as coroutines, and each body
/// streams to or from one store. Unsupported features return NotImplemented.
///
/// Use only on the executor that all groups share. Await `stop` before closing the groups or
/// destroying the gateway.
class Gateway {
 public:
  /// `groups` are the open replication groups in `config`. They and `log` must outlive the gateway.
  Gateway(World& world, Config config, Groups groups, LogSink& log);
  Gateway(Gateway&&) = delete;

  /// Makes this gateway serve only the buckets of `own`, and answer the other shards on a server
  /// from `make_server`. Call before `listen`. See OtherShards for `transport`.
  [[nodiscard]] Result<void> join_shards(Shard own, http::Transport& transport,
                                         const http::ServerFactory& make_server);
  /// Starts the server. Call once. Errors: see `http::listen`.
  [[nodiscard]] Result<void> listen(http::ServerOptions options,
                                    const http::ServerFactory& make_server = http::listen);
  /// REQUIRES: `listen` has succeeded.
  [[nodiscard]] http::Server& server() {
    GODWIT_ASSERT(server_ != nullptr);
    return *server_;
  }
  /// Returns the buckets and access keys. Changes apply to subsequent requests.
  [[nodiscard]] Registry& registry() { return registry_; }
  [[nodiscard]] TokenService& token_service() { return token_service_; }
  [[nodiscard]] Notifier& notifier() { return notifier_; }
  /// Sets a function that is called, on the gateway's executor, after each request.
  void observe(std::function<void(const AccessRecord&)> observer) {
    observer_ = std::move(observer);
  }
  /// Makes requests collect their stages, and reports the requests to `listener`.
  void trace_with(std::shared_ptr<TraceListener> listener) {
    tracer_.emplace(world_, log_, std::move(listener));
  }
  /// Sets a function that receives each change, on the gateway's executor. Call before `listen`.
  void audit(AuditSink sink) { audit_ = std::move(sink); }
  /// Sets the function that decides MinIO's readiness checks, on the gateway's executor.
  void set_readiness(std::function<bool()> is_ready) { is_ready_ = std::move(is_ready); }
  [[nodiscard]] RequestMetrics metrics() const;
  /// Stops accepting requests and cancels any that are still running after `grace`.
  [[nodiscard]] asio::awaitable<void> stop(Duration grace);

 private:
  struct Visitor;
  struct Forwarded;

  [[nodiscard]] asio::awaitable<void> handle(http::Exchange& exchange);
  [[nodiscard]] asio::awaitable<void> handle_forwarded(http::Exchange& link, std::string head,
                                                       std::shared_ptr<WritePermit> permit);
  void set_forwarded_handler(const group::RequestChannel::Handler& handler);
  [[nodiscard]] asio::awaitable<void> respond(http::Exchange& exchange,
                                              S3Result<http::ServerResponse> reply,
                                              AccessRecord& record, const http::Headers& headers);
  [[nodiscard]] Authenticator& authenticator();
  [[nodiscard]] S3Result<void> authenticate(const http::RequestHead& head, Visitor& visitor);
  [[nodiscard]] S3Task<void> identify(http::Exchange& exchange, Visitor& visitor);
  [[nodiscard]] S3Task<void> admit(http::Exchange& exchange, Visitor& visitor, AccessRecord& record,
                                   http::Headers& headers);
  [[nodiscard]] Reply serve(http::Exchange& exchange, Visitor& visitor, AccessRecord& record,
                            http::Headers& headers, Forwarded* forwarded = nullptr);
  [[nodiscard]] Reply execute(Call& call, const Route& route, Visitor& visitor);
  [[nodiscard]] S3Task<OpenSource> open_source_for(http::EnvelopeExchange& exchange,
                                                   std::optional<ByteRange> range,
                                                   http::Headers& headers);
  void log_request(const http::RequestHead& head, const AccessRecord& record,
                   const std::string& cause);
  void count(const AccessRecord& record);
  void finish_trace(Visitor& visitor, const AccessRecord& record);

  World& world_;
  LogSink& log_;
  Registry registry_;
  Authenticator authenticator_;
  std::uint64_t keys_generation_ = 0;  ///< of the keys in `authenticator_`
  TokenService token_service_{world_, registry_, log_,
                              std::bind_front(&Gateway::authenticator, this)};
  Uploads uploads_{world_, log_};
  AdmissionControl admission_;
  FloodControl floods_{world_};
  Forwarder forwarder_{registry_};
  std::size_t forwarded_ = 0;  ///< requests of other nodes in progress
  ConditionVariable forwarded_ended_;
  CancelSource grace_ended_;
  RequestMetrics metrics_;
  std::optional<Tracer> tracer_{std::in_place, world_, log_, nullptr};
  std::array<DurationHistogram, kStageKinds> stage_times_;
  Expiry expiry_{world_, registry_, uploads_, log_, metrics_.expired};
  Notifier notifier_{registry_};
  std::function<void(const AccessRecord&)> observer_;
  AuditSink audit_ = [](const AuditRecord& /*record*/) {};
  std::function<bool()> is_ready_;
  std::unique_ptr<http::Server> server_;
  std::unique_ptr<OtherShards> shards_;
  std::unique_ptr<http::Server> shard_server_;
};

}  // namespace godwit::gateway

#include "daemon/common/api_service.h"

#include <fmt/format.h>
#include <utility>

#include "base/duration.h"
#include "daemon/common/serve.h"
#include "world/context.h"

namespace godwit::daemon {
namespace {

constexpr Duration kAccessLogInterval = std::chrono::seconds(1);
constexpr Duration kMaxFlushTime = std::chrono::seconds(5);

}  // namespace

ApiService::ApiService(World& world, const config::CommonConfig& initial, std::ostream& log)
    : world_(world),
      log_(world, log, initial.log),
      events_(std::make_shared<EventHub>(world)),
      rate_limit_(rate_of(initial.api)),
      started_at_(world.mono_now()) {}

Task<void> ApiService::open_access_log() {
  access_log_.set_path(config().log.access_file);
  co_return co_await flush(access_log_);
}

std::string ApiService::new_request_id() { return fmt::format("{:016x}", world_.random()); }

Result<void> ApiService::listen() {
  const config::ApiConfig& api = config().api;
  GODWIT_CHECK(config::check_listen_security(api));
  GODWIT_TRY(const config::ListenAt at, config::parse_listen(api.listen));
  if (!at.is_loopback() && api.certificate_file.empty()) {
    log_.write(LogLevel::warning, "tokens are sent unencrypted: no certificate_file is set", {});
  }
  http::ServerOptions options{.address = at.address,
                              .port = at.port,
                              .max_connections = api.max_connections,
                              .certificate_file = api.certificate_file,
                              .key_file = api.key_file,
                              .trusted_proxies = api.trusted_proxies,
                              .log = &log_,
                              .name = "api"};
  options.refuse = [this](unsigned status, const std::string& reason) {
    const Code code = status == 500   ? Code::internal
                      : status == 501 ? Code::unsupported
                      : status == 503 ? Code::throttled
                                      : Code::invalid_argument;
    http::ServerResponse response{
        .status = status, .body = dump(error_json(Error(code, reason), new_request_id())) + "\n"};
    response.headers.set("Content-Type", "application/json");
    return response;
  };
  GODWIT_TRY(server_, http::listen(world_, std::move(options), [this](http::Exchange& exchange) {
               return serve(*this, exchange);
             }));
  return {};
}

Task<void> ApiService::flush(AccessLog& access_log) {
  if (!access_log.is_enabled()) co_return Result<void>();
  auto write = [&] { return access_log.flush(world_.disk()); };
  auto flushed = co_await run_blocking(world_, std::move(write));
  if (!flushed) co_return fail(std::move(flushed).error().with_context("log.access_file"));
  co_return flushed;
}

asio::awaitable<void> ApiService::access_log_loop(CancelToken drained) {
  const Context context = Context(world_).with_cancel(std::move(drained));
  for (bool is_running = true; is_running;) {
    is_running = (co_await context.sleep(until_next(world_, kAccessLogInterval))).has_value();
    log_.summarize_due();
    flushing_since_ = world_.mono_now();
    Result<void> flushed = co_await flush(access_log_);
    if (audit_log_.is_due()) {
      auto write = [this] { return audit_log_.flush(); };
      Result<void> audited = co_await run_blocking(world_, std::move(write));
      if (flushed) flushed = std::move(audited);
    }
    flushing_since_.reset();
    last_flush_ = flushed;
    if (!flushed)
      log_.write(LogLevel::error, "cannot write the access log",
                 {{"error", flushed.error().to_string()}});
  }
}

Task<AuditPage> ApiService::search_audit_log(AuditQuery query) {
  const Context context = Context(world_).with_timeout(kMaxFlushTime);
  GODWIT_CO_CHECK(co_await audit_searches_.enter(context));
  auto search = [&] { return audit_log_.search(query); };
  Result<AuditPage> page = co_await run_blocking(world_, std::move(search));
  audit_searches_.leave();
  co_return page;
}

std::string ApiService::access_log_error() const {
  const Duration waited = world_.mono_now() - flushing_since_.value_or(world_.mono_now());
  if (waited < kMaxFlushTime) return last_flush_ ? "" : last_flush_.error().to_string();
  return "the disk has not responded for " + format_duration(waited);
}

Task<void> ApiService::try_access_log(const config::LogConfig& wanted) {
  if (wanted.access_file == config().log.access_file) co_return Result<void>();
  AccessLog trial;
  trial.set_path(wanted.access_file);
  co_return co_await flush(trial);
}

void ApiService::finish_reload(const ReloadReport& report) {
  access_log_.set_path(config().log.access_file);
  for (const std::string& key : report.applied) {
    log_.write(LogLevel::info, "reloaded", {{"key", key}});
  }
  for (const ReloadReport::Refused& refused : report.refused) {
    const std::string why = refused.why.empty() ? "requires a restart" : refused.why;
    log_.record(LogLevel::warning, "not reloaded", {}, {{"key", refused.key}, {"why", why}});
  }
}

NodeFacts ApiService::node_facts() const {
  const config::ApiConfig& api = config().api;
  const auto at = config::parse_listen(api.listen);
  const MonoTime now = world_.mono_now();
  NodeFacts node{.now = world_.wall_now(),
                 .reachable = at && !at->is_loopback(),
                 .has_tokens = api.has_tokens(),
                 .has_tls = !api.certificate_file.empty(),
                 .up = now - started_at_};
  if (last_scrape_) node.since_scrape = now - *last_scrape_;
  return node;
}

}  // namespace godwit::daemon

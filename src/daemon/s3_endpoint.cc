#include "daemon/s3_endpoint.h"

#include <utility>

#include "api/object_calls.h"
#include "api/runner.h"
#include "daemon/request.h"
#include "gateway/gateway.h"

namespace godwit::daemon {
namespace {

/// Limit on pending calls into the gateway's loop. Reloads make one call at a time.
constexpr std::size_t kMaxCalls = 16;

std::shared_ptr<EventLoop> loop_of(const gateway::Config& config, const Groups& groups) {
  for (const auto& [name, group] : groups.all()) {
    if (config.uses(name)) return group.config->event_loop;
  }
  return nullptr;
}

gateway::Groups open_groups(const gateway::Config& config, const Groups& groups) {
  gateway::Groups open;
  for (const auto& [name, served] : groups.all()) {
    if (!served.store || !config.uses(name)) continue;
    const api::GroupOnLoop there = api::ObjectCalls::on_loop(*served.store);
    open.emplace(name, gateway::Group{&there.group, there.context, served.config->region,
                                      served.config->call_timeout});
  }
  return open;
}

/// Wraps `work` in a task, so that it can run on the gateway's loop.
template <class T, class F>
Task<T> soon(F work) {
  co_return work();
}

Task<void> stop(gateway::Gateway& gateway, Duration grace) {
  co_await gateway.stop(grace);
  co_return Result<void>();
}

}  // namespace

struct S3Endpoint::Impl {
  Impl(const gateway::Config& config, const Groups& groups, LogSink& log)
      : runner(kMaxCalls, loop_of(config, groups)),
        gateway(std::in_place, runner.world(), config, open_groups(config, groups), log) {}

  api::Runner runner;
  std::optional<gateway::Gateway> gateway;  ///< reset by `close`
};

S3Endpoint::S3Endpoint(const S3Config& config, const Groups& groups, LogSink& log)
    : impl_(std::make_unique<Impl>(config.gateway, groups, log)) {}

S3Endpoint::~S3Endpoint() = default;

Task<http::Endpoint> S3Endpoint::listen(const S3Config& config) {
  GODWIT_CO_TRY(const ListenAt at, parse_listen(config.listen));
  const http::ServerOptions options{.address = at.address,
                                    .port = at.port,
                                    .max_connections = config.max_connections,
                                    .certificate_file = config.certificate_file,
                                    .key_file = config.key_file};
  auto work = soon<http::Endpoint>([&]() -> Result<http::Endpoint> {
    GODWIT_CHECK(impl_->gateway->listen(options));
    return impl_->gateway->server().endpoint();
  });
  co_return co_await impl_->runner.await(std::move(work));
}

Task<void> S3Endpoint::set_keys(const std::vector<gateway::AccessKey>& keys) {
  return impl_->runner.await(soon<void>([this, &keys] {
    if (impl_->gateway) impl_->gateway->set_keys(keys);
    return Result<void>();
  }));
}

Task<void> S3Endpoint::renew_certificate(const http::TlsOptions& own) {
  return impl_->runner.await(soon<void>([this, &own] {
    return impl_->gateway ? impl_->gateway->server().renew_certificate(own) : Result<void>();
  }));
}

asio::awaitable<void> S3Endpoint::close(Duration grace) {
  (void)co_await impl_->runner.await(stop(*impl_->gateway, grace));
  auto drop = soon<void>([this] {
    impl_->gateway.reset();
    return Result<void>();
  });
  (void)co_await impl_->runner.await(std::move(drop));
}

}  // namespace godwit::daemon

#include "pg_daemon/service.h"

#include <algorithm>
#include <utility>

#include "pg_daemon/api.h"
#include "pg_daemon/doctor.h"

namespace godwit::pg {
namespace {

/// Time allowed for API requests in flight at shutdown.
constexpr Duration kRequestGrace = std::chrono::seconds(3);
/// Threads for DNS lookups, file I/O and the first contact with the servers.
constexpr std::size_t kBlockingThreads = 16;

Result<Config> read_config(World& world, const daemon::DaemonOptions& options) {
  GODWIT_TRY(Config loaded,
             load_config(world, options.config_file, options.working_directory, options.overrides));
  if (!loaded.clusters.empty()) return loaded;
  return fail(Error(Code::invalid_argument, "the config defines no PostgreSQL cluster")
                  .with_hint("add [postgres.NAME] to godwit-pg.toml, or run godwit-pg setup"));
}

}  // namespace

Service::Service(World& world, Config config, Reader reader, std::ostream& log)
    : ApiService(world, config, log),
      config_(std::move(config)),
      reader_(std::move(reader)),
      clusters_(world, log_, events_),
      background_(world.executor()) {}

Task<void> Service::open() {
  GODWIT_CO_CHECK(co_await open_access_log());
  GODWIT_CO_CHECK(listen());
  background_.spawn(access_log_loop(drained_.token()));
  log_.write(LogLevel::info, "listening", {{"address", endpoint().to_string()}});
  for (const daemon::CheckResult& finding : find_open_etcds(config_)) {
    log_.line(LogLevel::warning, finding.what, finding.group, {{"remedy", finding.todo}});
  }
  co_await clusters_.open(config_);
  is_open_ = true;
  co_return Result<void>();
}

asio::awaitable<void> Service::close() {
  is_open_ = false;
  // Stop the API first, so that no request sees a closed cluster.
  if (server_) co_await server_->stop(kRequestGrace);
  co_await clusters_.close();
  drained_.cancel();
  co_await background_.join();
}

Task<daemon::ReloadReport> Service::reload(daemon::ReloadMode mode) {
  GODWIT_CO_TRY(const Config fresh, co_await run_blocking(world_, reader_));
  const bool applies = mode == daemon::ReloadMode::apply;
  if (applies) GODWIT_CO_CHECK(co_await try_access_log(fresh.log));
  Config copy = config_;  // a dry run changes only this copy
  daemon::CommonReload changes(applies ? config_ : copy, fresh, api_components(), mode);
  changes.apply_common();
  daemon::ReloadReport report = changes.finish();
  if (applies) finish_reload(report);
  co_return report;
}

Duration Service::drain_timeout() const { return kRequestGrace; }

const std::vector<daemon::RouteInfo>& Service::api_routes() const { return route_infos(); }

Task<daemon::Reply> Service::handle(std::size_t route, daemon::ApiRequest request) {
  co_return co_await routes()[route].handler(*this, request);
}

bool Service::is_ready() const {
  const auto is_served = [](const auto& entry) { return entry.second.readiness() == "open"; };
  return is_open_ && std::ranges::all_of(clusters_.all(), is_served);
}

daemon::DaemonEnd run_daemon(const daemon::DaemonOptions& options, std::ostream& log) {
  RealWorld world({.blocking_threads = kBlockingThreads});
  const auto read = [&world, &options] { return read_config(world, options); };
  Result<Config> loaded = read();
  if (!loaded) {
    log << kProgram.name << ": " << loaded.error().to_string() << "\n";
    return daemon::DaemonEnd::bad_config;
  }
  Service service(world, *std::move(loaded), read, log);
  return daemon::run_service(world, service, options.on_ready);
}

}  // namespace godwit::pg

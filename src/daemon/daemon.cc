#include "daemon/daemon.h"

#include <utility>

#include "daemon/service/service.h"

namespace godwit::daemon {
namespace {

Result<config::Config> read_config(World& world, const DaemonOptions& options) {
  GODWIT_TRY(config::Config config,
             config::load_config(world, options.config_file, options.working_directory,
                                 options.overrides));
  if (!config.unchosen_nodes.empty()) {
    return fail(Error(Code::invalid_argument, "the config lists several nodes, and none is chosen")
                    .with_hint("pass --node NAME, or set GODWIT_NODE"));
  }
  GODWIT_CHECK(config::add_group_of_environment(world, config));
  if (!config.groups.empty()) return config;
  return fail(Error(Code::invalid_argument, "the config defines no group")
                  .with_hint("add [groups.NAME], or set PRIMARY_BUCKET and SECONDARY_BUCKET"));
}

}  // namespace

DaemonEnd run_daemon(const DaemonOptions& options, std::ostream& log) {
  RealWorld world({.blocking_threads = Service::kBlockingThreads});
  const auto read = [&world, &options] { return read_config(world, options); };
  Result<config::Config> config = read();
  if (!config) {
    log << "godwit: " << config.error().to_string() << "\n";
    return DaemonEnd::bad_config;
  }
  Service service(world, *std::move(config), read, log);
  return run_service(world, service, options.on_ready);
}

}  // namespace godwit::daemon

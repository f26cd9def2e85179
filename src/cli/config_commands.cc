#include <CLI/CLI.hpp>
#include <memory>

#include "cli/app.h"
#include "config/config.h"
#include "store/coding/coding_spec.h"
#include "store/coding/key_file.h"

namespace godwit::cli {
namespace {

void describe_s3(Session& session, const config::S3Config& s3) {
  const gateway::Config& config = s3.gateway;
  const std::string scheme = s3.certificate_file.empty() ? "http://" : "https://";
  session.output().line("s3 on " + scheme + s3.listen + ": " +
                        counted(config.keys.size(), "access key"));
  for (const auto& [name, place] : config.buckets) {
    session.output().line("  " + name + " = group " + place.group +
                          (place.prefix.empty() ? "" : ", prefix " + place.prefix));
  }
  if (config.new_buckets_in.empty()) return;
  session.output().line("  clients create buckets in group " + config.new_buckets_in);
}

/// Validates a store's encryption key file. Normal config loading skips this, because a CLI user
/// may not be allowed to read the daemon's keys.
Result<void> check_keys(World& world, const std::string& name, StoreSpec spec) {
  GODWIT_TRY(const auto coding, coding::take_coding(spec));
  if (!coding || coding->key_file.empty()) return {};
  const auto keys = coding::load_keys(world, coding->key_file);
  if (!keys) return fail(Error(keys.error()).with_context("[stores." + name + "]"));
  return {};
}

Task<int> check_config(Session& session, std::string file) {
  const std::string& named = file.empty() ? session.config().file : file;
  GODWIT_CO_TRY(config::Config config,
                config::load_config(session.world(), named, session.streams().working_directory));
  GODWIT_CO_CHECK(config::add_group_of_environment(session.world(), config));
  GODWIT_CO_CHECK(config::check_listen_security(config.api));
  for (const auto& [name, spec] : config.stores) {
    GODWIT_CO_CHECK(check_keys(session.world(), name, spec));
  }
  GODWIT_CO_CHECK(check_places(config.groups, config.node.data_dir));
  std::string text = config.file.empty() ? std::string("no file") : config.file;
  text +=
      ": " + counted(config.stores.size(), "store") + ", " + counted(config.groups.size(), "group");
  session.output().line(text);
  const auto where = [](const auto& store) {
    return store.node.empty() ? store.url : "the node " + store.node;
  };
  for (const ReplicationConfig& group : config.groups) {
    if (group.topology != Topology::primary_replica) {
      session.output().line("group " + group.name + ": " + counted(group.replicas.size(), "store") +
                            " accepting writes");
    } else {
      session.output().line("group " + group.name + ": " + group.primary.name + " = " +
                            where(group.primary) + ", " + counted(group.targets.size(), "target"));
    }
    for (const StoreConfig& replica : group.replicas) {
      session.output().line("  " + replica.name + " = " + where(replica));
    }
    for (const ReplicaTarget& target : group.targets) {
      session.output().line("  " + target.name + " = " + where(target));
    }
  }
  if (config.s3) describe_s3(session, *config.s3);
  co_return kDone;
}

}  // namespace

void add_config_command(CLI::App& app, ChosenCommand& chosen) {
  struct Arguments {
    std::string action;
    std::string file;
  };
  const auto a = std::make_shared<Arguments>();
  CLI::App& command = *app.add_subcommand("config", "check godwit.toml for errors");
  command.add_option("ACTION", a->action, "check: validate the file and print a summary")
      ->required()
      ->check(CLI::IsMember({"check"}));
  command.add_option("FILE", a->file, "file to check (default: the file that `run` would read)");
  command.footer(
      "\nExamples:\n  godwit config check\n  godwit config check /etc/godwit/godwit.toml");
  command.callback(
      [&chosen, a] { chosen = [a](Session& session) { return check_config(session, a->file); }; });
}

}  // namespace godwit::cli

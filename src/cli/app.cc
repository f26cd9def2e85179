#include "cli/app.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "base/text.h"

namespace godwit::cli {
namespace {

constexpr const char* kLocationsTopic = R"(Locations:
  GROUP:KEY                    an object or a folder in a group of the running daemon, which
                               replicates each write; a bucket of `godwit serve` is main:BUCKET
  PATH, file:///DIR            a local file or directory
  s3://BUCKET/PREFIX?endpoint=URL&region=R
                               a bucket, or with 's3://*?endpoint=URL' a whole service
  STORE:PREFIX                 a store from godwit.toml, or a remote from rclone.conf
  rocksdb:///DIR//PREFIX       a database
  memory:NAME                  a store that lasts for one command

S3 credentials come from the environment (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_PROFILE),
files or instance metadata, never from a URL. Keys are literal: s3://BUCKET/a%20b is the key a%20b.

Commands call the daemon at --api or $GODWIT_API. Otherwise they call the daemon of --config,
$GODWIT_CONFIG or ./godwit.toml, then your running `godwit serve`, then that of any other config.
)";

constexpr const char* kExitCodesTopic = R"(Exit codes:
  0    success
  1    verify found differences, or status found a problem
  2    usage error
  3    partial success: some objects failed, a listing was aborted or deletes were refused;
       doctor has warnings
  4    fatal error, or standard output could not be written
  5    serve or run: another process holds the port, the data_dir or the group
  6    verify found no difference, but could not prove every object equal
  130  interrupted
)";

/// The title of each section of the help, and the section's commands.
constexpr std::pair<const char*, const char*> kHelpSections[] = {
    {"Run a service", "serve init run recover config"},
    {"S3 endpoint", "bucket key"},
    {"Operate", "status doctor trace targets failover switchover review jobs"},
    {"Data", "ls cp cat rm sync verify audit restore prune"}};

/// Returns the text of `godwit --help`, which must fit one screen.
std::string help_overview(const CLI::App& app) {
  std::string text = app.get_description() + "\n\nUsage: godwit COMMAND [OPTIONS] [ARGUMENTS]\n";
  for (const auto& [title, names] : kHelpSections) {
    text += fmt::format("\n{}:\n", title);
    for (const std::string_view name : split(names, ' ')) {
      const CLI::App* command = find_subcommand(app, std::string(name));
      text += fmt::format("  {:<12}{}\n", name, command->get_description());
    }
  }
  return text + R"(
Start with:   godwit serve /mnt/disk1/objects /mnt/disk2/objects
More help:    godwit help COMMAND | locations | options | exit-codes
)";
}

/// Returns the text of `godwit help TOPIC`, or "" for any other command line.
std::string help_topic(const CLI::App& app, const std::vector<std::string>& arguments) {
  if (arguments.size() != 2 || arguments[0] != "help") return "";
  if (arguments[1] == "locations") return kLocationsTopic;
  if (arguments[1] == "exit-codes") return kExitCodesTopic;
  if (arguments[1] != "options") return "";
  return CLI::Formatter()
      .make_group("Options of every command", false, app.get_options())
      .substr(1);
}

int run_command(const std::vector<std::string>& arguments, const Streams& streams) {
  CLI::App app("godwit: an S3 object store that replicates across disks, sites and clouds",
               "godwit");
  GlobalOptions options;
  ChosenCommand chosen;
  add_common_options(app, options);
  app.add_option("--node", options.node, "this node's name in [nodes] (default: $GODWIT_NODE)");
  app.add_option("--calls-per-second", options.calls_per_second,
                 "maximum requests per second to each store (default: no limit)")
      ->check(CLI::PositiveNumber);
  app.add_flag_callback(
      "-v,--verbose", [&options] { options.detail = Detail::verbose; },
      "also print each copy, deletion and retry");
  StandaloneCommand standalone;
  add_daemon_commands(app, standalone);
  add_certificate_command(add_config_command(app, chosen), standalone);
  add_link_command(add_bucket_command(app, chosen), chosen);
  add_key_command(app, chosen);
  add_service_commands(app, chosen);
  add_upkeep_commands(app, chosen);
  add_review_command(app, chosen);
  add_trace_command(app, chosen);
  add_audit_command(app, chosen);
  add_object_commands(app, chosen);
  add_sync_commands(app, chosen);
  add_restore_command(app, chosen);
  add_purge_command(add_prune_command(app, chosen), chosen);
  add_completions_command(app, chosen);
  add_reference_command(app, chosen);
  add_debug_command(app, chosen);
  // Set these last, because a new subcommand inherits them. Only the reference shows the footer.
  app.footer(fmt::format("{}\n{}", kLocationsTopic, kExitCodesTopic));
  app.formatter_fn([](const CLI::App* root, const std::string& /*name*/,
                      CLI::AppFormatMode /*mode*/) { return help_overview(*root); });
  if (const std::string topic = help_topic(app, arguments); !topic.empty()) {
    streams.out << topic;
    return kDone;
  }
  if (const auto exit_code = parse_arguments(app, arguments, streams)) return *exit_code;
  if (standalone) return standalone(options, streams);
  Session session(options, streams, parsed_command(app));
  return session.run(chosen);
}

}  // namespace

int run_app(const std::vector<std::string>& arguments, const Streams& streams) {
  return finish_output(kGodwit, run_command(arguments, streams), streams);
}

}  // namespace godwit::cli

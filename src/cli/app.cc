#include "cli/app.h"

#include <CLI/CLI.hpp>

namespace godwit::cli {
namespace {

constexpr const char* kFooter = R"(
Locations: s3://BUCKET/PREFIX?endpoint=URL&region=R, file:///DIR, a path, rocksdb:///DIR//PREFIX,
memory:NAME, or REMOTE:PREFIX from godwit.toml or rclone.conf. S3 credentials come from the
environment (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_PROFILE), files or instance metadata,
never from a URL. Object keys are literal: s3://BUCKET/a%20b is the key 'a%20b'.
's3://*?endpoint=URL' is a whole service. GROUP:KEY is an object of a running daemon's group.

Exit codes: 0 success, 1 verify found differences or status found a problem, 2 usage error,
3 partial success (some objects failed, a listing was aborted or deletes were refused), 4 fatal
error or standard output could not be written, 6 verify found no difference but could not prove
every object equal, 130 interrupted.

Examples:
  godwit serve /mnt/disk1/objects /mnt/disk2/objects
  godwit sync 's3://backups?endpoint=https://s3.example.com' /srv/backups
  godwit verify --level checksum /srv/backups s3://backups
  godwit COMMAND --help)";

int run_command(const std::vector<std::string>& arguments, const Streams& streams) {
  CLI::App app("godwit: copies, compares and replicates objects between stores", "godwit");
  app.footer(kFooter);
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
  add_sync_commands(app, chosen);
  add_object_commands(app, chosen);
  add_link_command(app, chosen);
  add_prune_command(app, chosen);
  add_bench_command(app, chosen);
  StandaloneCommand standalone;
  add_daemon_commands(app, standalone);
  add_service_commands(app, chosen);
  add_reload_command(app, chosen);
  add_review_command(app, chosen);
  add_version_commands(app, chosen);
  add_upkeep_commands(app, chosen);
  add_config_command(app, chosen);
  add_bucket_command(app, chosen);
  add_key_command(app, chosen);
  add_completions_command(app, chosen);
  add_reference_command(app, chosen);
  if (const auto exit_code = parse_arguments(app, arguments, streams)) return *exit_code;
  if (standalone) return standalone(options, streams);
  Session session(options, streams);
  return session.run(chosen);
}

}  // namespace

int run_app(const std::vector<std::string>& arguments, const Streams& streams) {
  return finish_output(kGodwit, run_command(arguments, streams), streams);
}

}  // namespace godwit::cli

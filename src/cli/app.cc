#include "cli/app.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "base/suggest.h"
#include "base/version.h"
#include "cli/standard_streams.h"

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

void add_globals(CLI::App& app, GlobalOptions& options) {
  app.add_option("-c,--config", options.config_file, "path of godwit.toml");
  app.add_option("--node", options.node, "this node's name in [nodes] (default: $GODWIT_NODE)");
  app.add_option("--ca-file", options.ca_file, "PEM file with additional CA certificates for TLS");
  app.add_option("--timeout", options.timeout, "time limit for the command, such as 30s or 2h");
  app.add_option("--calls-per-second", options.calls_per_second,
                 "maximum requests per second to each store (default: no limit)")
      ->check(CLI::PositiveNumber);
  app.add_flag_callback(
      "--json", [&options] { options.format = Format::json; },
      "print one JSON object per line; the last line is the summary");
  app.add_flag_callback(
      "-q,--quiet", [&options] { options.detail = Detail::quiet; }, "print only errors");
  app.add_flag_callback(
      "-v,--verbose", [&options] { options.detail = Detail::verbose; },
      "also print each copy, deletion and retry");
  app.add_flag_callback(
      "--progress", [&options] { options.progress = true; },
      "show a progress line (default: on a terminal)");
  app.add_flag_callback(
      "--no-progress", [&options] { options.progress = false; }, "do not show a progress line");
}

/// Suggests a command for an unknown word. For a removed command, suggests `godwit review`.
std::string hint_of_command(const std::string& word, const std::vector<std::string>& commands) {
  if (word == "conflicts" || word == "rescued") return "see godwit review --kind conflict";
  if (word == "dead-letters") return "see godwit review --kind dead_letter";
  return suggest(word, commands);
}

/// Rewrites CLI11's "argument not expected" error to name the unknown word and suggest a fix.
std::string explain(const CLI::App& app, const CLI::ParseError& error,
                    const std::vector<std::string>& arguments) {
  std::string text = error.what();
  const CLI::App* used = &app;
  std::size_t after = 0;  // index of the argument after the name of `used`
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    if (const CLI::App* command = find_subcommand(*used, arguments[i])) {
      used = command;
      after = i + 1;
    }
  }
  std::vector<std::string> commands;
  for (const CLI::App* command : used->get_subcommands({})) commands.push_back(command->get_name());
  std::vector<std::string> flags;
  for (const CLI::App* source : {&app, used}) {
    for (const CLI::Option* option : source->get_options()) {
      for (const std::string& name : option->get_lnames()) flags.push_back("--" + name);
    }
  }
  for (const std::string& argument : arguments) {
    if (!argument.starts_with("--")) {
      const bool first = !commands.empty() && &argument == arguments.data() + after;
      if (first)
        return fmt::format("'{}' is not a command ({})", argument,
                           hint_of_command(argument, commands));
      continue;
    }
    const std::string name = argument.substr(0, argument.find('='));
    if (std::ranges::find(flags, name) == flags.end()) {
      const auto near = nearest(name, flags);
      text = fmt::format("'{}' is not an option of {}", name, used->get_name());
      return near ? fmt::format("{} (did you mean '{}'?)", text, *near) : text;
    }
  }
  return text;
}

int run_command(std::vector<std::string> arguments, const Streams& streams) {
  CLI::App app("godwit: copies, compares and replicates objects between stores", "godwit");
  app.footer(kFooter);
  app.set_version_flag("--version", std::string("godwit ") + kVersion);
  app.require_subcommand(1);
  app.fallthrough();
  GlobalOptions options;
  ChosenCommand chosen;
  add_globals(app, options);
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
  add_postgres_command(app, chosen);
  add_config_command(app, chosen);
  add_bucket_command(app, chosen);
  add_key_command(app, chosen);
  add_completions_command(app, chosen);
  add_reference_command(app, chosen);
  if (arguments.empty()) {
    streams.out << app.help();
    return kUsage;
  }
  std::vector<std::string> reversed(arguments.rbegin(), arguments.rend());
  try {
    app.parse(reversed);
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) return app.exit(error, streams.out, streams.err);
    streams.err << "godwit: " << explain(app, error, arguments) << "\n";
    return kUsage;
  }
  if (standalone) return standalone(options, streams);
  // The user postgres may not be able to read the daemon's secrets.
  options.needs_config = !app.got_subcommand("pg");
  Session session(options, streams);
  return session.run(chosen);
}

}  // namespace

const CLI::App* find_subcommand(const CLI::App& parent, const std::string& name) {
  const std::vector<const CLI::App*> commands = parent.get_subcommands({});
  const auto found = std::ranges::find(commands, name, &CLI::App::get_name);
  return found == commands.end() ? nullptr : *found;
}

int run_app(std::vector<std::string> arguments, const Streams& streams) {
  const int exit_code = run_command(std::move(arguments), streams);
  streams.out.flush();
  const Result<void> written = check_stream(streams.out, "standard output");
  if (written) return exit_code;
  streams.err << "godwit: " << written.error().to_string() << "\n";
  return exit_code == kDone ? kFatal : exit_code;
}

}  // namespace godwit::cli

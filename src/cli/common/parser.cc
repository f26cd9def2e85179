#include "cli/common/parser.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <CLI/CLI.hpp>
#include <filesystem>
#include <iostream>
#include <ranges>

#include "base/suggest.h"
#include "base/version.h"
#include "cli/common/standard_streams.h"

namespace godwit::cli {
namespace {

/// Returns an error with a suggestion if parsing found an unknown word in the place of a command.
std::optional<std::string> unknown_command(const CLI::App& app) {
  const std::vector<std::string> unknown = app.remaining(/*recurse=*/true);
  std::vector<std::string> commands;
  for (const CLI::App* command : parsed_command(app).get_subcommands({})) {
    if (!command->get_group().empty()) commands.push_back(command->get_name());
  }
  if (commands.empty() || unknown.empty() || unknown.front().starts_with('-')) return std::nullopt;
  return fmt::format("'{}' is not a command ({})", unknown.front(),
                     suggest(unknown.front(), commands));
}

/// Rewrites CLI11's "argument not expected" error to name the unknown option and suggest a fix.
std::string explain(const CLI::App& app, const CLI::ParseError& error,
                    const std::vector<std::string>& arguments) {
  const CLI::App& used = parsed_command(app);
  std::vector<std::string> flags;
  for (const CLI::App* source : {&app, &used}) {
    for (const CLI::Option* option : source->get_options()) {
      for (const std::string& name : option->get_lnames()) flags.push_back("--" + name);
    }
  }
  for (const std::string& argument : arguments) {
    const std::string name = argument.substr(0, argument.find('='));
    if (!name.starts_with("--") || std::ranges::count(flags, name) > 0) continue;
    const auto near = nearest(name, flags);
    const std::string text = fmt::format("'{}' is not an option of {}", name, used.get_name());
    return near ? fmt::format("{} (did you mean '{}'?)", text, *near) : text;
  }
  return error.what();
}

}  // namespace

int run_main(const std::vector<std::string>& arguments, RunApp run) {
  if (!occupy_standard_descriptors()) return kFatal;
  std::ios::sync_with_stdio(false);
  DescriptorBuffer input(STDIN_FILENO);
  DescriptorBuffer output(STDOUT_FILENO);
  std::istream in(&input);
  std::ostream out(&output);
  winsize size{};
  const bool terminal = ::isatty(STDERR_FILENO) == 1;
  if (terminal && (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0)) {
    size.ws_col = 80;
  }
  std::error_code no_directory;
  const Streams streams{.in = in,
                        .out = out,
                        .err = std::cerr,
                        .terminal_width = terminal ? std::size_t{size.ws_col} : 0,
                        .out_is_terminal = ::isatty(STDOUT_FILENO) == 1,
                        .working_directory = std::filesystem::current_path(no_directory).string()};
  return run(arguments, streams);
}

void add_common_options(CLI::App& app, CommonOptions& options) {
  app.set_version_flag("--version", fmt::format("{} {}", app.get_name(), kVersion));
  app.require_subcommand(1);
  app.fallthrough();
  app.add_option("-c,--config", options.config_file,
                 fmt::format("path of {}.toml", app.get_name()));
  app.add_option("--ca-file", options.ca_file, "PEM file with additional CA certificates for TLS");
  app.add_option("--timeout", options.timeout, "time limit for the command, such as 30s or 2h");
  app.add_flag_callback(
      "--json", [&options] { options.format = Format::json; },
      "print one JSON object per line; the last line is the summary");
  app.add_flag_callback(
      "-q,--quiet", [&options] { options.detail = Detail::quiet; }, "print only errors");
  app.add_flag_callback(
      "--progress", [&options] { options.progress = true; },
      "show a progress line (default: on a terminal)");
  app.add_flag_callback(
      "--no-progress", [&options] { options.progress = false; }, "do not show a progress line");
}

std::optional<int> parse_arguments(CLI::App& app, const std::vector<std::string>& arguments,
                                   const Streams& streams) {
  if (arguments.empty()) {
    streams.out << app.help();
    return kUsage;
  }
  std::vector<std::string> reversed(arguments.rbegin(), arguments.rend());
  if (reversed.back() == "version") reversed.back() = "--version";
  // "help" stands for --help wherever a subcommand is expected.
  const CLI::App* parent = &app;
  for (std::string& word : std::views::reverse(reversed)) {
    if (parent == nullptr || parent->get_subcommands({}).empty()) break;
    if (word == "help") word = "--help";
    parent = find_subcommand(*parent, word);
  }
  try {
    app.parse(reversed);
  } catch (const CLI::ParseError& error) {
    const std::optional<std::string> unknown = unknown_command(app);
    if (!unknown && error.get_exit_code() == 0) return app.exit(error, streams.out, streams.err);
    streams.err << app.get_name() << ": " << unknown.value_or(explain(app, error, arguments))
                << "\n";
    return kUsage;
  }
  return std::nullopt;
}

int finish_output(const Program& program, int exit_code, const Streams& streams) {
  streams.out.flush();
  const Result<void> written = check_stream(streams.out, "standard output");
  if (written) return exit_code;
  streams.err << program.name << ": " << written.error().to_string() << "\n";
  return exit_code == kDone ? kFatal : exit_code;
}

const CLI::App* find_subcommand(const CLI::App& parent, const std::string& name) {
  const std::vector<const CLI::App*> commands = parent.get_subcommands({});
  const auto found = std::ranges::find_if(
      commands, [&name](const CLI::App* command) { return command->check_name(name); });
  return found == commands.end() ? nullptr : *found;
}

const CLI::App& parsed_command(const CLI::App& app) {
  return app.get_subcommands().empty() ? app : parsed_command(*app.get_subcommands().front());
}

}  // namespace godwit::cli

#include "cli/common/parser.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <CLI/CLI.hpp>
#include <filesystem>
#include <iostream>

#include "base/suggest.h"
#include "base/version.h"
#include "cli/common/standard_streams.h"

namespace godwit::cli {
namespace {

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
        return fmt::format("'{}' is not a command ({})", argument, suggest(argument, commands));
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
  try {
    app.parse(reversed);
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) return app.exit(error, streams.out, streams.err);
    streams.err << app.get_name() << ": " << explain(app, error, arguments) << "\n";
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
  const auto found = std::ranges::find(commands, name, &CLI::App::get_name);
  return found == commands.end() ? nullptr : *found;
}

}  // namespace godwit::cli

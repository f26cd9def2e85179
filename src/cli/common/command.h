#pragma once

#include <CLI/CLI.hpp>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "cli/common/invocation.h"

// Helpers for defining a subcommand and printing its result.
namespace godwit::cli {

/// Adds a subcommand to `parent`. If the user selects the subcommand, `chosen` is set to call
/// `runner` with the parsed `arguments`. The subcommand keeps `arguments` alive.
template <class S, class Arguments>
CLI::App& add_command(CLI::App& parent, std::function<Task<int>(S&)>& chosen,
                      const std::shared_ptr<Arguments>& arguments, const char* name,
                      const char* help, Task<int> (*runner)(S&, const Arguments&)) {
  return *parent.add_subcommand(name, help)->callback([&chosen, arguments, runner] {
    chosen = [arguments, runner](S& session) { return runner(session, *arguments); };
  });
}

[[nodiscard]] inline bool wants_json(Invocation& session) {
  return session.output().format() == Format::json;
}

/// Writes `text` to standard output and flushes.
inline void print(Invocation& session, const std::string& text) {
  session.streams().out << text << std::flush;
}

/// Like `print`, but prints nothing with --json.
inline void print_text(Invocation& session, const std::string& text) {
  if (!wants_json(session)) print(session, text);
}

/// Prints `text`, or with --json, `json` on one line.
inline void print_result(Invocation& session, const nlohmann::ordered_json& json,
                         const std::string& text) {
  print(session, wants_json(session) ? json.dump() + "\n" : text);
}

/// Prints `text`, or with --json, one line per element of `list`.
inline void print_list(Invocation& session, const nlohmann::ordered_json& list,
                       const std::string& text) {
  if (!wants_json(session)) return print(session, text);
  for (const auto& element : list) print(session, element.dump() + "\n");
}

/// Rejects a negative number, which CLI11 would convert to a huge unsigned number.
[[nodiscard]] inline CLI::Validator non_negative() {
  return {[](const std::string& text) { return text.contains('-') ? "must not be negative" : ""; },
          ""};
}

}  // namespace godwit::cli

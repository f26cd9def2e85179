#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cli/common/command.h"
#include "cli/common/parser.h"

namespace godwit::cli {

/// A possible completion and its description.
struct Candidate {
  std::string word;
  std::string help;
};
using Candidates = std::vector<Candidate>;

/// Returns the names from the config that fit an option of a command.
using ConfiguredNames =
    std::function<Candidates(const CLI::App& command, const CLI::Option& option)>;

/// Prints the completions of the last of `words`.
[[nodiscard]] Task<int> complete(Invocation& session, const CLI::App& app, ConfiguredNames names,
                                 std::vector<std::string> words);
/// Returns the script for bash, zsh or fish, without its final line break.
[[nodiscard]] std::string completion_script(const std::string& program, const std::string& shell);

/// Adds the option `--completions` and the hidden command `complete`.
template <class S>
void add_completions(CLI::App& app, std::function<Task<int>(S&)>& chosen,
                     Candidates (*names)(S&, const CLI::App&, const CLI::Option&)) {
  // As for --version, CLI11 prints the text and requires no command.
  const auto print_script = [&app](const std::string& shell) {
    throw CLI::CallForVersion(completion_script(app.get_name(), shell), 0);
  };
  app.add_option_function<std::string>("--completions", print_script,
                                       "print the completion script for bash, zsh or fish")
      ->check(CLI::IsMember({"bash", "zsh", "fish"}));

  const auto words = std::make_shared<std::vector<std::string>>();
  CLI::App& hidden = *app.add_subcommand("complete", "print the completions of the last word");
  // CLI11 omits a command from the help if its help group is "".
  hidden.group("");
  hidden.add_option("WORDS", *words, "after `--`: the command line so far, without the program");
  hidden.callback([&chosen, &app, names, words] {
    chosen = [&app, names, words](S& session) {
      return complete(session, app, std::bind_front(names, std::ref(session)), *words);
    };
  });
}

}  // namespace godwit::cli

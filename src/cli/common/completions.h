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
[[nodiscard]] Task<int> print_completion_script(Invocation& session, std::string shell);

/// Adds `completions` and the hidden command `complete`.
template <class S>
void add_completions(CLI::App& app, std::function<Task<int>(S&)>& chosen,
                     Candidates (*names)(S&, const CLI::App&, const CLI::Option&)) {
  const auto shell = std::make_shared<std::string>();
  CLI::App& command = *app.add_subcommand("completions", "print a shell completion script");
  command.add_option("SHELL", *shell, "bash, zsh or fish")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh", "fish"}));
  command.footer(fmt::format("\nExamples:\n  {0} completions bash > /etc/bash_completion.d/{0}",
                             app.get_name()));
  command.callback([&chosen, shell] {
    chosen = [shell](S& session) { return print_completion_script(session, *shell); };
  });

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

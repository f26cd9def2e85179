#include <CLI/CLI.hpp>
#include <memory>

#include "cli/app.h"

namespace godwit::cli {
namespace {

// The shell scripts call `godwit complete`, so completions include names from the config.

/// A possible completion and its description.
struct Candidate {
  std::string word;
  std::string help;
};
using Candidates = std::vector<Candidate>;

/// The parser state just before the word being completed.
struct Typed {
  const CLI::App* command = nullptr;      ///< null until a command has been typed
  const CLI::Option* awaited = nullptr;   ///< an option that still needs its value
  std::vector<const CLI::Option*> names;  ///< the command's remaining positional arguments
};

bool takes_value(const CLI::Option& option) { return option.get_items_expected_max() > 0; }

std::vector<const CLI::Option*> arguments_of(const CLI::App& command) {
  std::vector<const CLI::Option*> all;
  for (const CLI::Option* option : command.get_options()) {
    if (option->get_positional()) all.push_back(option);
  }
  return all;
}

/// Returns the subcommand named `word` at this position, or null.
const CLI::App* command_of(const CLI::App& app, const Typed& typed, const std::string& word) {
  const CLI::App& above = typed.command == nullptr ? app : *typed.command;
  for (const CLI::App* command : above.get_subcommands({})) {
    if (command->get_name() == word) return command;
  }
  return nullptr;
}

Typed read(const CLI::App& app, std::span<const std::string> words) {
  Typed typed;
  for (const std::string& word : words) {
    if (typed.awaited != nullptr) {
      typed.awaited = nullptr;
    } else if (word.starts_with("-") && word.size() > 1) {
      const CLI::Option* option =
          typed.command == nullptr ? nullptr : typed.command->get_option_no_throw(word);
      if (option == nullptr) option = app.get_option_no_throw(word);
      if (option != nullptr && takes_value(*option)) typed.awaited = option;
    } else if (const CLI::App* inner = command_of(app, typed, word); inner != nullptr) {
      typed.command = inner;
      typed.names = arguments_of(*inner);
    } else if (!typed.names.empty()) {
      typed.names.erase(typed.names.begin());
    }
  }
  return typed;
}

/// Extracts the choices of a CLI::IsMember option from its type name, such as "{size,time}".
Candidates choices_of(const CLI::Option& option) {
  Candidates all;
  const std::string type = option.get_type_name();
  const std::size_t open = type.find('{');
  if (open == std::string::npos) return all;
  std::istringstream words(type.substr(open + 1, type.find('}') - open - 1));
  for (std::string word; std::getline(words, word, ',');) all.push_back({word, ""});
  return all;
}

/// Returns the group or store names from the config that fit `option`, if any.
Candidates names_of(const CLI::App& command, const CLI::Option& option, const Config& config) {
  Candidates all;
  const std::string name = option.get_name();
  if (name == "GROUP" || name == "--group") {
    for (const std::string& group : config.groups) all.push_back({group, "group"});
    return all;
  }
  const bool asks_daemon = command.get_option_no_throw("--api") != nullptr;
  const bool is_place = name == "LOCATION" || name == "OBJECT" || name == "SOURCE" ||
                        name == "TARGET" || name == "STORE";
  if (!is_place) return all;
  for (const auto& [store, spec] : config.remotes) {
    all.push_back({asks_daemon ? store : store + ":", "store"});
  }
  return all;
}

Candidates options_of(const CLI::App& app, const CLI::App* command) {
  Candidates all;
  for (const CLI::App* source : {command, &app}) {
    if (source == nullptr) continue;
    for (const CLI::Option* option : source->get_options()) {
      for (const std::string& name : option->get_lnames()) {
        all.push_back({"--" + name, option->get_description()});
      }
    }
  }
  return all;
}

Candidates candidates_of(const CLI::App& app, const Config& config,
                         const std::vector<std::string>& words) {
  const std::string last = words.empty() ? "" : words.back();
  const Typed typed =
      read(app, std::span(words).first(words.size() - std::min<std::size_t>(words.size(), 1)));
  if (typed.awaited == nullptr && last.starts_with("-")) return options_of(app, typed.command);
  const CLI::App& above = typed.command == nullptr ? app : *typed.command;
  if (typed.awaited == nullptr && !above.get_subcommands({}).empty()) {
    Candidates commands;
    for (const CLI::App* command : above.get_subcommands({})) {
      if (command->get_group().empty()) continue;
      commands.push_back({command->get_name(), command->get_description()});
    }
    return commands;
  }
  const CLI::Option* wanted = typed.awaited;
  if (wanted == nullptr && !typed.names.empty()) wanted = typed.names.front();
  if (wanted == nullptr) return {};
  Candidates choices = choices_of(*wanted);
  if (!choices.empty()) return choices;
  return names_of(typed.command == nullptr ? app : *typed.command, *wanted, config);
}

Task<int> complete(Session& session, const CLI::App& app, std::vector<std::string> words) {
  const std::string last = words.empty() ? "" : words.back();
  for (const Candidate& each : candidates_of(app, session.config(), words)) {
    if (!each.word.starts_with(last)) continue;
    session.streams().out << each.word << (each.help.empty() ? "" : "\t") << each.help << "\n";
  }
  co_return kDone;
}

// Without candidates, the shells fall back to file name completion, which handles quoting.

constexpr const char* kBash =
    R"(# bash completion of godwit: godwit completions bash > /etc/bash_completion.d/godwit
_godwit() {
  COMPREPLY=()
  # Behind "STORE:", which is three words here, stands a key.
  if [[ ${COMP_WORDS[COMP_CWORD]} == : || ${COMP_WORDS[COMP_CWORD-1]} == : ]]; then
    compopt +o default
    return
  fi
  mapfile -t COMPREPLY < <(godwit complete -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null | cut -f1)
  if [[ ${COMPREPLY[0]} == *: ]]; then compopt -o nospace; fi
}
complete -o default -F _godwit godwit
)";

constexpr const char* kZsh = R"zsh(#compdef godwit
local line
local -a found shown
for line in ${(f)"$(godwit complete -- "${(@)words[2,CURRENT]}" 2>/dev/null)"}; do
  found+=("${line%%$'\t'*}")
  shown+=("${line/$'\t'/  -- }")
done
if [[ ${found[1]} == *: ]]; then
  compadd -S '' -a found
elif (( ${#found} )); then
  compadd -l -d shown -a found
else
  _files
fi
)zsh";

constexpr const char* kFish = R"(function __godwit_complete
  set -l typed (commandline -opc)
  set -e typed[1]
  godwit complete -- $typed (commandline -ct) 2>/dev/null
end
complete -c godwit -a '(__godwit_complete)'
)";

Task<int> print(Session& session, std::string text) {
  session.streams().out << text;
  co_return kDone;
}

}  // namespace

void add_completions_command(CLI::App& app, ChosenCommand& chosen) {
  const auto shell = std::make_shared<std::string>();
  CLI::App& command = *app.add_subcommand("completions", "print a shell completion script");
  command.add_option("SHELL", *shell, "bash, zsh or fish")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh", "fish"}));
  command.footer("\nExamples:\n  godwit completions bash > /etc/bash_completion.d/godwit");
  command.callback([&chosen, shell] {
    const std::string text = *shell == "bash" ? kBash : *shell == "zsh" ? kZsh : kFish;
    chosen = [text](Session& session) { return print(session, text); };
  });

  const auto words = std::make_shared<std::vector<std::string>>();
  CLI::App& asked = *app.add_subcommand("complete", "print the completions of the last word");
  // An empty group hides the command from the help.
  asked.group("");
  asked.add_option("WORDS", *words, "after `--`: the command line so far, without `godwit`");
  asked.callback([&chosen, &app, words] {
    chosen = [&app, words](Session& session) { return complete(session, app, *words); };
  });
}

}  // namespace godwit::cli

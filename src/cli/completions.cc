#include <memory>

#include "base/text.h"
#include "cli/command.h"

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
struct ParseState {
  const CLI::App* command;                      ///< the innermost command typed so far, or the root
  const CLI::Option* pending_option = nullptr;  ///< an option that still needs its value
  std::vector<const CLI::Option*> positionals;  ///< the command's remaining positional arguments
};

bool takes_value(const CLI::Option& option) { return option.get_items_expected_max() > 0; }

bool is_positional(const CLI::Option* option) { return option->get_positional(); }

ParseState parse_words(const CLI::App& app, std::span<const std::string> words) {
  ParseState state{.command = &app};
  for (const std::string& word : words) {
    if (state.pending_option != nullptr) {
      state.pending_option = nullptr;
    } else if (word.starts_with("-") && word.size() > 1) {
      const CLI::Option* option = state.command->get_option_no_throw(word);
      if (option == nullptr) option = app.get_option_no_throw(word);
      if (option != nullptr && takes_value(*option)) state.pending_option = option;
    } else if (const CLI::App* inner = find_subcommand(*state.command, word)) {
      state.command = inner;
      state.positionals = inner->get_options(is_positional);
    } else if (!state.positionals.empty()) {
      state.positionals.erase(state.positionals.begin());
    }
  }
  return state;
}

/// Extracts the choices of a CLI::IsMember option from its type name, such as "{size,time}".
Candidates choices_of(const CLI::Option& option) {
  Candidates candidates;
  const std::string type = option.get_type_name();
  const std::size_t open = type.find('{');
  if (open == std::string::npos) return candidates;
  const std::string list = type.substr(open + 1, type.find('}') - open - 1);
  for (const std::string_view word : split(list, ','))
    candidates.push_back({std::string(word), ""});
  return candidates;
}

/// Returns the group or store names from the config that fit `option`, if any.
Candidates names_of(const CLI::App& command, const CLI::Option& option, const Config& config) {
  Candidates candidates;
  const std::string name = option.get_name();
  if (name == "GROUP" || name == "--group") {
    for (const std::string& group : config.groups) candidates.push_back({group, "group"});
    return candidates;
  }
  const bool calls_daemon = command.get_option_no_throw("--api") != nullptr;
  const bool is_location = name == "LOCATION" || name == "OBJECT" || name == "SOURCE" ||
                           name == "TARGET" || name == "STORE";
  if (!is_location) return candidates;
  for (const auto& [store, spec] : config.remotes) {
    candidates.push_back({calls_daemon ? store : store + ":", "store"});
  }
  return candidates;
}

Candidates options_of(const CLI::App& app, const CLI::App* command) {
  Candidates candidates;
  for (const CLI::App* source : {command, &app}) {
    for (const CLI::Option* option : source->get_options()) {
      for (const std::string& name : option->get_lnames()) {
        candidates.push_back({"--" + name, option->get_description()});
      }
    }
    if (source == &app) break;  // `command` may be the root itself
  }
  return candidates;
}

Candidates candidates_of(const CLI::App& app, const Config& config,
                         const std::vector<std::string>& words) {
  const std::string last = words.empty() ? "" : words.back();
  const ParseState state = parse_words(
      app, std::span(words).first(words.size() - std::min<std::size_t>(words.size(), 1)));
  if (state.pending_option == nullptr && last.starts_with("-"))
    return options_of(app, state.command);
  const CLI::App& parent = *state.command;
  if (state.pending_option == nullptr && !parent.get_subcommands({}).empty()) {
    Candidates commands;
    for (const CLI::App* command : parent.get_subcommands({})) {
      if (command->get_group().empty()) continue;
      commands.push_back({command->get_name(), command->get_description()});
    }
    return commands;
  }
  const CLI::Option* wanted = state.pending_option;
  if (wanted == nullptr && !state.positionals.empty()) wanted = state.positionals.front();
  if (wanted == nullptr) return {};
  Candidates choices = choices_of(*wanted);
  if (!choices.empty()) return choices;
  return names_of(parent, *wanted, config);
}

Task<int> complete(Session& session, const CLI::App& app, std::vector<std::string> words) {
  const std::string last = words.empty() ? "" : words.back();
  for (const Candidate& candidate : candidates_of(app, session.config(), words)) {
    if (!candidate.word.starts_with(last)) continue;
    session.streams().out << candidate.word << (candidate.help.empty() ? "" : "\t")
                          << candidate.help << "\n";
  }
  co_return kDone;
}

// Without candidates, the shells fall back to file name completion, which handles quoting.

constexpr const char* kBash =
    R"(# bash completion of godwit: godwit completions bash > /etc/bash_completion.d/godwit
_godwit() {
  COMPREPLY=()
  # An object key follows "STORE:". bash splits words at the colon.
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

Task<int> print_script(Session& session, const std::string& shell) {
  print(session, shell == "bash" ? kBash : shell == "zsh" ? kZsh : kFish);
  co_return kDone;
}

}  // namespace

void add_completions_command(CLI::App& app, ChosenCommand& chosen) {
  const auto shell = std::make_shared<std::string>();
  CLI::App& command = add_command(app, chosen, shell, "completions",
                                  "print a shell completion script", print_script);
  command.add_option("SHELL", *shell, "bash, zsh or fish")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh", "fish"}));
  command.footer("\nExamples:\n  godwit completions bash > /etc/bash_completion.d/godwit");

  const auto words = std::make_shared<std::vector<std::string>>();
  CLI::App& hidden = *app.add_subcommand("complete", "print the completions of the last word");
  // CLI11 omits a command from the help if its help group is "".
  hidden.group("");
  hidden.add_option("WORDS", *words, "after `--`: the command line so far, without `godwit`");
  hidden.callback([&chosen, &app, words] {
    chosen = [&app, words](Session& session) { return complete(session, app, *words); };
  });
}

}  // namespace godwit::cli

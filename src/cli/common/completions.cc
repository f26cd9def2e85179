#include "cli/common/completions.h"

#include "base/text.h"

namespace godwit::cli {
namespace {

// The shell scripts call `PROGRAM complete`, so completions include names from the config.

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

Candidates candidates_of(const CLI::App& app, const ConfiguredNames& names,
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
  return names(parent, *wanted);
}

// Without candidates, the shells fall back to file name completion, which handles quoting.

constexpr const char* kBash =
    R"(# bash completion of @NAME@: @NAME@ --completions bash > /etc/bash_completion.d/@NAME@
_@NAME@() {
  COMPREPLY=()
  # An object key follows "STORE:". bash splits words at the colon.
  if [[ ${COMP_WORDS[COMP_CWORD]} == : || ${COMP_WORDS[COMP_CWORD-1]} == : ]]; then
    compopt +o default
    return
  fi
  mapfile -t COMPREPLY < <(@NAME@ complete -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null | cut -f1)
  if [[ ${COMPREPLY[0]} == *: ]]; then compopt -o nospace; fi
}
complete -o default -F _@NAME@ @NAME@
)";

constexpr const char* kZsh = R"zsh(#compdef @NAME@
local line
local -a found shown
for line in ${(f)"$(@NAME@ complete -- "${(@)words[2,CURRENT]}" 2>/dev/null)"}; do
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

constexpr const char* kFish = R"(function __@NAME@_complete
  set -l typed (commandline -opc)
  set -e typed[1]
  @NAME@ complete -- $typed (commandline -ct) 2>/dev/null
end
complete -c @NAME@ -a '(__@NAME@_complete)'
)";

}  // namespace

Task<int> complete(Invocation& session, const CLI::App& app, ConfiguredNames names,
                   std::vector<std::string> words) {
  const std::string last = words.empty() ? "" : words.back();
  for (const Candidate& candidate : candidates_of(app, names, words)) {
    if (!candidate.word.starts_with(last)) continue;
    session.streams().out << candidate.word << (candidate.help.empty() ? "" : "\t")
                          << candidate.help << "\n";
  }
  co_return kDone;
}

std::string completion_script(const std::string& program, const std::string& shell) {
  constexpr std::string_view kName = "@NAME@";
  std::string script = shell == "bash" ? kBash : shell == "zsh" ? kZsh : kFish;
  for (std::size_t at = 0; (at = script.find(kName)) != std::string::npos;) {
    script.replace(at, kName.size(), program);
  }
  script.pop_back();
  return script;
}

}  // namespace godwit::cli

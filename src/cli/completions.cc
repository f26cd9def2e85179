#include "cli/common/completions.h"
#include "cli/app.h"

namespace godwit::cli {
namespace {

/// Returns the group or store names from the config that fit `option`, if any.
Candidates names_of(Session& session, const CLI::App& command, const CLI::Option& option) {
  const Config& config = session.config();
  Candidates candidates;
  const std::string name = option.get_name();
  if (name == "GROUP" || name == "--group") {
    for (const std::string& group : config.groups) candidates.push_back({group, "group"});
    return candidates;
  }
  // The TARGET of a command that operates a group is a store's name, not a location.
  const bool is_name = name == "TARGET" && command.get_option_no_throw("--group") != nullptr;
  const bool is_location = name == "LOCATION" || name == "OBJECT" || name == "SOURCE" ||
                           name == "TARGET" || name == "STORE";
  if (!is_location) return candidates;
  for (const std::string& group : config.groups) {
    if (!is_name && name != "STORE") candidates.push_back({group + ":", "group"});
  }
  for (const auto& [store, spec] : config.remotes) {
    candidates.push_back({is_name ? store : store + ":", "store"});
  }
  return candidates;
}

}  // namespace

void add_completions_command(CLI::App& app, ChosenCommand& chosen) {
  add_completions(app, chosen, names_of);
}

}  // namespace godwit::cli

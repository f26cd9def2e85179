#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "store/spec.h"
#include "world/world.h"

namespace godwit::cli {

/// The CLI's config, including the remotes (named stores) from godwit.toml and rclone.conf.
struct Config {
  std::map<std::string, StoreSpec> remotes;
  /// Errors for unusable rclone remotes, by name; "" holds an error for the whole file. An error is
  /// reported only when a command refers to the remote.
  std::map<std::string, Error> unusable;
  std::vector<std::string> groups;                             ///< group names from godwit.toml
  std::map<std::string, std::vector<std::string>> store_urls;  ///< of this node, by group
  std::string file;                  ///< path of godwit.toml; empty if there is none
  std::string api;                   ///< URL of the daemon's API on this machine
  std::string token;                 ///< the best configured token for `api`; never printed
  std::string generated_token_file;  ///< set if the daemon generates its operate token
  std::string ca_file;
  std::vector<std::string> unchosen_nodes;  ///< see config::Config
  std::vector<std::string> served;          ///< configs of the daemons that a command may mean
};

/// Loads godwit.toml (see `config::load_config`), then adds the remotes from $RCLONE_CONFIG or
/// ~/.config/rclone/rclone.conf. godwit.toml wins if both define a name. An unreadable or encrypted
/// rclone.conf is recorded in `unusable` and is not an error.
/// The user's running `godwit serve` supplies the daemon and its groups, unless the config was
/// named or ./godwit.toml describes a daemon. A group hides a store of the same name in its own
/// config, and any other remote with a group's name is unusable.
[[nodiscard]] Result<Config> load_config(World& world, const std::string& explicit_path,
                                         const std::string& working_directory,
                                         const std::string& node = {});

/// Returns $XDG_STATE_HOME/godwit or ~/.local/state/godwit, or "" if the user has no home.
[[nodiscard]] std::string user_state_directory(World& world);

/// Lets `load_config` find the daemon with `config_file` until the result is destroyed or the
/// process exits. Errors: invalid_argument without a state directory; disk errors.
[[nodiscard]] Result<std::shared_ptr<void>> announce_daemon(World& world,
                                                            const std::string& config_file);

/// Parses the text of an rclone.conf. Exposed for tests.
[[nodiscard]] Result<std::map<std::string, Result<StoreSpec>>> parse_rclone(
    const std::string& text, const std::string& file);

}  // namespace godwit::cli

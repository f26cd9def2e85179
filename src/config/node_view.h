#pragma once

#include <toml++/toml.h>

#include <map>
#include <string>

#include "config/keys.h"

namespace godwit::config {

/// Rewrites `root`, a config with [nodes], into the config that the node `own` would have if it had
/// a file of its own. Parsing, validation and reloads therefore handle only that one form.
///
/// - "{node}" in any string becomes `own`, and the keys of [nodes.OWN] override the shared keys.
/// - The stores of other nodes are deleted, so that their secrets need not exist on this machine.
/// - Each group gets `nodes_listen`, and the URLs of the nodes that serve its other stores.
/// - A group without a store on this node is deleted.
///
/// REQUIRES: `nodes` contains `own`, and has valid URLs. Errors: invalid_argument with the line.
[[nodiscard]] Result<void> reduce_to_node(toml::table& root,
                                          const std::map<std::string, NodeEntry>& nodes,
                                          const std::string& own);

}  // namespace godwit::config

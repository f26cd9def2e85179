#pragma once

#include <toml++/toml.h>

#include <string>

#include "config/keys.h"

namespace godwit::config {

/// Returns true if one of `nodes` names `region`.
[[nodiscard]] bool has_node_in(const std::map<std::string, NodeEntry>& nodes,
                               const std::string& region);

/// Reduces `root`, a config with [nodes], to the parts that concern the node `own`.
///
/// - "{node}" in any string becomes `own`, or in a store's table the name of that store's node.
/// - The keys of [nodes.OWN] override those of [node], [api] and [s3].
/// - A store of another node keeps only `node` and `region`, and a group that has only such stores
///   is deleted, so that their secrets need not exist on this machine.
///
/// Values of the wrong type stay in place, for the parser to report.
void reduce_to_node(toml::table& root, const std::string& own,
                    const std::map<std::string, NodeEntry>& nodes);

}  // namespace godwit::config

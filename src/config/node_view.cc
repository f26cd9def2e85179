#include "config/node_view.h"

#include <algorithm>
#include <vector>

namespace godwit::config {
namespace {

void substitute_name(toml::node& node, const std::string& name) {
  if (auto* const text = node.as_string()) {
    text->get() = with_node_name(text->get(), name);
  } else if (auto* const array = node.as_array()) {
    for (toml::node& element : *array) substitute_name(element, name);
  } else if (auto* const table = node.as_table()) {
    for (auto&& [key, value] : *table) substitute_name(value, name);
  }
}

void override_key(toml::table& root, const char* section, const char* key,
                  const std::string& value) {
  if (value.empty()) return;
  root.insert(section, toml::table());
  if (auto* const table = root[section].as_table()) table->insert_or_assign(key, value);
}

/// Erases each entry of `table`, which may be null, for which `is_unneeded(key, value)` is true.
template <class Predicate>
void erase_entries(toml::table* table, const Predicate& is_unneeded) {
  if (table == nullptr) return;
  for (auto entry = table->begin(); entry != table->end();) {
    entry = is_unneeded(entry->first.str(), entry->second) ? table->erase(entry) : ++entry;
  }
}

/// Returns the names of the stores that the table of a group lists.
std::vector<std::string> stores_in(toml::node_view<const toml::node> group) {
  std::vector<std::string> names;
  const auto add = [&names](toml::node_view<const toml::node> name) {
    if (name) names.push_back(name.value_or(std::string()));
  };
  add(group[kPrimary].is_table() ? group[kPrimary]["store"] : group[kPrimary]);
  for (std::size_t i = 0; group[kTargets][i]; ++i) add(group[kTargets][i]["store"]);
  for (std::size_t i = 0; group["replicas"][i]; ++i) add(group["replicas"][i]);
  return names;
}

}  // namespace

bool has_node_in(const std::map<std::string, NodeEntry>& nodes, const std::string& region) {
  const auto is_there = [&](const auto& node) { return node.second.region == region; };
  return !region.empty() && std::ranges::any_of(nodes, is_there);
}

void reduce_to_node(toml::table& root, const std::string& own,
                    const std::map<std::string, NodeEntry>& nodes) {
  const NodeEntry& entry = nodes.at(own);
  const auto is_remote = [&](const std::string& store) {
    const auto table = root["stores"][store];
    if (table["node"]) return table["node"].value_or(own) != own;
    const std::string region = table["region"].value_or("");
    return region != entry.region && has_node_in(nodes, region);
  };
  if (toml::table* const stores = root["stores"].as_table()) {
    for (auto&& [key, store] : *stores) {
      const std::string name(key.str());
      if (!is_remote(name)) continue;
      erase_entries(store.as_table(), [](std::string_view field, const toml::node& /*value*/) {
        return field != "node" && field != "region";
      });
      substitute_name(store, (*stores)[name]["node"].value_or(own));
    }
  }
  override_key(root, "node", "name", own);
  override_key(root, "api", "listen", entry.api_listen);
  if (root.contains("s3")) override_key(root, "s3", "listen", entry.s3_listen);
  substitute_name(root, own);
  erase_entries(root["groups"].as_table(), [&](std::string_view /*name*/, const toml::node& group) {
    const std::vector<std::string> stores = stores_in(toml::node_view<const toml::node>(group));
    return !stores.empty() && std::ranges::all_of(stores, is_remote);
  });
}

}  // namespace godwit::config

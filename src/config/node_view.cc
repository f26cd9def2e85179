#include "config/node_view.h"

#include <fmt/format.h>

#include <limits>
#include <utility>
#include <vector>

#include "base/suggest.h"
#include "http/transport.h"

namespace godwit::config {
namespace {

std::unexpected<Error> invalid_at(const toml::node& node, const std::string& message,
                                  const std::string& hint) {
  const toml::source_region& source = node.source();
  const std::string file = source.path ? *source.path : "";
  return fail(
      Error(Code::invalid_argument, fmt::format("{}:{}: {}", file, source.begin.line, message))
          .with_hint(hint));
}

void substitute_name(toml::node& node, const std::string& name) {
  if (auto* const text = node.as_string()) {
    text->get() = with_node_name(text->get(), name);
  } else if (auto* const array = node.as_array()) {
    for (toml::node& element : *array) substitute_name(element, name);
  } else if (auto* const table = node.as_table()) {
    for (auto&& [key, value] : *table) substitute_name(value, name);
  }
}

/// Reduces one config. Leaves values of the wrong type in place, for the parser to report.
class NodeView {
 public:
  NodeView(toml::table& root, const std::map<std::string, NodeEntry>& nodes, const std::string& own)
      : root_(root), nodes_(nodes), own_(own) {}

  Result<void> reduce() {
    const NodeEntry& entry = nodes_.at(own_);
    root_.erase("nodes");
    set("node", "name", own_);
    if (!entry.region.empty() || !root_["node"]["region"]) set("node", "region", region_of(own_));
    set("node", "data_dir", entry.data_dir);
    set("api", "listen", entry.api_listen);
    if (root_.contains("s3")) set("s3", "listen", entry.s3_listen);
    substitute_name(root_, own_);
    GODWIT_CHECK(filter("stores", &NodeView::reduce_store));
    return filter("groups", &NodeView::reduce_group);
  }

 private:
  /// Rewrites a [SECTION.NAME] table, and returns true if this node needs the table.
  using Reducer = Result<bool> (NodeView::*)(const std::string& name, toml::table& table);

  /// The progress of rewriting one group.
  struct GroupView {
    std::int64_t port_offset = 0;
    bool has_local = false;
    bool has_remote = false;
  };

  void set(const char* section, const char* key, const std::string& value) {
    if (value.empty()) return;
    root_.insert(section, toml::table());
    if (auto* const table = root_[section].as_table()) table->insert_or_assign(key, value);
  }

  const std::string& region_of(const std::string& node) const {
    const auto& [name, entry] = *nodes_.find(node);
    return entry.region.empty() ? name : entry.region;
  }

  Result<void> filter(const char* section, Reducer reducer) {
    toml::table* const tables = root_[section].as_table();
    if (tables == nullptr) return {};
    std::vector<std::string> unneeded;
    for (auto&& [key, table] : *tables) {
      if (!table.is_table()) continue;
      const std::string name(key.str());
      GODWIT_TRY(const bool is_needed, (this->*reducer)(name, *table.as_table()));
      if (!is_needed) unneeded.push_back(name);
    }
    for (const std::string& name : unneeded) tables->erase(name);
    return {};
  }

  Result<bool> reduce_store(const std::string& name, toml::table& store) {
    if (!store.contains("node")) return true;  // only for the copy commands
    const std::string node = store["node"].value_or(std::string());
    if (!nodes_.contains(node)) {
      std::vector<std::string> names;
      for (const auto& [other, entry] : nodes_) names.push_back(other);
      return invalid_at(*store.get("node"), fmt::format("'node': there is no [nodes.{}]", node),
                        suggest(node, names));
    }
    node_of_store_[name] = node;
    store.erase("node");
    return node == own_;
  }

  Result<bool> reduce_group(const std::string& /*name*/, toml::table& group) {
    GroupView view;
    if (const toml::node* const offset = group.get("nodes_port_offset")) {
      view.port_offset = offset->value_exact<std::int64_t>().value_or(-1);
      group.erase("nodes_port_offset");
    }
    if (const toml::node* const primary = group.get("primary")) {
      GODWIT_CHECK(place(*primary, "primary_", group, view));
    }
    for (const char* const list : {kTargets, kReplicas}) {
      toml::array* const entries = group[list].as_array();
      if (entries == nullptr) continue;
      for (toml::node& entry : *entries) GODWIT_CHECK(reduce_entry(entry, view));
    }
    if (!view.has_remote) return true;
    GODWIT_TRY(const std::string listen, listen_address(group, view));
    group.insert("nodes_listen", listen);
    return view.has_local;
  }

  Result<void> reduce_entry(toml::node& node, GroupView& view) const {
    toml::table* const entry = node.as_table();
    if (entry == nullptr || !entry->contains("store")) return {};
    GODWIT_CHECK(place(*entry->get("store"), "", *entry, view));
    if (!entry->contains("node")) return {};
    entry->insert("name", (*entry)["store"].value_or(std::string()));
    entry->erase("store");
    return {};
  }

  /// Sets PREFIXregion in `table` for `store`, and PREFIXnode if another node serves the store.
  Result<void> place(const toml::node& store, const std::string& prefix, toml::table& table,
                     GroupView& view) const {
    const std::string name = store.value_or(std::string());
    const auto found = node_of_store_.find(name);
    if (found == node_of_store_.end()) {
      return invalid_at(store, fmt::format("there is no [stores.{}] with a 'node'", name),
                        "with [nodes], each store of a group names the node that serves it");
    }
    if (const toml::node* const given = table.get(prefix + "node")) {
      return invalid_at(*given, fmt::format("'{}node' conflicts with [nodes]", prefix),
                        "remove the key");
    }
    const std::string& node = found->second;
    table.insert(prefix + "region", region_of(node));
    (node == own_ ? view.has_local : view.has_remote) = true;
    if (node == own_) return {};
    GODWIT_TRY(http::Url url, http::parse_url(nodes_.at(node).url));
    GODWIT_TRY(url.endpoint.port, shifted(url.endpoint.port, table, view));
    table.insert(prefix + "node", url.endpoint.to_string() + (url.target == "/" ? "" : url.target));
    return {};
  }

  Result<std::string> listen_address(const toml::table& group, const GroupView& view) const {
    const NodeEntry& entry = nodes_.at(own_);
    GODWIT_TRY(const http::Url url, http::parse_url(entry.url));
    ListenAt at = listen_for(url.endpoint.host, url.endpoint.port);
    if (!entry.listen.empty()) {
      GODWIT_TRY(at, parse_listen(entry.listen));
    }
    GODWIT_TRY(at.port, shifted(at.port, group, view));
    return at.to_string();
  }

  static Result<std::uint16_t> shifted(std::uint16_t port, const toml::node& where,
                                       const GroupView& view) {
    const int limit = std::numeric_limits<std::uint16_t>::max() - port;
    if (view.port_offset < 0 || view.port_offset > limit) {
      return invalid_at(where, fmt::format("'nodes_port_offset' must be from 0 to {}", limit), "");
    }
    return static_cast<std::uint16_t>(port + view.port_offset);
  }

  toml::table& root_;
  const std::map<std::string, NodeEntry>& nodes_;
  const std::string& own_;
  std::map<std::string, std::string> node_of_store_;
};

}  // namespace

Result<void> reduce_to_node(toml::table& root, const std::map<std::string, NodeEntry>& nodes,
                            const std::string& own) {
  return NodeView(root, nodes, own).reduce();
}

}  // namespace godwit::config

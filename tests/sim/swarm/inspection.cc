#include "sim/swarm/inspection.h"

#include <set>

#include "base/checksum.h"
#include "primary/nodes/node_group.h"
#include "sim/region.h"
#include "sim/swarm/operation.h"
#include "store/objects.h"

namespace godwit::swarm {
namespace {

void add_ids(const log::format::Body& body, std::set<std::string>& ids) {
  ids.insert(to_hex(as_bytes(body.id())));
  for (const log::format::Body& part : body.parts()) add_ids(part, ids);
}

/// Returns the hexadecimal IDs of the bodies that need a spare.
std::set<std::string> bodies_without_name(const sim::Cluster::Node& node) {
  std::set<std::string> ids;
  for (const auto& [directory, values] : node.engine.contents()) {
    for (const auto& [key, value] : values) {
      log::format::StoredRow stored;
      if (!key.starts_with('r') || !stored.ParseFromString(std::string(value))) continue;
      const log::format::Row& row = stored.row();
      if (row.table() != log::format::OBJECT || key.contains(kRefusedPrefix))
        add_ids(row.body(), ids);
    }
  }
  return ids;
}

}  // namespace

asio::awaitable<std::map<std::string, Bytes>> list_replicated(Context context, Store& store) {
  const std::vector<ListEntry> entries = co_await sim::list_all(context, store);
  std::map<std::string, Bytes> sizes;
  for (const ListEntry& entry : entries) {
    if (!entry.key.starts_with(kOwnKeys)) sizes[entry.key] = entry.size;
  }
  co_return sizes;
}

/// The name of a segment or a spare does not tell to which bucket its data belongs.
bool may_be_at_home(const std::string& key) {
  return key.starts_with(kOwnKeys) || key.contains(kRoamingPrefix);
}

asio::awaitable<std::string> fingerprint(Context context, Store& store, std::string key) {
  return sim::digest_at(context, store, std::move(key));
}

asio::awaitable<std::vector<std::string>> needless_spares(Context context,
                                                          const sim::Cluster::Node& node,
                                                          Store& store) {
  std::set<std::string> needed = bodies_without_name(node);
  const std::vector<ListEntry> spares =
      co_await sim::list_all(context, store, std::string(log::kSpareKeys));
  if (!spares.empty()) context.world().mark("a store keeps a spare");
  std::vector<std::string> needless;
  for (const ListEntry& spare : spares) {
    // A body explains only one spare.
    if (needed.erase(spare.key.substr(spare.key.rfind('-') + 1)) == 0)
      needless.push_back(spare.key);
  }
  co_return needless;
}

std::size_t count_recorded_copies(sim::Cluster& cluster, std::string_view id) {
  const std::string key = 'l' + from_hex(id).value_or("");
  std::size_t copies = 0;
  for (const sim::Cluster::Node& node : cluster.nodes()) {
    for (const auto& [directory, values] : node.engine.contents()) {
      const auto value = values.find(key);
      log::format::Location body;
      if (value != values.end() && body.ParseFromString(std::string(value->second)))
        copies += body.is_missing() ? 0U : 1U;
    }
  }
  return copies;
}

asio::awaitable<std::multimap<std::string, std::string>> review_items_of(
    Context context, group::GroupInterface& group) {
  const auto* const routed = dynamic_cast<log::NodeGroup*>(&group);
  log::Replica& primary =
      (routed != nullptr ? routed->own() : dynamic_cast<log::PrimaryGroup&>(group)).replica();
  const std::string all_keys;
  const log::RowKey first{log::format::REVIEW, ""};
  const auto rows = (co_await primary.catalog().scan(context, all_keys, first, SIZE_MAX)).value();
  std::multimap<std::string, std::string> items;
  for (const log::format::Row& row : rows) {
    const auto item = co_await primary.get(context, [&row](const log::Rows&) { return row; });
    if (!item || !row.has_body()) continue;  // No store has the body, or the write is a delete.
    const Result<std::string> bytes = co_await read_all(*item->content.body, kGiB);
    // A damaged item explains no lost write.
    if (bytes) items.emplace(row.key(), to_hex(md5(as_bytes(*bytes))));
  }
  co_return items;
}

}  // namespace godwit::swarm

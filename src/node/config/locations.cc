// Checks that the groups of a process do not overlap, which no single group can detect.
#include <fmt/format.h>

#include <filesystem>
#include <utility>

#include "kv/rocks_engine.h"
#include "node/config/plan.h"
#include "store/apart.h"
#include "store/coding/coding_spec.h"
#include "store/schemes/schemes.h"
#include "world/real/real_world.h"

namespace godwit {
namespace {

/// A transport for stores that are opened only to determine their location.
class NoTransport final : public http::Transport {
 public:
  Task<http::Response> send(const Context& /*context*/, http::Request& /*request*/) override {
    co_return fail(Code::internal, "this store handle can only report its location");
  }
  Task<void> close() override { co_return Result<void>(); }
};

struct LocatedStore {
  std::string group;
  std::string store;
  StoreIdentity identity;
  bool is_witness = false;
};

Result<void> check_apart(const LocatedStore& first, const LocatedStore& other) {
  if (first.is_witness && other.is_witness) return {};  // each group has its own objects there
  return node::in_field(
      fmt::format("'{}' of {} and '{}' of {}", first.store, first.group, other.store, other.group),
      godwit::check_apart(first.identity, other.identity));
}

/// Returns the absolute path of `directory`, with symbolic links resolved and a trailing slash.
std::string canonical_directory(Disk& disk, const std::string& directory) {
  std::error_code ignored;
  std::string path = disk.resolve(std::filesystem::absolute(directory, ignored).string());
  if (!path.ends_with('/')) path += '/';
  return path;
}

}  // namespace

Result<void> node::check_data_dir(Disk& disk, const Member& member, const std::string& data_dir) {
  const StoreSpec& spec = member.spec;
  if (!spec.on_disk()) return {};
  const std::string store =
      canonical_directory(disk, spec.scheme == "file" ? spec.prefix : spec.name);
  const std::string data = canonical_directory(disk, data_dir);
  const std::string name = fmt::format("the store '{}' ({})", member.name, spec.to_url());
  const std::string dir = "data_dir " + data_dir;
  std::string overlap;
  if (data.starts_with(store)) overlap = fmt::format("{} is inside {}", dir, name);
  if (store.starts_with(data)) overlap = fmt::format("{} is inside {}", name, dir);
  if (store == data) overlap = fmt::format("{} is the same directory as {}", dir, name);
  if (overlap.empty()) return {};
  return fail(
      Error(Code::invalid_argument, std::move(overlap))
          .with_hint(
              "objects could overwrite the catalog: use two directories that are not nested"));
}

Result<void> check_places(std::span<const GroupConfig> groups, const std::string& data_dir) {
  RealWorld world;
  NoTransport transport;
  kv::RocksEngine engine;
  StoreRegistry registry;
  add_schemes(registry, transport, engine);
  std::vector<std::string> data_dirs;
  if (!data_dir.empty()) data_dirs.push_back(data_dir);
  for (const GroupConfig& group : groups) data_dirs.push_back(group.data_dir);
  std::vector<LocatedStore> earlier;
  for (const GroupConfig& group : groups) {
    GODWIT_TRY(node::Plan plan, node::make_plan(group));
    if (plan.witness) plan.members.push_back(*plan.witness);
    for (node::Member& member : plan.members) {
      // Memory stores are private to a group, and application stores have no known location.
      if (member.spec.scheme == "memory" || member.items) continue;
      for (const std::string& directory : data_dirs) {
        GODWIT_CHECK(node::check_data_dir(world.disk(), member, directory));
      }
      GODWIT_CHECK(coding::take_coding(member.spec));
      GODWIT_TRY(const auto store, node::in_field(member.name, registry.open(world, member.spec)));
      LocatedStore located{.group = group.name,
                           .store = member.name,
                           .identity = store->identity(),
                           .is_witness = plan.witness && &member == &plan.members.back()};
      for (const LocatedStore& other : earlier) GODWIT_CHECK(check_apart(located, other));
      earlier.push_back(std::move(located));
    }
  }
  return {};
}

}  // namespace godwit

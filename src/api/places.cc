// Checks that the groups of a process do not overlap, which no single group can detect.
#include <filesystem>
#include <utility>

#include "api/plan.h"
#include "kv/rocks_engine.h"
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

struct PlacedStore {
  std::string group;
  std::string store;
  StoreIdentity identity;
};

Result<void> check_apart(const PlacedStore& one, const PlacedStore& other) {
  auto apart = godwit::check_apart(one.identity, other.identity);
  if (apart) return apart;
  const auto name = [](const PlacedStore& place) {
    return "'" + place.store + "' of " + place.group;
  };
  return fail(std::move(apart).error().with_context(name(one) + " and " + name(other)));
}

/// Requires a trailing '/'. With "s3://b/photos", the key "cat.jpg" would become "photoscat.jpg".
Result<void> check_prefix(const api::Member& member) {
  const std::string& prefix = member.spec.prefix;
  if (member.spec.scheme == "file" || prefix.empty() || prefix.ends_with('/')) return {};
  return fail(Error(Code::invalid_argument, "the prefix '" + prefix + "' of the store '" +
                                                member.name + "' is not a folder")
                  .with_hint("end the path in the store's url with '/'"));
}

/// Returns the absolute path of `directory`, with symbolic links resolved and a trailing slash.
std::string place_of(Disk& disk, const std::string& directory) {
  std::error_code ignored;
  std::string place = disk.resolve(std::filesystem::absolute(directory, ignored).string());
  if (!place.ends_with('/')) place += '/';
  return place;
}

}  // namespace

Result<void> api::check_data_dir(Disk& disk, const Member& member, const std::string& data_dir) {
  const StoreSpec& spec = member.spec;
  if (!spec.on_disk()) return {};
  const std::string store = place_of(disk, spec.scheme == "file" ? spec.prefix : spec.name);
  const std::string kept = place_of(disk, data_dir);
  const std::string name = "the store '" + member.name + "' (" + spec.to_url() + ")";
  const std::string dir = "data_dir " + data_dir;
  std::string why;
  if (kept.starts_with(store)) why = dir + " is inside " + name;
  if (store.starts_with(kept)) why = name + " is inside " + dir;
  if (store == kept) why = dir + " is the same directory as " + name;
  if (why.empty()) return {};
  return fail(
      Error(Code::invalid_argument, std::move(why))
          .with_hint(
              "objects could overwrite the catalog: use two directories that are not nested"));
}

Result<void> check_places(std::span<const ReplicationConfig> groups, const std::string& data_dir) {
  RealWorld world;
  NoTransport transport;
  kv::RocksEngine engine;
  StoreRegistry registry;
  add_schemes(registry, transport, engine);
  std::vector<std::string> kept;
  if (!data_dir.empty()) kept.push_back(data_dir);
  for (const ReplicationConfig& group : groups) kept.push_back(group.data_dir);
  std::vector<PlacedStore> places;
  for (const ReplicationConfig& group : groups) {
    GODWIT_TRY(api::Plan plan, api::make_plan(group));
    for (api::Member& member : plan.members) {
      // Memory stores are private to a group, and application stores have no known location.
      if (member.spec.scheme == "memory" || member.items) continue;
      GODWIT_CHECK(check_prefix(member));
      for (const std::string& each : kept) {
        GODWIT_CHECK(api::check_data_dir(world.disk(), member, each));
      }
      GODWIT_CHECK(coding::take_coding(member.spec));
      auto store = registry.open(world, member.spec);
      if (!store) return fail(std::move(store).error().with_context(member.name));
      PlacedStore place{
          .group = group.name, .store = member.name, .identity = (*store)->identity()};
      for (const PlacedStore& other : places) GODWIT_CHECK(check_apart(place, other));
      places.push_back(std::move(place));
    }
  }
  return {};
}

}  // namespace godwit

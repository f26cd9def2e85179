#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "store/spec.h"
#include "world/world.h"

// Finds the state and the names of the stores that `godwit serve` is given, in any order.
namespace godwit::config {

/// A store from the command line, with the names in its marker.
struct GivenStore {
  StoreSpec spec;
  std::string group = {};  ///< empty if the store has no marker or is unreachable
  std::string name = {};

  [[nodiscard]] bool is_marked() const { return !group.empty(); }
};

/// The stores that a generated config has ever had. Kept in the file `stores.toml` in `data_dir`.
struct Manifest {
  std::string group = "main";
  std::string primary;               ///< the configured primary
  std::vector<std::string> members;  ///< the names of the stores last given, in their order
  /// The last URL by store name, or "" if another store now has that URL. A name is never given to
  /// a new store, which would inherit the catalog of a lost one.
  std::map<std::string, std::string> urls;
  /// Starter::detect_changes, by the name of the primary for which it was chosen.
  std::map<std::string, std::string> detect_changes = {};
};

struct Placement {
  std::string data_dir;
  Manifest manifest;  ///< its members are the given stores
  std::uint32_t shards = 1;
};

/// Chooses `data_dir`, unless it is given, and names the stores. Blocks, and writes nothing.
///
/// `data_dir` is the most recently used directory under $XDG_STATE_HOME whose manifest lists one of
/// the stores, and otherwise depends only on the first store, so unrelated stores never share
/// state. A store has the name in its marker. A member without a marker keeps the name of its URL,
/// so that an unmounted disk is not taken for a new store. Errors: invalid_argument if the stores
/// belong to different services; corrupted; disk errors.
[[nodiscard]] Result<Placement> place_stores(World& world, const std::vector<GivenStore>& stores,
                                             const std::string& data_dir);
/// Like `place_stores`, but ignores all existing state. The first store must have a marker, and
/// becomes the primary. The default `data_dir` is a directory that does not exist yet.
[[nodiscard]] Result<Placement> place_recovered_stores(World& world,
                                                       const std::vector<GivenStore>& stores,
                                                       const std::string& data_dir);
/// Writes the manifest to `data_dir`, which must exist. Blocks. Errors: disk errors.
[[nodiscard]] Result<void> save_manifest(World& world, const Placement& placement);

}  // namespace godwit::config

#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/history.h"
#include "sim/scenario.h"
#include "store/store.h"
#include "support/sim/sim_world.h"

namespace godwit::sim {

/// Simulates external writers that damage the target between syncs and leave uploads and temporary
/// files behind. Records the changes, so that the oracles can distinguish them from a sync's.
///
/// Pass the bare target store, without layers. The changes never fail and are immediately durable.
class Others {
 public:
  Others(SimWorld& world, Kind target) : world_(world), kind_(target), context_(world) {}

  /// Changes or deletes some objects in `store`, whose contents are `there`. Returns their keys.
  [[nodiscard]] Task<std::set<std::string>> damage(Store& store, const Contents& there);
  /// Records the state of the damaged `keys`, given the target's contents in `now`.
  void remember(const std::set<std::string>& keys, const Contents& now);
  /// Forgets which objects were damaged. Call this after all damage has been repaired.
  void forget();
  /// Returns true if the object is still in its damaged state.
  [[nodiscard]] bool have_damaged(const std::string& key, const Found& found) const;
  /// Like `have_damaged`, but only for damage that nothing except reading the body can reveal.
  [[nodiscard]] bool have_hidden(const std::string& key, const Found& found) const;

  /// Starts an upload that is never finished. In a directory, also leaves a temporary file.
  [[nodiscard]] Task<void> begin_upload(Store& store);
  [[nodiscard]] bool have_begun_any() const { return !begun_.empty(); }
  [[nodiscard]] bool have_begun(const UploadId& upload) const { return begun_.contains(upload.id); }
  /// Lists the target's uploads, using the recorded start times for uploads from `begin_upload`.
  [[nodiscard]] Task<std::vector<UploadId>> uploads(Store& store);

 private:
  std::uint64_t below(std::uint64_t bound) { return world_.random() % bound; }
  Task<void> damage_one(Store& store, std::string key, Found found);
  Task<void> damage_put(Store& store, std::string key, Found found);
  Result<void> damage_in_place(const std::string& key, const Found& found);
  Task<void> remove(Store& store, std::string key);
  Result<void> leave_temporary_file();

  SimWorld& world_;
  Kind kind_;
  Context context_;
  Contents damaged_;                       // the objects as damaged
  std::set<std::string> rotten_;           // damage detectable only by content
  std::map<std::string, WallTime> begun_;  // start times of uploads and temporary files, by id
};

}  // namespace godwit::sim

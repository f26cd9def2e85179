#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "world/context.h"
#include "world/key_locks.h"
#include "world/signal.h"

namespace godwit {

/// The number of the last marker: an object that godwit writes to a store to detect rollbacks.
struct LastMarker {
  std::string location;         ///< the store's directory (see Root::name); empty for other stores
  std::uint64_t confirmed = 0;  ///< the store is known to hold this marker or a later one
  /// The highest marker number sent. If it exceeds `confirmed`, that write is in doubt.
  std::uint64_t sent = 0;
  bool operator==(const LastMarker&) const = default;
};

/// The result of comparing the number in a store's marker object with the last number written.
enum class Continuity : std::uint8_t {
  unknown,      ///< this node has never written a marker object to the store
  same,         ///< the store holds the last marker, and so all writes before it
  rolled_back,  ///< the marker is missing or older: the store may have lost writes
  ahead         ///< the marker is newer than any sent: this node's state is outdated
};

/// Detects a rollback by comparing the `number` in a store's marker object with the last written.
[[nodiscard]] Continuity continuity_of(const std::optional<LastMarker>& recorded,
                                       const std::optional<std::uint64_t>& number);

/// A request to write a store's next marker, the numbered object that reveals rollbacks.
struct NextMarker {
  std::string store;
  std::uint64_t above = 0;  ///< the number of the store's current marker
  /// Writes the marker with the given number, and returns the name of the store's location.
  std::function<Task<std::string>(std::uint64_t)> put;
};

/// Persists the number of the last marker object that this node wrote to each store of a group.
///
/// A store is trusted only while it holds its last marker, which an emptied, unmounted or restored
/// store does not. Conversely, a marker newer than any that this node sent shows that this node's
/// directory was restored from a backup.
///
/// Example: to write marker 7, persist sent = 7, write the marker, then persist confirmed = 7.
/// - The target's disk is replaced by last night's copy, which has marker 3: rolled_back.
/// - This machine is restored to a snapshot with sent = 5, and the store has marker 7: ahead.
/// Thread safety: engine executor only.
class LastMarkers {
 public:
  struct Options {
    std::string directory;  ///< created if missing
    std::string group;
    /// How long a put whose response was lost may still be applied, overwriting a later marker.
    Duration late_write_window{};
  };
  /// Loads the number of each store's last marker object. Errors: corrupted; disk errors.
  [[nodiscard]] static Task<std::unique_ptr<LastMarkers>> open(World& world, Options options);

  /// Returns true if a process has left its numbers in `directory`. Errors: disk errors.
  [[nodiscard]] static Task<bool> exist(World& world, const std::string& directory,
                                        const std::string& group);

  /// Keeps the numbers of `store` through `save` instead of in the directory, starting at `known`.
  using Save = std::function<Task<void>(const LastMarker&)>;
  void keep_elsewhere(const std::string& store, const LastMarker& known, Save save);

  /// Returns true if this directory is a backup taken while godwit ran. The original catalogs may
  /// have advanced since, so nothing in the copy can be trusted.
  [[nodiscard]] bool is_copy() const { return is_copy_; }
  /// Returns the last marker object written to `store`, or nullopt if this node has written none.
  [[nodiscard]] std::optional<LastMarker> of(const std::string& store) const;
  /// Writes a marker object with the next number to a store. Calls for one store are serialized.
  /// Errors: disk errors, in which case no marker is written; the errors of `next.put`.
  [[nodiscard]] Task<void> mark(NextMarker next);
  /// Records that the store, with its marker, has moved to the directory `location`.
  [[nodiscard]] Task<void> move(const std::string& store, std::string location);
  /// Stops vouching for the catalog of `store`, whose continuity is then unknown until `mark`.
  [[nodiscard]] Task<void> distrust(const std::string& store);
  /// Records a clean shutdown, so that a backup of the directory taken afterwards is trusted.
  [[nodiscard]] Task<void> close();

 private:
  LastMarkers(World& world, Options options);
  [[nodiscard]] Task<void> load();
  void mark_in_doubt(const std::string& store);
  [[nodiscard]] bool has_late_write(const std::string& store) const;
  [[nodiscard]] Task<void> save(const std::string& store);
  [[nodiscard]] Task<void> save();
  [[nodiscard]] std::string to_text() const;

  World& world_;
  Options options_;
  std::string path_;
  std::string directory_name_;  ///< the directory's Root::name
  bool is_copy_ = false;
  bool is_closed_ = false;
  std::map<std::string, LastMarker> stores_;
  std::map<std::string, Save> elsewhere_;
  KeyLocks marking_;                                ///< by store; held during a marker write
  std::map<std::string, MonoTime> in_doubt_until_;  ///< by store; see `late_write_window`
  std::uint64_t changes_ = 0;
  std::uint64_t saved_ = 0;  ///< the value of `changes_` that is on disk
  bool is_saving_ = false;
  Signal save_ended_;
};

}  // namespace godwit

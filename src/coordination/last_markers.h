#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "world/context.h"
#include "world/signal.h"

namespace godwit {

/// What a node knows of the marker that it has put to a store last. Markers are numbered.
struct LastMarker {
  std::string place;        ///< the directory that it was put to: see Root::name; "": no directory
  std::uint64_t shown = 0;  ///< the store has this one, or a later one
  /// None after it was sent. Greater than `shown`: nobody knows whether it is there.
  std::uint64_t sent = 0;
  bool operator==(const LastMarker&) const = default;
};

/// What the number of a store's marker tells of the store, and of us.
enum class Continuity : std::uint8_t {
  unknown,   ///< this node has marked no such store
  same,      ///< it has what was written up to its last marker
  set_back,  ///< its marker is missing or older: what was written to it may be missing too
  ahead      ///< a later one than this node ever sent: what this node knows is out of date
};

[[nodiscard]] Continuity judge(const std::optional<LastMarker>& known,
                               const std::optional<std::uint64_t>& number);

/// A marker that is about to be put.
struct NextMarker {
  std::string store;
  std::uint64_t above = 0;  ///< the number that the store shows now
  /// Puts it, with that number, and names the place where it is now.
  std::function<Task<std::string>(std::uint64_t)> put;
};

/// The last markers that this node has put to the stores of one group, durable beside its catalogs.
///
/// A store is trusted only while it shows the last marker: an emptied, unmounted or restored one
/// does not. The other way round, a store that shows a later one than was ever sent from here tells
/// that this directory was restored from a backup.
///
/// Worked example: marker 7 is put. sent = 7 is on disk before, shown = 7 after it.
///   - The target's disk is replaced by last night's copy, which has marker 3: set_back.
///   - The machine's disk is restored to a snapshot that has sent = 5; the store says 7: ahead.
/// Concurrency: engine executor.
class LastMarkers {
 public:
  struct Options {
    std::string directory;  ///< is made if it is not there
    std::string group;
    /// For so long a put whose answer was lost may still land, over a later one.
    Duration late_write_window{};
  };
  /// Failure: corrupted; what the disk says.
  [[nodiscard]] static Task<std::unique_ptr<LastMarkers>> open(World& world, Options options);

  /// The directory is a copy of one that was in use, whose catalogs may have gone on since. Then
  /// nothing here may be used.
  [[nodiscard]] bool is_copy() const { return is_copy_; }
  [[nodiscard]] std::optional<LastMarker> of(const std::string& store) const;
  /// One at a time for each store. Failure: the disk's, and nothing is put; what `put` says.
  [[nodiscard]] Task<void> mark(NextMarker next);
  /// The store was moved to this directory, with its marker.
  [[nodiscard]] Task<void> move(const std::string& store, std::string place);
  /// The catalogs beside it are closed, and complete: from now on a copy is as good.
  [[nodiscard]] Task<void> close();

 private:
  LastMarkers(World& world, Options options);
  [[nodiscard]] Task<void> load();
  [[nodiscard]] Task<void> put(NextMarker& next);
  void doubt(const std::string& store);
  [[nodiscard]] bool may_land(const std::string& store) const;
  [[nodiscard]] Task<void> save();
  [[nodiscard]] std::string to_text() const;

  World& world_;
  Options options_;
  std::string path_;
  std::string home_;  ///< Root::name of the directory
  bool is_copy_ = false;
  bool ended_ = false;
  std::map<std::string, LastMarker> stores_;
  std::set<std::string> busy_;              ///< a marker is being put there
  std::map<std::string, MonoTime> doubts_;  ///< until then an older marker may land
  std::uint64_t changes_ = 0;
  std::uint64_t saved_ = 0;  ///< of the changes
  bool is_saving_ = false;
  Signal done_;
};

}  // namespace godwit

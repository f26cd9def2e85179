#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "coordination/last_markers.h"
#include "replica/classify.h"
#include "store/objects.h"

namespace godwit::replica {

/// Whether a store is still the one that was written to last: it is trusted only while it shows the
/// marker that was put there last (see LastMarkers). A directory that is not mounted, or has become
/// another one, is out of reach.
///
/// One that was emptied or set back gets a marker that says so, before it is compared with its
/// catalog, and one that does not say so afterwards: so neither a crash meanwhile, nor somebody who
/// goes on to remove objects, makes it a whole one.
/// Concurrency: engine executor, one call at a time.
class Identity {
 public:
  /// Calls of the store reach the place that it had, from here on. All arguments outlive this.
  Identity(Store& store, LastMarkers& markers, std::string group, std::string name);

  /// What the store shows now. Failure: precondition_failed for a store of another group, or of
  /// another name in it, or that another process has marked since this one did; unavailable for
  /// another directory than it was; the store's.
  [[nodiscard]] Task<Continuity> check(const Context& context);
  /// Whether it shows the last marker, or a later one. Changes nothing, so it may run beside the
  /// other calls. Failure: the store's.
  [[nodiscard]] Task<bool> is_whole(const Context& context) const;
  /// Whether it had a marker then.
  [[nodiscard]] bool has_marker() const { return there_ > 0; }
  /// Set while the store is not known to be whole again since it was emptied or set back.
  [[nodiscard]] const std::optional<StoreCopy>& copy() const { return copy_; }
  /// Puts the next marker: with `copy`, before a comparison; without, once the catalog knows what
  /// the store has. Failure also: precondition_failed where the last one is gone.
  [[nodiscard]] Task<void> mark(const Context& context, const std::optional<StoreCopy>& copy);
  /// After `check`: tells whoever has put the store's marker that another process serves it now.
  /// For this one it stays a marker of others, until `mark`.
  [[nodiscard]] Task<void> claim(const Context& context);

 private:
  [[nodiscard]] Task<std::uint64_t> read(const Context& context);
  [[nodiscard]] Task<bool> is_elsewhere(const Context& context);
  [[nodiscard]] Task<std::string> put(const Context& context, std::uint64_t number,
                                      const std::optional<StoreCopy>& copy);

  Store& store_;
  LastMarkers& markers_;
  std::string group_;
  std::string name_;
  std::uint64_t there_ = 0;  ///< the number that the store shows; 0: it has no marker
  std::string etag_;         ///< of that marker
  std::string writer_;       ///< the same
  WallTime changed_{};       ///< the newest that was restored with that marker
  std::optional<StoreCopy> copy_;
  std::string self_;        ///< this process, in the markers that it puts
  bool is_marked_ = false;  ///< by this process
};

}  // namespace godwit::replica

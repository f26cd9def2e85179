#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "coordination/last_markers.h"
#include "replica/classify.h"
#include "store/objects.h"

namespace godwit::replica {

/// Detects a store that was emptied, restored or swapped. godwit writes a numbered marker object to
/// each store and trusts the store only while it holds the latest marker (see LastMarkers). A
/// directory that is unmounted or resolves to a different directory counts as unreachable.
///
/// A store that was emptied or restored gets a marker flagged as "copy" before it is compared with
/// its catalog, and an unflagged marker afterwards. The store therefore never appears intact after
/// a crash during the comparison, or while someone is still deleting its objects.
/// Thread safety: engine executor only, one call at a time.
class Identity {
 public:
  /// Binds a directory store to its recorded location. `store` and `markers` must outlive this.
  Identity(Store& store, LastMarkers& markers, std::string group, std::string name);

  /// Reads the store's marker and compares it with the latest marker written.
  /// Errors: precondition_failed if the store belongs to another group, has another name in the
  /// group, or was marked by another process after this process; unavailable if the path leads to a
  /// different directory; store errors.
  [[nodiscard]] Task<Continuity> check(const Context& context);
  /// Returns true if the store holds the latest marker or a newer one, without the "copy" flag.
  /// Changes no state, so it may run concurrently with the other calls. Errors: store errors.
  [[nodiscard]] Task<bool> is_intact(const Context& context) const;
  /// Returns true if the store had a marker at the last `check` or `mark`.
  [[nodiscard]] bool has_marker() const { return number_ > 0; }
  /// Set from when the store is found emptied or restored until it is known to be intact again.
  [[nodiscard]] const std::optional<RestoredStore>& copy() const { return copy_; }
  /// Writes the next marker. Pass `copy` before a comparison, and nullopt once the catalog matches
  /// the store. Errors: precondition_failed if the previous marker is gone; store errors.
  [[nodiscard]] Task<void> mark(const Context& context, const std::optional<RestoredStore>& copy);
  /// Overwrites the marker to notify its writer that another process now serves the store. This
  /// process still treats the marker as foreign until `mark`. Call after `check`.
  [[nodiscard]] Task<void> claim(const Context& context);

 private:
  [[nodiscard]] Task<std::uint64_t> read(const Context& context);
  [[nodiscard]] Task<bool> has_moved(const Context& context);
  [[nodiscard]] Task<std::string> put(const Context& context, std::uint64_t number,
                                      const std::optional<RestoredStore>& copy);

  Store& store_;
  LastMarkers& markers_;
  std::string group_;
  std::string name_;
  std::uint64_t number_ = 0;   ///< the number of the store's marker; 0 if there is none
  std::string etag_;           ///< the marker's ETag
  std::string writer_;         ///< the process that wrote the marker
  WallTime restored_until_{};  ///< if the store was restored: the latest time of a restored object
  std::optional<RestoredStore> copy_;
  std::string writer_id_;   ///< this process's writer ID in markers
  bool is_marked_ = false;  ///< this process has written the store's marker object
};

}  // namespace godwit::replica

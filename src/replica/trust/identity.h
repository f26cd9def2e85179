#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "coordination/last_markers.h"
#include "replica/trust/classify.h"
#include "replica/trust/marker_note.h"
#include "store/objects.h"
#include "world/condition.h"

namespace godwit::replica {

enum class MarkerState : std::uint8_t {
  current,  ///< the store holds the latest marker object
  missing,  ///< the store has no marker object
  outdated  ///< the marker object is old, or flags the store as emptied or restored
};

/// Detects a store that was emptied, restored or swapped. godwit writes a numbered marker object to
/// each store and trusts the store only while it holds the latest marker (see LastMarkers). A
/// directory that is unmounted or resolves to a different directory counts as unreachable.
///
/// A store that was emptied or restored gets a marker flagged as "copy" before it is compared with
/// its catalog, and an unflagged marker afterwards. The store therefore never appears intact after
/// a crash during the comparison, or while someone is still deleting its objects.
/// Thread safety: engine executor only. One call at a time, besides one call of `publish`.
class Identity {
 public:
  /// Pins a directory store to its last known directory. `store` and `markers` must outlive this.
  Identity(Store& store, LastMarkers& markers, std::string group, std::string name);
  /// Sets the store's name in its marker, if that differs from the configured name.
  void set_stored_name(std::string name) { stored_name_ = std::move(name); }
  /// Makes each marker carry its predecessor's note, which is otherwise dropped as outdated.
  void keep_notes() { keeps_notes_ = true; }

  /// Reads the store's marker object and compares its number with the last number godwit wrote.
  /// Errors: precondition_failed if the store belongs to another group, has another name in the
  /// group, or was marked by another process after this process; unavailable if the path leads to a
  /// different directory; store errors.
  [[nodiscard]] Task<Continuity> check(const Context& context);
  /// Reads the store's marker object. Changes no state, so it may run concurrently with the other
  /// calls. Errors: store errors.
  [[nodiscard]] Task<MarkerState> marker_state(const Context& context) const;
  /// Returns true if the store had a marker object at the last `check` or `mark`.
  [[nodiscard]] bool has_marker() const { return number_ > 0; }
  /// Returns true if `data_dir` records that a marker object was written to the store.
  [[nodiscard]] bool was_ever_marked() const;
  /// Returns true if a rollback to any earlier marker object would be detected. That is not so if
  /// the last marker was written while an earlier marker's write could still arrive.
  [[nodiscard]] bool is_confirmed() const;
  /// Returns the details of an emptied or restored store, or nullopt once the store is intact.
  [[nodiscard]] const std::optional<RestoredStore>& copy() const { return copy_; }
  /// Writes the next marker object. Pass `copy` for a restored store, and nullopt once the catalog
  /// matches the store. Errors: precondition_failed if the previous marker is gone; store errors.
  [[nodiscard]] Task<void> mark(const Context& context, const std::optional<RestoredStore>& copy);
  /// Overwrites the store's marker object, so that the previous process notices the takeover. This
  /// process does not count as the store's owner until `mark`. Call after `check`.
  [[nodiscard]] Task<void> claim(const Context& context);

  /// Returns true if the last `check` has succeeded.
  [[nodiscard]] bool is_reached() const { return is_reached_; }
  /// Returns the note of the marker that was last read or written.
  [[nodiscard]] const std::optional<MarkerNote>& note() const { return note_; }
  /// Replaces the marker's note, and keeps the marker's number. Gives a new store its first marker.
  /// Errors: not_found if the marker is missing or was rolled back; precondition_failed if another
  /// process has written the marker, or the marker has a later epoch; store errors.
  [[nodiscard]] Task<void> publish(const Context& context, const MarkerNote& note);

  /// Returns the number of the marker that was last read or written, or 0.
  [[nodiscard]] std::uint64_t number() const { return number_; }
  /// Returns the dump of the catalogs that this marker names, or 0. See dump_trust.h.
  [[nodiscard]] std::uint64_t dump() const { return dump_; }
  /// Returns true if the last `check` has not found the marker that this process had written.
  [[nodiscard]] bool was_overwritten() const {
    return !writer_id_.empty() && (!has_marker() || writer_ != writer_id_);
  }
  /// Writes an unflagged marker that names `dump`. No other call writes such a marker. `data_dir`
  /// records the marker only if the last `check` has returned Continuity::same as `continuity`.
  [[nodiscard]] Task<void> seal(const Context& context, std::uint64_t dump, Continuity continuity);

 private:
  class Call;

  [[nodiscard]] Task<void> until_published(const Context& context);
  [[nodiscard]] Task<void> rewrite(const Context& context);
  [[nodiscard]] Task<void> refresh_etag(const Context& context);
  [[nodiscard]] Error taken_over() const;
  [[nodiscard]] Task<std::uint64_t> read(const Context& context);
  [[nodiscard]] Task<bool> has_moved(const Context& context);
  [[nodiscard]] asio::awaitable<std::string> pin_new_directory(const Context& context);
  [[nodiscard]] Task<std::string> put(const Context& context, std::uint64_t number,
                                      const std::optional<RestoredStore>& copy,
                                      std::uint64_t dump = 0);

  Store& store_;
  LastMarkers& markers_;
  std::string group_;
  std::string name_;
  std::string stored_name_ = name_;
  std::uint64_t number_ = 0;   ///< sequence number in the store's marker object; 0: no marker
  std::string etag_;           ///< the marker object's ETag
  std::string writer_;         ///< ID of the process that wrote the marker object
  WallTime restored_until_{};  ///< if the store was restored: the latest time of a restored object
  std::optional<RestoredStore> copy_;
  std::string writer_id_;   ///< the ID that this process writes into marker objects
  bool is_marked_ = false;  ///< this process has written the store's marker object
  std::uint64_t dump_ = 0;
  bool is_reached_ = false;
  bool is_rolled_back_ = false;  ///< from the `check` that has found this until the next marker
  bool keeps_notes_ = false;
  std::optional<MarkerNote> note_;
  std::optional<MarkerNote> next_note_;  ///< set during `publish`, which excludes other calls
  std::uint64_t published_ = 0;  ///< the number of the marker that `publish` has last written
  std::size_t calls_ = 0;        ///< that are in flight and change the fields above
  ConditionVariable call_ended_;
};

}  // namespace godwit::replica

#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "replica/log/place.h"
#include "store/store.h"

namespace godwit::log {

/// How a process that opens a store stops its predecessor. All processes must use the same method.
enum class Fencing : std::uint8_t {
  seals,   ///< The opener takes the name of the next segment, with a conditional create.
  claims,  ///< The opener announces itself, and waits until the predecessor must have noticed.
  /// The opener announces itself, and deletes the predecessor's claim, which that process reads
  /// after each segment. No name is contested, so a directory can append segments to a file.
  revocations
};

inline constexpr std::string_view kSegmentKeys = ".godwit/log/";
inline constexpr std::string_view kCheckpointKeys = ".godwit/checkpoints/";

[[nodiscard]] std::string segment_key(const Place& place);
[[nodiscard]] std::string manifest_key(const Place& place);
[[nodiscard]] std::string part_key(const Place& checkpoint, std::size_t part);

/// Returns the cheapest fencing that `store` supports.
[[nodiscard]] Fencing best_fencing(const Capabilities& store);

/// A claim, a manifest, a part of a checkpoint, or the segments from `place` on. A segment belongs
/// to the last object of its run that does not begin later.
struct ListedObject {
  std::string key;
  Place place;
  WallTime modified{};  ///< by the store's clock
};

/// Returns true if `listed` has an object for each segment of the run of `last` that follows
/// `after`, up to `last`. REQUIRES: `listed` is in order; no object has several segments.
[[nodiscard]] bool has_segments(std::span<const ListedObject> listed, Place after,
                                const Place& last);

/// Reads and writes the objects of one store's log. The store must list what it has written.
/// Errors of all calls: the store's. Thread safety: engine executor only.
class LogObjects {
 public:
  /// `store` must outlive this object. REQUIRES: with seals, the store has `put_if_absent`.
  LogObjects(Store& store, Fencing fencing);

  [[nodiscard]] Store& store() const { return store_; }
  [[nodiscard]] Fencing fencing() const { return fencing_; }
  /// Returns true if an object can have several segments.
  [[nodiscard]] bool has_files() const { return fencing_ == Fencing::revocations; }

  /// Lists the objects below `folder` from the place `first` on, in order.
  [[nodiscard]] Task<std::vector<ListedObject>> list(const Context& context,
                                                     std::string_view folder,
                                                     const Place& first = {});
  /// Returns the name of the object to which the segment `place` belongs.
  [[nodiscard]] Task<Place> find_holder(const Context& context, const Place& place);
  /// Errors: not_found; corrupted above `max_size` bytes.
  [[nodiscard]] Task<std::string> read(const Context& context, const std::string& key,
                                       Bytes max_size);
  [[nodiscard]] Task<bool> exists(const Context& context, const std::string& key);
  [[nodiscard]] Task<void> write(const Context& context, const std::string& key,
                                 std::string_view bytes);
  /// Writes a segment, a seal or a claim. With seals, returns false if another process has taken
  /// the name. Retries for about two seconds. An earlier attempt with the same bytes counts as this
  /// call's own.
  [[nodiscard]] Task<bool> create(const Context& context, const Place& place,
                                  std::string_view bytes);
  /// Writes a segment into the object `holder`, at `offset`. Errors: as for PutOptions::append_at.
  [[nodiscard]] Task<void> append(const Context& context, const Place& holder, Bytes offset,
                                  std::string_view bytes);
  /// Deletes all `keys`, or returns the first error.
  [[nodiscard]] Task<void> remove(const Context& context, std::span<const std::string> keys);

  /// Makes sure that the store has a *reserve*: an object of `size` bytes, which `write` and
  /// `create` delete if the store is full. A full store can therefore still log its deletes.
  [[nodiscard]] Task<void> keep_reserve(const Context& context, Bytes size);
  /// Returns true if the store has been full, and has had no room for a new reserve since.
  [[nodiscard]] bool has_spent_reserve() const { return has_spent_reserve_; }

 private:
  [[nodiscard]] Task<PutResult> put(const Context& context, const std::string& key,
                                    std::string_view bytes, const PutOptions& options);

  Store& store_;
  const Fencing fencing_;
  bool has_spent_reserve_ = false;
};

}  // namespace godwit::log

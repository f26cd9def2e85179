#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "objects/bucket.h"
#include "replica/format/upload_state.h"

namespace godwit::objects {

/// Reads and writes the upload state of one group (replica/format/upload_state.h).
/// Errors of all calls: those of the group. Use only on the event loop thread.
class UploadTable {
 public:
  /// Uses the group, the context and the timeout of `bucket`.
  explicit UploadTable(Bucket bucket);

  /// Returns the beginning of all upload IDs of the bucket, so that its records are adjacent.
  [[nodiscard]] std::string id_prefix() const;
  /// Returns a new upload ID: `id_prefix`, the time in seconds, so that a bucket's IDs sort by age,
  /// and 128 random bits.
  [[nodiscard]] std::string new_id() const;

  /// Returns the size of the parts in this node's catalog, for an upload ID or for `id_prefix`.
  /// Parts outlast their upload for a while. Cost: constant.
  [[nodiscard]] Task<Bytes> part_bytes(std::string ids) const;
  /// Returns the size of the parts of the bucket's open uploads. Scans the uploads' local records.
  [[nodiscard]] Task<Bytes> open_part_bytes() const;

  /// Returns the upload's record, or nullopt if there is none. `id` may be any client input.
  [[nodiscard]] Task<std::optional<replica::UploadRecord>> find(const std::string& id) const;
  /// Returns the value of `key`, or nullopt if the key is absent.
  [[nodiscard]] Task<std::optional<std::string>> read(std::string key) const;
  /// Returns the system records below `prefix`, by key. Costs one listing, and a read for each
  /// record that has not reached this node yet.
  [[nodiscard]] Task<std::map<std::string, std::string>> read_below(std::string prefix) const;
  /// Writes the record of a new upload. Errors: also those of Bucket::apply.
  [[nodiscard]] Task<void> create(const std::string& id, const replica::UploadRecord& record) const;
  [[nodiscard]] Task<void> write(std::string key, std::string value,
                                 WriteParams options = {}) const;
  /// Returns the keys below `prefix`.
  [[nodiscard]] Task<std::set<std::string>> keys_below(std::string prefix) const;
  [[nodiscard]] Task<void> remove(std::string key, WriteParams options = {}) const;

  /// Returns true if the parts of an upload that was completed at `time` can be deleted: no working
  /// target has yet to assemble the object, or the targets have had an hour to do so.
  [[nodiscard]] bool are_parts_spent(WallTime time) const;
  /// Deletes the data and the records of the upload's parts.
  [[nodiscard]] Task<void> remove_parts(const std::string& id) const;
  /// Aborts the uploads that are older than `expiry`, unless `expiry` is 0, and returns their
  /// number. Also deletes what remains of completed and aborted uploads. Call this periodically.
  [[nodiscard]] Task<std::uint64_t> sweep(Duration expiry) const;

 private:
  [[nodiscard]] Task<std::vector<ListEntry>> next_page(Listing& listing) const;
  [[nodiscard]] Task<void> sweep_parts(std::string_view folder) const;

  Bucket bucket_;
  World& world_ = bucket_.context.world();
};

}  // namespace godwit::objects

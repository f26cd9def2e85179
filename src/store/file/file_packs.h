#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "store/file/file_parts.h"
#include "world/disk.h"

namespace godwit::file {

class Tree;
struct OpenedFile;

/// Writes the parts of a group's upload once, although each part is an object (decision 48).
///
/// The data of `.godwit/parts/ID.NUMBER.TOKEN` goes to the upload's *pack*, a file in
/// `.godwit/packs`, at the offset that the part will have if all parts are equal. The part's own
/// file is one hole, whose record names that offset. A completion links the pack to its key, and
/// the delete of the last part removes the pack's own name.
///
/// The data of a stored part never changes. Only the process that created a pack writes to it, and
/// a part that is repeated, too large or late becomes an ordinary file.
/// Thread-safe; all calls except `name_for` block.
class Packs {
 public:
  explicit Packs(const Tree& tree) : tree_(tree) {}

  /// The location of an object's data.
  struct Extent {
    std::shared_ptr<File> file;
    Bytes offset = 0;
  };

  /// Returns the name of the pack for the part `key`, or "" for any other key.
  [[nodiscard]] static std::string name_for(std::string_view key);

  /// Reserves a place for `key` while the result's file is open. Returns nullopt if the object must
  /// be an ordinary file.
  [[nodiscard]] Result<std::optional<Extent>> claim(const std::string& key, Bytes size);
  /// Makes the data in a claimed place durable and immutable. Call before publishing the part.
  [[nodiscard]] Result<void> keep(const std::string& key, const Extent& place);
  /// Returns the data of any object, and may take `opened.file`. Errors: not_found.
  [[nodiscard]] Result<Extent> data_of(const std::string& key, OpenedFile& opened) const;
  /// Ends all claims in the pack of `parts`, and opens the pack for their completion. Returns null
  /// unless the pack holds exactly the parts with a `source`, each at its final offset.
  [[nodiscard]] Result<std::unique_ptr<File>> seal(std::span<const PartFile> parts);
  /// Returns true if one of the links of `file` is a pack that this process has created.
  [[nodiscard]] bool contains(const FileStat& file);

  /// Removes the pack `name` unless a part or a claim needs it. Ignores an invalid name.
  [[nodiscard]] Result<void> release(const std::string& name);
  /// Returns the names of the packs that a crash has left without parts.
  [[nodiscard]] Result<std::vector<std::string>> unused();
  [[nodiscard]] std::string path_of(const std::string& name) const;

 private:
  struct Slot {
    std::weak_ptr<File> writer;
    std::string key;  ///< set once the data is immutable
  };
  struct Pack {
    FileStat created;
    Bytes stride = 0;             ///< 0 if the pack accepts no parts
    std::map<Bytes, Slot> slots;  ///< by offset
    std::string last_part;        ///< a path that spares `is_needed` a listing while it exists

    [[nodiscard]] bool has_writers() const;
  };

  // These functions need `mutex_`.
  [[nodiscard]] Result<void> create(const std::string& name, Bytes stride);
  [[nodiscard]] Result<std::unique_ptr<File>> reopen(const std::string& name);
  [[nodiscard]] Result<bool> is_needed(const std::string& name);

  const Tree& tree_;
  std::mutex mutex_;
  std::map<std::string, Pack> packs_;
};

}  // namespace godwit::file

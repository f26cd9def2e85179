#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "world/disk.h"

/// The state of a simulated disk in two versions: live (visible to processes) and durable.
namespace godwit::sim_storage {

/// A source of 64 uniformly random bits.
using Random = std::function<std::uint64_t()>;

/// Returns true with probability `share`. Consumes one random number.
[[nodiscard]] bool strikes(const Random& random, double share);

/// Which unsynced changes can survive a power loss.
enum class Losses : std::uint8_t {
  any_subset,  ///< each sector, attribute and name independently, as POSIX allows
  in_order     ///< a prefix of each file's changes, as on journaling file systems
};

struct Contents {
  std::string bytes;
  WallTime modified{};
  std::map<std::string, std::string> attributes;
};

/// A change to a file that is not durable yet.
struct FileChange {
  enum class Kind : std::uint8_t { write, truncate, attribute, time };
  Kind kind = Kind::write;
  Bytes offset = 0;   // write offset, or the new size after a truncation
  std::string bytes;  // written data, or the attribute value
  std::string name;   // attribute name
  WallTime modified{};
};

struct Inode {
  FileType type = FileType::regular;
  std::uint64_t number = 0;
  std::string link;  // target of a symbolic link
  // The next two fields become durable with the directory entry, so a power loss keeps them.
  WallTime changed{};  // ctime
  Permissions permissions;
  std::uint64_t links = 0;      // the number of live directory entries
  std::weak_ptr<void> writers;  // shared by the files that are open for writing
  Contents live;
  Contents durable;
  std::vector<FileChange> unsynced;
  std::map<std::string, std::shared_ptr<Inode>> entries;  // directories only
  std::map<std::string, std::shared_ptr<Inode>> durable_entries;

  /// Applies `change` to the contents that processes see (`live`), and records it as not durable.
  void change(FileChange change);
  /// `sync` makes all changes durable. `drop_unsynced` models a failed fsync, which marks the
  /// changes clean without writing them.
  void sync();
  void drop_unsynced() { unsynced.clear(); }
  /// Reverts to the durable state plus a random share (`survival`) of the unsynced changes.
  void lose_power(const Random& random, Losses losses, double survival);
  /// Recomputes `links` below this directory, after a power loss.
  void count_links();
};
using InodePtr = std::shared_ptr<Inode>;

[[nodiscard]] FileStat stat_of(const Inode& inode);

/// An atomic change to directory entries: a creation, a removal or a rename (two steps).
struct NameChange {
  struct Step {
    InodePtr directory;
    std::string name;
    InodePtr inode;  // null removes the entry
  };
  std::vector<Step> steps;
  InodePtr emptied;  // a removed directory; depends on the changes that emptied it
};

/// The directory changes that are not durable yet, in order.
///
/// A change survives a power loss only with its dependencies: earlier changes to the same name, and
/// the changes that emptied a directory that it removes. Other changes are independent, as in
/// POSIX.
class NameLog {
 public:
  void apply(NameChange change);
  /// Makes the changes to `directory` durable, together with their dependencies.
  void sync(const InodePtr& directory);
  void sync_all();
  void lose_power(const Random& random, double survival);

 private:
  std::vector<NameChange> unsynced_;
};

}  // namespace godwit::sim_storage

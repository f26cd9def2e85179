#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "godwit/object.h"
#include "world/time.h"

namespace godwit {

enum class FileType : std::uint8_t { regular, directory, symlink, other };

struct FileStat {
  FileType type = FileType::other;
  Bytes size = 0;
  WallTime modified{};
  /// The ctime: when the file's contents, metadata or name last changed, by the file system's
  /// clock. Cannot be set. After a power loss, a file that kept its name also keeps its ctime.
  WallTime changed{};
  std::uint64_t device = 0;  ///< `device` and `inode` together identify the file
  std::uint64_t inode = 0;
  Permissions permissions{};
  std::uint64_t links = 1;  ///< the number of the file's names

  bool operator==(const FileStat&) const = default;
};

/// What a file system is known to support. False means no guarantee.
struct FileSystem {
  bool has_links_and_holes = false;  ///< sparse files and hard links work
  bool has_cached_reads = false;     ///< see `Disk::read_cached`
  bool has_sync_all =
      false;  ///< `Disk::sync_all` is as good as a sync of each file, even an unnamed one
};

/// The information that a listing needs about a file.
struct FileFacts {
  FileStat stat;
  std::optional<std::string> attribute;  ///< nullopt if absent or not readable by this user
};

/// The result of `Disk::inspect`: the directory's stat and one result per requested name, in order.
struct Inspection {
  FileStat directory;
  std::vector<Result<FileFacts>> entries;
};

struct DirectoryEntry {
  std::string name;
  FileType type = FileType::other;
};

enum class OpenMode : std::uint8_t {
  read,
  write_new,       ///< creates the file; precondition_failed if the file exists
  write_private,   ///< like `write_new`, but owner-only regardless of the umask
  write_existing,  ///< opens for writing at offsets; not_found if the file is missing
};

enum class OnExisting : std::uint8_t { replace, fail };

/// An open file. All calls block, so make them on the blocking pool. Reads and writes at different
/// offsets may run concurrently.
/// Errors include the path: no_space, permission_denied, not_found, unavailable (I/O error).
class File {
 public:
  virtual ~File() = default;  ///< closes the file; a crash may lose unsynced data

  [[nodiscard]] virtual Result<std::size_t> read_at(Bytes offset, MutableByteSpan into) = 0;
  /// Writes all of `bytes`.
  [[nodiscard]] virtual Result<void> write_at(Bytes offset, ByteSpan bytes) = 0;
  /// Makes contents, size, attributes and times durable (fsync). The directory entry needs
  /// `Disk::sync_directory`.
  [[nodiscard]] virtual Result<void> sync() = 0;
  [[nodiscard]] virtual Result<void> truncate(Bytes size) = 0;
  [[nodiscard]] virtual Result<FileStat> stat() = 0;
  /// Copies a range to the same offset in this file, preserving holes. Copies inside the kernel if
  /// possible (reflink, copy_file_range), otherwise through memory.
  [[nodiscard]] virtual Result<void> copy_from(File& source, Bytes offset, Bytes count) = 0;
  /// Like `copy_from`, but writes at offset `to` and copies holes as zeros.
  [[nodiscard]] virtual Result<void> copy_range(File& source, ByteRange range, Bytes to) = 0;
  /// Get and set an extended attribute. An absent attribute is nullopt.
  /// Errors: unsupported if the file system has no extended attributes or the value does not fit.
  [[nodiscard]] virtual Result<std::optional<std::string>> attribute(const std::string& name) = 0;
  [[nodiscard]] virtual Result<void> set_attribute(const std::string& name,
                                                   const std::string& value) = 0;
  [[nodiscard]] virtual Result<void> set_modified(WallTime modified) = 0;
  /// Sets mode, owner and group; also works on a directory opened for reading. Skips an owner or
  /// group that this process may not assign. A skipped group gets no more access than other users.
  /// Succeeds on file systems without permissions.
  [[nodiscard]] virtual Result<void> set_permissions(const Permissions& wanted) = 0;
  /// Returns false only if no process has the file open or mapped for writing.
  /// REQUIRES: the file was opened with `OpenMode::read`.
  [[nodiscard]] virtual bool may_have_writers() = 0;
};

/// Maximum size of an extended attribute on Linux (XATTR_SIZE_MAX).
inline constexpr std::size_t kLargestAttribute = 64 * kKiB;

/// Free and total space of a file system.
struct DiskSpace {
  Bytes free = 0;  ///< available to unprivileged users
  Bytes total = 0;
  std::uint64_t free_inodes = 0;
  std::uint64_t total_inodes = 0;  ///< 0 if the file system has no limit
};

/// Access rights of a new file or directory.
enum class Access : std::uint8_t {
  shared,      ///< determined by the umask
  owner_only,  ///< regardless of the umask
};

/// Whether to follow symbolic links.
enum class Links : std::uint8_t { follow, refuse };

class Root;

/// The file system interface. All calls block. Paths are absolute. The simulated implementation is
/// in memory, injects faults and loses unsynced data in a crash.
/// Errors: the codes of `File`; not_found also if a path component is not a directory.
class Disk {
 public:
  virtual ~Disk() = default;

  /// Returns a view of the file system that never follows symbolic links, so a path cannot escape
  /// its directory. A link in the middle of a path counts as a non-directory. A link in the last
  /// component can be passed to `stat` but not opened.
  [[nodiscard]] virtual Disk& without_links() { return *this; }
  /// Resolves the symbolic links in `path`. Components that do not exist are left unchanged.
  [[nodiscard]] virtual std::string resolve(const std::string& path) { return path; }
  /// Returns a guard that detects an unmounted or replaced `directory`. Must not outlive `*this`.
  [[nodiscard]] virtual std::unique_ptr<Root> root(const std::string& directory, Links links);

  [[nodiscard]] virtual Result<std::unique_ptr<File>> open(const std::string& path,
                                                           OpenMode mode) = 0;
  /// Creates an anonymous file in `directory` (O_TMPFILE). The file disappears when closed, unless
  /// `link` names it. Errors: not_found; unsupported if the file system has no O_TMPFILE.
  [[nodiscard]] virtual Result<std::unique_ptr<File>> open_unnamed(
      const std::string& directory) = 0;
  /// Atomically gives the name `path` to an open file of this disk.
  /// Errors: precondition_failed if `path` exists; not_found; unsupported.
  [[nodiscard]] virtual Result<void> link(File& file, const std::string& path) = 0;
  [[nodiscard]] virtual Result<FileStat> stat(const std::string& path) = 0;
  /// Returns all entries except "." and "..", unordered.
  [[nodiscard]] virtual Result<std::vector<DirectoryEntry>> list(const std::string& directory) = 0;
  /// Returns the stat and, for regular files, the extended attribute `attribute` of several entries
  /// in one directory. Much cheaper than separate calls per entry.
  [[nodiscard]] virtual Result<Inspection> inspect(const std::string& directory,
                                                   std::span<const std::string> names,
                                                   const std::string& attribute) = 0;
  /// Creates a directory and its parents; succeeds if it exists. `access` applies only to the last
  /// component. Errors: precondition_failed if a component exists but is not a directory.
  [[nodiscard]] virtual Result<void> make_directory(const std::string& path, Access access) = 0;
  /// Removes all group and other permissions from a directory.
  [[nodiscard]] virtual Result<void> close_to_others(const std::string& /*directory*/) {
    return {};
  }
  /// Renames atomically. Errors: precondition_failed if `to` exists under `OnExisting::fail`;
  /// unsupported if `to` is on another file system.
  [[nodiscard]] virtual Result<void> rename(const std::string& from, const std::string& to,
                                            OnExisting on_existing) = 0;
  [[nodiscard]] virtual Result<void> remove_file(const std::string& path) = 0;
  /// Removes an empty directory. Errors: precondition_failed if the directory is not empty.
  [[nodiscard]] virtual Result<void> remove_directory(const std::string& path) = 0;
  /// Makes the entries of `directory` durable (fsync of the directory).
  [[nodiscard]] virtual Result<void> sync_directory(const std::string& directory) = 0;
  /// Makes all earlier writes to the file system of `path` durable (syncfs). One call replaces
  /// thousands of `File::sync` calls.
  [[nodiscard]] virtual Result<void> sync_all(const std::string& path) = 0;
  /// Returns the free and total space of the file system that holds `path`.
  [[nodiscard]] virtual Result<DiskSpace> space(const std::string& path) {
    return fail(Code::unsupported, "cannot determine the free space of " + path);
  }
  /// Describes the file system that holds `path`.
  [[nodiscard]] virtual Result<FileSystem> file_system(const std::string& path) = 0;
  /// Returns true if the file at `path` still has the stat `known`, and fills `into`, which may be
  /// empty, from `offset`. Unlike all other calls, uses only the kernel's caches, and so may run on
  /// the event loop. After false, a blocking call must find the answer or the error.
  /// REQUIRES: `known` is a regular file on a file system with `has_cached_reads`.
  [[nodiscard]] virtual bool read_cached(const std::string& path, const FileStat& known,
                                         Bytes offset, MutableByteSpan into) = 0;
  /// Locks a file exclusively, creating it if needed, until the result is destroyed or the process
  /// exits. Errors: precondition_failed if the file is already locked.
  [[nodiscard]] virtual Result<std::shared_ptr<void>> lock(const std::string& path) = 0;
};

/// Guards against a path that starts to refer to a different directory, for example because a disk
/// was unmounted or the directory was replaced by a copy. Thread-safe.
class Root {
 public:
  virtual ~Root() = default;
  /// Returns an identifier of the directory now at the path. The identifier survives renames and
  /// remounts, but differs for a copy and for the directory under a mount point. Blocks.
  /// Errors: not_found.
  [[nodiscard]] virtual Result<std::string> name() = 0;
  /// Pins `disk()` to the directory identified by `name`: calls fail with `unavailable` while the
  /// path refers to another directory or is missing. "" accepts any directory. Has no effect in a
  /// simulation.
  virtual void bind(std::string name) = 0;
  [[nodiscard]] virtual Disk& disk() = 0;
  /// Makes this thread's calls of `disk()` one operation, until the same thread destroys the
  /// result. An operation checks the root once, and opens each directory once. Calls may nest.
  [[nodiscard]] virtual std::shared_ptr<void> begin_operation() { return nullptr; }
};

/// Reads a small file completely. A file that is too large is an error, not truncated.
/// Errors: invalid_argument if the file exceeds `max_size` bytes; any from `Disk` and `File`.
[[nodiscard]] Result<std::string> read_file(Disk& disk, const std::string& path, Bytes max_size);
/// Like `read_file`, but returns nullopt if the file does not exist.
[[nodiscard]] Result<std::optional<std::string>> read_file_if_there(Disk& disk,
                                                                    const std::string& path,
                                                                    Bytes max_size);
/// Like `read_file_if_there`, but fails with invalid_argument if the mode gives access to other
/// users. Read access for the group is allowed.
[[nodiscard]] Result<std::optional<std::string>> read_secret_if_there(Disk& disk,
                                                                      const std::string& path,
                                                                      Bytes max_size);

/// Atomically and durably replaces the file at `path` with `bytes`, and returns the new file open
/// for writing. The directory must exist; the caller syncs the directory's own entry. Writes
/// `path`.new first, so calls for the same path must not overlap.
/// Errors: any from `Disk` and `File`, with an unknown outcome once the rename has started.
[[nodiscard]] Result<std::unique_ptr<File>> replace_file(Disk& disk, const std::string& path,
                                                         ByteSpan bytes,
                                                         Access access = Access::shared);

/// Returns true if `mode` grants any permission to the group or to other users.
[[nodiscard]] constexpr bool is_open_to_others(std::uint32_t mode) { return (mode & 077U) != 0; }

/// Creates an owner-only directory, or restricts an existing directory to its owner. An existing
/// non-empty directory is restricted only if one of `own_paths` exists, because it might
/// otherwise belong to another program or to the system.
/// Errors: permission_denied and precondition_failed, both with a hint; any from `Disk`.
[[nodiscard]] Result<void> make_private_directory(Disk& disk, const std::string& path,
                                                  std::span<const std::string> own_paths);

}  // namespace godwit

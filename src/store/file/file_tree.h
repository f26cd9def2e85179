#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "store/disk_reserve.h"
#include "store/file/file_durable_dirs.h"
#include "store/file/file_metadata.h"
#include "store/file/file_name.h"
#include "store/file/file_own_names.h"
#include "store/file/file_records.h"
#include "store/file/file_unflushed.h"
#include "store/store.h"
#include "world/disk.h"

namespace godwit::file {

/// When written data becomes durable.
enum class Fsync : std::uint8_t {
  always,  ///< before each put returns
  /// At `flush`. A power loss before the flush may corrupt new files (see file_unflushed.h). Data
  /// that overwrites an existing file is still fsynced first.
  batch,
  never
};

enum class SymlinkPolicy : std::uint8_t { skip, follow, error };

/// How a listing treats a root directory that does not exist.
enum class MissingRoot : std::uint8_t { error, empty };

/// How a write treats a key whose path is taken: by a directory, by a file in place of a parent, or
/// by a name that differs only in case.
enum class OnCollision : std::uint8_t {
  fail,
  /// Publishes the file under the key's escaped name, where the object stays until its own path is
  /// free (file_own_names.h). A file at the key's own path takes precedence.
  escape
};

struct TreeOptions {
  std::string root;  ///< absolute, with symbolic links resolved and no trailing '/'
  MissingRoot missing = MissingRoot::error;
  Fsync fsync = Fsync::always;
  SymlinkPolicy symlinks = SymlinkPolicy::skip;
  OnCollision collisions = OnCollision::fail;
  MetadataCopies copies = MetadataCopies::of_sidecars;
  std::shared_ptr<DiskReserve> reserve = std::make_shared<DiskReserve>();
};

class Tree;

/// A staging file for a new object. Removed on destruction unless committed.
struct StagingFile {
  std::string path;  ///< empty while the file is anonymous
  std::unique_ptr<File> file;
  Disk* disk = nullptr;
  std::string spare_path;     ///< temporary name, used if the file has to be renamed into place
  bool described = false;     ///< the object's metadata is already written
  bool synced = false;        ///< with Fsync::batch: the data is already durable
  bool shares_syncs = false;  ///< The caller syncs the file before `commit`, and then its name.
  bool is_beside = false;     ///< the file comes from `stage_beside`
  /// The source tree of a copy. New directories get the permissions of the same paths there. If
  /// null, the umask applies.
  const Tree* model_tree = nullptr;
  std::optional<Permissions> permissions;  ///< the source's permissions, if the source is a file
  std::optional<ByteSpan> content;         ///< all of the file, if that is in memory
  const LinkSource* link = nullptr;        ///< set if the file is an object already
  bool is_replacement = false;             ///< the commit has found a file under the key

  StagingFile() = default;
  StagingFile(StagingFile&& other) noexcept;
  ~StagingFile();
};

/// A file opened for reading, with its state at the time of opening.
struct OpenedFile {
  std::unique_ptr<File> file;
  FileStat stat;
  std::optional<Record> record;
  Trust trust = Trust::sound;
  bool is_escaped = false;  ///< a collision has put the file under its escaped name

  [[nodiscard]] std::string etag() const {
    return etag_of(stat, record ? &*record : nullptr, trust);
  }
  /// Returns the stored metadata. If the file was modified since, omits the stale mtime and MD5.
  [[nodiscard]] Metadata metadata() const;
  [[nodiscard]] ObjectInfo info(const std::string& key) const;
};

/// Number of leading bytes of a file to compare, to tell a rewritten file from an appended file.
inline constexpr Bytes kPrefixLength = 4 * kKiB;
/// Reads up to `max_size` bytes from the start of a file.
/// Errors: a retryable precondition_failed if the file no longer matches `stat`.
[[nodiscard]] Result<std::string> beginning_of(File& file, const FileStat& stat, Bytes max_size);

/// The blocking file system operations of the `file:` store. Call on the thread pool for blocking
/// work. Accesses nothing outside the root directory unless symbolic links are followed.
/// Thread-safe.
class Tree {
 public:
  Tree(Disk& disk, const TreeOptions& options);

  [[nodiscard]] const TreeOptions& options() const { return options_; }
  [[nodiscard]] Disk& disk() const { return disk_; }
  /// Returns the store's root directory; see `Root`.
  [[nodiscard]] Root& root() const { return *root_; }
  /// Discards what was learned about the root, which may now be another directory. Does no I/O.
  void forget_root() const;
  [[nodiscard]] const Records& records() const { return records_; }
  /// Returns whether a power loss may have corrupted the file (never, if the file was fsynced).
  [[nodiscard]] Result<Trust> trust(const FileStat& file,
                                    const std::optional<Record>& record) const;
  [[nodiscard]] std::string path_of(const std::string& key) const {
    return options_.root + "/" + name_of_key(key);
  }
  /// Returns the path of `name` under `.godwit`.
  [[nodiscard]] std::string own_path(const std::string& name) const;

  /// Fails with unavailable if the root exists but is not a directory, so that its objects do not
  /// look deleted. A missing root is not an error.
  [[nodiscard]] Result<void> check_root() const;
  /// Returns the stat of a regular file. Errors: not_found, also for other file types; see also
  /// `check_root`.
  [[nodiscard]] Result<FileStat> stat(const std::string& key) const;
  /// Describes an object, and sets `*file`, if given, to the stat of its file.
  [[nodiscard]] Result<ObjectInfo> info(const std::string& key, FileStat* file = nullptr) const;
  /// Opens a regular file. Errors: not_found, also for other file types; permission_denied.
  [[nodiscard]] Result<OpenedFile> open(const std::string& key) const;

  /// Creates an invisible staging file for `key`. Prefers an anonymous file, which vanishes in a
  /// crash, and falls back to a file in `.godwit/tmp` named after `random`. For `model_tree`, see
  /// `StagingFile`.
  [[nodiscard]] Result<StagingFile> stage(const std::string& key, std::uint64_t random,
                                          const Tree* model_tree = nullptr) const;
  /// Writes the metadata and mtime ahead of `commit`, if `options.modified` is known, so that a
  /// single fsync covers the metadata, the mtime and the data.
  [[nodiscard]] Result<void> describe(StagingFile& staged, const PutOptions& options,
                                      Bytes size) const;
  /// Sets the staging file's metadata, permissions and mtime, syncs as the `Fsync` policy requires,
  /// and atomically publishes the file as `key`. Removes empty directories that are in the way.
  /// Errors: precondition_failed; no_space; invalid_argument for `OnCollision::fail`. Never
  /// not_found. The outcome is unknown if the file is visible but a power loss could still undo the
  /// change.
  [[nodiscard]] Result<PutResult> commit(StagingFile& staged, const std::string& key,
                                         const PutOptions& options) const;
  /// Makes the entries of `directory` durable, and the path that leads to it. Costs one sync, plus
  /// one per ancestor on the first call for a directory.
  [[nodiscard]] Result<void> sync_names(std::string directory) const {
    return durable_dirs_.sync(std::move(directory));
  }
  /// Makes all changes so far durable, with one `syncfs`. That includes a killed process's changes.
  [[nodiscard]] Result<void> flush() const;
  /// Removes the file and any directories that become empty. Fails with Outcome::unknown if the
  /// removal is not durable; a retry makes it durable.
  [[nodiscard]] Result<void> remove(const std::string& key) const;
  /// Spares `folder` from the removal of empty directories, in place of the previous such folder.
  /// The next body would otherwise create its folders again, and wait for a sync of each.
  void keep_folder(std::string folder) const;
  /// Returns false if a component of `key` exists only in a different case on a case-insensitive
  /// file system. On such a file system, lists every directory on the path.
  [[nodiscard]] Result<bool> has_exactly(const std::string& key) const;

 private:
  friend class OwnNames;

  // These three functions use the path `key`, and never the escaped name.
  [[nodiscard]] Result<OpenedFile> open_path(const std::string& key) const;
  [[nodiscard]] Result<PutResult> commit_path(StagingFile& staged, const std::string& key,
                                              const PutOptions& options) const;
  [[nodiscard]] Result<void> remove_path(const std::string& key) const;
  [[nodiscard]] Result<PutResult> commit_beside(StagingFile& staged, const std::string& key,
                                                const PutOptions& options) const;
  template <class T>
  [[nodiscard]] Result<T> check_root_on_error(Result<T> result) const;
  [[nodiscard]] Result<ObjectInfo> read_info(const std::string& key, FileStat* stat) const;
  /// Detects, once, whether names are case-insensitive, by probing `path` in the opposite case.
  void learn_case(const std::string& path) const;
  [[nodiscard]] Result<void> claim_path(StagingFile& staged, const std::string& key,
                                        OnExisting on_existing) const;
  [[nodiscard]] Result<void> publish(StagingFile& staged, const std::string& key,
                                     OnExisting on_existing) const;
  /// Creates the root and the parent directories of `key`, if missing.
  [[nodiscard]] Result<void> make_directories(const std::string& key, const Tree* model_tree) const;
  [[nodiscard]] bool remove_empty_tree(const std::string& directory) const;
  [[nodiscard]] Result<std::unique_ptr<File>> unnamed(const std::string& key,
                                                      const Tree* model_tree) const;
  [[nodiscard]] Result<void> make_staging_directory() const;
  [[nodiscard]] Result<void> link_to_staging_directory(StagingFile& staged) const;
  [[nodiscard]] Result<bool> is_on_root_device(const FileStat& staged) const;
  [[nodiscard]] Result<void> move(StagingFile& staged, const std::string& to,
                                  OnExisting on_existing) const;
  [[nodiscard]] Result<void> prepare_replacement(StagingFile& staged,
                                                 const FileStat& replaced) const;
  [[nodiscard]] Result<void> move_into_place(StagingFile& staged, const std::string& key,
                                             OnExisting on_existing) const;

  std::unique_ptr<Root> root_;
  Disk& disk_;
  TreeOptions options_;
  Records records_;
  Unflushed unflushed_;
  OwnNames own_names_{*this};
  enum class Case : std::uint8_t { unknown, kept, folded };
  mutable std::atomic<Case> case_ = Case::unknown;
  mutable std::atomic<bool> has_unnamed_ = true;
  mutable std::atomic<std::uint64_t> device_ = 0;  // the root's device; 0 until known
  /// Makes the check for a name in another case atomic with the creation of a name.
  mutable std::mutex case_mutex_;
  mutable std::mutex kept_folder_mutex_;
  mutable std::string kept_folder_;
  mutable DurableDirectories durable_dirs_{disk_, options_.root};
};

/// Writes `bytes` to the file `key` at `offset`, and syncs the file unless the policy is `never`.
/// Errors: as for `PutOptions::append_at`; no_space.
[[nodiscard]] Result<PutResult> append(const Tree& tree, const std::string& key, Bytes offset,
                                       ByteSpan bytes);

}  // namespace godwit::file

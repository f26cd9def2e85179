#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "store/file/file_metadata.h"
#include "store/file/file_records.h"
#include "store/file/file_unflushed.h"
#include "store/store.h"
#include "world/disk.h"

namespace godwit::file {

/// When what was written is on stable storage.
enum class Fsync : std::uint8_t {
  always,  ///< before each put returns
  batch,   ///< at `flush`; a power loss before may spoil what is new (file_unflushed.h says what),
           ///< never what was replaced
  never
};

enum class SymlinkPolicy : std::uint8_t { skip, follow, error };

/// What a root that does not exist means to a listing.
enum class MissingRoot : std::uint8_t { error, empty };

/// What a listing does with names that no key can say: they are not UTF-8.
enum class OddNames : std::uint8_t { error, skip };

struct TreeOptions {
  std::string root;  ///< absolute, without links on its way, without '/' at its end
  MissingRoot missing = MissingRoot::error;
  Fsync fsync = Fsync::always;
  SymlinkPolicy symlinks = SymlinkPolicy::skip;
  OddNames odd_names = OddNames::error;
};

class Tree;

/// A file under construction. Gone with this, unless it was committed.
struct StagedUpload {
  std::string path;  ///< empty while it has no name
  std::unique_ptr<File> file;
  Disk* disk = nullptr;
  std::string spare_path;  ///< the name to take when it needs one on its way into place
  bool described = false;  ///< has its record already
  bool synced = false;     ///< with Fsync::batch: has all its bytes on stable storage
  /// Directories that are made for it get the permissions of those of the same name there. May be
  /// null: what the umask says.
  const Tree* like = nullptr;
  std::optional<Permissions> permissions;  ///< of the source, where that is a file

  StagedUpload() = default;
  StagedUpload(StagedUpload&& other) noexcept;
  StagedUpload& operator=(StagedUpload&& other) noexcept;
  ~StagedUpload();
};

/// A file that was opened for reading, and what was true of it then.
struct OpenedFile {
  std::unique_ptr<File> file;
  FileStat stat;
  std::optional<Record> record;
  Trust trust = Trust::sound;

  [[nodiscard]] std::string etag() const {
    return etag_of(stat, record ? &*record : nullptr, trust);
  }
  /// What was said of the file, but for what speaks of bytes that it does not have any more.
  [[nodiscard]] Metadata metadata() const;
  [[nodiscard]] ObjectInfo info(const std::string& key) const;
};

/// So much of a file tells one that was written anew from one that was appended to.
inline constexpr Bytes kBeginning = 4 * kKiB;
/// Up to `most` bytes from the beginning of a file, as it was when it had this stat.
/// Failure: precondition_failed, to be tried again, when it has changed since.
[[nodiscard]] Result<std::string> beginning_of(File& file, const FileStat& stat, Bytes most);

/// The blocking work of the file store: paths, staged uploads, records. Called on the blocking
/// pool. Nothing outside the root is reached unless links are followed. Thread-safe.
class Tree {
 public:
  Tree(Disk& disk, const TreeOptions& options);

  [[nodiscard]] const TreeOptions& options() const { return options_; }
  [[nodiscard]] Disk& disk() const { return disk_; }
  /// The directory that all of this is about; see Root.
  [[nodiscard]] Root& root() const { return *root_; }
  [[nodiscard]] const Records& records() const { return records_; }
  /// What was synced by itself is sound whatever became of its run.
  [[nodiscard]] Result<Trust> trust(const FileStat& file,
                                    const std::optional<Record>& record) const;
  [[nodiscard]] std::string path_of(const std::string& key) const {
    return options_.root + "/" + key;
  }
  /// A path below `.godwit`.
  [[nodiscard]] std::string own_path(const std::string& name) const;

  /// Failure: unavailable where something else is in the place of the root, so that what was there
  /// is not taken for gone. Fine where there is nothing.
  [[nodiscard]] Result<void> check_root() const;
  /// A regular file's stat. Failure: not_found, also for what is no file; see `check_root`.
  [[nodiscard]] Result<FileStat> stat(const std::string& key) const;
  [[nodiscard]] Result<ObjectInfo> info(const std::string& key) const;
  /// Failure: not_found, also for what is no regular file; permission_denied.
  [[nodiscard]] Result<OpenedFile> open(const std::string& key) const;

  /// A new file for `key` that nobody sees: one without a name, which a crash takes with it, where
  /// the file system knows such; else one in `.godwit/tmp`, whose name `random` makes. `like`: see
  /// StagedUpload.
  [[nodiscard]] Result<StagedUpload> stage(const std::string& key, std::uint64_t random,
                                           const Tree* like = nullptr) const;
  /// Gives the staged upload its record and time before `commit`, where all of it is known, so that
  /// it can be synced with them.
  [[nodiscard]] Result<void> describe(StagedUpload& staged, const PutOptions& options,
                                      Bytes size) const;
  /// Gives the staged upload its record, permissions and time, makes it durable as the policy says,
  /// and puts it in the place of `key`, in one step that readers see. Directories in which there is
  /// nothing give way. Failure: precondition_failed; invalid_argument when a directory has that
  /// name, a file that of a directory above, or either differs in case where the file system folds
  /// it; no_space; never not_found. Outcome::unknown where it is in place, but a power loss may
  /// still undo that.
  [[nodiscard]] Result<PutResult> commit(StagedUpload& staged, const std::string& key,
                                         const PutOptions& options) const;
  /// The names in `directory`, its own and those of the directories above it are on stable storage
  /// when this returns. Cost: one sync; once per directory one for each of those above it.
  [[nodiscard]] Result<void> sync_names(std::string directory) const;
  /// With Fsync::batch: all that was committed before is on stable storage when this returns.
  [[nodiscard]] Result<void> flush() const;
  /// Removes the file and the directories that it leaves empty. Failure: with Outcome::unknown
  /// where a power loss may still undo that; another call makes it sure.
  [[nodiscard]] Result<void> remove(const std::string& key) const;

 private:
  template <class T>
  [[nodiscard]] Result<T> unless_lost(Result<T> result) const;
  [[nodiscard]] Result<ObjectInfo> look(const std::string& key) const;
  enum class Name : std::uint8_t { free, taken, taken_in_another_case };
  /// What the listing of the directory that holds `path` says of its name.
  [[nodiscard]] Result<Name> look_up(const std::string& path) const;
  /// Finds out, once, whether names here fold case, by the other case of a path that is there.
  void learn_case(const std::string& path) const;
  /// False when case is folded, and a file or directory on the way to `key` has another name.
  /// Cost: where case is folded, a listing of each directory on the way.
  [[nodiscard]] Result<bool> has_exactly(const std::string& key) const;
  /// Failure: invalid_argument when `key` is a directory, or something above it is none.
  [[nodiscard]] Result<void> check_free(const std::string& key) const;
  [[nodiscard]] Result<void> place(StagedUpload& staged, const std::string& key,
                                   OnExisting on_existing) const;
  /// Makes the root, and the directories above `key`, where they are missing.
  [[nodiscard]] Result<void> make_directories(const std::string& key, const Tree* like) const;
  [[nodiscard]] Result<void> make_directory_like(const std::string& path,
                                                 const Permissions& model) const;
  [[nodiscard]] bool remove_hollow(const std::string& directory) const;
  [[nodiscard]] Result<std::unique_ptr<File>> unnamed(const std::string& key,
                                                      const Tree* like) const;
  [[nodiscard]] Result<void> make_staging_directory() const;
  [[nodiscard]] Result<void> give_name(StagedUpload& staged) const;
  [[nodiscard]] Result<void> check_device(const FileStat& staged) const;
  [[nodiscard]] Result<void> move(StagedUpload& staged, const std::string& to,
                                  OnExisting on_existing) const;
  [[nodiscard]] Result<void> take_over(StagedUpload& staged, const FileStat& replaced) const;
  [[nodiscard]] Result<void> move_into_place(StagedUpload& staged, const std::string& key,
                                             OnExisting on_existing) const;
  void forget_record(const std::string& key, std::uint64_t inode) const;
  [[nodiscard]] Result<void> sync_removal(std::string directory) const;
  void forget_sure(const std::string& directory) const;

  std::unique_ptr<Root> root_;
  Disk& disk_;
  TreeOptions options_;
  Records records_;
  Unflushed unflushed_;
  enum class Case : std::uint8_t { not_looked, kept, folded };
  mutable std::atomic<Case> case_ = Case::not_looked;
  mutable std::atomic<bool> has_unnamed_ = true;
  mutable std::atomic<std::uint64_t> device_ = 0;  // of the root, once known
  mutable std::mutex mutex_;
  /// Directories whose own names, and those above, are on stable storage.
  mutable std::set<std::string> sure_;
};

}  // namespace godwit::file

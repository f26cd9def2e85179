#pragma once

#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "support/sim/sim_storage.h"
#include "world/disk.h"

namespace godwit {

/// Faults for the files under one path. Each `double` is a probability per call, from 0 to 1.
struct DiskFaults {
  double read_error = 0;       ///< EIO
  double write_error = 0;      ///< EIO after a partial write
  double sync_error = 0;       ///< EIO; the unsynced data never becomes durable
  double list_error = 0;       ///< EIO
  double attribute_error = 0;  ///< EIO when reading an attribute
  double no_descriptors = 0;   ///< transient EMFILE on open and list
  double no_space = 0;         ///< ENOSPC after a partial write
  double cache_miss = 0;       ///< `read_cached` finds nothing
  bool no_unnamed = false;     ///< O_TMPFILE is unsupported
  Duration longest_delay{};    ///< maximum delay of a job on the blocking pool
  /// Maximum total size of the files. Writing more fails with ENOSPC.
  Bytes capacity = std::numeric_limits<Bytes>::max();
  bool attributes = true;  ///< whether extended attributes are supported
};

/// The kind of simulated crash.
enum class Crash : std::uint8_t {
  process,  ///< kill -9: written data survives in the page cache
  power     ///< power loss: synced data and a random subset of the unsynced data survive
};

/// A simulated in-memory file system with realistic crash behaviour and fault injection.
///
/// A file's data, attributes and times are durable after `File::sync`, directory entries after
/// `sync_directory`, and everything after `sync_all`. A power loss keeps a random subset of the
/// rest: a write may be torn at any 512-byte sector, a rename is atomic, and a directory that loses
/// its entry disappears with all its contents.
/// Listings are shuffled deterministically using `random`. Not thread-safe.
class SimDisk final : public Disk {
 public:
  using Random = sim_storage::Random;

  SimDisk(Random random, std::function<WallTime()> now);
  ~SimDisk() override;

  // Simulation controls.

  /// Returns the faults for files under `path`, which may be changed at any time. The longest
  /// matching path applies.
  [[nodiscard]] DiskFaults& faults(const std::string& path);
  /// Returns the largest `DiskFaults::longest_delay` of any path.
  [[nodiscard]] Duration longest_delay() const;
  /// Sets a hook that runs at the start of each call. The hook may change files or call `crash`.
  void on_call(std::function<void()> action) { on_call_ = std::move(action); }
  /// Simulates a crash. Until `restart`, every call fails and changes nothing.
  void crash(Crash kind, sim_storage::Losses losses = sim_storage::Losses::any_subset);
  /// Starts a new simulated process. The files and locks of the previous process stay closed.
  void restart() { down_ = false; }
  /// Makes file names case-insensitive.
  void fold_case() { folds_case_ = true; }
  /// Creates a symbolic link. For tests only: godwit itself never creates any.
  [[nodiscard]] Result<void> plant_link(const std::string& path, const std::string& leads_to);

  /// Disables faults and the `on_call` hook for its lifetime. For test code that inspects the disk
  /// or acts as another process.
  class Undisturbed {
   public:
    explicit Undisturbed(SimDisk& disk) : disk_(disk) { ++disk_.undisturbed_; }
    Undisturbed(Undisturbed&&) = delete;
    ~Undisturbed() { --disk_.undisturbed_; }

   private:
    SimDisk& disk_;
  };

  // The `Disk` interface.

  [[nodiscard]] Disk& without_links() override;
  [[nodiscard]] Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  [[nodiscard]] Result<std::unique_ptr<File>> open_unnamed(const std::string& directory) override;
  [[nodiscard]] Result<void> link(File& file, const std::string& path) override;
  [[nodiscard]] Result<FileStat> stat(const std::string& path) override;
  [[nodiscard]] Result<std::vector<DirectoryEntry>> list(const std::string& directory) override;
  [[nodiscard]] Result<Inspection> inspect(const std::string& directory,
                                           std::span<const std::string> names,
                                           const std::string& attribute) override;
  [[nodiscard]] Result<void> make_directory(const std::string& path, Access access) override;
  [[nodiscard]] Result<void> rename(const std::string& from, const std::string& to,
                                    OnExisting on_existing) override;
  [[nodiscard]] Result<void> remove_file(const std::string& path) override;
  [[nodiscard]] Result<void> remove_directory(const std::string& path) override;
  [[nodiscard]] Result<void> sync_directory(const std::string& directory) override;
  [[nodiscard]] Result<void> sync_all(const std::string& path) override;
  [[nodiscard]] Result<FileSystem> file_system(const std::string& path) override;
  [[nodiscard]] bool read_cached(const std::string& path, const FileStat& known, Bytes offset,
                                 MutableByteSpan into) override;
  [[nodiscard]] Result<std::shared_ptr<void>> lock(const std::string& path) override;

 private:
  friend class SimFile;
  class WithoutLinks;
  /// Whether to follow a symbolic link in the last path component.
  enum class LastLink : std::uint8_t { follow, keep };
  /// A directory entry. `inode` is null if the name does not exist.
  struct Entry {
    sim_storage::InodePtr directory;
    std::string name;
    sim_storage::InodePtr inode;
  };

  [[nodiscard]] Result<void> begin(const std::string& path);
  [[nodiscard]] Result<void> begin(const std::string& path, double DiskFaults::* fault,
                                   std::string_view what);
  [[nodiscard]] bool injects_fault(const std::string& path, double DiskFaults::* fault);
  [[nodiscard]] const DiskFaults& faults_of(const std::string& path) const;
  [[nodiscard]] bool has_space(const std::string& path, Bytes more) const;
  [[nodiscard]] Result<Entry> find(const std::string& path, LastLink last) const;
  [[nodiscard]] Result<sim_storage::InodePtr> existing(const std::string& path,
                                                       LastLink last) const;
  [[nodiscard]] Result<sim_storage::InodePtr> directory_at(const std::string& path) const;
  [[nodiscard]] sim_storage::InodePtr make_inode(FileType type);
  [[nodiscard]] Result<void> check_rename(const Entry& from, const Entry& to,
                                          OnExisting on_existing, const std::string& name) const;

  std::unique_ptr<WithoutLinks> without_links_;
  Links links_ = Links::follow;
  bool folds_case_ = false;
  Random random_;
  std::function<WallTime()> now_;
  std::function<void()> on_call_;
  sim_storage::InodePtr root_;
  std::vector<sim_storage::InodePtr::weak_type> unnamed_;
  sim_storage::NameLog names_;
  std::map<std::string, DiskFaults> faults_;
  std::map<const sim_storage::Inode*, std::weak_ptr<void>> locks_;
  std::uint64_t last_inode_ = 0;
  std::uint64_t generation_ = 0;  // process generation; files from earlier generations are closed
  int undisturbed_ = 0;
  bool down_ = false;
};

}  // namespace godwit

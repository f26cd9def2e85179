#pragma once

#include <memory>
#include <string>

#include "world/disk.h"
#include "world/real/anchor.h"

namespace godwit {

/// The real file system, through POSIX and Linux system calls. Thread-safe; every call blocks.
class RealDisk final : public Disk {
 public:
  explicit RealDisk(Links links = Links::follow);
  /// Resolves paths through `anchor`, so calls fail if its directory is unmounted or replaced.
  RealDisk(Links links, std::shared_ptr<Anchor> anchor);

  [[nodiscard]] Disk& without_links() override;
  [[nodiscard]] std::string resolve(const std::string& path) override;
  [[nodiscard]] std::unique_ptr<Root> root(const std::string& directory, Links links) override;
  [[nodiscard]] Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  [[nodiscard]] Result<std::unique_ptr<File>> open_unnamed(const std::string& directory) override;
  [[nodiscard]] Result<void> link(File& file, const std::string& path) override;
  [[nodiscard]] Result<FileStat> stat(const std::string& path) override;
  [[nodiscard]] Result<std::vector<DirectoryEntry>> list(const std::string& directory) override;
  [[nodiscard]] Result<Inspection> inspect(const std::string& directory,
                                           std::span<const std::string> names,
                                           const std::string& attribute) override;
  [[nodiscard]] Result<void> make_directory(const std::string& path, Access access) override;
  [[nodiscard]] Result<void> close_to_others(const std::string& directory) override;
  [[nodiscard]] Result<void> rename(const std::string& from, const std::string& to,
                                    OnExisting on_existing) override;
  [[nodiscard]] Result<void> remove_file(const std::string& path) override;
  [[nodiscard]] Result<void> remove_directory(const std::string& path) override;
  [[nodiscard]] Result<void> sync_directory(const std::string& directory) override;
  [[nodiscard]] Result<void> sync_all(const std::string& path) override;
  [[nodiscard]] Result<DiskSpace> space(const std::string& path) override;
  [[nodiscard]] Result<FileSystem> file_system(const std::string& path) override;
  [[nodiscard]] bool read_cached(const std::string& path, const FileStat& known, Bytes offset,
                                 MutableByteSpan into) override;
  [[nodiscard]] Result<std::shared_ptr<void>> lock(const std::string& path) override;

 private:
  struct PathParts;
  [[nodiscard]] Anchor::Start start(const std::string& path) const;
  [[nodiscard]] int open_path(const std::string& path, int flags, std::uint32_t mode = 0666) const;
  [[nodiscard]] PathParts split_path(const std::string& path) const;
  template <class F>
  [[nodiscard]] bool in_parent(const std::string& path, F call) const;
  [[nodiscard]] Anchor::OpenDirectories* operation() const;
  void note_change(const std::string& path) const;
  void forget_directories() const;
  [[nodiscard]] int link_flag() const;

  Links links_;
  std::shared_ptr<Anchor> anchor_;    // may be null
  std::unique_ptr<RealDisk> strict_;  // the `without_links` view; null unless `Links::follow`
};

}  // namespace godwit

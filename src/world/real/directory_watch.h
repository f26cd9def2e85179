#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "world/time.h"

struct inotify_event;

namespace godwit {

/// Reports files that are written, moved or removed under a directory, using inotify.
///
/// A written file is reported when the writer closes it, and a hard link immediately. For a new
/// directory, every file is reported, including files created before the watch was added. A
/// directory that is moved away only sets `rescan`, because its former contents are unknown. So
/// does a directory that becomes readable or unreadable.
/// Symbolic links are not followed. Not thread-safe. Uses one inotify watch and one stored path per
/// directory.
class DirectoryWatch {
 public:
  /// The changes since the last call to `wait`.
  struct Changes {
    std::vector<std::string> paths;  ///< relative to the root
    bool rescan = false;             ///< `paths` is incomplete
    bool gone = false;               ///< the root was removed or unmounted; open a new watch
  };

  /// Starts watching `root`, ignoring its subdirectory `ignored`.
  /// Errors: not_found; unavailable if the inotify limits are exhausted; otherwise internal.
  [[nodiscard]] static Result<std::unique_ptr<DirectoryWatch>> open(std::string root,
                                                                    std::string ignored);
  DirectoryWatch(DirectoryWatch&&) = delete;
  ~DirectoryWatch();

  /// Waits up to `timeout` for changes.
  [[nodiscard]] Result<Changes> wait(Duration timeout);
  /// Returns a file descriptor that is readable when `wait` would not block.
  [[nodiscard]] int descriptor() const { return fd_; }
  /// Returns false once the inotify watch limit has left some directory unwatched.
  [[nodiscard]] bool sees_all() const { return sees_all_; }

 private:
  DirectoryWatch(int fd, std::string root, std::string ignored);
  enum class Files : std::uint8_t { known, added };
  void add_tree(const std::string& path, Files files, Changes& changes);
  [[nodiscard]] bool add(const std::string& path);
  void forget_tree(const std::string& path);
  void recheck_access(const std::string& path, Changes& changes);
  void read_directory(const std::string& path, Files files, std::vector<std::string>& directories,
                      Changes& changes) const;
  void take(const struct ::inotify_event& event, const std::string& name, Changes& changes);
  [[nodiscard]] std::string full(const std::string& path) const;
  [[nodiscard]] bool is_ignored(const std::string& path) const;
  [[nodiscard]] bool was_linked(const std::string& path) const;

  int fd_;
  std::string root_;
  std::string ignored_;
  bool sees_all_ = true;
  std::map<int, std::string> paths_;    // watch descriptor to directory; "" is the root
  std::map<std::string, int> watches_;  // inverse of `paths_`
};

}  // namespace godwit

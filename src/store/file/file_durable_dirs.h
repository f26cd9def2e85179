#pragma once

#include <mutex>
#include <set>
#include <string>

#include "world/disk.h"

namespace godwit::file {

[[nodiscard]] std::string parent_of(const std::string& path);

/// Remembers the directories whose entire path is durable, so that most puts sync only one
/// directory. Thread-safe; `sync` and `expect_creation` block.
class DurableDirectories {
 public:
  /// `disk` must outlive this object.
  DurableDirectories(Disk& disk, std::string root) : disk_(disk), root_(std::move(root)) {}

  /// See Tree::sync_names.
  [[nodiscard]] Result<void> sync(std::string directory);
  /// Call before creating `directory`. If another program has removed a durable directory on that
  /// path, the new one is not durable yet.
  void expect_creation(std::string directory);
  /// Call before removing `directory`.
  void forget(const std::string& directory);
  void forget_all();

 private:
  [[nodiscard]] bool contains(const std::string& directory);

  Disk& disk_;
  const std::string root_;
  std::mutex mutex_;
  std::set<std::string> known_;
};

}  // namespace godwit::file

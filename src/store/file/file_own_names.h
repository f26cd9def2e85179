#pragma once

#include <atomic>
#include <mutex>
#include <span>
#include <string>

#include "base/result.h"

namespace godwit::file {

class Tree;

/// Keeps a tree with escaped objects readable for other programs. An object that was escaped
/// because of a collision moves to its own path when that path is free, and a key such as "a/" gets
/// a directory. Both steps are optional: after a failure, the object stays under its escaped name.
///
/// A move links the file to its own path, makes that link durable, and then removes the escaped
/// name. The own path takes precedence, so a crash at any step leaves the same object.
/// Thread-safe; all calls block.
class OwnNames {
 public:
  using Lock = std::unique_lock<std::mutex>;

  explicit OwnNames(const Tree& tree) : tree_(tree) {}

  /// Keeps all objects from moving. Hold the lock to write or remove a key's escaped name.
  [[nodiscard]] Lock lock() const { return Lock(mutex_); }
  /// Returns a counter. A lookup during which the counter changes may have missed both names.
  [[nodiscard]] std::uint64_t moves() const { return moves_; }

  /// Gives the objects with the escaped `names`, which share a directory, their own paths.
  void place(const Lock& lock, std::span<const std::string> names) const;
  /// Places the objects whose paths the removed file `name` has blocked. `key` is the
  /// result of `key_in` before the removal.
  void after_removal(const std::string& name, std::string key) const;
  /// Returns the key of the object in the file `name`, or "" if that key is unknown.
  [[nodiscard]] std::string key_in(const std::string& name) const;
  /// Removes the directory `path` and its parents, up to the first that is not empty or is a key.
  void prune(std::string path) const;

 private:
  void place_all(const Lock& lock, const std::string& folder, std::size_t& budget) const;
  [[nodiscard]] Result<void> link(const std::string& name, const std::string& key) const;
  [[nodiscard]] Result<void> make_folder(const std::string& key) const;

  const Tree& tree_;
  mutable std::mutex mutex_;
  mutable std::atomic<std::uint64_t> moves_ = 0;
};

}  // namespace godwit::file

#include "store/file/file_durable_dirs.h"

#include <vector>

namespace godwit::file {

std::string parent_of(const std::string& path) {
  const std::size_t slash = path.find_last_of('/');
  return slash == 0 || slash == std::string::npos ? "/" : path.substr(0, slash);
}

// A file is durable only if its whole path is. An ancestor may be new and unsynced, created by this
// put, a concurrent put or a crashed process.
Result<void> DurableDirectories::sync(std::string directory) {
  constexpr std::size_t kMaxKnown = 10'000;
  std::vector<std::string> synced;
  for (;; directory = parent_of(directory)) {
    const Result<void> done = disk_.sync_directory(directory);
    // The directories above the root may be unreadable, so ignore errors there.
    if (!done && directory.size() >= root_.size()) return done;
    if (contains(directory)) break;
    synced.push_back(directory);
    if (directory == "/") break;
  }
  const std::lock_guard lock(mutex_);
  if (known_.size() > kMaxKnown) known_.clear();
  known_.insert(synced.begin(), synced.end());
  return {};
}

void DurableDirectories::expect_creation(std::string directory) {
  while (directory.size() > root_.size() && !contains(directory)) directory = parent_of(directory);
  if (directory.size() > root_.size() && !disk_.stat(directory)) forget_all();
}

void DurableDirectories::forget(const std::string& directory) {
  const std::lock_guard lock(mutex_);
  known_.erase(directory);
}

void DurableDirectories::forget_all() {
  const std::lock_guard lock(mutex_);
  known_.clear();
}

bool DurableDirectories::contains(const std::string& directory) {
  const std::lock_guard lock(mutex_);
  return known_.contains(directory);
}

}  // namespace godwit::file

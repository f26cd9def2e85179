#include "world/real/anchor.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace godwit {
namespace {

/// Identifies a directory by inode and birth time, which a copy does not preserve. The device
/// number is left out because a remount can change it.
std::string name_of(int directory) {
  struct statx found{};
  if (::statx(directory, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &found) != 0) return "";
  if ((found.stx_mask & STATX_BTIME) == 0) return std::to_string(found.stx_ino);
  return fmt::format("{}.{}.{}", found.stx_ino, found.stx_btime.tv_sec, found.stx_btime.tv_nsec);
}

}  // namespace

Descriptor::~Descriptor() {
  if (number_ >= 0) ::close(number_);
}

std::string Anchor::name() const {
  const Descriptor directory(::open(path_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  return directory.get() < 0 ? "" : name_of(directory.get());
}

void Anchor::bind(std::string name) {
  const std::lock_guard lock(mutex_);
  bound_ = std::move(name);
}

Anchor::Start Anchor::start(const std::string& path) const {
  std::string bound;
  {
    const std::lock_guard lock(mutex_);
    bound = bound_;
  }
  const bool is_within =
      path.starts_with(path_) && (path.size() == path_.size() || path[path_.size()] == '/');
  if (bound.empty() || !is_within) return {.held = Descriptor(), .at = AT_FDCWD, .rest = path};
  Descriptor held(::open(path_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (held.get() < 0 || name_of(held.get()) != bound) {
    errno = ESTALE;
    return {};
  }
  const int at = held.get();
  std::string rest = path.substr(std::min(path.size(), path_.size() + 1));
  return {.held = std::move(held), .at = at, .rest = rest.empty() ? "." : std::move(rest)};
}

}  // namespace godwit

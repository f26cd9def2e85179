#include "world/real/anchor.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <span>

namespace godwit {
namespace {

// NOLINTNEXTLINE(*-avoid-non-const-global-variables): each thread runs one operation at a time.
thread_local Anchor::OpenDirectories* current_operation = nullptr;

// The headers of the portable release predate STATX_MNT_ID and `stx_mnt_id` (Linux 5.8).
constexpr unsigned kStatxMountId = 0x1000;
constexpr std::size_t kMountIdOffset = 0x90;

std::uint64_t mount_id_of(const struct statx& found) {
  std::uint64_t id = 0;
  std::memcpy(&id, std::as_bytes(std::span(&found, 1)).subspan(kMountIdOffset).data(), sizeof id);
  return id;
}

bool identify(int at, const char* path, struct statx& found) {
  return ::statx(at, path, AT_EMPTY_PATH, STATX_INO | STATX_BTIME | kStatxMountId, &found) == 0;
}

/// REQUIRES: one of the directories is open, so that its numbers cannot have been reused.
bool is_same_directory(const struct statx& a, const struct statx& b) {
  return a.stx_ino == b.stx_ino && mount_id_of(a) == mount_id_of(b) &&
         a.stx_dev_major == b.stx_dev_major && a.stx_dev_minor == b.stx_dev_minor;
}

/// Identifies a directory by inode and birth time, which a copy does not preserve. The device
/// number is left out because a remount can change it.
std::string name_of(const struct statx& found) {
  if ((found.stx_mask & STATX_BTIME) == 0) return std::to_string(found.stx_ino);
  return fmt::format("{}.{}.{}", found.stx_ino, found.stx_btime.tv_sec, found.stx_btime.tv_nsec);
}

}  // namespace

Descriptor::~Descriptor() {
  if (number_ >= 0) ::close(number_);
}

struct Anchor::OpenRoot {
  Descriptor descriptor;
  struct statx identity;
  std::string name;
};

Anchor::OpenDirectories::OpenDirectories(const Anchor& of) : anchor(of) {
  current_operation = this;
}

Anchor::OpenDirectories::~OpenDirectories() { current_operation = nullptr; }

std::shared_ptr<void> Anchor::begin_operation() const {
  if (current_operation != nullptr) return nullptr;
  return std::make_shared<OpenDirectories>(*this);
}

Anchor::OpenDirectories* Anchor::operation() const {
  const bool is_own = current_operation != nullptr && &current_operation->anchor == this;
  return is_own ? current_operation : nullptr;
}

std::string Anchor::name() const {
  const Descriptor directory(::open(path_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  struct statx found{};
  return directory.get() >= 0 && identify(directory.get(), "", found) ? name_of(found) : "";
}

void Anchor::bind(std::string name) {
  const std::lock_guard lock(mutex_);
  bound_ = std::move(name);
}

Anchor::Directory Anchor::open_root(const std::string& bound) const {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<const OpenRoot> shared = shared_.lock();
  lock.unlock();
  struct statx found{};
  if (shared && shared->name == bound && identify(AT_FDCWD, path_.c_str(), found) &&
      is_same_directory(found, shared->identity)) {
    return {shared, &shared->descriptor};
  }
  Descriptor opened(::open(path_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (opened.get() < 0 || !identify(opened.get(), "", found) || name_of(found) != bound)
    return nullptr;
  const auto root = std::make_shared<const OpenRoot>(std::move(opened), found, bound);
  lock.lock();
  shared_ = root;
  lock.unlock();  // closing `shared` may block
  return {root, &root->descriptor};
}

Anchor::Start Anchor::start(const std::string& path) const {
  const bool is_within =
      path.starts_with(path_) && (path.size() == path_.size() || path[path_.size()] == '/');
  if (!is_within) return {.at = AT_FDCWD, .rest = path};
  OpenDirectories* const open = operation();
  Directory held = open != nullptr ? open->root : nullptr;
  if (!held) {
    std::unique_lock lock(mutex_);
    const std::string bound = bound_;
    lock.unlock();
    if (bound.empty()) return {.at = AT_FDCWD, .rest = path};
    held = open_root(bound);
    if (open != nullptr) open->root = held;
  }
  if (!held) {
    errno = ESTALE;
    return {};
  }
  const int at = held->get();
  std::string rest = path.substr(std::min(path.size(), path_.size() + 1));
  return {.held = std::move(held), .at = at, .rest = rest.empty() ? "." : std::move(rest)};
}

}  // namespace godwit

#include "world/real/cached_read.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "world/real/anchor.h"
#include "world/wall_time.h"

namespace godwit {
namespace {

constexpr std::uint32_t kZfsMagic = 0x2fc12fc1;
/// The number of cachestat(2), which older C libraries lack.
constexpr int kCachestat = 451;
/// RESOLVE_CACHED of openat2(2), which older kernel headers lack.
constexpr std::uint64_t kResolveCached = 0x20;
/// How far beyond a read the kernel is assumed to read ahead.
constexpr Bytes kMaxReadahead = 8 * kMiB;

Descriptor open_cached(const std::string& path, Links links, unsigned flags) {
  open_how how{.flags = flags | O_CLOEXEC, .mode = 0, .resolve = kResolveCached};
  if (links == Links::refuse) how.resolve |= RESOLVE_NO_SYMLINKS;
  return Descriptor(
      static_cast<int>(::syscall(SYS_openat2, AT_FDCWD, path.c_str(), &how, sizeof how)));
}

bool has_stat(const Descriptor& file, const FileStat& known) {
  struct statx now{};
  constexpr int kFlags = AT_EMPTY_PATH | AT_STATX_DONT_SYNC;
  if (file.get() < 0 || ::statx(file.get(), "", kFlags, STATX_BASIC_STATS, &now) != 0) return false;
  const auto time_of = [](const statx_timestamp& time) {
    return wall_time(std::chrono::seconds(time.tv_sec), std::chrono::nanoseconds(time.tv_nsec));
  };
  return S_ISREG(now.stx_mode) && makedev(now.stx_dev_major, now.stx_dev_minor) == known.device &&
         now.stx_ino == known.inode && now.stx_size == known.size &&
         time_of(now.stx_mtime) == known.modified && time_of(now.stx_ctime) == known.changed;
}

bool has_cachestat() {
  static const bool has = ::syscall(kCachestat, -1, nullptr, nullptr, 0) != 0 && errno == EBADF;
  return has;
}

/// Returns true if the page cache holds the non-empty range [begin, end).
bool is_resident(const Descriptor& file, Bytes begin, Bytes end) {
  static const auto page = static_cast<Bytes>(::sysconf(_SC_PAGESIZE));
  const std::array<std::uint64_t, 2> range = {begin, end - begin};
  std::array<std::uint64_t, 5> counts{};  // the first counts the cached pages
  return ::syscall(kCachestat, file.get(), range.data(), counts.data(), 0) == 0 &&
         counts[0] == (end - 1) / page - begin / page + 1;
}

}  // namespace

FileSystem file_system_of_type(std::uint32_t type) {
  switch (type) {
    case EXT4_SUPER_MAGIC:
    case XFS_SUPER_MAGIC:
    case BTRFS_SUPER_MAGIC:
      return {.has_links_and_holes = true, .has_cached_reads = true, .has_sync_all = true};
    case F2FS_SUPER_MAGIC:
    case TMPFS_MAGIC:
    case OVERLAYFS_SUPER_MAGIC:
    case kZfsMagic: return {.has_links_and_holes = true};
    default: return {};
  }
}

bool read_from_caches(const std::string& path, Links links, const FileStat& known, Bytes offset,
                      MutableByteSpan into) {
  if (!into.empty() && (offset + into.size() > known.size || !has_cachestat())) return false;
  // O_PATH opens nothing, in case a device or a network file system has taken the path.
  if (!has_stat(open_cached(path, links, O_PATH), known)) return false;
  if (into.empty()) return true;
  // An update of the atime could wait for the journal.
  const Descriptor file = open_cached(path, links, O_RDONLY | O_NONBLOCK | O_NOATIME);
  // Despite RWF_NOWAIT, a read may start a readahead, which waits if the disk's queue is full.
  const Bytes end = std::min(known.size, offset + into.size() + kMaxReadahead);
  if (file.get() < 0 || !is_resident(file, offset, end)) return false;
  const iovec space{into.data(), into.size()};
  const ssize_t count = ::preadv2(file.get(), &space, 1, static_cast<off_t>(offset), RWF_NOWAIT);
  return std::cmp_equal(count, into.size()) && has_stat(file, known);
}

}  // namespace godwit

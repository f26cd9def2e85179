#include "world/real/real_disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "world/fork.h"
#include "world/real/cached_read.h"
#include "world/real/no_links.h"
#include "world/wall_time.h"

namespace godwit {
namespace {

constexpr std::size_t kCopyBuffer = 256 * kKiB;
constexpr Bytes kWritebackWindow = 2 * kMiB;

Code code_of(int number) {
  switch (number) {
    case ENOENT:
    case ENOTDIR:
    case ELOOP: return Code::not_found;
    case EEXIST:
    case ENOTEMPTY:
    case EISDIR: return Code::precondition_failed;
    case EACCES:
    case EPERM:
    case EROFS: return Code::permission_denied;
    case ENOSPC:
    case EDQUOT: return Code::no_space;
    case EFBIG:
    case ENAMETOOLONG:
    case EINVAL:
    case EILSEQ: return Code::invalid_argument;
    case EXDEV:
    case ENOTSUP:
    case ENOSYS: return Code::unsupported;
    default: return Code::unavailable;
  }
}

constexpr std::uint32_t kPrivateFile = 0600;
constexpr int kUnnamed = O_TMPFILE | O_RDWR;

/// Opens an O_TMPFILE file in `directory`. Maps the EPERM that ext4 returns for a removed directory
/// to ENOENT.
int open_unnamed_in(int directory) {
  const int opened = ::openat(directory, ".", kUnnamed | O_CLOEXEC, 0666);
  if (opened >= 0 || errno != EPERM) return opened;
  struct stat raw{};
  const bool is_deleted = ::fstat(directory, &raw) == 0 && raw.st_nlink == 0;
  errno = is_deleted ? ENOENT : EPERM;
  return -1;
}

/// Converts the current errno to an Error.
std::unexpected<Error> failed(std::string_view what, const std::string& path) {
  const int number = errno;
  if (number == ESTALE) {
    return fail(Error(Code::unavailable,
                      fmt::format("{} {}: the directory is missing or was replaced", what, path))
                    .with_hint("mount the disk, or restore the original directory"));
  }
  Error error(code_of(number),
              fmt::format("{} {}: {}", what, path, std::generic_category().message(number)));
  if (number == EMFILE || number == ENFILE) {
    return fail(std::move(error).with_hint("raise the limit of open files (ulimit -n)"));
  }
  if (number == EIO) return fail(std::move(error).with(Retry::never));
  return fail(std::move(error));
}

/// Repeats `call` while it fails with EINTR.
template <class F>
auto uninterrupted(F call) {
  auto result = call();
  while (result == -1 && errno == EINTR) result = call();
  return result;
}

WallTime to_wall(const timespec& time) {
  return wall_time(std::chrono::seconds(time.tv_sec), std::chrono::nanoseconds(time.tv_nsec));
}

timespec to_timespec(WallTime time) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch());
  return {.tv_sec = seconds.count(), .tv_nsec = (time.time_since_epoch() - seconds).count()};
}

FileType type_of(mode_t mode) {
  if (S_ISREG(mode)) return FileType::regular;
  if (S_ISDIR(mode)) return FileType::directory;
  if (S_ISLNK(mode)) return FileType::symlink;
  return FileType::other;
}

FileStat to_stat(const struct stat& raw) {
  return {.type = type_of(raw.st_mode),
          .size = static_cast<Bytes>(raw.st_size),
          .modified = to_wall(raw.st_mtim),
          .changed = to_wall(raw.st_ctim),
          .device = raw.st_dev,
          .inode = raw.st_ino,
          .permissions = {.mode = raw.st_mode & 07777, .owner = raw.st_uid, .group = raw.st_gid},
          .links = raw.st_nlink};
}

FileType type_of(const dirent& entry, int directory) {
  switch (entry.d_type) {
    case DT_REG: return FileType::regular;
    case DT_DIR: return FileType::directory;
    case DT_LNK: return FileType::symlink;
    case DT_UNKNOWN: break;
    default: return FileType::other;
  }
  struct stat raw{};
  if (::fstatat(directory, entry.d_name, &raw, AT_SYMLINK_NOFOLLOW) != 0) return FileType::other;
  return type_of(raw.st_mode);
}

/// Reads an attribute through `get(buffer, size)`, which behaves like getxattr.
template <class F>
Result<std::optional<std::string>> read_attribute(const std::string& path, F get) {
  std::array<char, 1024> small{};
  ssize_t length = get(small.data(), small.size());
  if (length >= 0) return std::string(small.data(), static_cast<std::size_t>(length));
  if (errno == ENODATA) return std::nullopt;
  if (errno != ERANGE) return failed("read attribute of", path);
  std::string large(kLargestAttribute, '\0');
  length = get(large.data(), large.size());
  if (length < 0) return failed("read attribute of", path);
  large.resize(static_cast<std::size_t>(length));
  return large;
}

/// Returns true if /proc is mounted, which is not the case in some containers.
bool has_proc() {
  static const bool is_mounted = ::access("/proc/self/fd", X_OK) == 0;
  return is_mounted;
}

/// Returns true if extended attributes are unsupported, or this user may not read the attribute.
bool is_attribute_inaccessible(const Error& error) {
  return error.code() == Code::unsupported || error.code() == Code::permission_denied;
}

class RealFile final : public File {
 public:
  RealFile(Descriptor descriptor, std::string path)
      : descriptor_(std::move(descriptor)), path_(std::move(path)) {}

  [[nodiscard]] int fd() const { return descriptor_.get(); }

  Result<std::size_t> read_at(Bytes offset, MutableByteSpan into) override {
    std::size_t filled = 0;
    while (filled < into.size()) {
      const ssize_t count = uninterrupted([&] {
        return ::pread(fd(), into.data() + filled, into.size() - filled,
                       static_cast<off_t>(offset + filled));
      });
      if (count < 0) return failed("read", path_);
      if (count == 0) break;
      filled += static_cast<std::size_t>(count);
    }
    return filled;
  }

  Result<void> write_at(Bytes offset, ByteSpan bytes) override {
    const Bytes begin = offset;
    while (!bytes.empty()) {
      const ssize_t count = uninterrupted(
          [&] { return ::pwrite(fd(), bytes.data(), bytes.size(), static_cast<off_t>(offset)); });
      if (count < 0) return failed("write", path_);
      offset += static_cast<Bytes>(count);
      bytes = bytes.subspan(static_cast<std::size_t>(count));
    }
    start_writeback(begin, offset);
    return {};
  }

  Result<void> sync() override {
    if (uninterrupted([&] { return ::fsync(fd()); }) != 0) return failed("sync", path_);
    return {};
  }

  Result<void> truncate(Bytes size) override {
    const auto cut = [&] { return ::ftruncate(fd(), static_cast<off_t>(size)); };
    if (uninterrupted(cut) != 0) return failed("truncate", path_);
    return {};
  }

  Result<FileStat> stat() override {
    struct stat raw{};
    if (::fstat(fd(), &raw) != 0) return failed("stat", path_);
    return to_stat(raw);
  }

  Result<void> copy_from(File& source, Bytes offset, Bytes count) override {
    auto& from = dynamic_cast<RealFile&>(source);
    const Bytes end = offset + count;
    while (offset < end) {
      const ByteRange data = from.data_at(offset, end);
      if (data.size == 0) return end_with_hole(from, end);
      GODWIT_CHECK(copy_range(from, data, data.offset));
      offset = data.offset + data.size;
    }
    return {};
  }

  Result<void> copy_range(File& source, ByteRange range, Bytes to) override {
    auto& from = dynamic_cast<RealFile&>(source);
    auto read_offset = static_cast<off_t>(range.offset);
    auto write_offset = static_cast<off_t>(to);
    for (Bytes count = range.size; count > 0;) {
      const ssize_t copied = uninterrupted([&] {
        return ::copy_file_range(from.fd(), &read_offset, fd(), &write_offset, count, 0);
      });
      if (copied < 0 && (errno == EXDEV || errno == EINVAL || errno == EOPNOTSUPP)) {
        const ByteRange left{static_cast<Bytes>(read_offset), count};
        return copy_through_memory(from, left, static_cast<Bytes>(write_offset));
      }
      if (copied < 0) return failed("copy to", path_);
      if (copied == 0) return ended_early(from.path_);
      count -= static_cast<Bytes>(copied);
    }
    return {};
  }

  Result<std::optional<std::string>> attribute(const std::string& name) override {
    return read_attribute(path_, [&](char* buffer, std::size_t size) {
      return ::fgetxattr(fd(), name.c_str(), buffer, size);
    });
  }

  Result<void> set_attribute(const std::string& name, const std::string& value) override {
    if (::fsetxattr(fd(), name.c_str(), value.data(), value.size(), 0) == 0) return {};
    // File systems limit the total size of a file's attributes; ext4 allows one block.
    if (errno == ENOSPC || errno == E2BIG || errno == ERANGE) {
      return fail(Code::unsupported,
                  fmt::format("write attribute of {}: the value is too large", path_));
    }
    return failed("write attribute of", path_);
  }

  Result<void> set_modified(WallTime modified) override {
    const std::array<timespec, 2> times = {timespec{.tv_sec = 0, .tv_nsec = UTIME_OMIT},
                                           to_timespec(modified)};
    if (::futimens(fd(), times.data()) != 0) return failed("set the time of", path_);
    return {};
  }

  Result<void> set_permissions(const Permissions& wanted) override {
    GODWIT_TRY(const FileStat now, stat());
    const auto& [mode, owner, group] = now.permissions;
    const auto keep = static_cast<uid_t>(-1);
    const bool grouped = wanted.group == group || ::fchown(fd(), keep, wanted.group) == 0;
    const mode_t narrowed = grouped ? wanted.mode : without_group(wanted.mode);
    // Set the mode first: after changing the owner, chmod may no longer be permitted.
    if (narrowed != mode && ::fchmod(fd(), narrowed) != 0 && !is_not_permitted()) {
      return failed("set the mode of", path_);
    }
    if (wanted.owner != owner && ::fchown(fd(), wanted.owner, keep) != 0 && !is_not_permitted()) {
      return failed("set the owner of", path_);
    }
    return {};
  }

  // The kernel grants a read lease only on a file without writers; see fcntl(2). A writer that
  // arrives during the lease raises a signal, and unlike SIGIO, SIGURG is ignored by default.
  bool may_have_writers() override {
    return ::fcntl(fd(), F_SETSIG, SIGURG) != 0 || ::fcntl(fd(), F_SETLEASE, F_RDLCK) != 0 ||
           ::fcntl(fd(), F_SETLEASE, F_UNLCK) != 0;
  }

 private:
  /// Sends the windows that a write of [begin, end) has completed to the disk, without waiting. The
  /// disk then works while more data arrives, and `sync`, which reports any error, has little left.
  void start_writeback(Bytes begin, Bytes end) const {
    const auto from = static_cast<off_t>(begin - begin % kWritebackWindow);
    const auto to = static_cast<off_t>(end - end % kWritebackWindow);
    if (from < to) ::sync_file_range(fd(), from, to - from, SYNC_FILE_RANGE_WRITE);
  }

  /// Returns true if errno shows that the process or file system cannot make the requested change.
  static bool is_not_permitted() {
    return errno == EPERM || errno == EINVAL || errno == EOPNOTSUPP;
  }

  /// Limits the group bits to the bits of other users. Used when the group could not be set.
  static mode_t without_group(mode_t mode) { return mode & (07707U | (mode & 07U) << 3); }

  static std::unexpected<Error> ended_early(const std::string& path) {
    return fail(Code::precondition_failed,
                fmt::format("read {}: the file was truncated concurrently", path));
  }

  /// Returns the next data (non-hole) range in [offset, end), or an empty range at `end` if only a
  /// hole remains. Without SEEK_DATA support, returns the whole range.
  [[nodiscard]] ByteRange data_at(Bytes offset, Bytes end) const {
    const off_t data = ::lseek(fd(), static_cast<off_t>(offset), SEEK_DATA);
    if (data < 0) return errno == ENXIO ? ByteRange{end, 0} : ByteRange{offset, end - offset};
    const Bytes begin = std::min(static_cast<Bytes>(data), end);
    const off_t hole = ::lseek(fd(), data, SEEK_HOLE);
    const Bytes stop = hole < 0 ? end : std::min(static_cast<Bytes>(hole), end);
    return {begin, stop - begin};
  }

  /// Extends this file with a hole up to `end`, to match a sparse source. Checks the source's size,
  /// because a truncated source also appears to end in a hole.
  Result<void> end_with_hole(RealFile& from, Bytes end) {
    GODWIT_TRY(const FileStat current, from.stat());
    if (current.size < end) return ended_early(from.path_);
    return truncate(end);
  }

  Result<void> copy_through_memory(RealFile& from, ByteRange range, Bytes to) {
    std::string buffer(kCopyBuffer, '\0');
    for (Bytes done = 0; done < range.size;) {
      const auto want = static_cast<std::size_t>(std::min<Bytes>(buffer.size(), range.size - done));
      const auto space = std::as_writable_bytes(std::span(buffer)).first(want);
      GODWIT_TRY(const std::size_t got, from.read_at(range.offset + done, space));
      if (got == 0) return ended_early(from.path_);
      GODWIT_CHECK(write_at(to + done, space.first(got)));
      done += got;
    }
    return {};
  }

  Descriptor descriptor_;
  std::string path_;
};

int open_flags(OpenMode mode) {
  switch (mode) {
    case OpenMode::read: return O_RDONLY;
    case OpenMode::write_new:
    case OpenMode::write_private: return O_RDWR | O_CREAT | O_EXCL;
    case OpenMode::write_existing: return O_RDWR;
  }
  std::unreachable();
}

/// Maximum number of directories that one operation keeps open.
constexpr std::size_t kMaxOpenDirectories = 4;

std::string directory_above(const std::string& path) {
  return path.substr(0, std::max<std::size_t>(path.find_last_of('/'), 1));
}

/// An open lock file, whose lock no forked child keeps.
struct LockFile {
  explicit LockFile(Descriptor opened) : file(std::move(opened)) {}
  LockFile(LockFile&&) = delete;
  ~LockFile() { ::flock(file.get(), LOCK_UN); }

  Descriptor file;
  CloseOnFork not_inherited{file.get()};
};

/// Returns true if this process has another descriptor open for the same file.
bool is_open_twice(const Descriptor& file) {
  struct stat wanted{};
  if (::fstat(file.get(), &wanted) != 0) return false;
  int found = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc/self/fd", error), end;
       !error && entry != end; entry.increment(error)) {
    struct stat open{};
    const bool is_same = ::stat(entry->path().c_str(), &open) == 0 &&
                         open.st_dev == wanted.st_dev && open.st_ino == wanted.st_ino;
    if (is_same) ++found;
  }
  return found > 1;
}

}  // namespace

/// The parent directory and last component of a path, for the *at() system calls. When links are
/// followed, `name` may have several components.
struct RealDisk::PathParts {
  Anchor::Directory held;
  int at = AT_FDCWD;  ///< -1 with errno set when the directory could not be opened
  std::string name;
  bool is_reused = false;  ///< an earlier call of the operation opened the directory

  [[nodiscard]] const char* c_str() const { return name.c_str(); }
};

class RealRoot final : public Root {
 public:
  RealRoot(const std::string& path, Links links)
      : path_(path), anchor_(std::make_shared<Anchor>(path)), disk_(links, anchor_) {}

  Result<std::string> name() override {
    std::string name = anchor_->name();
    if (name.empty()) return failed("open", path_);
    return name;
  }
  void bind(std::string name) override { anchor_->bind(std::move(name)); }
  Disk& disk() override { return disk_; }
  std::shared_ptr<void> begin_operation() override { return anchor_->begin_operation(); }

 private:
  std::string path_;
  std::shared_ptr<Anchor> anchor_;
  RealDisk disk_;
};

RealDisk::RealDisk(Links links) : links_(links) {
  if (links == Links::follow) strict_ = std::make_unique<RealDisk>(Links::refuse);
}

RealDisk::RealDisk(Links links, std::shared_ptr<Anchor> anchor)
    : links_(links), anchor_(std::move(anchor)) {}

std::unique_ptr<Root> RealDisk::root(const std::string& directory, Links links) {
  return std::make_unique<RealRoot>(directory, links);
}

Disk& RealDisk::without_links() { return strict_ ? *strict_ : *this; }

std::string RealDisk::resolve(const std::string& path) {
  std::error_code ignored;
  const std::filesystem::path resolved = std::filesystem::weakly_canonical(path, ignored);
  return resolved.empty() ? path : resolved.string();
}

Anchor::Start RealDisk::start(const std::string& path) const {
  if (anchor_) return anchor_->start(path);
  return {.at = AT_FDCWD, .rest = path};
}

int RealDisk::open_path(const std::string& path, int flags, std::uint32_t mode) const {
  const Anchor::Start start = this->start(path);
  if (start.at == -1) return -1;
  // The new name may be in a directory that has replaced an open one.
  if ((flags & O_CREAT) != 0 && operation() != nullptr) operation()->last_changed.clear();
  return uninterrupted([&] {
    return links_ == Links::follow
               ? ::openat(start.at, start.rest.c_str(), flags | O_CLOEXEC, mode)
               : open_without_links(start.at, start.rest, flags | O_CLOEXEC, mode);
  });
}

RealDisk::PathParts RealDisk::split_path(const std::string& path) const {
  if (links_ == Links::follow) {
    Anchor::Start start = this->start(path);
    return {.held = std::move(start.held), .at = start.at, .name = std::move(start.rest)};
  }
  const std::string parent = directory_above(path);
  PathParts parts{.name = path.ends_with('/') ? "." : path.substr(path.find_last_of('/') + 1)};
  Anchor::OpenDirectories* const open = operation();
  parts.is_reused = open != nullptr && open->by_path.contains(parent);
  if (parts.is_reused) {
    parts.held = open->by_path.at(parent);
    parts.at = parts.held->get();
    return parts;
  }
  // An fsync needs a readable descriptor, whereas the other calls need no permission to read.
  parts.at = open != nullptr ? open_path(parent, O_RDONLY | O_DIRECTORY) : -1;
  const bool is_readable = parts.at >= 0;
  if (open == nullptr || (!is_readable && errno == EACCES))
    parts.at = open_path(parent, O_PATH | O_DIRECTORY);
  if (parts.at >= 0) parts.held = std::make_shared<const Descriptor>(parts.at);
  if (is_readable) {
    if (open->by_path.size() == kMaxOpenDirectories) forget_directories();
    open->by_path.emplace(parent, parts.held);
  }
  return parts;
}

/// Returns the result of `call(directory, name)`, which is false with errno set after a failure.
template <class F>
bool RealDisk::in_parent(const std::string& path, F call) const {
  const PathParts parts = split_path(path);
  if (parts.at != -1 && call(parts.at, parts.c_str())) return true;
  if (!parts.is_reused || errno != ENOENT) return false;
  // The directory may have been removed and created again since it was opened.
  forget_directories();
  const PathParts again = split_path(path);
  return again.at != -1 && call(again.at, again.c_str());
}

Anchor::OpenDirectories* RealDisk::operation() const {
  return anchor_ ? anchor_->operation() : nullptr;
}

void RealDisk::note_change(const std::string& path) const {
  Anchor::OpenDirectories* const open = operation();
  if (open == nullptr) return;
  open->last_changed = directory_above(path);
  if (!open->by_path.contains(open->last_changed)) open->last_changed.clear();
}

void RealDisk::forget_directories() const {
  Anchor::OpenDirectories* const open = operation();
  if (open == nullptr) return;
  open->by_path.clear();
  open->last_changed.clear();
}

int RealDisk::link_flag() const { return links_ == Links::follow ? 0 : AT_SYMLINK_NOFOLLOW; }

Result<std::unique_ptr<File>> RealDisk::open(const std::string& path, OpenMode mode) {
  // O_NONBLOCK keeps the open of a FIFO from blocking.
  const std::uint32_t bits = mode == OpenMode::write_private ? kPrivateFile : 0666;
  Descriptor descriptor(open_path(path, open_flags(mode) | O_NONBLOCK, bits));
  if (descriptor.get() < 0) return failed("open", path);
  return std::make_unique<RealFile>(std::move(descriptor), path);
}

Result<std::unique_ptr<File>> RealDisk::open_unnamed(const std::string& directory) {
  int opened = open_path(directory, kUnnamed);
  if (opened < 0 && errno == EPERM) {
    const Descriptor held(open_path(directory, O_PATH | O_DIRECTORY));
    if (held.get() >= 0) opened = open_unnamed_in(held.get());
  }
  Descriptor descriptor(opened);
  if (descriptor.get() >= 0) return std::make_unique<RealFile>(std::move(descriptor), directory);
  // A kernel without O_TMPFILE reports EISDIR or EINVAL. Report both as "not supported".
  if (errno == EISDIR || errno == EINVAL) errno = EOPNOTSUPP;
  return failed("open a file in", directory);
}

Result<void> RealDisk::link(File& file, const std::string& path) {
  const int descriptor = dynamic_cast<RealFile&>(file).fd();
  const auto add_name = [descriptor](int at, const char* name) {
    if (::linkat(descriptor, "", at, name, AT_EMPTY_PATH) == 0) return true;
    if (errno == EEXIST) return false;
    // Before Linux 6.10, an unprivileged process must take the slower way through /proc.
    const std::string from = fmt::format("/proc/self/fd/{}", descriptor);
    if (::linkat(AT_FDCWD, from.c_str(), at, name, AT_SYMLINK_FOLLOW) == 0) return true;
    if (errno == ENOENT && !has_proc()) errno = EOPNOTSUPP;
    return false;
  };
  if (!in_parent(path, add_name)) return failed("link", path);
  note_change(path);
  return {};
}

Result<FileStat> RealDisk::stat(const std::string& path) {
  struct stat raw{};
  const auto look = [&](int at, const char* name) {
    return ::fstatat(at, name, &raw, link_flag()) == 0;
  };
  const Anchor::OpenDirectories* const open = operation();
  const bool is_open_root = open != nullptr && open->root && path == anchor_->path();
  const bool is_found = is_open_root ? look(open->root->get(), ".") : in_parent(path, look);
  if (!is_found) return failed("stat", path);
  return to_stat(raw);
}

Result<std::vector<DirectoryEntry>> RealDisk::list(const std::string& directory) {
  const int descriptor = open_path(directory, O_RDONLY | O_DIRECTORY);
  if (descriptor < 0) return failed("list", directory);
  const auto close = [](DIR* stream) { ::closedir(stream); };
  const std::unique_ptr<DIR, decltype(close)> stream(::fdopendir(descriptor), close);
  if (!stream) {
    ::close(descriptor);
    return failed("list", directory);
  }
  std::vector<DirectoryEntry> entries;
  for (;;) {
    errno = 0;
    const dirent* entry = ::readdir(stream.get());
    if (entry == nullptr) break;
    const std::string_view name = entry->d_name;
    if (name == "." || name == "..") continue;
    entries.push_back({std::string(name), type_of(*entry, descriptor)});
  }
  if (errno != 0) return failed("list", directory);
  return entries;
}

Result<Inspection> RealDisk::inspect(const std::string& directory,
                                     std::span<const std::string> names,
                                     const std::string& attribute) {
  const Descriptor descriptor(open_path(directory, O_PATH | O_DIRECTORY));
  struct stat raw{};
  if (descriptor.get() < 0 || ::fstat(descriptor.get(), &raw) != 0) {
    return failed("inspect", directory);
  }
  Inspection found{.directory = to_stat(raw), .entries = {}};
  found.entries.reserve(names.size());
  // Kernels before 6.13 have no getxattrat(2), so reach the open directory through /proc.
  const std::string here =
      has_proc() ? fmt::format("/proc/self/fd/{}/", descriptor.get()) : directory + "/";
  const auto get = links_ == Links::follow ? ::getxattr : ::lgetxattr;
  const auto facts_of = [&](const std::string& name) -> Result<FileFacts> {
    if (::fstatat(descriptor.get(), name.c_str(), &raw, link_flag()) != 0) {
      return failed("stat", directory + "/" + name);
    }
    FileFacts facts{.stat = to_stat(raw), .attribute = {}};
    if (facts.stat.type != FileType::regular) return facts;
    const std::string path = here + name;
    auto value = read_attribute(directory + "/" + name, [&](char* buffer, std::size_t size) {
      return get(path.c_str(), attribute.c_str(), buffer, size);
    });
    if (!value && !is_attribute_inaccessible(value.error())) return fail(std::move(value).error());
    if (value) facts.attribute = *std::move(value);
    return facts;
  };
  for (const std::string& name : names) found.entries.push_back(facts_of(name));
  return found;
}

Result<void> RealDisk::make_directory(const std::string& path, Access access) {
  const mode_t mode = access == Access::shared ? 0777 : 0700;
  const auto make = [mode](int at, const char* name) { return ::mkdirat(at, name, mode) == 0; };
  forget_directories();
  if (in_parent(path, make)) return {};
  if (errno == EEXIST) {
    GODWIT_TRY(const FileStat found, this->stat(path));
    if (found.type == FileType::directory) return {};
    return fail(Code::precondition_failed,
                fmt::format("make directory {}: the path exists and is not a directory", path));
  }
  if (errno == ENOTDIR || errno == ELOOP) {
    return fail(Code::precondition_failed,
                fmt::format("make directory {}: a parent is a file or a symbolic link", path));
  }
  const std::size_t slash = path.find_last_of('/');
  if (errno != ENOENT || slash == 0 || slash == std::string::npos) {
    return failed("make directory", path);
  }
  GODWIT_CHECK(make_directory(path.substr(0, slash), Access::shared));
  if (in_parent(path, make)) return {};
  if (errno != EEXIST) return failed("make directory", path);
  return {};
}

Result<void> RealDisk::close_to_others(const std::string& directory) {
  const PathParts at = split_path(directory);
  if (at.at != -1 && ::fchmodat(at.at, at.c_str(), 0700, 0) == 0) return {};
  return failed("restrict access to", directory);
}

Result<void> RealDisk::rename(const std::string& from, const std::string& to,
                              OnExisting on_existing) {
  bool is_linked = false;
  const auto move_from = [&](int source, const char* old_name) {
    return in_parent(to, [&](int target, const char* name) {
      if (on_existing == OnExisting::replace)
        return ::renameat(source, old_name, target, name) == 0;
      if (::renameat2(source, old_name, target, name, RENAME_NOREPLACE) == 0) return true;
      if (errno != EINVAL && errno != ENOSYS) return false;
      // The file system has no RENAME_NOREPLACE. A hard link also fails if the target exists.
      is_linked = ::linkat(source, old_name, target, name, 0) == 0;
      return is_linked;
    });
  };
  if (!in_parent(from, move_from)) return failed("rename to", to);
  if (is_linked) return remove_file(from);
  note_change(to);
  return {};
}

Result<void> RealDisk::remove_file(const std::string& path) {
  const auto remove = [](int at, const char* name) { return ::unlinkat(at, name, 0) == 0; };
  if (!in_parent(path, remove)) return failed("remove", path);
  note_change(path);
  return {};
}

Result<void> RealDisk::remove_directory(const std::string& path) {
  const auto remove = [](int at, const char* name) {
    return ::unlinkat(at, name, AT_REMOVEDIR) == 0;
  };
  if (!in_parent(path, remove)) return failed("remove", path);
  note_change(path);
  return {};
}

Result<void> RealDisk::sync_directory(const std::string& directory) {
  // An fsync succeeds even on a removed directory, so reuse only the descriptor of the last change.
  Anchor::OpenDirectories* const open = operation();
  if (open != nullptr && !directory.empty() && std::exchange(open->last_changed, {}) == directory) {
    if (::fsync(open->by_path.at(directory)->get()) != 0) return failed("sync", directory);
    return {};
  }
  const Descriptor descriptor(open_path(directory, O_RDONLY | O_DIRECTORY));
  if (descriptor.get() < 0 || ::fsync(descriptor.get()) != 0) return failed("sync", directory);
  return {};
}

Result<void> RealDisk::sync_all(const std::string& path) {
  const Descriptor descriptor(open_path(path, O_RDONLY));
  if (descriptor.get() < 0 || ::syncfs(descriptor.get()) != 0) return failed("sync", path);
  return {};
}

Result<DiskSpace> RealDisk::space(const std::string& path) {
  const Descriptor descriptor(open_path(path, O_RDONLY));
  struct statvfs usage{};
  if (descriptor.get() < 0 || ::fstatvfs(descriptor.get(), &usage) != 0) {
    return failed("statvfs", path);
  }
  return DiskSpace{.free = usage.f_bavail * usage.f_frsize,
                   .total = usage.f_blocks * usage.f_frsize,
                   .free_inodes = usage.f_favail,
                   .total_inodes = usage.f_files};
}

Result<FileSystem> RealDisk::file_system(const std::string& path) {
  const Descriptor descriptor(open_path(path, O_PATH));
  struct statfs found{};
  if (descriptor.get() < 0 || ::fstatfs(descriptor.get(), &found) != 0)
    return failed("statfs", path);
  return file_system_of_type(static_cast<std::uint32_t>(found.f_type));
}

bool RealDisk::read_cached(const std::string& path, const FileStat& known, Bytes offset,
                           MutableByteSpan into) {
  return read_from_caches(path, links_, known, offset, into);
}

Result<std::shared_ptr<void>> RealDisk::lock(const std::string& path) {
  std::shared_ptr<LockFile> held;
  // A child that was forked before the file was registered would share the lock.
  for (std::uint32_t forks = 0; !held || forks != fork_count();) {
    forks = fork_count();
    Descriptor file(open_path(path, O_RDWR | O_CREAT, kPrivateFile));
    if (file.get() < 0) return failed("open", path);
    held = std::make_shared<LockFile>(std::move(file));
  }
  if (::flock(held->file.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return failed("lock", path);
    const char* const owner = is_open_twice(held->file) ? "this" : "another";
    return fail(Code::precondition_failed, fmt::format("{} is locked by {} process", path, owner));
  }
  return held;
}

}  // namespace godwit

#include "kv/ballast.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <limits>

namespace godwit::kv {

void Ballast::grow(Bytes wanted) {
  if (wanted <= size_) return;
  wanted = std::min(wanted, free_space() / 2 + size_ / 2);
  if (wanted < size_ + 2 * kMinFree) return;
  const int file = ::open(path().c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (file < 0) return;  // the database's own writes report a broken disk
  const int result = ::fallocate(file, FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(wanted));
  if (result == 0 || errno == EOPNOTSUPP) size_ = wanted;  // other errors are worth another attempt
  ::close(file);
}

bool Ballast::release() {
  size_ = 0;
  return ::unlink(path().c_str()) == 0;
}

Bytes Ballast::free_space() const {
  struct statvfs usage{};
  if (::statvfs(directory_.c_str(), &usage) != 0 || usage.f_blocks == 0)
    return std::numeric_limits<Bytes>::max();
  return usage.f_bavail * usage.f_frsize;
}

}  // namespace godwit::kv

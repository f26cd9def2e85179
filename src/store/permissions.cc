#include "store/permissions.h"

namespace godwit {
namespace {

constexpr std::uint32_t kOwnersAll = 0700;
constexpr std::uint32_t kRead = 0444;
constexpr std::uint32_t kReadAndWrite = 0666;
constexpr std::uint32_t kRun = 0111;

}  // namespace

Permissions replacing(const Permissions& replaced, const Permissions& source) {
  Permissions wanted = replaced;
  wanted.mode &= kReadAndWrite & (source.mode | kOwnersAll);
  // Allow execution to users who can read the file or could execute the replaced file.
  const std::uint32_t runners = (wanted.mode & kRead) >> 2 | replaced.mode;
  wanted.mode |= runners & source.mode & kRun;
  return wanted;
}

}  // namespace godwit

#include "store/permissions.h"

namespace godwit {
namespace {

constexpr std::uint32_t kOwnerBits = 0700;
constexpr std::uint32_t kRead = 0444;
constexpr std::uint32_t kReadAndWrite = 0666;
constexpr std::uint32_t kExecute = 0111;

}  // namespace

Permissions replacing(const Permissions& replaced, const Permissions& source) {
  Permissions wanted = replaced;
  wanted.mode &= kReadAndWrite & (source.mode | kOwnerBits);
  // Copy the source's execute bits, but only for users who can read or could already execute.
  const std::uint32_t executors = (wanted.mode & kRead) >> 2 | replaced.mode;
  wanted.mode |= executors & source.mode & kExecute;
  return wanted;
}

}  // namespace godwit

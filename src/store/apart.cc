#include "store/apart.h"

#include <fmt/format.h>

namespace godwit {

Result<void> check_apart(const StoreIdentity& one, const StoreIdentity& other) {
  if (one.location == other.location) {
    return fail(Error(Code::invalid_argument, "both are the same location: " + one.url)
                    .with_hint("name two different buckets, prefixes or directories"));
  }
  if (one.location.starts_with(other.location) || other.location.starts_with(one.location)) {
    return fail(Error(Code::invalid_argument,
                      fmt::format("the locations overlap: {} and {}", one.url, other.url))
                    .with_hint("use two locations that share no objects"));
  }
  return {};
}

}  // namespace godwit

#include "store/apart.h"

#include <fmt/format.h>

namespace godwit {

Result<void> check_apart(const StoreIdentity& one, const StoreIdentity& other) {
  if (one.place == other.place) {
    return fail(Error(Code::invalid_argument, "both are the same location: " + one.url)
                    .with_hint("name two different buckets, prefixes or directories"));
  }
  if (one.place.starts_with(other.place) || other.place.starts_with(one.place)) {
    return fail(Error(Code::invalid_argument,
                      fmt::format("the locations overlap: {} and {}", one.url, other.url))
                    .with_hint("use two locations that share no objects"));
  }
  return {};
}

}  // namespace godwit

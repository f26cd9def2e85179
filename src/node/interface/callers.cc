#include "node/interface/callers.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/crc.h"
#include "replica/format/key_kind.h"

namespace godwit::node {

void OwnKeys::add(std::string_view key) {
  if (contains(key)) return;
  if (checksums.size() == kMaxKeys) {
    *this = {.has_all = true};
    return;
  }
  const std::uint32_t checksum = crc32c(as_bytes(key));
  checksums.insert(std::ranges::lower_bound(checksums, checksum), checksum);
}

bool OwnKeys::contains(std::string_view key) const {
  return has_all ||
         std::ranges::binary_search(checksums, crc32c(as_bytes(replica::client_key_of(key))));
}

}  // namespace godwit::node

#pragma once

#include <cstdint>
#include <unordered_map>

#include "base/checksum.h"
#include "store/object.h"

namespace godwit::coding {

/// Caches the plaintext size and ETag of listed objects, so that later listings need a HEAD only
/// for new versions. Uses about 72 bytes per object.
class PlaintextCache {
 public:
  /// Maximum number of entries. A full cache is cleared.
  static constexpr std::size_t kMaxCachedBodies = 2'000'000;

  /// Replaces the stored size and ETag in `row` with the plaintext values. Returns false on a miss.
  [[nodiscard]] bool describe(ListEntry& row) const;
  /// Caches the plaintext size and ETag (`plain`) of the listing entry `row`, if possible.
  void insert(const ListEntry& row, const ListEntry& plain);

 private:
  enum class EtagSource : std::uint8_t { stored, derived, content };
  struct Entry {
    std::uint64_t version = 0;  ///< hash of the stored size, mtime and ETag
    Bytes size = 0;
    Md5Digest md5{};          ///< the MD5 in the plaintext ETag; only for EtagSource::content
    std::uint32_t parts = 0;  ///< the ETag's multipart count; 0 for a single PUT
    EtagSource etag_source = EtagSource::stored;
  };

  std::unordered_map<std::uint64_t, Entry> entries_;  // by hash of the key
};

}  // namespace godwit::coding

#include "store/coding/plaintext_cache.h"

#include <fmt/format.h>

#include <array>
#include <cstring>
#include <span>

#include "base/checksum.h"
#include "store/coding/decoding_reader.h"
#include "store/etag.h"

namespace godwit::coding {
namespace {

std::uint64_t hash_of(Xxh128& hasher) {
  const Xxh128Digest digest = hasher.finish();
  std::uint64_t hash = 0;
  std::memcpy(&hash, digest.data(), sizeof hash);
  return hash;
}

std::uint64_t hash_of_key(const ListEntry& row) {
  Xxh128 hasher;
  hasher.update(as_bytes(row.key));
  return hash_of(hasher);
}

std::uint64_t version_of(const ListEntry& row) {
  const std::array<std::int64_t, 2> rest = {static_cast<std::int64_t>(row.size),
                                            row.modified.time_since_epoch().count()};
  Xxh128 hasher;
  hasher.update(std::as_bytes(std::span(rest)));
  hasher.update(as_bytes(row.etag));
  return hash_of(hasher);
}

}  // namespace

bool PlaintextCache::describe(ListEntry& row) const {
  const auto found = entries_.find(hash_of_key(row));
  if (found == entries_.end() || found->second.version != version_of(row)) return false;
  const Entry& cached = found->second;
  row.size = cached.size;
  if (cached.etag_source == EtagSource::derived) row.etag = etag_from_stored(row.etag);
  if (cached.etag_source == EtagSource::content) {
    row.etag = to_hex(cached.md5);
    if (cached.parts > 0) row.etag += fmt::format("-{}", cached.parts);
  }
  return true;
}

void PlaintextCache::insert(const ListEntry& row, const ListEntry& plain) {
  // Without a reliable ETag, a later listing could not confirm that the object is unchanged.
  if (row.etag.empty() || is_doubtful(row.etag) || row.modified != plain.modified) return;
  Entry cached{.version = version_of(row), .size = plain.size};
  const auto content = ContentEtag::parse(plain.etag);
  if (plain.etag == row.etag) {
    cached.etag_source = EtagSource::stored;
  } else if (plain.etag == etag_from_stored(row.etag)) {
    cached.etag_source = EtagSource::derived;
  } else if (content) {
    cached.etag_source = EtagSource::content;
    cached.md5 = md5_from_hex(content->md5_hex);
    cached.parts = content->parts;
  } else {
    return;
  }
  if (entries_.size() >= kMaxCachedBodies) entries_.clear();
  entries_.insert_or_assign(hash_of_key(row), cached);
}

}  // namespace godwit::coding

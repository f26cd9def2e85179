#include "store/coding/known_bodies.h"

#include <array>
#include <cstring>
#include <span>

#include "store/coding/reading.h"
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

Md5Digest from_hex(std::string_view hex) {
  Md5Digest digest{};
  for (std::size_t i = 0; i < digest.size(); ++i) {
    digest[i] = static_cast<std::byte>(hex_value(hex[2 * i]) << 4 | hex_value(hex[2 * i + 1]));
  }
  return digest;
}

}  // namespace

bool KnownBodies::describe(ListEntry& row) const {
  const auto found = known_.find(hash_of_key(row));
  if (found == known_.end() || found->second.version != version_of(row)) return false;
  const Known& known = found->second;
  row.size = known.size;
  if (known.token == Token::of_stored) row.etag = token_of_stored(row.etag);
  if (known.token == Token::content) {
    row.etag = to_hex(known.md5);
    if (known.parts > 0) row.etag += "-" + std::to_string(known.parts);
  }
  return true;
}

void KnownBodies::learn(const ListEntry& row, const ListEntry& plain) {
  // Without a reliable ETag, a later listing could not confirm that the object is unchanged.
  if (row.etag.empty() || is_doubtful(row.etag) || row.modified != plain.modified) return;
  Known known{.version = version_of(row), .size = plain.size};
  const auto content = ContentEtag::parse(plain.etag);
  if (plain.etag == row.etag) {
    known.token = Token::stored;
  } else if (plain.etag == token_of_stored(row.etag)) {
    known.token = Token::of_stored;
  } else if (content) {
    known.token = Token::content;
    known.md5 = from_hex(content->md5_hex);
    known.parts = content->parts;
  } else {
    return;
  }
  if (known_.size() >= kMaxCachedBodies) known_.clear();
  known_.insert_or_assign(hash_of_key(row), known);
}

}  // namespace godwit::coding

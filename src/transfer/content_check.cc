#include "transfer/content_check.h"

#include <array>
#include <optional>
#include <string>

#include "base/checksum.h"
#include "store/byte_metadata.h"
#include "store/etag.h"
#include "store/permissions.h"
#include "transfer/bodies.h"
#include "transfer/comparison.h"
#include "transfer/modified.h"
#include "transfer/part_layout.h"
#include "world/signal.h"

namespace godwit::transfer {
namespace {

constexpr std::size_t kCompareBuffer = 128 * kKiB;

/// Reads an object and computes its S3-style ETag for `part_size` (nullopt for a single PUT).
Task<std::string> hash_like(const Context& context, Store& store, const std::string& key,
                            std::optional<Bytes> part_size, Bytes& bytes_read) {
  const GetOptions options;
  GODWIT_CO_TRY(GetResult got, co_await store.get(context, key, options));
  HashingBody hashing(context.world(), *got.body, part_size, {});
  GODWIT_CO_CHECK(co_await read_through(hashing, bytes_read));
  co_return hashing.etag();
}

Task<Xxh128Digest> hash_body(const Context& context, Store& store, const std::string& key,
                             Bytes& bytes_read) {
  const GetOptions options;
  GODWIT_CO_TRY(GetResult got, co_await store.get(context, key, options));
  Xxh128 hash;
  std::string buffer(kCompareBuffer, '\0');
  const MutableByteSpan space = std::as_writable_bytes(std::span(buffer));
  for (;;) {
    GODWIT_CO_TRY(const std::size_t count, co_await got.body->read(space));
    if (count == 0) co_return hash.finish();
    bytes_read += count;
    hash.update(space.first(count));
  }
}

Task<bool> same_bytes(const Context& context, const StorePair& stores, const std::string& key,
                      Bytes& bytes_read) {
  TaskGroup other(context.world().executor());
  Result<Xxh128Digest> in_target;
  other.spawn(store_result(hash_body(context, stores.target, key, bytes_read), in_target));
  const Result<Xxh128Digest> in_source =
      co_await hash_body(context, stores.source, key, bytes_read);
  co_await other.join();
  if (!in_source) co_return fail(Error(in_source.error()));
  if (!in_target) co_return fail(Error(in_target.error()));
  co_return *in_source == *in_target;
}

/// An object's content ETag, and the part size needed to recompute it.
struct VerifiableEtag {
  std::string etag;
  std::optional<Bytes> part_size;
};

std::optional<VerifiableEtag> verifiable_etag_of(const Store& store, const std::string& etag,
                                                 Bytes size, std::optional<Bytes> part_size) {
  const auto token = store.capabilities().etag_is_md5 ? ContentEtag::parse(etag) : std::nullopt;
  if (!token) return std::nullopt;
  if (token->parts == 0) return VerifiableEtag{etag, std::nullopt};
  if (part_size == Bytes{0}) return std::nullopt;
  if (part_size) return VerifiableEtag{etag, part_size};
  const std::vector<Bytes> sizes = guess_part_sizes(size, token->parts);
  // If the part size is ambiguous, a recomputed ETag could differ even for identical content.
  if (sizes.size() != 1) return std::nullopt;
  return VerifiableEtag{etag, sizes.front()};
}

struct ObjectVersion {
  std::string etag;
  Bytes size = 0;
  std::optional<Bytes> part_size;
};

Task<bool> compare_by_hashing(const Context& context, const StorePair& stores,
                              const std::string& key, const std::array<ObjectVersion, 2>& sides,
                              Bytes& bytes_read) {
  const auto [source, target] = sides;
  const auto of_source =
      verifiable_etag_of(stores.source, source.etag, source.size, source.part_size);
  const auto of_target =
      verifiable_etag_of(stores.target, target.etag, target.size, target.part_size);
  // Prefer a plain MD5, because the part size of a multipart ETag may be a wrong guess.
  if (of_source && (!of_target || (!of_source->part_size && of_target->part_size))) {
    GODWIT_CO_TRY(const std::string etag, co_await hash_like(context, stores.target, key,
                                                             of_source->part_size, bytes_read));
    co_return etag == of_source->etag;
  }
  if (of_target) {
    GODWIT_CO_TRY(const std::string etag, co_await hash_like(context, stores.source, key,
                                                             of_target->part_size, bytes_read));
    co_return etag == of_target->etag;
  }
  co_return co_await same_bytes(context, stores, key, bytes_read);
}

}  // namespace

bool same_metadata(const Capabilities& source, const Capabilities& target, const Metadata& a,
                   const Metadata& b) {
  if (!source.user_metadata || !target.user_metadata) return true;
  // Ignore a missing content type, because the other store may have filled in a default.
  const bool types_differ =
      !a.content_type.empty() && !b.content_type.empty() && a.content_type != b.content_type;
  if (types_differ) return false;
  const auto fields = [](const Metadata& m) {
    return std::tie(m.cache_control, m.content_disposition, m.content_encoding, m.content_language,
                    m.expires);
  };
  const auto user = [](const Metadata& m) {
    std::map<std::string, std::string> kept = m.user;
    for (const char* name : kMetadataOfBytes) kept.erase(name);
    return kept;
  };
  // A source file without metadata matches any target metadata, such as an added Content-Type.
  static const Metadata kNone;
  const bool is_plain_file = source.keeps_modified && fields(a) == fields(kNone) && user(a).empty();
  return is_plain_file || (fields(a) == fields(b) && user(a) == user(b));
}

Task<bool> same_content(const Context& context, const StorePair& stores, const ListEntry& source,
                        const ListEntry& target) {
  Bytes bytes_read = 0;
  const std::array<ObjectVersion, 2> sides = {
      ObjectVersion{source.etag, source.size, std::nullopt},
      ObjectVersion{target.etag, target.size, std::nullopt}};
  co_return co_await compare_by_hashing(context, stores, source.key, sides, bytes_read);
}

Task<bool> same_content(const Context& context, Store& store, const ObjectInfo& one,
                        const ObjectInfo& other) {
  if (store.capabilities().etag_is_md5) {
    const Verdict verdict = compare_etags(one.etag, other.etag, one.size);
    if (verdict != Verdict::unproven) co_return verdict == Verdict::same;
  }
  Bytes bytes_read = 0;
  GODWIT_CO_TRY(const Xxh128Digest first, co_await hash_body(context, store, one.key, bytes_read));
  GODWIT_CO_TRY(const Xxh128Digest second,
                co_await hash_body(context, store, other.key, bytes_read));
  co_return first == second;
}

Task<bool> same_time(const Context& context, const StorePair& stores, const ListEntry& source,
                     const ListEntry& target) {
  const bool is_upload = stores.source.capabilities().keeps_modified;
  Store& bucket = is_upload ? stores.target : stores.source;
  const Result<ObjectInfo> object = co_await bucket.head(context, source.key);
  if (!object) {
    const Code code = object.error().code();
    if (code == Code::not_found || code == Code::permission_denied) co_return false;
    co_return fail(Error(object.error()));
  }
  co_return is_same_time(modified_of(*object), is_upload ? source.modified : target.modified);
}

Task<bool> same_permissions(const Context& context, const StorePair& stores,
                            const std::string& key) {
  const Result<ObjectInfo> in_source = co_await stores.source.head(context, key);
  const Result<ObjectInfo> in_target = co_await stores.target.head(context, key);
  // If a HEAD failed, report a difference. The resulting copy then reports the actual error.
  if (!in_source || !in_target) co_return false;
  if (!in_source->permissions || !in_target->permissions) co_return true;
  co_return replacing(*in_target->permissions, *in_source->permissions) == *in_target->permissions;
}

Task<PairClass> check_objects(const Context& context, const StorePair& stores,
                              const std::string& key, VerifyLevel level, Bytes& bytes_read) {
  TaskGroup other(context.world().executor());
  Result<ObjectInfo> in_target = ObjectInfo{};
  other.spawn(store_result(stores.target.head(context, key), in_target));
  const Result<ObjectInfo> in_source = co_await stores.source.head(context, key);
  co_await other.join();
  if (!in_source) co_return fail(Error(in_source.error()));
  if (!in_target) co_return fail(Error(in_target.error()));
  if (in_source->size != in_target->size) co_return PairClass::different;
  bool same = false;
  const Capabilities& from = stores.source.capabilities();
  const Capabilities& to = stores.target.capabilities();
  if (level == VerifyLevel::content) {
    GODWIT_CO_TRY(same, co_await same_bytes(context, stores, key, bytes_read));
  } else {
    const bool has_uneven_parts =
        in_source->part_size == Bytes{0} || in_target->part_size == Bytes{0};
    const bool comparable = from.etag_is_md5 && to.etag_is_md5 && !has_uneven_parts;
    const Verdict verdict = comparable
                                ? compare_etags(in_source->etag, in_target->etag, in_source->size)
                                : Verdict::unproven;
    same = verdict == Verdict::same;
    if (verdict == Verdict::unproven) {
      const std::array<ObjectVersion, 2> sides = {
          ObjectVersion{in_source->etag, in_source->size, in_source->part_size},
          ObjectVersion{in_target->etag, in_target->size, in_target->part_size}};
      GODWIT_CO_TRY(same, co_await compare_by_hashing(context, stores, key, sides, bytes_read));
    }
  }
  if (!same) co_return PairClass::different;
  co_return same_metadata(from, to, in_source->metadata, in_target->metadata)
      ? PairClass::same
      : PairClass::metadata_only;
}

}  // namespace godwit::transfer

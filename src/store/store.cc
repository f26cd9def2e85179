#include "store/store.h"

#include <algorithm>

#include "base/utf8.h"
#include "store/etag.h"
#include "store/objects.h"
#include "store/shard.h"

namespace godwit {
namespace {

/// The key of an older version contains the object's key, so it may be this much longer.
constexpr std::size_t kVersionKeyOverhead = 64;

std::unexpected<Error> no_key(const char* why) {
  return fail(Code::invalid_argument, std::string("invalid key: ") + why);
}

}  // namespace

Task<void> Store::collect_garbage(const Context& /*context*/) { co_return Result<void>(); }

Result<void> check_key(std::string_view key) {
  const std::string_view name = internal_name(key);
  const std::size_t shard_folder = name.empty() ? 0 : key.size() - name.size() - kOwnKeys.size();
  const std::size_t extra =
      shard_folder + (name.starts_with("versions/") ? kVersionKeyOverhead : 0);
  if (key.empty() || key.size() > kLongestKey + extra)
    return no_key("the length must be 1 to 1024 bytes");
  if (!is_utf8(key)) return no_key("not UTF-8");
  if (key.find('\0') != std::string_view::npos) return no_key("contains a NUL byte");
  return {};
}

Result<void> check_parts(std::span<const PartInfo> parts) {
  const bool rising = std::ranges::is_sorted(parts, std::ranges::less_equal(), &PartInfo::number);
  if (!parts.empty() && rising) return {};
  return fail(Code::invalid_argument, "the part list must be non-empty and strictly ascending");
}

PutOptions completed_like_s3(PutOptions options, Metadata created,
                             std::span<const PartInfo> parts) {
  options.metadata.user.merge(created.user);
  created.user = std::move(options.metadata.user);
  options.metadata = std::move(created);
  options.content_etag = compose_etag(parts).value_or("");
  return options;
}

Where location_of(const Store& store, std::string operation, std::string key) {
  return {.region = {},
          .store = store.identity().url,
          .operation = std::move(operation),
          .key = std::move(key)};
}

std::unexpected<Error> no_such_object() {
  static const ExpectedError& absent =
      *new ExpectedError(Code::not_found, "there is no such object");
  return absent.fail();
}

Result<ByteRange> resolve_range(const GetOptions& options, Bytes size) {
  if (!options.range) return ByteRange{0, size};
  const ByteRange range = *options.range;
  if (range.size == 0 || range.offset >= size) {
    return fail(Code::invalid_argument, "the range starts past the end of the object");
  }
  return ByteRange{range.offset, std::min(range.size, size - range.offset)};
}

}  // namespace godwit

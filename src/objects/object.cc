#include "objects/object.h"

#include <algorithm>
#include <utility>

#include "base/integer.h"
#include "objects/versions.h"

namespace godwit::objects {
namespace {

/// Caps the offsets of a range, so that sums of offsets and sizes cannot overflow.
constexpr Bytes kMaxOffset = Bytes{1} << 62;
/// Maximum number of attempts to open a range of an object whose size keeps changing.
constexpr int kMaxOpenAttempts = 5;

S3Result<Receipt> map_write_error(Result<Receipt> written, const WriteOptions& options) {
  return map_error(std::move(written), Code::precondition_failed,
                   options.expected ? kPreconditionFailed : kUnavailable);
}

}  // namespace

std::optional<ByteRange> RequestedRange::within(Bytes object) const {
  const Bytes offset = first.value_or(object - std::min(size, object));
  if (offset >= object) return std::nullopt;
  return ByteRange{offset, std::min(size, object - offset)};
}

std::optional<RequestedRange> parse_range(std::string_view text) {
  constexpr std::string_view kUnit = "bytes=";
  const std::size_t dash = text.find('-');
  if (!text.starts_with(kUnit) || dash == std::string_view::npos) return std::nullopt;
  const auto first = parse_integer<Bytes>(text.substr(kUnit.size(), dash - kUnit.size()));
  const auto last = parse_integer<Bytes>(text.substr(dash + 1));
  if (dash == kUnit.size() && last) return RequestedRange{std::nullopt, *last};
  if (!first || (last ? *last < *first : !text.ends_with('-'))) return std::nullopt;
  const Bytes begin = std::min(*first, kMaxOffset);
  return RequestedRange{begin, std::min(last.value_or(kMaxOffset), kMaxOffset) - begin + 1};
}

Task<group::ReadResult> Object::head(const Context& context) const {
  if (!version_id.empty()) co_return co_await read_version(context, *this, nullptr);
  Result<Head> found = co_await bucket.group->head(context, key, bucket.reads);
  if (!found) co_return std::unexpected(std::move(found).error());
  co_return group::ReadResult{
      {std::move(found->info), nullptr}, std::move(found->version), std::move(found->from)};
}

Task<group::ReadResult> Object::open(const Context& context,
                                     std::optional<RequestedRange> range) const {
  if (!version_id.empty()) {
    const ReadBody open_holder = [&](const Object& holder) { return holder.open(context, range); };
    co_return co_await read_version(context, *this, open_holder);
  }
  ReadOptions options = bucket.reads;
  if (!range || range->first) {
    if (range) options.range = ByteRange{*range->first, range->size};
    auto read = co_await bucket.group->get(context, key, options);
    // A store reports a range that starts past the end as invalid_argument.
    if (read || !range || read.error().code() != Code::invalid_argument) co_return read;
  }
  for (int attempt = 0; attempt < kMaxOpenAttempts; ++attempt) {
    GODWIT_CO_TRY(group::ReadResult found, co_await head(context));
    options.range = range->within(found.object.info.size);
    if (!options.range) co_return found;
    auto read = co_await bucket.group->get(context, key, options);
    const bool was_replaced = read ? read->object.info.size != found.object.info.size
                                   : read.error().code() == Code::invalid_argument;
    if (!was_replaced) co_return read;
  }
  co_return fail(Code::unavailable, "the object keeps changing during the read");
}

S3Task<Receipt> Object::put(const Context& context, const transfer::Incoming& body,
                            const WriteOptions& options) const {
  GODWIT_CO_TRY(const Reservation space, co_await bucket.reserve(key, body.size));
  co_return map_write_error(co_await bucket.put(context, key, body, options), options);
}

S3Task<Receipt> Object::remove(const Context& context, const WriteOptions& options) const {
  // A bucket that exists only through its objects must outlive the last object.
  if (bucket.state && bucket.state->is_implicit) GODWIT_CO_CHECK(co_await bucket.put_marker());
  if (!version_id.empty()) co_return co_await remove_version(context, *this, options);
  co_return map_write_error(co_await bucket.apply(context, key, replica::Delete(), options),
                            options);
}

}  // namespace godwit::objects

#include "primary/serving/addressing.h"

#include "primary/serving/listings.h"
#include "replica/decide/attributes.h"
#include "replica/decide/history.h"
#include "replica/format/version_key.h"
#include "store/etag.h"
#include "store/objects.h"

namespace godwit::log {

Result<void> check_addressable(const std::string& key) {
  const replica::KeyKind& kind = replica::kind_of(key);
  return kind.is_addressable && !kind.is_user_data ? check_key(key) : check_user_key(key);
}

Result<RowFinder> finder_of(const std::string& key) {
  auto older = replica::parse_version_key(key);
  if (!older) {
    GODWIT_CHECK(check_addressable(key));
    return [&key](const Rows& rows) { return rows.find({table_of(key), key}); };
  }
  return [name = *std::move(older)](const Rows& rows) -> Result<OptionalRow> {
    GODWIT_TRY(OptionalRow version, find_older_version(rows, name.key, name.id));
    if (version) return version;
    // A version can become current and be replaced again between two lookups of a caller.
    GODWIT_TRY(version, rows.find({.key = name.key}));
    if (version && !name.id.empty() && version->attributes().version_id() == name.id)
      return version;
    return rows.find({format::RETAINED, name.key, version_subkey(name.id)});
  };
}

Task<void> resolve_origin(const Context& context, Replica& primary, transfer::Incoming& copy) {
  transfer::Origin& origin = *copy.origin;
  GODWIT_CO_TRY(const RowFinder find, finder_of(origin.key));
  // The caller's own read of the source will report any error.
  const OptionalRow row =
      (co_await primary.catalog().read(context, std::cref(find))).value_or(std::nullopt);
  if (!row || !row->has_body() || row->time() != origin.time ||
      row->attributes().etag() != origin.etag ||
      origin.range.size <= primary.stager().max_inline_size()) {
    co_return fail(
        Error(Code::unsupported, "the stores cannot copy the source").with(Outcome::not_applied));
  }
  origin.body_id = row->body().id();
  const auto etag = ContentEtag::parse(origin.etag);
  if (etag && etag->parts == 0 && origin.range.size == row->body().size()) copy.etag = origin.etag;
  co_return Result<void>();
}

}  // namespace godwit::log

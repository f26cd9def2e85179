#include "node/core/copy_back.h"

#include "objects/bucket.h"
#include "primary/serving/verifier.h"
#include "replica/decide/attributes.h"

namespace godwit::node {
namespace {

/// Returns false if `key` needs no copy. The target's installer then adopts the equal object.
Task<bool> copy_key_back(const Context& context, log::PrimaryGroup& group, log::Member& target,
                         const std::string& key) {
  const GetOptions whole;
  const Result<GetResult> object = co_await target.store().get(context, key, whole);
  if (replica::is_not_found(object)) co_return false;
  if (!object) co_return fail(object.error());
  // An object with an ID is a copy that godwit has made, and may be outdated or damaged.
  if (!log::body_id_of(object->info).empty()) co_return false;
  const log::RowKey name{.key = key};
  GODWIT_CO_TRY(const log::OptionalRow row, co_await group.replica().catalog().find(context, name));
  if (row && log::modified_of(*row) > object->info.modified) co_return false;
  WriteParams options{.metadata = object->info.metadata, .expected = Expected()};
  if (row) options.expected = Expected{log::version_of(*row, "")};
  const objects::Bucket all{.group = &group, .context = context, .has_primary = true};
  const transfer::Incoming body{object->body.get(), object->info.size, /*s3_etag=*/true};
  GODWIT_CO_CHECK(co_await all.put(context, key, body, options));
  co_return true;
}

}  // namespace

Task<std::uint64_t> copy_back(const Context& context, log::PrimaryGroup& group, log::Member& target,
                              const RepairOptions& options) {
  if (options.extra == Extra::remove) {
    co_return fail(Code::invalid_argument,
                   "a repair cannot both copy back and remove extra objects");
  }
  if (!group.stores().has_primary() || !group.options().detection.others_write) {
    co_return fail(Code::invalid_argument,
                   "copy_back requires a primary on this node, and detection.others_write");
  }
  std::uint64_t count = 0;
  const FindingSink copy = [&](Finding finding) -> Task<void> {
    if (finding.kind != FindingKind::extra && finding.kind != FindingKind::different)
      co_return Result<void>();
    GODWIT_CO_TRY(const bool is_copied,
                  co_await copy_key_back(context, group, target, finding.key));
    count += is_copied ? 1 : 0;
    co_return Result<void>();
  };
  const log::Comparison search{
      {.level = options.level, .prefix = options.prefix}, /*repairs=*/false, copy};
  const RepairReport found = co_await log::compare_target(context, group.stores(), target, search);
  if (found.error) co_return fail(*found.error);
  GODWIT_CO_CHECK(co_await group.stores().catch_up(context, target));
  co_return count;
}

}  // namespace godwit::node

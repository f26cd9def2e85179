#include "repair/copy_back.h"

#include <optional>

#include "replica/format/stamp.h"
#include "store/objects.h"
#include "transfer/copies.h"

namespace godwit::repair {
namespace {

/// Returns the condition that `store` still holds `object`, if the store can check that condition.
transfer::Precondition if_unchanged(const Store& store, const std::optional<ObjectInfo>& object) {
  if (object && store.capabilities().put_if_match) return {Condition::matches, object->etag};
  if (!object && store.capabilities().put_if_absent) return {Condition::absent, ""};
  return {};
}

}  // namespace

Result<void> check_may_copy_back(const group::Group& stores, const RepairOptions& options) {
  if (options.extra == Extra::remove)
    return fail(Code::invalid_argument, "a repair cannot both copy back and remove extra objects");
  const group::ReplicaSet& replicas = stores.replicas();
  if (replicas.find(replicas.roles().primary) && stores.options().detection.others_write) return {};
  return fail(Code::invalid_argument,
              "copy_back requires a primary on this node, and detection.others_write");
}

Task<bool> copy_back(const Context& context, replica::Replica& target, replica::Peer& primary,
                     const std::string& key) {
  if (!catalog::kind_of(key).is_user_data) co_return false;
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, target.store(), key));
  GODWIT_CO_TRY(const auto replaced, co_await head_if_exists(context, primary.store(), key));
  GODWIT_CO_TRY(const catalog::FeedEntry at_target, co_await target.read_key(context, key));
  GODWIT_CO_TRY(const catalog::FeedEntry at_primary, co_await primary.read_key(context, key));
  if (!object || object->etag == at_target.stored.etag) co_return false;
  // An object with a stamp is a copy that godwit made, and may be outdated or damaged.
  if (replica::without_stamp(object->metadata).user != object->metadata.user) co_return false;
  if (at_primary.record.versions != at_target.record.versions) co_return false;
  if (replaced &&
      (replaced->etag != at_primary.stored.etag || replaced->modified > object->modified))
    co_return false;
  // A target that knows of its unmanaged object adopts it, instead of copying it once more.
  if (at_target.record.versions.empty()) GODWIT_CO_CHECK(co_await target.reconcile(context, key));

  transfer::Copies copies(context.world(), {});
  transfer::Copier copier = copies.between({target.store(), primary.store()});
  copier.keep_etag({});
  const auto is_same = [&](const ObjectInfo& now) { return now.etag == object->etag; };
  const transfer::CopyGuard guard{.target = if_unchanged(primary.store(), replaced),
                                  .fits = is_same};
  const ListEntry row = row_of(*object);
  GODWIT_CO_CHECK(co_await copier.copy_if(context, row, key, guard));
  co_return true;
}

}  // namespace godwit::repair

#include "primary/commit/executor.h"

#include <utility>

#include "primary/role/write_fence.h"
#include "replica/format/version_attributes.h"

namespace godwit::primary {
namespace {

/// Returns the prefix of the lock records on which `write` can depend, or "" if there are none.
std::string locks_of(const group::ClientWrite& write) {
  if (!needs_history(write.operation)) return "";
  std::string_view id;
  if (const auto* const deletion = std::get_if<replica::DeleteVersion>(&write.operation))
    id = deletion->version;
  if (const auto* const change = std::get_if<replica::SetLock>(&write.operation))
    id = change->version;
  if (!replica::is_version_id(id)) return replica::lock_records_of(write.key);
  return attribute_key(replica::Attribute::lock, write.key, replica::written_of(id));
}

}  // namespace

Task<Receipt> Executor::execute(const Context& context, Member& primary,
                                group::ClientWrite& write) {
  if (replica::is_any<replica::CreateBucket, replica::DeleteBucket>(write.operation)) {
    co_return co_await buckets_.execute(context, primary, write);
  }
  std::optional<group::KeyRwLocks::Held> bucket;
  if (!write.options.bucket.empty()) {
    GODWIT_CO_TRY(auto held, co_await buckets_.share(context, write.options.bucket));
    bucket.emplace(std::move(held));
    GODWIT_CO_CHECK(co_await buckets_.check(context, primary, write.options));
  }
  GODWIT_CO_TRY(const bool is_versioned,
                co_await primary.replica->is_versioned(context, write.key));
  auto writing = is_versioned ? change_history(context, primary, write)
                              : refused_.write(context, primary, write);
  GODWIT_CO_TRY(Receipt receipt, co_await std::move(writing));
  Result<void> confirmed = co_await buckets_.confirm_settings(context, primary, write);
  if (!confirmed) co_return fail(std::move(confirmed).error().with(Outcome::applied));
  co_return receipt;
}

Task<KeyLocks::Held> Executor::lock_history(const Context& context, const std::string& key) {
  node_.group.writes().announce(key);
  return histories_.acquire(context, key);
}

Task<Receipt> Executor::change_history(const Context& context, Member& primary,
                                       group::ClientWrite& write) {
  GODWIT_CO_TRY(const KeyLocks::Held held, co_await lock_history(context, write.key));
  // A retry must not supersede a version that only a former primary holds, which would lose it.
  write.replaced = {};
  const bool is_shared = gate_.is_enabled() && write.options.mode != Mode::async;
  if (is_shared || write.is_protection())
    GODWIT_CO_CHECK(co_await gate_.confirm_key(context, primary, write.key));
  // A change of a lock that has failed must neither release nor protect a version.
  const std::string locks = locks_of(write);
  if (!locks.empty()) GODWIT_CO_CHECK(co_await gate_.confirm_below(context, primary, locks));

  GODWIT_CO_TRY(Receipt receipt, co_await refused_.write(context, primary, write));
  Result<void> finished;
  if (replica::is_any<replica::SetLock>(write.operation)) {
    const HybridTime written = replica::Label::parse(receipt.label).written();
    const std::string record = attribute_key(replica::Attribute::lock, write.key, written);
    finished = co_await committer_.commit(context, primary, record);
  } else {
    finished = co_await tidy(context, primary, write, receipt);
  }
  if (!finished) co_return fail(std::move(finished).error().with(Outcome::applied));
  co_return receipt;
}

/// Deletes the rows that the committed `write` has made invisible. After an error, the key's next
/// write repeats the deletes.
Task<void> Executor::tidy(const Context& context, Member& primary, const group::ClientWrite& write,
                          const Receipt& receipt) {
  const replica::Label label = replica::Label::parse(receipt.label);
  const bool has_deleted = replica::is_any<replica::DeleteVersion>(write.operation);
  if (label.id.empty() || !(has_deleted || label.is_null)) co_return Result<void>();
  const WriteParams options;
  const group::ClientWrite deletes{.key = write.key,
                                   .operation = replica::Tidy{has_deleted ? label.id : ""},
                                   .options = options,
                                   .guard = later_step(write.guard)};
  // No client is told of these deletes, so their loss in a failover needs no review.
  const replica::Replication replication{.firmness = catalog::Firmness::tentative};
  GODWIT_CO_CHECK(co_await primary.replica->apply(context, deletes, replication));
  // After a forced failover, a later write can replace the label that hides the marker.
  if (has_deleted && label.is_marker)
    co_return co_await gate_.confirm_key(context, primary, write.key);
  co_return Result<void>();
}

}  // namespace godwit::primary

#include "replica/version_keeper.h"

#include <utility>

namespace godwit::replica {

Task<void> VersionKeeper::retain_current(const Context& context, const Held& held,
                                         HybridTime time) {
  if (!core_.keeps_versions_of(held.key())) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::Entry entry, co_await core_.catalog.find_latest(held.key()));
  const auto current = core_.winner(entry.record.versions);
  if (!current || entry.stored.gap != catalog::Gap::none) co_return Result<void>();
  auto retained = co_await retain(context, held, *current, entry.stored.etag, time);
  if (retained) co_return retained;
  Error error = std::move(retained).error().with_context("keep_versions");
  // Saving the old version failed. Hide not_found, which a client would attribute to its own key.
  if (error.code() == Code::not_found) error = Error(Code::unavailable, error.message());
  co_return fail(std::move(error).with(Outcome::not_applied));
}

Task<void> VersionKeeper::retain(const Context& context, const Held& held,
                                 const catalog::Version& version, const std::string& etag,
                                 HybridTime replaced) {
  const std::string copy_key = version_key(held.key(), version_id(version));
  GODWIT_CO_CHECK(check_key(copy_key));
  GODWIT_CO_TRY(const Held copy, co_await core_.locks.acquire(context, copy_key));
  const LocalWrite write{.time = replaced};
  Fetcher::CopyRequest request{held.key(), version, copy_key, {}};
  const IntentLog::Send send = [&](const catalog::Intent& intent) {
    request.stamp = intents_.stamp(intent);
    return fetcher_.copy_own(context, request, etag);
  };
  GODWIT_CO_CHECK(
      co_await intents_.execute(context, copy, write, send, IntentLog::Resend::if_in_doubt));
  core_.world.mark("what is replaced is kept as an older version");
  co_return Result<void>();
}

Task<void> VersionKeeper::expire_versions(const Context& context) {
  const auto is_due = [this](const catalog::Entry& entry) {
    const auto* const last = chosen(ConflictPolicy::last_write_wins, entry.record.versions);
    return last != nullptr && has_expired(last->time);
  };
  GODWIT_CO_CHECK(co_await trust_.until_known(context));
  const std::string prefix(kVersionKeys);
  const LocalWrite removal;
  std::string after;
  Result<void> result;  // the first error that concerns a single version
  while (true) {
    GODWIT_CO_TRY(const auto rows, co_await core_.catalog.rows(prefix, after));
    if (rows.empty() || core_.is_target()) co_return result;
    after = rows.back().key;
    for (const catalog::CatalogRow& row : rows) {
      if (!is_due(row.entry) || intents_.is_in_doubt(row.key)) continue;
      GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, row.key));
      GODWIT_CO_TRY(const catalog::Entry latest, co_await core_.catalog.find_latest(row.key));
      if (!is_due(latest)) continue;
      const auto removed = co_await intents_.remove(context, held, removal);
      if (removed) continue;
      if (!affects_only_one_key(removed.error().code())) co_return std::unexpected(removed.error());
      if (result) result = std::unexpected(removed.error());
    }
  }
}

}  // namespace godwit::replica

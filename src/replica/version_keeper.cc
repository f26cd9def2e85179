#include "replica/version_keeper.h"

#include <utility>

namespace godwit::replica {
namespace {

/// Returns true if `entry` holds a version without a label that was replaced at `time` or earlier.
bool was_replaced_by(const catalog::Entry& entry, WallTime time) {
  if (labelled(entry.record) != nullptr) return false;
  const auto* const last = chosen(ConflictPolicy::last_write_wins, entry.record.versions);
  return last != nullptr && last->time.wall() <= time;
}

}  // namespace

catalog::SharedContent content_of_copy(const catalog::Version& version, Label label) {
  catalog::Content content = version.content ? *version.content : catalog::Content();
  if (label.etag.empty()) label.etag = content.etag;
  content.label = label.to_text();
  return std::make_shared<const catalog::Content>(std::move(content));
}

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
                                 HybridTime replaced, catalog::SharedContent content) {
  const std::string copy_key = version_key(held.key(), version_id(version));
  GODWIT_CO_TRY(const Held copy, co_await core_.locks.acquire(context, copy_key));
  const LocalWrite write{.time = replaced, .content = std::move(content)};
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

Task<void> VersionKeeper::add_to_history(const Context& context, const Held& held,
                                         const catalog::Version& version, const std::string& etag,
                                         HybridTime replaced) {
  Label label = Label::of(version);
  if (label.is_null) {
    // Every write of another program is a null version, but only one version can have that name.
    const catalog::Catalog::EntryVisitor visit = [&label](std::string_view, catalog::Entry& entry) {
      const Label older = Label::of(*labelled(entry.record));
      label.is_null = !older.is_null || older.id == label.id;
      return kv::WalkStep{.stops = older.is_null};
    };
    const std::string prefix = catalog::history_name(held.key(), "");
    GODWIT_CO_CHECK(co_await core_.catalog.walk_history(prefix, prefix, visit));
  }
  const catalog::SharedContent content = content_of_copy(version, std::move(label));
  co_return co_await retain(context, held, version, etag, replaced, content);
}

Task<void> VersionKeeper::expire_versions(const Context& context) {
  PurgeOptions options{.prefix = {},
                       .before = core_.world.wall_now() - core_.options.keep_versions};
  Result<void> result;  // the first error that concerns a single version
  while (!core_.is_target()) {
    GODWIT_CO_TRY(PurgeReport report, co_await purge(context, options));
    if (result && report.error) result = std::unexpected(*report.error);
    if (report.next.empty()) break;
    options.start_after = std::move(report.next);
  }
  co_return result;
}

Task<PurgeReport> VersionKeeper::purge(const Context& context, const PurgeOptions& options) {
  GODWIT_CO_CHECK(co_await trust_.until_known(context));
  const std::string prefix = std::string(kVersionKeys) + options.prefix;
  GODWIT_CO_TRY(const auto rows, co_await core_.catalog.rows(prefix, options.start_after));
  if (core_.is_target()) {
    co_return fail(Code::precondition_failed, "only the primary deletes older versions");
  }
  PurgeReport report{.error = {}, .next = rows.empty() ? "" : rows.back().key};
  for (const catalog::CatalogRow& row : rows) {
    // The prefix "a/" also matches the names of the versions of the key "a".
    const auto name = parse_version_key(row.key);
    if (!name || !name->key.starts_with(options.prefix)) continue;
    if (!was_replaced_by(row.entry, options.before)) continue;
    Result<bool> removed = true;
    if (!options.dry_run)
      removed = co_await remove_if_replaced_by(context, row.key, options.before);
    if (!removed) {
      if (!affects_only_one_key(removed.error().code())) co_return std::unexpected(removed.error());
      ++report.failed;
      if (!report.error) report.error = removed.error();
    } else if (*removed) {
      ++report.versions;
      report.bytes += row.entry.stored.size;
    }
  }
  co_return report;
}

/// Deletes the retained version `key`. Returns false if the version is gone or was retained again.
Task<bool> VersionKeeper::remove_if_replaced_by(const Context& context, const std::string& key,
                                                WallTime time) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_TRY(const catalog::Entry latest, co_await core_.catalog.find_latest(key));
  if (!was_replaced_by(latest, time)) co_return false;
  const LocalWrite removal;
  GODWIT_CO_CHECK(co_await intents_.remove(context, held, removal));
  co_return true;
}

}  // namespace godwit::replica

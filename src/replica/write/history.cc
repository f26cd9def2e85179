#include "replica/write/history.h"

#include <algorithm>
#include <utility>

#include "replica/format/envelope.h"
#include "replica/format/version_attributes.h"

namespace godwit::replica {
namespace {

/// Returns true if `entry` holds a version without a label that was replaced at `time` or earlier.
bool was_replaced_by(const catalog::Entry& entry, WallTime time) {
  if (labelled(entry.record) != nullptr) return false;
  const auto* const last = chosen(ConflictPolicy::last_write_wins, entry.record.versions);
  return last != nullptr && last->time.wall() <= time;
}

}  // namespace

std::optional<ObjectVersion> older_version(const catalog::CatalogRow& row) {
  auto name = parse_version_key(row.key);
  // Several stores may have kept the version. The first to do so knows best when it was replaced.
  const auto* const kept = chosen(ConflictPolicy::first_write_wins, row.entry.record.versions);
  if (!name || kept == nullptr) return std::nullopt;
  const Label label = Label::of(*kept);
  if (label.is_marker) return std::nullopt;
  return ObjectVersion{.key = std::move(name->key),
                       .id = std::move(name->id),
                       .size = plaintext_size(*kept, row.entry.stored.size),
                       .written = label.is_imported() ? label.modified() : name->written.wall(),
                       .replaced = kept->time.wall()};
}

catalog::SharedContent content_of_copy(const catalog::Version& version, Label label) {
  catalog::Content content = version.content ? *version.content : catalog::Content();
  if (label.etag.empty()) label.etag = content.etag;
  if (label.origin.epoch == 0) label.origin.epoch = std::max(version.epoch, catalog::kFirstEpoch);
  content.label = label.to_text();
  return std::make_shared<const catalog::Content>(std::move(content));
}

Task<void> add_imported_label(const Context& context, ReplicaCore& core, const std::string& key,
                              catalog::Version& version) {
  if (!version.label().empty()) co_return Result<void>();
  GODWIT_CO_TRY(const bool is_versioned, co_await core.policies.is_versioned(context, key));
  if (!is_versioned) co_return Result<void>();
  const std::string record_key = attribute_key(Attribute::label, key, version.time);
  GODWIT_CO_TRY(const catalog::KeyState state, co_await core.catalog.find(context, record_key));
  const auto stored = core.winner(state.record.versions);
  if (!stored || !stored->content) co_return Result<void>();
  // A damaged record must not make the object unreadable.
  auto record = AttributeRecord::decode(stored->content->value).value_or(AttributeRecord());
  Label label = Label::parse(record.fields[kLabelMetadata]);
  if (!label.is_imported()) co_return Result<void>();
  label.id = version_id(version);
  version.content = content_of_copy(version, std::move(label));
  co_return Result<void>();
}

Task<void> History::keep_current(const Context& context, const Held& held, HybridTime time) {
  if (!core_.keeps_versions_of(held.key())) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::Entry entry,
                co_await core_.catalog.find_latest(context, held.key()));
  const auto current = core_.winner(entry.record.versions);
  if (!current || entry.stored.gap != catalog::Gap::none) co_return Result<void>();
  LocalWrite write{.time = time};
  // The mark lets a later primary roll back the copy together with the write.
  if (core_.roles.has_primary) write.firmness = catalog::Firmness::firm;
  auto retained = co_await keep(context, held, *current, entry.stored, write, Audience::operators);
  if (retained) co_return retained;
  Error error = std::move(retained).error().with_context("keep_versions");
  // Saving the old version failed. Hide not_found, which a client would attribute to its own key.
  if (error.code() == Code::not_found)
    error = Error(Code::unavailable, error.message()).caused_by(error);
  co_return fail(std::move(error).with(Outcome::not_applied));
}

Task<void> History::keep(const Context& context, const Held& held, const catalog::Version& version,
                         const catalog::StoredObject& stored, LocalWrite write, Audience audience,
                         const ObjectInfo* known) {
  catalog::Version named = version;
  GODWIT_CO_CHECK(co_await add_imported_label(context, core_, held.key(), named));
  if (audience == Audience::tenants) {
    GODWIT_CO_TRY(write.content, co_await labelled_content(context, held.key(), named));
  } else if (version.content) {
    write.content = std::make_shared<const catalog::Content>(
        catalog::Content{.crc = version.content->crc, .blocks = version.content->blocks});
  }
  const std::string copy_key = version_key(held.key(), version_id(version));
  GODWIT_CO_TRY(const Held copy, co_await core_.locks.acquire(context, copy_key));

  Fetcher::CopyRequest request{held.key(), version, copy_key, {}};
  const IntentLog::Send send = [&](const catalog::Intent& intent) {
    request.stamp = intents_.stamp(intent);
    return fetcher_.copy_own(context, request, stored.etag, known);
  };
  if (stored.is_hole()) write.may_leave_hole = true;
  const Result<void> kept = co_await holes_.copy(context, copy, write, send, stored.size);
  if (!kept && kept.error().code() == Code::corrupted && kept.error().retry() == Retry::never) {
    // A damaged object must stay replaceable, and each store with a good copy keeps the version by
    // itself. A version that tenants can see may be locked, so its write waits for the repair.
    if (audience == Audience::operators) {
      core_.report("keep a damaged version", kept);
      co_return Result<void>();
    }
    core_.report_damage(held.key());
  }
  GODWIT_CO_CHECK(kept);
  core_.world.mark("what is replaced is kept as an older version");
  co_return Result<void>();
}

/// Returns the content for the copy of `version` that tenants can see.
Task<catalog::SharedContent> History::labelled_content(const Context& context,
                                                       const std::string& key,
                                                       const catalog::Version& version) const {
  Label label = Label::of(version);
  if (version.label().empty()) {
    // Every write of another program is a null version, but only one version can have that name.
    const catalog::Catalog::EntryVisitor visit = [&label](std::string_view, catalog::Entry& entry) {
      const Label older = Label::of(*labelled(entry.record));
      label.is_null = older.id == label.id;
      return kv::WalkStep{.stops = true};
    };
    const std::string prefix = catalog::alias_prefix(key, kNullVersion);
    GODWIT_CO_CHECK(co_await core_.catalog.walk_history(context, prefix, prefix, visit));
  }
  co_return content_of_copy(version, std::move(label));
}

Task<std::vector<ObjectVersion>> History::versions_of(const Context& context,
                                                      const std::string& key) {
  GODWIT_CO_CHECK(check_user_key(key));
  GODWIT_CO_CHECK(co_await trust_.until_known(context));
  GODWIT_CO_TRY(const catalog::Entry now, co_await core_.catalog.find_latest(context, key));
  std::vector<ObjectVersion> all;
  const std::string prefix = version_key(key, "");
  std::string after;
  while (true) {
    GODWIT_CO_TRY(const auto rows, co_await core_.catalog.rows(context, prefix, after));
    if (rows.empty()) break;
    after = rows.back().key;
    for (const catalog::CatalogRow& row : rows) {
      auto version = older_version(row);
      if (version && version->key == key) all.push_back(*std::move(version));
    }
  }
  if (const auto* const current = chosen(core_.options.policy, now.record.versions)) {
    const std::string id = version_id(*current);
    // A failed overwrite may have saved the current version as an older version. List it only once.
    std::erase_if(all, [&id](const ObjectVersion& version) { return version.id == id; });
    all.push_back({key, id, plaintext_size(*current, now.stored.size),
                   Label::of(*current).modified(), std::nullopt});
  }
  // Sort by when each version was current. A write's own time can mislead after a failover.
  std::ranges::reverse(all);
  std::ranges::stable_sort(all, std::ranges::greater(), [](const ObjectVersion& version) {
    return version.replaced.value_or(WallTime::max());
  });
  co_return all;
}

Task<std::optional<WallTime>> History::horizon(const Context& context, const std::string& key,
                                               bool is_prefix) {
  auto asking = is_prefix ? core_.policies.has_versioned_below(context, key)
                          : core_.policies.is_versioned(context, key);
  GODWIT_CO_TRY(const bool is_versioned, co_await std::move(asking));
  if (is_versioned) co_return WallTime();
  if (core_.options.keep_versions == Duration::zero()) co_return std::nullopt;
  co_return core_.world.wall_now() - core_.options.keep_versions;
}

Task<void> History::expire_versions(const Context& context) {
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

Task<PurgeReport> History::purge(const Context& context, const PurgeOptions& options) {
  GODWIT_CO_CHECK(co_await trust_.until_known(context));
  const std::string prefix = std::string(kVersionKeys) + options.prefix;
  GODWIT_CO_TRY(auto rows, co_await core_.catalog.rows(context, prefix, options.start_after));
  if (core_.is_target()) {
    co_return fail(Code::precondition_failed, "only the primary deletes older versions");
  }
  PurgeReport report{.error = {}, .next = rows.empty() ? "" : rows.back().key};
  std::erase_if(rows, [&options](const catalog::CatalogRow& row) {
    // The prefix "a/" also matches the names of the versions of the key "a".
    const auto name = parse_version_key(row.key);
    return !name || !name->key.starts_with(options.prefix) ||
           !was_replaced_by(row.entry, options.before);
  });
  const auto purge_one = [&](std::size_t i) {
    return purge_row(context, rows[i], options, report);
  };
  GODWIT_CO_CHECK(co_await purges_.for_each(rows.size(), purge_one));
  co_return report;
}

/// Deletes the version in `row`, and adds the result to `report`. Fails only if the purge must end.
Task<void> History::purge_row(const Context& context, const catalog::CatalogRow& row,
                              const PurgeOptions& options, PurgeReport& report) {
  Result<bool> removed = true;
  if (!options.dry_run) removed = co_await remove_if_replaced_by(context, row.key, options.before);
  if (!removed) {
    if (!affects_only_one_key(removed.error().code())) co_return std::unexpected(removed.error());
    ++report.failed;
    if (!report.error) report.error = removed.error();
  } else if (*removed) {
    ++report.versions;
    report.bytes += row.entry.stored.size;
  }
  co_return Result<void>();
}

/// Deletes the retained version `key`. Returns false if the version is gone or was retained again.
Task<bool> History::remove_if_replaced_by(const Context& context, const std::string& key,
                                          WallTime time) {
  GODWIT_CO_TRY(const Held held, co_await core_.locks.acquire(context, key));
  GODWIT_CO_TRY(const catalog::Entry latest, co_await core_.catalog.find_latest(context, key));
  if (!was_replaced_by(latest, time)) co_return false;
  const LocalWrite removal;
  GODWIT_CO_CHECK(co_await intents_.remove(context, held, removal));
  co_return true;
}

}  // namespace godwit::replica

#include "node/core/archive.h"

#include <fmt/format.h>

#include "base/checksum.h"
#include "base/timestamp.h"
#include "group/versions.h"
#include "objects/encryption.h"
#include "objects/versions.h"
#include "replica/decide/attributes.h"
#include "replica/format/version_attributes.h"
#include "replica/format/version_key.h"

namespace godwit::node {
namespace {

Error no_older_versions() {
  return Error(Code::unsupported, "the group keeps no older versions")
      .with_hint("set keep_versions = \"30d\"; only versions replaced after that are kept");
}

using History = std::vector<ObjectVersion>;

/// The maximum number of keys that one call examines, for each key that it may report.
constexpr std::size_t kKeysPerResult = 100;

/// Returns the version that was current at `time`, or null.
const ObjectVersion* current_at(const History& history, WallTime time) {
  const auto found = std::ranges::find_if(history, [time](const ObjectVersion& version) {
    return version.written <= time && version.replaced.value_or(WallTime::max()) > time;
  });
  return found == history.end() ? nullptr : &*found;
}

Result<void> check_restore(const RestoreOptions& options, WallTime now) {
  if (options.at.has_value() == !options.version.empty() || (options.is_prefix && !options.at))
    return fail(Code::invalid_argument, "specify a time, or the version of one key");
  if (options.most == 0) return fail(Code::invalid_argument, "`most` must be at least 1");
  if (options.at > now)
    return fail(Code::invalid_argument, timestamp(*options.at) + " is in the future");
  return options.is_prefix ? Result<void>() : check_user_key(options.key);
}

/// Returns the step that gives a key the state that `options` asks for, if it needs one.
std::optional<RestoreStep> plan_step(const History& history, const RestoreOptions& options) {
  const auto named = std::ranges::find(history, options.version, &ObjectVersion::id);
  const ObjectVersion* wanted = named == history.end() ? nullptr : &*named;
  if (options.at) wanted = current_at(history, *options.at);
  if (wanted != nullptr && wanted->replaced) return RestoreStep{wanted->key, *wanted};
  const bool is_newer = wanted == nullptr && !history.empty() && !history.front().replaced;
  if (is_newer && options.remove_newer) return RestoreStep{history.front().key, std::nullopt};
  return std::nullopt;
}

std::string reason_of(const log::format::Row& item) {
  if (log::is_set_aside(item)) return "a failover has voided this write";
  if (item.is_extra())
    return "another program has written this object, and a repair has removed it";
  return item.is_leftover() ? "a failed or replaced write has left this object behind"
                            : "another object has replaced this one";
}

/// Returns true if the key of the set-aside write `item` has been written since the divergence.
Result<bool> is_superseded(const log::Rows& rows, const log::format::Row& item) {
  if (!log::is_set_aside(item)) return false;
  for (const log::format::Table table : {log::format::OBJECT, log::format::DELETED}) {
    GODWIT_TRY(const log::OptionalRow last, rows.find({table, item.key()}));
    if (last) return last->time() > item.diverged_at().time();
  }
  return false;
}

/// Keeps the restored write `restored` from superseding the later set-aside writes of its key.
Result<void> continue_after(log::Draft& draft, const log::format::Row& restored) {
  GODWIT_TRY(log::OptionalRow last, draft.rows.find({.key = restored.key()}));
  const bool is_current = restored.has_body()
                              ? last && last->attributes().etag() == restored.attributes().etag()
                              : !last;
  if (is_current && !last) {
    GODWIT_TRY(last, draft.rows.find({log::format::DELETED, restored.key()}));
  }
  if (!is_current || !last) return {};
  const std::string prefix = restored.key() + '\0';
  for (std::string after = log::RowKey::of(restored).name();;) {
    GODWIT_TRY(log::OptionalRow later, draft.rows.first(log::format::REVIEW, prefix, after));
    if (!later) return {};
    after = log::RowKey::of(*later).name();
    if (!log::is_set_aside(*later) ||
        log::from_message(later->diverged_at()) != log::from_message(restored.diverged_at()))
      continue;
    later->mutable_diverged_at()->set_time(last->time());
    draft.put(*std::move(later));
  }
}

/// Returns true if no store has the current version of the refused key.
bool is_lost(const log::Installer::Refusal& refusal) {
  return refusal.error.code() == Code::corrupted && refusal.lacks_current;
}

/// Installs the refused `key` now. Errors: the new refusal; timed_out while the attempt continues.
Task<void> retry_install(const Context& context, log::Installer& installer,
                         const std::string& key) {
  installer.schedule(key);
  const Context limited = context.with_timeout(std::chrono::seconds(20));
  const Result<void> done = co_await installer.wait_until_done(limited, key);
  if (!done) co_return fail(Error(done.error()).with_context("the retry has not ended yet"));
  const auto refusal = installer.refusals().find(key);
  if (refusal == installer.refusals().end()) co_return Result<void>();
  co_return fail(refusal->second.error);
}

/// Adds the names without a copy to `items`.
void add_omissions(const std::map<std::string, Omissions>& by_store, const ReviewQuery& query,
                   std::vector<ReviewItem>& items) {
  for (const auto& [store, omissions] : by_store) {
    std::map<std::string, std::string> reasons = omissions.unreadable.reasons;
    // A symbolic link needs no decision, and would keep the list from ever being empty.
    if (query.kind)
      reasons.insert(omissions.left_out.reasons.begin(), omissions.left_out.reasons.end());
    for (const auto& [key, reason] : reasons) {
      items.push_back({.id = fmt::format("{}/{}/{}", to_string(ReviewKind::no_copy), store, key),
                       .kind = ReviewKind::no_copy,
                       .key = key,
                       .store = store,
                       .reason = reason});
    }
  }
}

class LogArchive final : public Archive {
 public:
  explicit LogArchive(log::PrimaryGroup& group) : group_(group) {}

  Task<ReviewPage> review(const Context& context, const ReviewQuery& query) override {
    const std::string& store = group_.stores().local().name();
    if (!query.store.empty()) GODWIT_CO_CHECK(group_.stores().find(query.store));
    const log::RowKey first{log::format::REVIEW, ""};
    GODWIT_CO_TRY(auto rows,
                  co_await group_.replica().catalog().scan(context, query.prefix, first, SIZE_MAX));
    // Every store has these rows, and the primary's node speaks for them.
    if (!group_.stores().has_primary()) rows.clear();
    std::vector<ReviewItem> items;
    for (const log::format::Row& row : rows) {
      const ReviewKind kind = log::is_set_aside(row) ? ReviewKind::set_aside : ReviewKind::conflict;
      items.push_back({.id = fmt::format("{}/{}/{}", to_string(kind), row.subkey(), row.key()),
                       .kind = kind,
                       .key = row.key(),
                       .store = store,
                       .region = row.region(),
                       .reason = reason_of(row),
                       .size = log::size_of(row),
                       .written = log::modified_of(row),
                       .since = HybridTime{row.time()}.wall()});
      if (!log::is_set_aside(row)) continue;
      items.back().operation = row.has_body() ? "put" : "delete";
      items.back().written = HybridTime{row.original_time()}.wall();
      GODWIT_CO_TRY(items.back().is_superseded, co_await has_later_write(context, row));
    }
    for (const log::Member* const member : group_.stores().members()) {
      if (member->replica() == nullptr) continue;
      for (const auto& [key, refusal] : member->replica()->installer().refusals()) {
        const bool is_removal =
            is_lost(refusal) && member->name() == store && group_.stores().has_primary();
        const ReviewKind kind = is_removal ? ReviewKind::removal : ReviewKind::dead_letter;
        items.push_back({.id = fmt::format("{}/{}/{}", to_string(kind), member->name(), key),
                         .kind = kind,
                         .key = key,
                         .store = member->name(),
                         .reason = refusal.error.to_string(),
                         .since = refusal.since});
      }
    }
    GODWIT_CO_TRY(const auto omissions, co_await log::omissions_of(context, group_));
    if (group_.stores().has_primary()) add_omissions(omissions, query, items);
    std::erase_if(items, [&query](const ReviewItem& item) {
      // Every store keeps the conflicts and the set-aside writes.
      const bool is_shared =
          item.kind == ReviewKind::conflict || item.kind == ReviewKind::set_aside;
      if (!is_shared && !query.store.empty() && item.store != query.store) return true;
      return item.kind != query.kind.value_or(item.kind) || item.id <= query.start_after ||
             !item.key.starts_with(query.prefix);
    });
    std::ranges::sort(items, {}, &ReviewItem::id);
    items.resize(std::min(items.size(), query.most));
    co_return ReviewPage{std::move(items)};
  }

  Task<void> resolve(const Context& context, const std::string& id, ReviewAction action,
                     const objects::FindBucket& find) override {
    if (id.starts_with("no_copy/")) {
      co_return fail(Error(Code::invalid_argument, "no action applies to a name without a copy")
                         .with_hint("fix the cause, and sync the group"));
    }
    const std::size_t begin = id.find('/') + 1;
    const std::size_t end = id.find('/', begin);
    const log::RowKey item{log::format::REVIEW, id.substr(end + 1), id.substr(begin, end - begin)};
    GODWIT_CO_TRY(log::OptionalRow row, co_await group_.replica().catalog().find(context, item));
    if (!group_.stores().has_primary()) row.reset();
    const Result<log::Member*> member = group_.stores().find(item.subkey);
    log::Replica* const refusing = member ? (*member)->replica() : nullptr;
    const bool is_refused =
        refusing != nullptr && refusing->installer().refusals().contains(item.key);
    if (!row && !member && id.starts_with("dead_letter/")) co_return fail(member.error());
    if (!row && !is_refused) co_return fail(Code::not_found, "no review item has the ID " + id);
    if (is_refused && action == ReviewAction::retry)
      co_return co_await retry_install(context, refusing->installer(), item.key);
    if (id.starts_with("removal/") && action == ReviewAction::drop)
      co_return co_await remove_lost_key(context, item.key, find);
    if (id.starts_with("removal/") && action == ReviewAction::restore)
      co_return co_await restore_lost_key(context, item.key);
    if (!row || action == ReviewAction::retry)
      co_return fail(Code::invalid_argument, fmt::format("cannot {} {}", to_string(action), id));
    if (action != ReviewAction::drop)
      GODWIT_CO_CHECK(co_await bring_back(context, *row, action, find));
    co_return co_await group_.replica().write(context, [&](log::Draft& draft) -> Result<void> {
      draft.erase(item);
      const bool is_repeated = action != ReviewAction::drop && log::is_set_aside(*row);
      return is_repeated ? continue_after(draft, *row) : Result<void>();
    });
  }

  Task<RestoreReport> restore(const Context& context, const RestoreOptions& options,
                              const objects::FindBucket& find) override {
    GODWIT_CO_CHECK(check_restore(options, context.world().wall_now()));
    const Duration kept = group_.options().keep_versions;
    // A prefix can span buckets with and without versioning, so the keys decide again below.
    if (options.remove_newer && kept > Duration())
      GODWIT_CO_CHECK(co_await check_recorded(context, options.key, options.at));
    RestoreReport report;
    const auto plan = [&](const History& history) {
      if (auto step = plan_step(history, options)) report.steps.push_back(*std::move(step));
      return report.steps.size() < options.most;
    };
    if (options.is_prefix) {
      GODWIT_CO_TRY(report.next,
                    co_await visit(context, options.key, options.start_after, options.most, plan));
      GODWIT_CO_TRY(const auto policy,
                    co_await group_.local_view().versioning(context, options.key));
      if (kept == Duration() && report.steps.empty() && policy.state == replica::Versioning::off)
        co_return fail(no_older_versions());
    } else {
      GODWIT_CO_TRY(const History history,
                    co_await group_.local_view().versions_of(context, options.key));
      const bool is_known =
          options.at ? current_at(history, *options.at) != nullptr
                     : std::ranges::count(history, options.version, &ObjectVersion::id) > 0;
      if (!is_known && kept == Duration()) co_return fail(no_older_versions());
      if (!is_known && !options.remove_newer) {
        co_return fail(Error(Code::not_found, fmt::format("'{}' has no such version", options.key))
                           .with(Reason::no_such_version));
      }
      plan(history);
    }
    GODWIT_CO_CHECK(co_await drop_needless(context, report.steps));
    for (RestoreStep& step : report.steps) {
      if (step.version) continue;
      if (auto known = co_await check_recorded(context, step.key, options.at); !known)
        step.error = known.error();
    }
    // A removal can make room for a restored object.
    std::ranges::stable_partition(report.steps, [](const auto& step) { return !step.version; });
    if (!options.dry_run) co_await execute(context, report, {}, find);
    co_return report;
  }

  Task<DeletedPage> list_deleted(const Context& context, const DeletedQuery& query) override {
    DeletedPage page;
    const auto add = [&](const History& history) {
      if (history.empty() || !history.front().replaced) return true;
      const std::string& key = history.front().key;
      const std::string folder = key.substr(0, key.find('/', query.prefix.size()) + 1);
      if (query.depth == Depth::all || folder.empty()) {
        page.objects.push_back(history.front());
      } else if (page.folders.empty() || page.folders.back() != folder) {
        page.folders.push_back(folder);
      }
      return page.objects.size() + page.folders.size() < query.limit;
    };
    GODWIT_CO_TRY(page.next,
                  co_await visit(context, query.prefix, query.start_after, query.limit, add));
    if (!page.folders.empty() && page.next.starts_with(page.folders.back()))
      page.next = page.folders.back() + "\U0010ffff";
    co_return page;
  }

  Task<RestoreReport> undelete(const Context& context, const RestoreOptions& options,
                               const objects::FindBucket& find) override {
    const DeletedQuery query{
        .prefix = options.key, .start_after = options.start_after, .limit = options.most};
    GODWIT_CO_TRY(const DeletedPage page, co_await list_deleted(context, query));
    RestoreReport report{.next = page.next};
    for (const ObjectVersion& version : page.objects) {
      if (version.replaced >= options.at) report.steps.push_back({version.key, version});
    }
    if (!options.dry_run) co_await execute(context, report, Expected(), find);
    co_return report;
  }

  Task<PurgeReport> purge(const Context& context, const PurgeOptions& options) override {
    return log::purge_retained(context, group_.replica(), options, [&options](const auto& version) {
      return WallTime(Duration(version.replaced())) <= options.before;
    });
  }

 private:
  /// Makes the write of the review item `row` current.
  Task<void> bring_back(const Context& context, const log::format::Row& row, ReviewAction action,
                        const objects::FindBucket& find) {
    const log::RowKey item = log::RowKey::of(row);
    const Error written = Error(Code::precondition_failed,
                                fmt::format("'{}' has been written since the failover", item.key))
                              .with_hint("use --overwrite to replace the newer version");
    GODWIT_CO_TRY(const bool is_outdated, co_await has_later_write(context, row));
    if (action == ReviewAction::restore && is_outdated) co_return fail(written);
    // Keep the current version only if the restored write has never replaced that version.
    const bool archives = is_outdated || !log::is_set_aside(row);
    GODWIT_CO_TRY(const Expected current, co_await claim_current(context, item.key, archives));
    // The claimed version may be a write that has arrived since the first check.
    GODWIT_CO_TRY(const bool is_outdated_now, co_await has_later_write(context, row));
    if (is_outdated_now && !is_outdated) co_return fail(written);
    if (!row.has_body())
      co_return co_await execute(context, {item.key, std::nullopt}, current, find);
    const log::RowFinder find_item = [&item](const log::Rows& rows) { return rows.find(item); };
    GODWIT_CO_TRY(const auto object, co_await group_.replica().get(context, find_item));
    WriteParams options{.metadata = object.content.info.metadata};
    options.lock = log::lock_of(row.attributes());
    options.expected = current;
    co_return co_await put(context, item.key, object.content, options, find);
  }

  Task<bool> has_later_write(const Context& context, const log::format::Row& item) {
    return group_.replica().catalog().read(
        context, [&item](const log::Rows& rows) { return is_superseded(rows, item); });
  }

  /// Removes the steps whose version equals the current one, as after an earlier restore.
  Task<void> drop_needless(const Context& context, std::vector<RestoreStep>& steps) {
    const ReadOptions latest;
    for (RestoreStep& step : std::exchange(steps, {})) {
      const Result<Head> current = co_await group_.head(context, step.key, latest);
      if (current && step.version) {
        const std::string older = replica::version_key(step.key, step.version->id);
        const Result<Head> wanted = co_await group_.head(context, older, latest);
        const ObjectInfo& info = current->info;
        if (wanted && !info.etag.empty() && wanted->info.etag == info.etag &&
            wanted->info.size == info.size && wanted->info.metadata == info.metadata)
          continue;
      }
      steps.push_back(std::move(step));
    }
    co_return context.check();
  }

  /// Copies the current version of `key` back from another store.
  Task<void> restore_lost_key(const Context& context, const std::string& key) {
    log::Installer& installer = group_.replica().installer();
    GODWIT_CO_TRY(const log::KeyState state,
                  co_await group_.replica().catalog().state_of(context, key));
    for (const log::format::Location& body : state.bodies) {
      if (body.role() == log::format::Location::CURRENT && !log::has_place(body))
        installer.repair(body, log::Installer::Repair::requested);
    }
    GODWIT_CO_CHECK(co_await installer.wait_until_done(context, key));
    if (installer.refusals().contains(key)) co_return fail(log::lost_body());
    co_return Result<void>();
  }

  /// Deletes `key`, unless its current version has a copy.
  Task<void> remove_lost_key(const Context& context, const std::string& key,
                             const objects::FindBucket& find) {
    log::Replica& primary = group_.replica();
    const log::RowKey name{.key = key};
    GODWIT_CO_TRY(const log::OptionalRow row, co_await primary.catalog().find(context, name));
    const auto refusal = primary.installer().refusals().find(key);
    if (!row || refusal == primary.installer().refusals().end() || !is_lost(refusal->second))
      co_return fail(Code::not_found, fmt::format("'{}' is not lost", key));
    co_return co_await execute(context, {key, std::nullopt}, Expected{log::version_of(*row, "")},
                               find);
  }

  /// Returns the condition for replacing the current version of `key`. If `archives` is set, first
  /// copies that version to a review item.
  Task<Expected> claim_current(const Context& context, const std::string& key, bool archives) {
    const log::RowFinder find = [&key](const log::Rows& rows) { return rows.find({.key = key}); };
    auto current = co_await group_.replica().get(context, find);
    if (replica::is_not_found(current)) co_return Expected();
    if (!current) co_return fail(std::move(current).error());
    if (!archives) co_return Expected{log::version_of(current->row, "")};
    const ObjectInfo& info = current->content.info;
    const transfer::Incoming incoming{current->content.body.get(), info.size};
    GODWIT_CO_TRY(auto bytes, co_await transfer::prefetch_body(incoming));
    GODWIT_CO_TRY(const auto leader, co_await group_.stores().leader(context));
    GODWIT_CO_CHECK(leader->check_loss());
    std::vector<log::StagedBody> bodies;
    const Mode mode = group_.stores().policy().mode;
    GODWIT_CO_TRY(auto staged, co_await leader->stage(context, key, info.metadata, bytes, mode,
                                                      /*is_current=*/false));
    log::format::Row item;
    item.set_table(log::format::REVIEW);
    item.set_key(key);
    item.set_region(current->row.region());
    item.set_is_leftover(true);  // The operator has chosen the other version.
    item.set_subkey(to_hex(as_bytes(staged.body.id())));
    *item.mutable_body() = staged.body;
    *item.mutable_attributes() = log::attributes_of(info.metadata);
    item.mutable_attributes()->set_modified(current->row.attributes().modified());
    bodies.push_back(std::move(staged));
    const auto add = [&item](log::Draft& draft) -> Result<void> {
      draft.put(item);
      return {};
    };
    GODWIT_CO_CHECK(co_await leader->write(context, add, bodies, mode));
    co_return Expected{log::version_of(current->row, "")};
  }

  /// Passes the history of each key to `visitor` while that returns true. Returns the cursor.
  Task<std::string> visit(const Context& context, const std::string& prefix, std::string after,
                          std::size_t max_results, std::function<bool(const History&)> visitor) {
    const auto next = [&](const log::Rows& rows) { return log::next_key(rows, prefix, after); };
    for (std::size_t keys = 0; keys < kKeysPerResult * max_results; ++keys) {
      GODWIT_CO_TRY(after, co_await group_.replica().catalog().read(context, next));
      if (after.empty()) break;
      GODWIT_CO_TRY(const History history,
                    co_await group_.local_view().versions_of(context, after));
      if (!visitor(history)) break;
    }
    co_return after;
  }

  [[nodiscard]] objects::Bucket whole_group(const Context& context) const {
    return {.group = &group_, .context = context, .has_primary = true};
  }

  Task<objects::Bucket> bucket_of(const Context& context, const std::string& key,
                                  const objects::FindBucket& find) {
    if (!find) co_return whole_group(context);
    GODWIT_CO_TRY(const std::optional<objects::Bucket> bucket, co_await find(key));
    co_return bucket.value_or(whole_group(context));
  }

  /// Writes `content` as a new version of `key`, by the rules of the key's bucket.
  Task<void> put(const Context& context, const std::string& key, const GetResult& content,
                 WriteParams options, const objects::FindBucket& find) {
    GODWIT_CO_TRY(const objects::Bucket bucket, co_await bucket_of(context, key, find));
    options.attributes = content.info.attributes;
    const transfer::Incoming body{content.body.get(), content.info.size, /*s3_etag=*/true};
    if (bucket.encrypts() && objects::envelope_in(options.metadata).empty()) {
      const objects::Object object{bucket, key};
      GODWIT_CO_CHECK(objects::to_result(co_await object.put(context, body, options)));
    } else {
      GODWIT_CO_CHECK(co_await bucket.put(context, key, body, options));
    }
    co_return Result<void>();
  }

  /// Fails unless the group still has every version that `key` has had since `time`.
  Task<void> check_recorded(const Context& context, const std::string& key,
                            std::optional<WallTime> time) {
    if (!time || *time >= context.world().wall_now() - group_.options().keep_versions)
      co_return Result<void>();
    GODWIT_CO_TRY(const auto policy, co_await group_.local_view().versioning(context, key));
    if (policy.state == replica::Versioning::enabled) co_return Result<void>();
    co_return fail(Code::invalid_argument, "the group has no record of which keys existed then");
  }

  Task<void> execute(const Context& context, RestoreStep step, std::optional<Expected> expected,
                     const objects::FindBucket& find) {
    WriteParams options{.expected = expected};
    if (!step.version) {
      GODWIT_CO_TRY(const objects::Bucket bucket, co_await bucket_of(context, step.key, find));
      GODWIT_CO_CHECK(co_await bucket.apply(context, step.key, replica::Delete(), options));
      co_return Result<void>();
    }
    const objects::Bucket all = whole_group(context);
    const std::string older = replica::version_key(step.key, step.version->id);
    GODWIT_CO_TRY(const group::ReadResult got, co_await group_.get(context, older, all.reads));
    const objects::Object object{all, step.key};
    const replica::VersionAttributes attributes = attributes_of(object, got.version.time);
    GODWIT_CO_TRY(options.metadata, co_await attributes.for_copy(got.object.info.metadata));
    co_return co_await put(context, step.key, got.object, options, find);
  }

  asio::awaitable<void> execute(const Context& context, RestoreReport& report,
                                std::optional<Expected> expected, const objects::FindBucket& find) {
    for (RestoreStep& step : report.steps) {
      if (step.error) continue;
      if (auto done = co_await execute(context, step, expected, find); !done)
        step.error = done.error();
    }
  }

  log::PrimaryGroup& group_;
};

}  // namespace

std::unique_ptr<Archive> archive_of(log::PrimaryGroup& group) {
  return std::make_unique<LogArchive>(group);
}

}  // namespace godwit::node

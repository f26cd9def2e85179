#include "topology/versions.h"

#include <algorithm>
#include <utility>

#include "base/duration.h"
#include "base/timestamp.h"
#include "replica/version_key.h"
#include "transfer/content_check.h"

namespace godwit::topology {
namespace {

/// Keys that are restored at once.
constexpr std::size_t kRestorers = 8;
/// Rows of the catalog that one call reads for each step that it may make.
constexpr std::size_t kRowsPerStep = 100;

/// Absent for a row that is none, or has expired.
std::optional<ObjectVersion> older_version(const catalog::Row& row) {
  auto name = replica::parse_version_key(row.key);
  // Where several stores have kept it, the first one knew best when.
  const auto* const kept = chosen(ConflictPolicy::first_write_wins, row.entry.record.versions);
  if (!name || kept == nullptr) return std::nullopt;
  return ObjectVersion{.key = std::move(name->key),
                       .id = std::move(name->id),
                       .size = row.entry.stored.size,
                       .written = name->written.wall(),
                       .replaced = kept->time.wall()};
}

Result<void> check_restore(const RestoreOptions& options, Duration keep, WallTime now) {
  const auto wrong = [](const std::string& what) { return fail(Code::invalid_argument, what); };
  if (keep == Duration::zero()) {
    return fail(Error(Code::unsupported, "the group keeps no older versions")
                    .with_hint("set keep_versions = \"30d\": it counts from then on"));
  }
  if (options.at.has_value() == !options.version.empty()) return wrong("name a time or a version");
  if (options.is_prefix && !options.at) return wrong("a prefix is restored to a time");
  if (!options.is_prefix) GODWIT_CHECK(check_user_key(options.key));
  if (options.most == 0) return wrong("most must be at least 1");
  if (!options.at) return {};
  if (*options.at > now) return wrong(timestamp(*options.at) + " is in the future");
  if (!options.remove_newer || *options.at >= now - keep) return {};
  return wrong("versions are kept for " + format_duration(keep) + ": nobody knows which keys had " +
               "no object at " + timestamp(*options.at) + ", so none can be removed");
}

/// One call of `restore`.
class Restore {
 public:
  /// All arguments outlive this.
  Restore(const Context& context, ReplicaGroup& group, const MultiPrimary& stores,
          const RestoreOptions& options)
      : context_(context), group_(group), stores_(stores), options_(options) {}

  Task<RestoreReport> run() {
    if (options_.is_prefix) {
      GODWIT_CO_CHECK(co_await plan_prefix());
    } else {
      GODWIT_CO_CHECK(co_await plan_key());
    }
    TaskGroup restorers(context_.world().executor());
    for (std::size_t i = 0; i < kRestorers && !options_.dry_run; ++i) restorers.spawn(carry_out());
    co_await restorers.join();
    co_return std::move(report_);
  }

 private:
  Task<void> plan_key() {
    const std::string& key = options_.key;
    GODWIT_CO_TRY(const auto all, co_await versions_of(context_, stores_, key));
    const auto named = std::ranges::find(all, options_.version, &ObjectVersion::id);
    const ObjectVersion* wanted = named == all.end() ? nullptr : &*named;
    if (options_.at) wanted = version_at(all, *options_.at);
    const bool is_there = !all.empty() && !all.front().replaced;
    if (wanted != nullptr) co_return co_await plan_step(*wanted, all.front());
    if (options_.at && options_.remove_newer) {
      if (is_there) report_.steps.push_back({key, std::nullopt});
      co_return Result<void>();
    }
    const std::string which = options_.at ? "of " + timestamp(*options_.at) : options_.version;
    co_return fail(Error(Code::not_found, "'" + key + "' has no version " + which)
                       .with_hint("`godwit versions` lists those that are kept"));
  }

  /// First the older versions; then, for `remove_newer`, the keys of today. `next` tells which: it
  /// is a letter, and the last row that was read.
  Task<void> plan_prefix() {
    const std::string& start = options_.start_after;
    const std::string of_versions = std::string(replica::kVersionKeys) + options_.key;
    const bool is_second = start.starts_with('k');
    const std::string& prefix = is_second ? options_.key : of_versions;
    std::string after = start.substr(std::min<std::size_t>(start.size(), 1));
    for (std::size_t read = 0; true;) {
      GODWIT_CO_TRY(const auto rows, co_await stores_.home().replica->rows(prefix, after));
      if (rows.empty()) break;
      for (const catalog::Row& row : rows) {
        GODWIT_CO_CHECK(co_await plan_row(row, is_second));
        after = row.key;
        if (report_.steps.size() < options_.most && ++read < kRowsPerStep * options_.most) continue;
        report_.next = (is_second ? "k" : "v") + after;
        co_return Result<void>();
      }
    }
    if (!is_second && options_.remove_newer) report_.next = "k";
    co_return Result<void>();
  }

  Task<void> plan_row(const catalog::Row& row, bool is_of_today) {
    const WallTime at = *options_.at;
    if (is_of_today) {
      const auto* const current = chosen(stores_.options().policy, row.entry.record.versions);
      const bool may_be_newer = current != nullptr && current->time.wall() > at;
      if (!may_be_newer || row.key.starts_with(kOwnKeys)) co_return Result<void>();
      GODWIT_CO_TRY(const auto all, co_await versions_of(context_, stores_, row.key));
      if (version_at(all, at) == nullptr) report_.steps.push_back({row.key, std::nullopt});
      co_return Result<void>();
    }
    const auto version = older_version(row);
    const bool may_be_it = version && version->key.starts_with(options_.key) &&
                           version->written <= at && at < *version->replaced;
    if (!may_be_it) co_return Result<void>();
    GODWIT_CO_TRY(const auto all, co_await versions_of(context_, stores_, version->key));
    const ObjectVersion* const wanted = version_at(all, at);
    if (wanted == nullptr || wanted->id != version->id) co_return Result<void>();
    co_return co_await plan_step(*wanted, all.front());
  }

  /// None where the key is so already, as after a restore that was broken off.
  Task<void> plan_step(const ObjectVersion& wanted, const ObjectVersion& newest) {
    if (!wanted.replaced) co_return Result<void>();
    Result<bool> is_same = false;
    if (!newest.replaced && newest.size == wanted.size) is_same = co_await equals_current(wanted);
    if (!is_same.value_or(false)) report_.steps.push_back({wanted.key, wanted});
    co_return context_.check();
  }

  Task<bool> equals_current(const ObjectVersion& version) {
    replica::Replica& home = *stores_.home().replica;
    // A target may lag.
    if (home.is_target()) co_return false;
    const std::string name = replica::version_key(version.key, version.id);
    GODWIT_CO_TRY(const Head kept, co_await home.head(context_, name));
    GODWIT_CO_TRY(const Head current, co_await home.head(context_, version.key));
    const bool may_be =
        kept.info.size == current.info.size &&
        replica::without_stamp(kept.info.metadata) == replica::without_stamp(current.info.metadata);
    if (!may_be) co_return false;
    co_return co_await transfer::same_content(context_, home.store(), kept.info, current.info);
  }

  /// One step after the other, beside others that do the same.
  asio::awaitable<void> carry_out() {
    while (begun_ < report_.steps.size()) {
      RestoreStep& step = report_.steps[begun_++];
      const Result<Receipt> written = co_await write(step);
      if (!written) step.error = written.error();
    }
  }

  Task<Receipt> write(const RestoreStep& step) {
    WriteOptions how;
    if (!step.version) co_return co_await group_.remove(context_, step.key, how);
    const std::string kept = replica::version_key(step.key, step.version->id);
    const ReadOptions whole{.preference = ReadPreference::primary};
    GODWIT_CO_TRY(const Answer got, co_await group_.get(context_, kept, whole));
    how.metadata = got.object.info.metadata;
    const transfer::Incoming body{.body = got.object.body.get(), .size = got.object.info.size};
    co_return co_await group_.put(context_, step.key, body, how);
  }

  const Context& context_;
  ReplicaGroup& group_;
  const MultiPrimary& stores_;
  const RestoreOptions& options_;
  RestoreReport report_;
  std::size_t begun_ = 0;  ///< of the steps
};

}  // namespace

Task<std::vector<ObjectVersion>> versions_of(const Context& context, const MultiPrimary& stores,
                                             const std::string& key) {
  GODWIT_CO_CHECK(check_user_key(key));
  replica::Replica& replica = *stores.home().replica;
  GODWIT_CO_CHECK(co_await replica.verifier().until_known(context));
  GODWIT_CO_TRY(const catalog::Offer now, co_await replica.read_key(context, key));
  std::vector<ObjectVersion> all;
  const std::string prefix = replica::version_key(key, "");
  for (std::string after; true;) {
    GODWIT_CO_TRY(const std::vector<catalog::Row> rows, co_await replica.rows(prefix, after));
    if (rows.empty()) break;
    after = rows.back().key;
    for (const catalog::Row& row : rows) {
      auto version = older_version(row);
      if (version && version->key == key) all.push_back(*std::move(version));
    }
  }
  if (const auto* const current = chosen(stores.options().policy, now.record.versions)) {
    const std::string id = replica::version_id(*current);
    // It was kept for a write that failed.
    std::erase_if(all, [&id](const ObjectVersion& each) { return each.id == id; });
    all.push_back({key, id, now.stored.size, current->time.wall(), std::nullopt});
  }
  std::ranges::reverse(all);
  co_return all;
}

/// By when versions were replaced: the time of what others have written is theirs to choose.
const ObjectVersion* version_at(const std::vector<ObjectVersion>& versions, WallTime time) {
  const auto order = [](const ObjectVersion& each) {
    return std::pair(each.replaced.value_or(WallTime::max()), std::string_view(each.id));
  };
  const ObjectVersion* first = nullptr;
  for (const ObjectVersion& each : versions) {
    const bool was_there = each.written <= time && order(each).first > time;
    if (was_there && (first == nullptr || order(each) < order(*first))) first = &each;
  }
  return first;
}

Task<RestoreReport> restore(const Context& context, ReplicaGroup& group, const MultiPrimary& stores,
                            const RestoreOptions& options) {
  const Duration keep = stores.options().keep_versions;
  GODWIT_CO_CHECK(check_restore(options, keep, context.world().wall_now()));
  GODWIT_CO_CHECK(co_await stores.home().replica->verifier().until_known(context));
  Restore restore(context, group, stores, options);
  co_return co_await restore.run();
}

}  // namespace godwit::topology

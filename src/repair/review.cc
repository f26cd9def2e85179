#include "repair/review.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "group/ping.h"
#include "replica/format/version_attributes.h"
#include "replica/state/archive.h"
#include "store/objects.h"
#include "transfer/attributes.h"

namespace godwit::repair {
namespace {

using group::Follower;
using group::Group;
using group::Member;
using group::ReplicaSet;

std::string id_of(ReviewKind kind, const std::string& rest) {
  return fmt::format("{}/{}", to_string(kind), rest);
}

/// Returns the position after which the page continues within the items of `kind` and `store`, or
/// nullopt if the query selects none of them.
std::optional<std::string> resume_point(const ReviewQuery& query, ReviewKind kind,
                                        const std::string& store) {
  const std::string prefix = id_of(kind, store.empty() ? "" : store + "/");
  if (query.kind.value_or(kind) != kind) return std::nullopt;
  if (query.start_after.starts_with(prefix)) return query.start_after.substr(prefix.size());
  return query.start_after < prefix ? std::optional<std::string>("") : std::nullopt;
}

ReviewItem item_of(ReviewKind kind, const Member& member, const catalog::FeedEntry& offer) {
  const auto* const last = chosen(ConflictPolicy::last_write_wins, offer.record.versions);
  return {.id = id_of(kind, fmt::format("{}/{}", member.name(), offer.key)),
          .kind = kind,
          .key = offer.key,
          .store = member.name(),
          .size = offer.stored.size,
          .written = (last == nullptr ? HybridTime{offer.position} : last->time).wall()};
}

/// Adds to `page` the external deletes at `member` that await review.
Task<void> add_removals(const Context& context, const Member& member, const ReviewQuery& query,
                        ReviewPage& page) {
  const auto after = resume_point(query, ReviewKind::removal, member.name());
  if (!after) co_return Result<void>();
  GODWIT_CO_TRY(const auto rows,
                co_await member.replica->held_deletes(context, *after, query.most));
  for (const catalog::CatalogRow& row : rows) {
    const catalog::Entry& entry = row.entry;
    ReviewItem item =
        item_of(ReviewKind::removal, member, {row.key, entry.record, entry.position, entry.stored});
    item.reason = "deleted externally, beyond max_deletes_per_hour or in a possible restore";
    item.since = std::max(row.gap_since, HybridTime{entry.position}).wall();
    page.items.push_back(std::move(item));
  }
  co_return Result<void>();
}

/// Adds to `page` the names that the last scan of `member` could not replicate.
void add_omissions(const Member& member, const ReviewQuery& query, ReviewPage& page) {
  const auto after = resume_point(query, ReviewKind::no_copy, member.name());
  if (!after) return;
  const replica::ReplicaStatus status = member.replica->status();
  const WallTime found = status.last_comparison.value_or(LastComparison()).when;
  const auto add = [&](const Omissions::Names& names) {
    auto name = names.reasons.upper_bound(*after);
    for (std::size_t i = 0; i < query.most && name != names.reasons.end(); ++i, ++name) {
      page.items.push_back({.id = id_of(ReviewKind::no_copy, member.name() + "/" + name->first),
                            .kind = ReviewKind::no_copy,
                            .key = name->first,
                            .store = member.name(),
                            .reason = name->second,
                            .since = found});
    }
  };
  add(status.omissions.unreadable);
  // A symbolic link needs no decision, and would keep the list from ever being empty.
  if (query.kind) add(status.omissions.left_out);
}

/// Returns true if another program wrote the object to a target, shown by a timestamp of 0 or 1.
bool is_unmanaged(const replica::Archived& archived) { return archived.version.time.value <= 1; }

std::string reason_of(const replica::Archived& archived, const replica::Roles& roles) {
  if (replica::is_damaged(archived.name)) return "damaged, and replaced by a good copy";
  if (replica::is_unacknowledged(archived.name))
    return "rolled back after a failover; never acknowledged, so no action is needed";
  if (replica::is_resolved(archived.name)) return "replaced by a restore, a repair or a write";
  if (is_unmanaged(archived)) return "written externally, then replaced by the group's version";
  if (archived.version.epoch > 0 && archived.version.epoch < roles.epoch) {
    return "rolled back after a failover, but may have been acknowledged";
  }
  return "superseded by another version";
}

/// Pings a store before a long operation, because it may have hung since its last health check.
Task<void> check_reachable(const Context& context, Member& member) {
  constexpr Duration kTimeout = std::chrono::seconds(2);
  if (member.health.health() == Health::unhealthy) {
    co_return fail(Code::unavailable, "the store is unreachable");
  }
  co_return co_await ping(context, member, kTimeout);
}

/// Returns true if reads merge the archive entry `name` into the value of its key. Such an entry is
/// data. A version that the merger rejects has really lost its conflict, and awaits review.
Task<bool> is_part_of_value(const Context& context, const Member& member, const std::string& name) {
  GODWIT_CO_TRY(const auto key,
                co_await member.replica->merge_inputs().key_of_input(context, name));
  if (!key) co_return false;
  const Result<Head> value = co_await member.replica->head(context, *key);
  co_return !value || replica::is_merged_on_read(value->info);
}

/// Returns archived versions that lost a conflict, from the name `after` until `limit` are found.
Task<std::vector<replica::Archived>> conflicts_of(const Context& context, Member& member,
                                                  const std::string& after, std::size_t limit) {
  GODWIT_CO_CHECK(co_await check_reachable(context, member));
  std::vector<replica::Archived> losers;
  for (std::string last = after; losers.size() < limit;) {
    const std::size_t wanted = limit - losers.size();
    GODWIT_CO_TRY(const auto page,
                  co_await replica::list_archive(context, member.replica->store(), last, wanted));
    for (const replica::Archived& entry : page) {
      GODWIT_CO_TRY(const bool is_data, co_await is_part_of_value(context, member, entry.name));
      if (!is_data) losers.push_back(entry);
    }
    if (page.size() < wanted) break;
    last = page.back().name;
  }
  co_return losers;
}

asio::awaitable<void> add_conflicts(const Context& context, const replica::Roles& roles,
                                    Member& member, const ReviewQuery& query, ReviewPage& page) {
  const auto after = resume_point(query, ReviewKind::conflict, "");
  if (!after) co_return;
  const auto losers = co_await conflicts_of(context, member, *after, query.most);
  if (!losers) page.skipped.push_back(member.name());
  if (!losers) co_return;
  for (const replica::Archived& archived : *losers) {
    if (archived.name.starts_with(replica::kSetAsideNames)) break;
    page.items.push_back(
        {.id = id_of(ReviewKind::conflict, archived.name),
         .kind = ReviewKind::conflict,
         .key = std::string(catalog::client_key_of(archived.key)),
         .store = member.name(),
         .region = archived.version.region,
         .reason = reason_of(archived, roles),
         .size = archived.size,
         .written = is_unmanaged(archived) ? archived.kept_since : archived.version.time.wall(),
         .since = archived.kept_since});
  }
}

/// Returns the name of the archive entry of `write`.
std::string entry_name(const replica::SetAside& write) {
  const std::string key = replica::set_aside_key(write);
  return key.substr(key.find(replica::kSetAsideNames));
}

/// Returns the ID of `write`. Stores may disagree on the kind of a put, so its ID names no kind.
std::string set_aside_id(replica::SetAside write) {
  if (write.is_put()) write.kind = replica::SetAside::Kind::put;
  return id_of(ReviewKind::set_aside, entry_name(write).substr(replica::kSetAsideNames.size()));
}

/// Returns the names that the entry of the item `id` can have, starting with the most restrictive.
std::vector<std::string> entry_names(const std::string& id) {
  using Kind = replica::SetAside::Kind;
  const std::string name = std::string(replica::kSetAsideNames) + id.substr(id.find('/') + 1);
  const auto write = replica::parse_set_aside(name);
  if (!write || !write->is_put()) return {name};
  return {entry_name({write->origin, Kind::superseded, write->key}),
          entry_name({write->origin, Kind::manual, write->key}), name};
}

/// Sets the fields of `item` that depend on the kind of `write`. `row` is the key's state.
void describe_set_aside(const replica::SetAside& write, const catalog::Record& row,
                        ReviewItem& item) {
  if (write.kind == replica::SetAside::Kind::change) {
    item.operation = "other";
    item.reason = catalog::kind_of(write.key).is_in_history
                      ? "a failover undid the delete of this version; repeat the delete if needed"
                      : "a failover undid this change of an access key, a bucket, a lock or tags; "
                        "repeat the change if needed";
    return;
  }
  item.operation = write.is_put() ? "put" : "delete";
  item.is_superseded = write.kind == replica::SetAside::Kind::superseded ||
                       replica::last_change(row).epoch > write.origin.epoch;
  item.reason =
      fmt::format("a failover undid this {}, which may have been acknowledged{}", item.operation,
                  item.is_superseded ? "; the key or its bucket has changed since" : "");
}

Task<void> add_set_aside(const Context& context, const ReplicaSet& replicas, Member& member,
                         const ReviewQuery& query, ReviewPage& page) {
  const auto after = resume_point(query, ReviewKind::set_aside, "");
  const bool is_skipped = std::ranges::count(page.skipped, member.name()) > 0;
  if (!after || is_skipped || !replicas.roles().has_primary) co_return Result<void>();
  const std::string start = std::string(replica::kSetAsideNames) + *after;
  // The previous page's last entry can sort after its own ID.
  const auto entries =
      co_await conflicts_of(context, member, start, std::max(query.most, query.most + 1));
  if (!entries) page.skipped.push_back(member.name());
  if (!entries) co_return Result<void>();
  for (const replica::Archived& entry : *entries) {
    const auto write = replica::parse_set_aside(entry.name);
    if (!write || set_aside_id(*write) <= query.start_after) continue;
    ReviewItem item{.id = set_aside_id(*write),
                    .kind = ReviewKind::set_aside,
                    .key = std::string(catalog::client_key_of(entry.key)),
                    .store = member.name(),
                    .size = entry.size,
                    .written = write->origin.time.wall(),
                    .since = entry.kept_since};
    GODWIT_CO_TRY(catalog::Entry row,
                  co_await replicas.home().replica->entry_of(context, item.key));
    if (row.position == 0) {  // the store that has the entry retains the key's tombstone
      GODWIT_CO_TRY(row, co_await member.replica->entry_of(context, item.key));
    }
    describe_set_aside(*write, row.record, item);
    page.items.push_back(std::move(item));
  }
  co_return Result<void>();
}

std::unexpected<Error> not_listed(const std::string& id) {
  return fail(Error(Code::not_found, fmt::format("'{}' is not awaiting review", id))
                  .with_hint("`godwit review` lists the open items"));
}

/// Returns the keys whose copy to `member` keeps failing (dead letters) but is still retried.
std::vector<ReviewItem> dead_letters(World& world, const ReplicaSet& replicas,
                                     const Member& member) {
  const auto wall_of = [&world](MonoTime time) {
    return world.wall_now() + (time - world.mono_now());
  };
  std::vector<ReviewItem> items;
  for (const Follower* const follower : replicas.followers_of(member)) {
    for (const auto& dead : follower->queue().dead_letters()) {
      if (!member.dead_letters.contains(dead.offer.key)) continue;
      ReviewItem item = item_of(ReviewKind::dead_letter, member, dead.offer);
      item.reason = dead.failure.error.to_string();
      item.since = wall_of(*dead.failure.dead_since);
      item.tries = dead.failure.tries;
      item.next_try = wall_of(std::max(dead.next_try, world.mono_now()));
      items.push_back(std::move(item));
    }
  }
  return items;
}

/// Adds the holes of `member` to `page`, as dead letters.
Task<void> add_holes(const Context& context, const Member& member, const ReviewQuery& query,
                     ReviewPage& page) {
  auto after = resume_point(query, ReviewKind::dead_letter, member.name());
  for (std::size_t added = 0; after && added < query.most;) {
    GODWIT_CO_TRY(const auto rows, co_await member.replica->holes(context, *after));
    if (rows.empty()) break;
    for (const auto& [key, entry, hole] : rows) {
      if (!entry.stored.is_hole()) continue;
      ReviewItem item = item_of(ReviewKind::dead_letter, member,
                                {key, entry.record, entry.position, entry.stored});
      item.reason = "hole: " + hole.cause;
      item.since = hole.since;
      item.tries = hole.tries;
      item.next_try = hole.next_try;
      page.items.push_back(std::move(item));
      ++added;
    }
    after = rows.back().key;
  }
  co_return Result<void>();
}

Task<void> retry_dead_letter(const Context& context, const ReplicaSet& replicas, Member& member,
                             const std::string& key) {
  const std::vector<Follower*> followers = replicas.followers_of(member);
  bool has_failed = false;
  for (Follower* const follower : followers) {
    if (follower->queue().failure_of(key) == nullptr) continue;
    has_failed = true;
    GODWIT_CO_CHECK(co_await follower->retry(context, key));
  }
  GODWIT_CO_TRY(const catalog::Entry entry, co_await member.replica->entry_of(context, key));
  if (entry.stored.is_hole()) co_return co_await member.replica->filler().fill(context, key);
  if (has_failed) co_return Result<void>();
  co_return not_listed(id_of(ReviewKind::dead_letter, member.name() + "/" + key));
}

Task<std::optional<std::string>> local_record(const Context& context, group::RoutedGroup& group,
                                              std::string key) {
  GODWIT_CO_TRY(auto records, co_await group.local_view().records(context, key));
  if (records.empty() || records.front().key != key) co_return std::nullopt;
  co_return std::move(records.front().value);
}

/// Writes the archive entry `name` of `keeper` as the newest version of its key, and deletes the
/// entry. The replaced object is archived in turn. Errors: not_found; the errors of a put.
Task<void> restore_conflict(const Context& context, group::RoutedGroup& group, const Member& keeper,
                            const std::string& name) {
  if (replica::is_damaged(name)) {
    co_return fail(
        Error(Code::precondition_failed, "the archived object is damaged, and cannot be restored")
            .with_hint("drop it, or read it from .godwit/conflicts/ in the store"));
  }
  Store& archive = keeper.replica->store();
  GODWIT_CO_TRY(const replica::ReadResult archived,
                co_await replica::open_archived(context, archive, name));
  const GetResult& entry = archived.object;
  const transfer::Incoming incoming{.body = entry.body.get(), .size = entry.info.size};
  GODWIT_CO_TRY(transfer::PrefetchedBody body, co_await transfer::prefetch_body(incoming));
  const auto read = [&](std::string record) {
    return local_record(context, group, std::move(record));
  };
  const std::string key(catalog::client_key_of(entry.info.key));
  const replica::VersionAttributes attributes{read, key, archived.version.time};
  WriteParams options;
  GODWIT_CO_TRY(options.metadata, co_await attributes.for_copy(entry.info.metadata));
  options.attributes = transfer::with_envelope({}, options.metadata);
  group::ClientWrite write{
      .key = key, .operation = replica::Put{&body}, .options = options, .keeps_replaced = true};
  GODWIT_CO_CHECK(check_user_key(write.key));
  GODWIT_CO_CHECK(co_await group.write_at(context, keeper.name(), write));
  co_return co_await replica::drop_archived(context, archive, name);
}

Task<void> resolve_conflict(const Context& context, group::RoutedGroup& group, Group& stores,
                            const std::string& name, ReviewAction action) {
  const std::vector<Member*> members = stores.replicas().members();
  for (const Member* const member : members) {
    if (member->health.health() == Health::unhealthy) continue;
    GODWIT_CO_TRY(const bool is_data, co_await is_part_of_value(context, *member, name));
    if (!is_data) continue;
    co_return fail(Error(Code::precondition_failed, "the version is part of its key's merged value")
                       .with_hint("write or delete the key to replace the value"));
  }
  bool is_resolved = false;
  for (Member* const member : members) {
    Result<void> done = co_await check_reachable(context, *member);
    if (!done) continue;
    if (action == ReviewAction::restore && !is_resolved) {
      done = co_await restore_conflict(context, group, *member, name);
    } else {
      done = co_await replica::drop_archived(context, member->replica->store(), name);
    }
    if (!done && done.error().code() != Code::not_found && !is_resolved) co_return done;
    is_resolved = is_resolved || done.has_value();
  }
  const group::GroupOptions& options = stores.options();
  for (Member* const member : members) {
    member->conflicts_as_of.reset();
    if (options.merger || member->health.health() == Health::unhealthy) continue;
    co_await refresh_conflicts(context, *member, options.health_check_timeout);
  }
  if (!is_resolved) co_return not_listed(id_of(ReviewKind::conflict, name));
  stores.count_resolved_conflict();
  co_return Result<void>();
}

/// Applies `action` at the first store that has the item `id`, and drops the other stores' copies.
Task<void> resolve_set_aside(const Context& context, group::RoutedGroup& group, Group& stores,
                             const std::string& id, ReviewAction action,
                             const objects::FindBucket& find) {
  const auto mode = action == ReviewAction::overwrite ? ReplayMode::forced : ReplayMode::requested;
  std::vector<std::pair<std::string, Member*>> places;
  for (const std::string& name : entry_names(id)) {
    for (Member* const member : stores.replicas().members()) places.emplace_back(name, member);
  }
  Result<void> result = not_listed(id);
  for (const auto& [name, member] : places) {
    if (member->health.health() == Health::unhealthy) {
      if (!result && std::ranges::count(member->conflicts, name) > 0)
        result = fail(Code::unavailable, fmt::format("store '{}' is unreachable", member->name()));
      continue;
    }
    auto resolving = result || action == ReviewAction::drop
                         ? drop_set_aside(context, *member, name)
                         : replay(context, group, *member, name, mode, find);
    Result<void> done = co_await std::move(resolving);
    if (replica::is_not_found(done)) continue;
    if (result) {
      stores.replicas().failures().report({"drop a set-aside write", member->name()}, done);
    } else {
      result = std::move(done);
      if (!result && result.error().code() == Code::precondition_failed) break;
      const auto write = replica::parse_set_aside(name);
      if (result && write && write->kind == replica::SetAside::Kind::superseded)
        stores.count_resolved_conflict();
    }
  }
  co_return result;
}

/// Like `review`, but ignores `query.prefix`.
Task<ReviewPage> unfiltered_page(const Context& context, const Group& stores,
                                 const ReviewQuery& query) {
  std::vector<Member*> members = stores.replicas().members();
  if (!query.store.empty()) {
    GODWIT_CO_TRY(Member* const only, stores.replicas().find(query.store));
    members = {only};
  }
  ReviewPage page;
  for (Member* const member : members) {
    co_await add_conflicts(context, stores.replicas().roles(), *member, query, page);
    GODWIT_CO_CHECK(co_await add_set_aside(context, stores.replicas(), *member, query, page));
    GODWIT_CO_CHECK(co_await add_removals(context, *member, query, page));
    GODWIT_CO_CHECK(co_await add_holes(context, *member, query, page));
    add_omissions(*member, query, page);
    if (query.kind.value_or(ReviewKind::dead_letter) != ReviewKind::dead_letter) continue;
    for (ReviewItem& item : dead_letters(context.world(), stores.replicas(), *member)) {
      if (item.id > query.start_after) page.items.push_back(std::move(item));
    }
  }
  // Remove duplicates: a version that lost a conflict may be archived in several stores.
  std::ranges::stable_sort(page.items, {}, &ReviewItem::id);
  const auto duplicates = std::ranges::unique(page.items, {}, &ReviewItem::id);
  page.items.erase(duplicates.begin(), duplicates.end());
  page.items.resize(std::min(page.items.size(), query.most));
  co_return page;
}

}  // namespace

Task<ReviewPage> review(const Context& context, const Group& stores, const ReviewQuery& query) {
  ReviewQuery next = query;
  if (!query.prefix.empty()) next.most = std::max(query.most, ReviewQuery().most);
  ReviewPage found;
  while (found.items.size() < query.most) {
    GODWIT_CO_TRY(const ReviewPage page, co_await unfiltered_page(context, stores, next));
    for (const ReviewItem& item : page.items) {
      if (item.key.starts_with(query.prefix) && found.items.size() < query.most)
        found.items.push_back(item);
    }
    for (const std::string& store : page.skipped) {
      if (std::ranges::count(found.skipped, store) == 0) found.skipped.push_back(store);
    }
    if (page.items.size() < next.most) break;
    next.start_after = page.items.back().id;
  }
  co_return found;
}

Task<void> resolve(const Context& context, group::RoutedGroup& group, Group& stores,
                   const std::string& id, ReviewAction action, objects::FindBucket find) {
  // An ID is "conflict/ARCHIVE_NAME", "set_aside/WRITE/KEY", or "KIND/STORE/KEY" for the other
  // kinds.
  const std::size_t first = id.find('/');
  const std::size_t second = id.find('/', first + 1);
  const auto kind = parse_review_kind(id.substr(0, first));
  if (!kind || second == std::string::npos) co_return not_listed(id);
  if (*kind == ReviewKind::no_copy) {
    co_return fail(Error(Code::invalid_argument, "no action applies to a name without a copy")
                       .with_hint("fix the cause, and sync the group"));
  }
  const bool is_retried = *kind == ReviewKind::dead_letter;
  if (is_retried != (action == ReviewAction::retry) ||
      (action == ReviewAction::overwrite && *kind != ReviewKind::set_aside)) {
    co_return fail(
        Error(Code::invalid_argument,
              fmt::format("'{}' does not apply to a {}", to_string(action), id.substr(0, first)))
            .with_hint(is_retried ? "use retry" : "use restore or drop"));
  }
  if (*kind == ReviewKind::set_aside)
    co_return co_await resolve_set_aside(context, group, stores, id, action, find);
  if (*kind == ReviewKind::conflict) {
    const std::string name = id.substr(first + 1);
    co_return co_await resolve_conflict(context, group, stores, name, action);
  }
  GODWIT_CO_TRY(Member* const member,
                stores.replicas().find(id.substr(first + 1, second - first - 1)));
  const std::string key = id.substr(second + 1);
  replica::Replica& replica = *member->replica;
  if (is_retried) co_return co_await retry_dead_letter(context, stores.replicas(), *member, key);
  GODWIT_CO_TRY(const catalog::FeedEntry entry, co_await replica.read_key(context, key));
  if (entry.stored.gap != catalog::Gap::held) co_return not_listed(id);
  if (action == ReviewAction::restore) {
    co_return co_await replica.resolve_removal(context, key, replica::Removal::undo);
  }
  co_return co_await replica.resolve_removal(context, key, replica::Removal::accept);
}

}  // namespace godwit::repair

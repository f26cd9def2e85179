// Group: the review list. See godwit/review.h.
#include <algorithm>
#include <utility>

#include "group/group.h"
#include "group/store_check.h"
#include "replica/archive.h"

namespace godwit::group {
namespace {

std::string id_of(ReviewKind kind, const std::string& rest) {
  return std::string(to_string(kind)) + "/" + rest;
}

/// Returns the position after which the page continues within the items of `kind` and `store`, or
/// nullopt if the query selects none of them.
std::optional<std::string> start_below(const ReviewQuery& query, ReviewKind kind,
                                       const std::string& store) {
  const std::string prefix = id_of(kind, store.empty() ? "" : store + "/");
  if (query.kind.value_or(kind) != kind) return std::nullopt;
  if (query.start_after.starts_with(prefix)) return query.start_after.substr(prefix.size());
  return query.start_after < prefix ? std::optional<std::string>("") : std::nullopt;
}

ReviewItem item_of(ReviewKind kind, const Member& member, const catalog::FeedEntry& offer) {
  const auto* const last = chosen(ConflictPolicy::last_write_wins, offer.record.versions);
  return {.id = id_of(kind, member.name() + "/" + offer.key),
          .kind = kind,
          .key = offer.key,
          .store = member.name(),
          .size = offer.stored.size,
          .written = (last == nullptr ? HybridTime{offer.position} : last->time).wall()};
}

Task<void> add_gaps(const Member& member, ReviewKind kind, const ReviewQuery& query,
                    ReviewPage& page) {
  const auto after = start_below(query, kind, member.name());
  if (!after) co_return Result<void>();
  const bool is_removal = kind == ReviewKind::removal;
  const catalog::Gap gap = is_removal ? catalog::Gap::held : catalog::Gap::refused;
  GODWIT_CO_TRY(const auto rows, co_await member.replica->catalog().gaps(gap, *after, query.most));
  for (const catalog::Row& row : rows) {
    const catalog::Entry& entry = row.entry;
    ReviewItem item = item_of(kind, member, {row.key, entry.record, entry.position, entry.stored});
    item.reason = is_removal ? "deleted externally from this store after most_removals was reached"
                             : "the store cannot hold the object: " + entry.stored.refusal;
    item.since = std::max(row.gap_since, HybridTime{entry.position}).wall();
    item.tries = is_removal ? 0 : 1;
    page.items.push_back(std::move(item));
  }
  co_return Result<void>();
}

/// Returns true for an unmanaged object, which is archived with the oldest possible timestamp.
bool is_of_others(const replica::Archived& kept) { return kept.version.time.value <= 1; }

std::string reason_of(const replica::Archived& kept) {
  if (replica::is_resolved(kept.name)) return "replaced by a restore or a repair";
  if (is_of_others(kept)) return "written externally, then replaced by the group's version";
  return "superseded by another version";
}

/// Returns true if the archive entry is an object that the store rejected, not a conflict loser.
Task<bool> is_dead_letter(const Context& context, const Member& member, const std::string& name) {
  const std::string key = name.substr(name.find('/') + 1);
  const auto is_of = [&](const catalog::Dot& dot) {
    return replica::archive_key(dot, key).ends_with("/" + name);
  };
  // The object is archived before the rejection is recorded, so check the pending write too.
  const auto& pending = member.replica->status().pending;
  if (pending.contains(key) && is_of(*pending.at(key).shows)) co_return true;
  if (member.replica->self().refused == 0) co_return false;
  GODWIT_CO_TRY(const catalog::FeedEntry now, co_await member.replica->read_key(context, key));
  if (now.stored.gap != catalog::Gap::refused) co_return false;
  co_return now.record.versions.size() == 1 && is_of(now.record.versions.front().dot);
}

/// Pings a store before a long operation, because it may have hung since its last health check.
Task<void> check_answers(const Context& context, Member& member) {
  constexpr Duration kTimeout = std::chrono::seconds(2);
  if (member.health.health() == Health::unhealthy)
    co_return fail(Code::unavailable, "the store is unreachable");
  co_return co_await ping(context, member, kTimeout);
}

Task<std::vector<replica::Archived>> conflicts_of(const Context& context, Member& member,
                                                  std::string after, std::size_t most) {
  GODWIT_CO_CHECK(co_await check_answers(context, member));
  std::vector<replica::Archived> found;
  for (bool is_last = false; !is_last && found.size() < most;) {
    GODWIT_CO_TRY(auto some,
                  co_await replica::list_archive(context, member.replica->store(), after, most));
    is_last = some.size() < most;
    for (replica::Archived& each : some) {
      after = each.name;
      GODWIT_CO_TRY(const bool is_other, co_await is_dead_letter(context, member, each.name));
      if (!is_other) found.push_back(std::move(each));
    }
  }
  co_return found;
}

asio::awaitable<void> add_conflicts(const Context& context, Member& member,
                                    const ReviewQuery& query, ReviewPage& page) {
  const auto after = start_below(query, ReviewKind::conflict, "");
  if (!after) co_return;
  const auto kept = co_await conflicts_of(context, member, *after, query.most);
  if (!kept) page.skipped.push_back(member.name());
  if (!kept) co_return;
  for (const replica::Archived& each : *kept) {
    page.items.push_back(
        {.id = id_of(ReviewKind::conflict, each.name),
         .kind = ReviewKind::conflict,
         .key = each.key,
         .store = member.name(),
         .region = each.version.region,
         .reason = reason_of(each),
         .size = each.size,
         .written = is_of_others(each) ? each.kept_since : each.version.time.wall(),
         .since = each.kept_since});
  }
}

std::unexpected<Error> not_listed(const std::string& id) {
  return fail(Error(Code::not_found, "'" + id + "' is not awaiting review")
                  .with_hint("`godwit review` lists the open items"));
}

}  // namespace

/// Returns the member's dead letters that are retried automatically.
std::vector<ReviewItem> Group::dead_letters(const Member& member) const {
  const auto wall_of = [this](MonoTime time) {
    return world_.wall_now() + (time - world_.mono_now());
  };
  std::vector<ReviewItem> items;
  for (const Follower* const follower : followers_) {
    if (&follower->member() != &member) continue;
    for (const ReplicationQueue::DeadLetter& dead : follower->window().dead_letters()) {
      if (!member.dead_letters.contains(dead.offer.key)) continue;
      ReviewItem item = item_of(ReviewKind::dead_letter, member, dead.offer);
      item.reason = dead.failure.error.to_string();
      item.since = wall_of(*dead.failure.dead_since);
      item.tries = dead.failure.tries;
      item.next_try = wall_of(std::max(dead.next_try, world_.mono_now()));
      items.push_back(std::move(item));
    }
  }
  return items;
}

Task<ReviewPage> Group::review(const Context& context, const ReviewQuery& query) {
  std::vector<Member*> members = members_;
  if (!query.store.empty()) {
    GODWIT_CO_TRY(Member* const only, find(query.store));
    members = {only};
  }
  ReviewPage page;
  for (Member* const member : members) {
    co_await add_conflicts(context, *member, query, page);
    GODWIT_CO_CHECK(co_await add_gaps(*member, ReviewKind::dead_letter, query, page));
    GODWIT_CO_CHECK(co_await add_gaps(*member, ReviewKind::removal, query, page));
    if (query.kind.value_or(ReviewKind::dead_letter) != ReviewKind::dead_letter) continue;
    for (ReviewItem& item : dead_letters(*member)) {
      if (item.id > query.start_after) page.items.push_back(std::move(item));
    }
  }
  // Remove duplicates: every store that saw a version lose has archived it.
  std::ranges::stable_sort(page.items, {}, &ReviewItem::id);
  const auto twice = std::ranges::unique(page.items, {}, &ReviewItem::id);
  page.items.erase(twice.begin(), twice.end());
  page.items.resize(std::min(page.items.size(), query.most));
  co_return page;
}

Task<void> Group::resolve(const Context& context, const std::string& id, ReviewAction action) {
  const std::size_t first = id.find('/');
  const std::size_t second = id.find('/', first + 1);
  const auto kind = parse_review_kind(id.substr(0, first));
  if (!kind || second == std::string::npos) co_return not_listed(id);
  const bool is_retried = *kind == ReviewKind::dead_letter;
  if (is_retried != (action == ReviewAction::retry)) {
    co_return fail(Error(Code::invalid_argument, "'" + std::string(to_string(action)) +
                                                     "' does not apply to a " + id.substr(0, first))
                       .with_hint(is_retried ? "use retry" : "use restore or drop"));
  }
  if (*kind == ReviewKind::conflict) {
    const std::string name = id.substr(first + 1);
    co_return co_await resolve_conflict(context, name, action);
  }
  GODWIT_CO_TRY(Member* const member, find(id.substr(first + 1, second - first - 1)));
  const std::string key = id.substr(second + 1);
  replica::Replica& replica = *member->replica;
  if (is_retried) co_return co_await retry(context, *member, key);
  if (action == ReviewAction::restore) {
    co_return co_await replica.reconciler().fill_gap(context, key, catalog::Gap::held);
  }
  GODWIT_CO_TRY(const catalog::FeedEntry known, co_await replica.read_key(context, key));
  if (known.stored.gap != catalog::Gap::held) co_return not_listed(id);
  co_return co_await replica.reconciler().accept_removal(context, key);
}

Task<void> Group::retry(const Context& context, Member& member, const std::string& key) {
  const std::vector<Follower*> followers = followers_;
  bool has_failed = false;
  for (Follower* const follower : followers) {
    if (&follower->member() != &member || follower->window().failure_of(key) == nullptr) continue;
    has_failed = true;
    GODWIT_CO_CHECK(co_await follower->retry(context, key));
  }
  if (has_failed) co_return Result<void>();
  co_return co_await member.replica->reconciler().fill_gap(context, key, catalog::Gap::refused);
}

Task<void> Group::resolve_conflict(const Context& context, const std::string& name,
                                   ReviewAction action) {
  const std::vector<Member*> members = members_;
  bool is_resolved = false;
  for (Member* const member : members) {
    Result<void> done = co_await check_answers(context, *member);
    if (!done) continue;
    if (action == ReviewAction::restore && !is_resolved) {
      done = co_await restore_conflict(context, *member, name);
    } else {
      done = co_await replica::drop_archived(context, member->replica->store(), name);
    }
    if (!done && done.error().code() != Code::not_found && !is_resolved) co_return done;
    is_resolved = is_resolved || done.has_value();
  }
  for (Member* const member : members) {
    member->conflicts_as_of.reset();
    if (member->health.health() != Health::unhealthy) co_await count_conflicts(context, *member);
  }
  if (!is_resolved) co_return not_listed(id_of(ReviewKind::conflict, name));
  ++counts_.conflicts_resolved;
  co_return Result<void>();
}

Task<void> Group::restore_conflict(const Context& context, Member& keeper,
                                   const std::string& name) {
  Store& kept_in = keeper.replica->store();
  GODWIT_CO_TRY(const std::string key, co_await replica::archived_key(context, kept_in, name));
  const auto writer = roles_.has_primary ? find(roles_.primary) : &keeper;
  if (!writer) {
    co_return fail(Error(Code::unsupported, "only the primary's daemon can restore a conflict")
                       .with_hint("send the request to the daemon of " + roles_.primary +
                                  ", whose store also keeps the losing versions"));
  }
  GODWIT_CO_TRY(KeyRwLocks::Turn turn, co_await turns_.beside_others(context, key));
  GODWIT_CO_TRY(const catalog::Clock known, co_await known_of(context, key));
  replica::Replica& taker = *(*writer)->replica;
  GODWIT_CO_TRY(replica::Written written,
                co_await replica::restore_archived(context, kept_in, taker, name, known));
  turn.end();
  const WriteOptions as_usual;
  GODWIT_CO_CHECK(co_await acknowledge(context, **writer, key, std::move(written), as_usual));
  co_return Result<void>();
}

/// Refreshes `member.conflicts` under the manual policy. Lists the archive only after a change.
asio::awaitable<void> Group::count_conflicts(const Context& context, Member& member) const {
  const std::uint64_t archived = member.replica->status().archived + member.replica->self().refused;
  if (options_.policy != ConflictPolicy::manual || member.conflicts_as_of == archived) co_return;
  const Context patient = context.with_timeout(options_.health_check_timeout);
  auto names = co_await replica::archived_names(patient, member.replica->store());
  if (!names) co_return;
  std::vector<std::string> waiting;
  for (std::string& name : *names) {
    const auto is_other = co_await is_dead_letter(context, member, name);
    if (!is_other.value_or(false)) waiting.push_back(std::move(name));
  }
  member.conflicts = std::move(waiting);
  member.conflicts_as_of = archived;
}

}  // namespace godwit::group

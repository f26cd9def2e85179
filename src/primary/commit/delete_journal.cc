#include "primary/commit/delete_journal.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "replica/reconcile/journal_segments.h"
#include "world/signal.h"

namespace godwit::primary {
namespace {

/// Each delete writes its segment again, and a rebuild needs one request per segment.
constexpr Bytes kFullSegment = 32 * kKiB;
constexpr Duration kJournalCheckInterval = std::chrono::seconds(10);

/// The end of each store's change feed.
using JournalGoal = std::map<std::string, catalog::FeedPosition>;

bool may_a_store_miss_deletes(const LocalNode& node) {
  ReplicaSet& replicas = node.group.replicas();
  return std::ranges::any_of(node.role.state().members, [&](const MemberState& member) {
    const replica::Peer* const store = replicas.peer(member.name);
    return !member.is_in_sync() || store == nullptr || replicas.is_unavailable(*store);
  });
}

/// Returns true if one marker has the group's state, and another reachable store lacks that state.
/// The health check may have given that store a new marker already.
bool is_partly_marked(ReplicaSet& replicas) {
  bool has_marked = false;
  bool has_unmarked = false;
  for (const Member* const member : replicas.members()) {
    const replica::Identity& identity = member->replica->trust().identity();
    if (identity.is_reached()) (identity.note() ? has_marked : has_unmarked) = true;
  }
  return has_marked && has_unmarked;
}

/// Returns the current goal, or nullopt unless all stores are in sync and have been scanned.
std::optional<JournalGoal> journal_goal(const LocalNode& node) {
  if (node.role.hold() || may_a_store_miss_deletes(node)) return std::nullopt;
  JournalGoal goal;
  for (const Member* const member : node.group.replicas().members()) {
    if (!member->replica->readiness().is_known) return std::nullopt;
    goal[member->name()] = member->replica->self().last;
  }
  return goal;
}

/// Returns true if every store has applied the changes of all other stores up to `goal`.
bool have_all_reached(ReplicaSet& replicas, const JournalGoal& goal) {
  for (const Member* const source : replicas.members()) {
    const auto end = goal.find(source->name());
    const auto has_reached = [&](const Member* reader) {
      return reader == source ||
             replicas.follower(*reader, *source->replica).has_all_up_to(end->second);
    };
    if (end == goal.end() || !std::ranges::all_of(replicas.members(), has_reached)) return false;
  }
  return true;
}

}  // namespace

DeleteJournal::DeleteJournal(const LocalNode& node)
    : node_(node),
      was_partly_marked_(is_partly_marked(node.group.replicas())),
      locks_(node.world) {}

bool DeleteJournal::is_needed() const {
  return may_lack_a_disk() || may_a_store_miss_deletes(node_);
}

/// Returns true if a store without a marker may be the mount point of a disk that misses every
/// delete. A process with a current `data_dir` recognizes such a mount point by its catalog.
bool DeleteJournal::may_lack_a_disk() const {
  return was_partly_marked_ &&
         (node_.group.replicas().home().claimed_epoch != 0 || node_.group.dumps().is_due());
}

Task<void> DeleteJournal::save(const Context& context, const std::string& key) {
  ReplicaSet& replicas = node_.group.replicas();
  if (!replica::may_have_journal(replicas.home().replica->cuts().core()) ||
      !catalog::kind_of(catalog::client_key_of(key)).is_user_data)
    co_return Result<void>();
  std::vector<Member*> stores = replicas.members();
  std::erase_if(stores, [&](const Member* member) {
    return member->name() != node_.role.primary() &&
           (!replicas.roster().of(member->name()).is_counted ||
            replicas.is_unavailable(*member->replica));
  });
  std::vector<Result<void>> results(stores.size());
  TaskGroup saves(node_.world.executor());
  for (std::size_t i = 0; i < stores.size(); ++i)
    saves.spawn(store_result(save_at(context, *stores[i], key), results[i]));
  co_await saves.join();
  for (const Result<void>& saved : results) {
    if (saved) continue;
    co_return fail(
        Error(Code::unavailable, "cannot write the delete journal: " + saved.error().message())
            .caused_by(saved.error())
            .with(Outcome::applied));
  }
  co_return Result<void>();
}

Task<void> DeleteJournal::save_at(const Context& context, const Member& member,
                                  const std::string& key) {
  constexpr int kMaxAppends = 3;
  const replica::ReplicaCore& core = member.replica->cuts().core();
  GODWIT_CO_TRY(const catalog::FeedEntry row, co_await core.catalog.read_key(context, key));
  // A later put and a hole leave their own traces in the store.
  if (row.position == 0 || !row.record.versions.empty() || row.stored.is_hole())
    co_return Result<void>();
  const std::string tombstone = replica::encode_for_journal(row);
  Result<void> saved;
  for (int attempt = 0; attempt < kMaxAppends; ++attempt) {
    saved = co_await append(context, member, tombstone);
    if (saved || !context.check()) co_return saved;
    const Code code = saved.error().code();
    if (code == Code::no_space || replica::affects_only_one_key(code)) {
      core.report("write the delete journal", saved);  // such a store must still accept deletes
      co_return Result<void>();
    }
  }
  member.replica->report_failure();
  co_return saved;
}

/// Adds `tombstone` to the store's next batch. The first caller to get the lock writes that batch.
Task<void> DeleteJournal::append(const Context& context, const Member& member,
                                 const std::string& tombstone) {
  ++appends_;
  Segment& segment = segments_[member.name()];
  const std::shared_ptr<Batch> batch = segment.next;
  batch->tombstones += tombstone;
  GODWIT_CO_TRY(const KeyLocks::Held held, co_await locks_.acquire(context, member.name()));
  if (batch->result) co_return *batch->result;
  segment.next = std::make_shared<Batch>();
  if (segment.tombstones.empty()) segment.id = node_.world.random();
  segment.tombstones += batch->tombstones;
  Result<void> written = co_await replica::write_journal_segment(
      context, member.replica->cuts().core(), segment.id, segment.tombstones);
  // A failed PUT can still arrive, and must not replace a later state of its segment.
  if (!written || segment.tombstones.size() >= kFullSegment) segment.tombstones.clear();
  batch->result = written;
  co_return written;
}

asio::awaitable<void> DeleteJournal::run(Context context) {
  ReplicaSet& replicas = node_.group.replicas();
  // A journal may exist after each append, and after each claim, because of earlier processes.
  const auto causes = [&] { return std::pair(appends_, replicas.home().claimed_epoch); };
  decltype(causes()) removed_for;
  decltype(causes()) goal_for;
  std::optional<JournalGoal> goal;
  while (co_await context.sleep(kJournalCheckInterval)) {
    if (causes() == removed_for || may_lack_a_disk()) continue;
    std::optional<JournalGoal> latest = journal_goal(node_);
    if (!goal || !latest || causes() != goal_for) {
      goal = std::move(latest);
      goal_for = causes();
    } else if (have_all_reached(replicas, *goal)) {
      const Result<void> removed = co_await remove_up_to(context, goal_for.first);
      if (!context.check()) co_return;
      replicas.failures().report({"remove the delete journal", ""}, removed);
      if (removed || removed.error().retry() == Retry::never) removed_for = goal_for;
    }
  }
}

/// Removes the stores' journals, but stops once `appends_` exceeds `appends`.
Task<void> DeleteJournal::remove_up_to(const Context& context, std::uint64_t appends) {
  const std::vector<Member*> members = node_.group.replicas().members();
  for (const Member* const member : members) {
    GODWIT_CO_TRY(const KeyLocks::Held held, co_await locks_.acquire(context, member->name()));
    if (appends_ != appends) break;
    segments_[member->name()].tombstones.clear();
    GODWIT_CO_CHECK(co_await replica::remove_journal(context, member->replica->cuts().core()));
  }
  co_return Result<void>();
}

}  // namespace godwit::primary

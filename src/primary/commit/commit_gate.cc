#include "primary/commit/commit_gate.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "world/trace.h"

namespace godwit::primary {
namespace {

/// How long a call waits for failing targets. A store that has recovered is marked healthy after
/// two health checks, which takes up to four seconds.
constexpr Duration kTargetRecoveryTime = std::chrono::seconds(5);
/// Maximum interval between checks of the targets' health and feed positions, which send no signal.
constexpr Duration kTargetCheckInterval = std::chrono::milliseconds(100);
/// Delay before a read tries again to commit a key.
constexpr Duration kCommitRetryDelay = std::chrono::milliseconds(500);

/// Returns true if the read saw a write that the store has applied but the catalog has not
/// recorded.
bool saw_pending_write(const catalog::KeyState& state, const CommitGate::Observation& observed) {
  if (!state.pending) return false;
  if (observed.is_absent) return *state.pending == replica::kNoObject;
  const auto has_version = [&observed](const catalog::Record& record) {
    return observed.time &&
           std::ranges::count(record.versions, *observed.time, &catalog::Version::time) > 0;
  };
  return has_version(state.change) && !has_version(state.record);
}

/// Returns the position of the latest change of `key`, or of its history after `after`.
Task<catalog::FeedPosition> last_change(const Context& context, replica::Replica& primary,
                                        const std::string& key, catalog::FeedPosition after) {
  if (has_pending_write(primary.catalog(), key)) GODWIT_CO_CHECK(co_await primary.drain(context));
  GODWIT_CO_TRY(const catalog::KeyState entry, co_await primary.committed_state(context, key));
  GODWIT_CO_TRY(const bool is_versioned, co_await primary.is_versioned(context, key));
  if (!is_versioned) co_return std::max(entry.position, after);
  // Unlike `read_history`, this needs no fsync, because no peer sees the result.
  std::string feed = catalog::history_feed_key(key, 0);
  feed.resize(feed.size() - sizeof after);
  while (true) {
    const std::string last = catalog::history_feed_key(key, after);
    GODWIT_CO_TRY(const auto rows, co_await primary.catalog().raw_rows(context, feed, last));
    if (rows.empty()) co_return std::max(entry.position, after);
    after = catalog::number_of(std::string_view(rows.back().key).substr(feed.size() - 1));
  }
}

/// Returns a position in the primary's change feed that includes the `observed` state of `key`.
Task<catalog::FeedPosition> observed_position(const Context& context, replica::Replica& primary,
                                              const std::string& key,
                                              CommitGate::Observation observed) {
  GODWIT_CO_TRY(const catalog::KeyState state, co_await primary.committed_state(context, key));
  // Do not wait for other pending writes: a large upload leaves the old version readable.
  if (!saw_pending_write(state, observed)) co_return state.position;
  GODWIT_CO_TRY(const catalog::FeedEntry entry, co_await primary.read_resolved_key(context, key));
  co_return entry.position;
}

}  // namespace

Task<void> CommitGate::admit_write(const Context& context, const Member& primary, Mode mode) const {
  const bool may_degrade =
      node_.group.options().on_insufficient_acks == OnInsufficientAcks::degrade;
  if (mode == Mode::async || may_degrade) co_return Result<void>();
  const Context limited = context.with_timeout(kTargetRecoveryTime);
  while (true) {
    Result<void> reachable = check_reachable(primary, mode);
    if (reachable) co_return reachable;
    const MonoTime next_check = node_.world.mono_now() + kTargetCheckInterval;
    const StageTimer stage(context, StageKind::commit);
    Result<void> waited = co_await node_.role.availability().wait(limited, next_check);
    if (waited) continue;
    Error error = waited.error().code() == Code::cancelled ? waited.error() : reachable.error();
    co_return fail(std::move(error).with(Outcome::not_applied));
  }
}

std::optional<Refusal> CommitGate::refusal(const Member& primary) const {
  if (!is_enabled() || node_.group.options().on_insufficient_acks == OnInsufficientAcks::degrade)
    return std::nullopt;
  const Mode mode = node_.group.options().mode;
  const auto unavailable = unavailable_targets(primary, mode);
  const Result<void> reachable = check_reachable(primary, mode);
  if (reachable || unavailable.empty()) return std::nullopt;
  return Refusal{.store = unavailable.front(), .why = reachable.error().message()};
}

/// Returns the targets that could acknowledge a write in `mode`, but do not appear to work. A store
/// that has not been checked yet works.
std::vector<std::string> CommitGate::unavailable_targets(const Member& primary, Mode mode) const {
  const ReplicaSet& replicas = node_.group.replicas();
  const group::Voters voters = group::voters_of(replicas, primary, mode);
  std::vector<std::string> unreachable;
  for (const replica::Peer* const target : replicas.peers()) {
    const bool could_vote = mode == Mode::sync
                                ? std::ranges::count(voters.targets, target) > 0
                                : may_acknowledge(replicas, target->name(), primary.name(), mode);
    if (could_vote && is_lost(replicas, lease_, *target)) unreachable.push_back(target->name());
  }
  return unreachable;
}

/// Checks that enough targets appear to work.
Result<void> CommitGate::check_reachable(const Member& primary, Mode mode) const {
  const ReplicaSet& replicas = node_.group.replicas();
  const group::Voters voters = group::voters_of(replicas, primary, mode);
  const std::size_t reachable = available_voters(replicas, lease_, voters);
  if (reachable >= voters.needed) return {};
  const std::vector<std::string> unreachable = unavailable_targets(primary, mode);
  std::string message = fmt::format("write refused: {} of {} required targets are available",
                                    reachable, voters.needed);
  if (!unreachable.empty()) message += fmt::format(" (not {})", fmt::join(unreachable, ", "));
  return fail(Error(Code::unavailable, std::move(message))
                  .with(Retry::later)
                  .with_hint("restore the targets, or set on_insufficient_acks = \"degrade\""));
}

Task<void> CommitGate::confirm_read(const Context& context, const Member& primary,
                                    const std::string& key, Observation observed) const {
  if (!covers(key)) co_return Result<void>();
  const auto position = co_await observed_position(context, *primary.replica, key, observed);
  Result<void> committed;
  if (!position) committed = std::unexpected(position.error());
  if (position) committed = co_await until_committed(context, primary, key, *position);
  if (committed) committed = undos().check_none_since(observed.undos, key);
  // Targets keep following a deposed primary's feed, so their progress counts only while it serves.
  if (node_.role.epoch() != observed.epoch || !lease_.check_serving()) {
    committed = fail(Code::unavailable, "the primary was replaced during the read");
  }
  if (committed) co_return committed;
  co_return fail(std::move(committed).error().with(Outcome::not_applied));
}

Task<void> CommitGate::confirm_key(const Context& context, const Member& primary,
                                   const std::string& key, catalog::FeedPosition end) const {
  const catalog::FeedPosition committed = commits_.committed_position(primary, key);
  if (committed >= end) co_return Result<void>();
  // Without targets, `committed` stays 0, and the search would read the key's whole history.
  if (node_.group.replicas().size() == 1) co_return Result<void>();
  const auto position = co_await last_change(context, *primary.replica, key, committed);
  if (!position) co_return fail(Error(position.error()).with(Outcome::not_applied));
  Result<void> confirmed =
      co_await until_committed(context, primary, key, std::min(*position, end));
  if (!confirmed) co_return fail(std::move(confirmed).error().with(Outcome::not_applied));
  co_return confirmed;
}

Task<void> CommitGate::confirm_below(const Context& context, const Member& primary,
                                     const std::string& prefix) const {
  for (std::string after;;) {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_TRY(const auto rows, co_await primary.replica->rows(context, prefix, after));
    if (rows.empty()) co_return Result<void>();
    for (const catalog::CatalogRow& row : rows) {
      if (commits_.is_committed(primary, row.key, row.entry.position)) continue;
      GODWIT_CO_CHECK(co_await confirm_key(context, primary, row.key));
    }
    after = rows.back().key;
  }
}

Task<void> CommitGate::confirm_listing(const Context& context, const Member& primary,
                                       const ListOptions& range, const std::vector<ListEntry>& page,
                                       std::uint64_t undos) const {
  const bool has_versions = range.prefix.starts_with(replica::kHistoryKeys);
  if (!is_enabled() || (!has_versions && !catalog::kind_of(range.prefix).is_user_data))
    co_return Result<void>();
  const auto key_in = [has_versions](std::string name) {
    if (has_versions) name.erase(0, replica::kHistoryKeys.size());
    return name.substr(0, name.find('\0'));
  };
  const std::string prefix = key_in(range.prefix);
  std::string last = range.prefix.contains('\0') ? prefix : prefix + '\xff';
  if (!page.empty() && page.size() >= range.page_size) last = key_in(page.back().key);
  const std::string first = std::max(prefix, key_in(range.start_after));

  const catalog::FeedPosition end = primary.replica->self().last;
  GODWIT_CO_TRY(const auto keys, co_await committer_.unconfirmed(context, primary, first, last));
  for (const std::string& key : keys) {
    // One failed write must not make a whole bucket unlistable for the length of an outage.
    if (!has_versions && refusal(primary)) break;
    Result<void> confirmed = co_await confirm_key(context, primary, key, end);
    if (confirmed) confirmed = committer_.undos().check_none_since(undos, key);
    if (confirmed) continue;
    if (has_versions || !context.check() || confirmed.error().reason() == Reason::key_rejected)
      co_return confirmed;
    break;
  }
  co_return Result<void>();
}

Task<void> CommitGate::until_committed(const Context& context, const Member& primary,
                                       const std::string& key,
                                       catalog::FeedPosition position) const {
  World& world = node_.world;
  const MonoTime last_attempt = world.mono_now() + kTargetRecoveryTime;
  MonoTime next_attempt = world.mono_now();
  Error cause(Code::timed_out, "the targets have not acknowledged it in time");
  while (!commits_.is_committed(primary, key, position)) {
    const MonoTime now = world.mono_now();
    if (context.cancel().cancelled()) co_return context.check();
    const bool is_committing = commits_.is_committing(primary, key) || undos().has_begun(key);
    if (!context.check() || (!is_committing && next_attempt > last_attempt)) {
      co_return fail(
          Error(Code::unavailable,
                fmt::format("the latest write of '{}' is not committed: {}", key, cause.message()))
              .caused_by(cause)
              .with(Retry::later)
              .with_hint("restore the targets, or pause them"));
    }
    if (is_committing || now < next_attempt) {
      const StageTimer stage(context, StageKind::commit);
      // The next iteration reports the end of `context`.
      std::ignore = co_await commits_.finished().wait(context, now + kTargetCheckInterval);
      continue;
    }
    world.mark("a read commits the write that it saw");
    const auto committed = co_await committer_.commit(context, primary, key);
    if (!committed) cause = committed.error();
    next_attempt = world.mono_now() + kCommitRetryDelay;
  }
  co_return Result<void>();
}

}  // namespace godwit::primary

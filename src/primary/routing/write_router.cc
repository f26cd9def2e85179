#include "primary/routing/write_router.h"

#include <utility>
#include <vector>

#include "primary/role/tombstones.h"
#include "primary/role/write_fence.h"
#include "primary/routing/request_forwarder.h"
#include "primary/routing/stream_watch.h"
#include "replica/format/bucket_record.h"
#include "replica/format/version_key.h"
#include "replica/format/versioning.h"

namespace godwit::primary {
namespace {

/// Returns true if a retry supersedes an attempt of unknown outcome. Otherwise, the retry would
/// evaluate a condition a second time, or add a second version.
asio::awaitable<bool> is_idempotent(const Context& context, const Member& primary,
                                    const group::ClientWrite& write) {
  if (write.options.expected || write.options.replay ||
      !replica::is_any<replica::Put, replica::Delete>(write.operation))
    co_return false;
  const Result<bool> is_versioned = co_await primary.replica->is_versioned(context, write.key);
  co_return is_versioned && !*is_versioned;
}

/// Returns true once `target` has the primary's delete of `key`. Returns false once `target` is no
/// longer in sync, or `context` ends.
asio::awaitable<bool> until_deleted_at(const Context& context, const LocalNode& node,
                                       const Member& primary, const Member& target,
                                       const std::string& key) {
  constexpr Duration kRetryDelay = std::chrono::milliseconds(250);
  ReplicaSet& replicas = node.group.replicas();
  while (node.role.state().member(target.name()).is_in_sync()) {
    if (!replicas.is_unavailable(*target.replica)) {
      if (co_await replicas.follower(target, *primary.replica).replicate_key(context, key))
        co_return true;
      target.replica->report_failure();
    } else if (replicas.role_of(target.name()).is_read_replica) {
      break;  // such a store keeps its standing
    }
    if (!co_await context.sleep(kRetryDelay)) break;
  }
  co_return false;
}

/// Returns the rows that a delete of `key`, or of one of its versions, has changed.
std::vector<std::string> rows_of_delete(const std::string& key, const Receipt& receipt) {
  if (receipt.label.empty()) return {key};
  return {replica::version_key(key, replica::Label::parse(receipt.label).id), key};
}

/// Extends a committed `semi_sync` delete to the targets that have not acknowledged the delete in
/// `receipt`. Returns false if a target misses the delete. See `deletes_need_spares`.
asio::awaitable<bool> delete_at_spares(const Context& context, const LocalNode& node,
                                       const Member& primary, const std::vector<std::string>& rows,
                                       const Receipt& receipt) {
  const Context bounded = context.with_timeout(node.group.options().health_check_timeout);
  bool is_everywhere = true;
  for (const auto& [name, ack] : receipt.targets) {
    const Member* const target = node.group.replicas().find(name).value_or(nullptr);
    if (target == nullptr || ack == Ack::acknowledged) continue;
    for (const std::string& row : rows) {
      if (!co_await until_deleted_at(bounded, node, primary, *target, row)) is_everywhere = false;
    }
  }
  co_return is_everywhere;
}

Task<void> save_all(const Context& context, DeleteJournal& journal,
                    const std::vector<std::string>& rows) {
  for (const std::string& row : rows) GODWIT_CO_CHECK(co_await journal.save(context, row));
  co_return Result<void>();
}

/// Waits during the first seconds of an epoch until the inherited commits have their copies. Until
/// then, the next process would take a deleted object in a former primary for such a commit.
asio::awaitable<void> until_taken_over(const Context& context, const LocalNode& node) {
  constexpr Duration kMaxTakeoverWait = std::chrono::seconds(5);
  const Context bounded = context.with_deadline(node.role.since() + kMaxTakeoverWait);
  while (node.role.state().inherits_commits && bounded.check())
    co_await node.role.sleep(bounded, kMaxTakeoverWait);
}

Result<void> check_options(const WriteParams& options) {
  if (!options.region.empty()) {
    return fail(
        Error(Code::unsupported, "the primary accepts all writes, so a write cannot name a region")
            .with_hint("omit the region, or use the multi_primary topology"));
  }
  if (options.time) {
    return fail(Error(Code::unsupported, "the primary assigns the time of each write")
                    .with_hint("omit the time, or use the multi_primary topology"));
  }
  if (options.merge) {
    return fail(Error(Code::unsupported, "a group with a primary does not support merging puts")
                    .with_hint("omit merge, or use a topology without a primary"));
  }
  return {};
}

}  // namespace

Task<Receipt> WriteRouter::write(const Context& context, group::ClientWrite& write) {
  constexpr int kMaxRetries = 16;
  GODWIT_CO_CHECK(check_options(write.options));
  Outcome outcome = Outcome::not_applied;  // of all attempts so far
  // A failed attempt waits for the failover even if it has consumed the stream, so that the
  // client's own retry finds the next primary.
  const StreamWatch stream(write);
  for (int retries = 0;; ++retries) {
    auto primary = co_await until_writable(context, write, retries);
    if (!primary) co_return fail(std::move(primary).error().with(outcome));
    auto attempting = primary->local != nullptr
                          ? attempt(context, *primary->local, write, latest_start(context))
                          : forwarder_.forward(context, *primary->remote, write, retries);
    WriteAttempt last = co_await std::move(attempting);
    if (last.result || last.result.error().outcome() == Outcome::applied) {
      co_return std::move(last.result);
    }
    Error error = std::move(last.result).error();
    // The refusal of a retry must not tell the client that the whole write has had no effect.
    if (outcome == Outcome::unknown && error.code() != Code::unavailable && context.check()) {
      error = Error(Code::unavailable, error.to_string())
                  .with_context("cannot repeat an interrupted write");
    }
    if (error.outcome() == Outcome::unknown) outcome = Outcome::unknown;
    if (!last.should_retry || stream.is_consumed() || retries == kMaxRetries || !context.check()) {
      const bool is_abandoned = error.code() == Code::cancelled && context.check();
      if (is_abandoned) error = Error(Code::unavailable, "the primary was lost during the write");
      co_return fail(std::move(error).with(outcome));
    }
    node_.world.mark("a write is made at the next primary");
  }
}

asio::awaitable<WriteAttempt> WriteRouter::write_forwarded(const Context& context,
                                                           group::ClientWrite& write,
                                                           std::uint32_t epoch,
                                                           ClockReading deadline) {
  const auto is_stale = [&] { return epoch != role_.epoch() || !lease_.is_own(deadline); };
  Result<PrimaryLocation> primary;
  if (!is_stale()) {
    // A switchover first waits for the streams that other nodes have begun to forward.
    const bool is_awaited = write.is_streamed() && !role_.is_draining();
    auto waiting = is_awaited ? locator_.until_serving(context) : until_writable(context, write);
    primary = co_await std::move(waiting);
  }
  WriteAttempt rejected{.result = fail(primary_changed()), .should_retry = true};
  if (is_stale() || (primary && primary->local == nullptr)) co_return rejected;
  if (!primary) co_return WriteAttempt{.result = std::unexpected(primary.error())};
  co_return co_await attempt(context, *primary->local, write, MonoTime(deadline.time));
}

/// Waits for a serving primary. A large write also waits while a switchover delays such writes,
/// because the switchover would otherwise have to wait for the write. A write of a forwarded
/// request also waits for a permit of the primary's epoch that leaves time for the next attempt.
Task<PrimaryLocation> WriteRouter::until_writable(const Context& context,
                                                  const group::ClientWrite& write, int retries) {
  // A switchover itself waits for automatic replays.
  const bool is_awaited = write.options.replay && write.options.replay->needs_row;
  while (write.is_large() && !is_awaited &&
         (role_.delays_large_writes() || lease_.node_of(role_.primary()).is_reconfiguring)) {
    GODWIT_CO_CHECK(co_await role_.availability().wait(context));
  }
  for (WritePermit* const permit = context.permit();;) {
    if (permit != nullptr) GODWIT_CO_CHECK(co_await until_permitted(context, role_));
    GODWIT_CO_TRY(const PrimaryLocation primary, co_await locator_.until_serving(context));
    if (permit == nullptr) co_return primary;
    const Duration needed =
        primary.local != nullptr ? kTimeToLock * (1 + retries) : time_to_start(write, retries);
    if (permit->covers(role_.epoch()) && !permit->needs_extension(needed)) co_return primary;
    GODWIT_CO_CHECK(co_await permit->ensure(needed));  // the primary can change meanwhile
  }
}

/// Tries the write once at the local primary. A failover cancels the attempt.
asio::awaitable<WriteAttempt> WriteRouter::attempt(const Context& context, Member& primary,
                                                   group::ClientWrite& write, MonoTime deadline) {
  GODWIT_ASSERT(primary.name() == role_.primary());
  GODWIT_ASSERT(!role_.blocks_writes());
  const std::uint32_t epoch = role_.epoch();
  const WriteFence fence(node_, lease_, write, deadline);
  const CancelScope until_abandoned(context, role_.abandoned());
  WriteAttempt attempt;
  attempt.result = co_await commit(until_abandoned.context(), primary, write);
  if (attempt.result && role_.epoch() == epoch) co_return attempt;
  if (attempt.result) {
    // The targets may have acknowledged the state that the new primary's rollback has left.
    attempt.result = fail(Error(Code::unavailable, "the primary was replaced during the write")
                              .with(Outcome::applied));
  }
  if (!fence.has_started()) {
    attempt.result = fail(Error(attempt.result.error()).with(Outcome::not_applied));
  }
  const Error& error = attempt.result.error();

  if (error.reason() == Reason::bucket_deleted) co_return attempt;
  bool is_harmless = error.outcome() == Outcome::not_applied;
  if (error.outcome() == Outcome::unknown)
    is_harmless = co_await is_idempotent(context, primary, write);

  attempt.should_retry = fence.has_rejected() && is_harmless;
  if (!attempt.should_retry && is_harmless) {
    attempt.should_retry = co_await locator_.should_retry(context, error, epoch);
  }
  co_return attempt;
}

/// Writes to the local primary, and waits for the acknowledgements that the mode requires.
Task<Receipt> WriteRouter::commit(const Context& context, Member& primary,
                                  group::ClientWrite& write) {
  const PrimaryRole::WriteInFlight in_flight(role_, write);
  node_.detector.record_use();
  const CommitGate::Observation observed{.epoch = role_.epoch(), .undos = gate_.undos().count()};
  const Mode mode = write.options.mode.value_or(node_.group.options().mode);
  GODWIT_CO_CHECK(co_await gate_.admit_write(context, primary, mode));
  if (!markers_.is_recorded(Mode::async)) {
    const Result<void> claimed = co_await markers_.until_recorded(context, Mode::async);
    if (!claimed) node_.detector.record_write(primary, Result<Receipt>(fail(claimed.error())));
    GODWIT_CO_CHECK(claimed);
  }
  GODWIT_CO_CHECK(co_await takeover_.ensure_write(context, primary, write));
  stop_.record_inherited_writes(primary);
  const bool is_watched = !write.is_large();
  if (is_watched) node_.detector.client_writes().begin();
  auto executing = write.options.subscriptions.empty() ? executor_.execute(context, primary, write)
                                                       : outbox_.execute(context, primary, write);
  auto written = co_await std::move(executing);
  if (is_watched) node_.detector.client_writes().end(written);
  node_.detector.record_write(primary, written);
  if (written && mode > node_.group.options().mode) stop_.record_weak_write(primary);
  // A store that refuses parts may still have room for other writes.
  if (write.body() != nullptr && !catalog::kind_of(write.key).has_draft)
    monitor_.record_put(primary, written);
  // A failed condition reveals the key's state, like a read.
  if (!written && write.options.expected && written.error().code() == Code::precondition_failed) {
    GODWIT_CO_CHECK(co_await inherited_.secure(context, primary, write.key));
    GODWIT_CO_CHECK(co_await gate_.confirm_read(context, primary, write.key, observed));
  }
  const bool is_delete = replica::is_any<replica::Delete, replica::DeleteVersion>(write.operation);
  if (written && mode != Mode::async && is_delete)
    GODWIT_CO_CHECK(co_await secure_delete(context, primary, write.key, mode, *written));
  // The commit may rely on a standing that it has changed itself.
  if (written && !markers_.is_recorded(mode)) {
    const Result<void> recorded = co_await markers_.until_recorded(context, mode);
    if (!recorded) {
      co_return fail(
          Error(Code::unavailable, "cannot record the group's state: " + recorded.error().message())
              .caused_by(recorded.error())
              .with(Outcome::applied));
    }
  }
  co_return written;
}

/// Makes the committed delete of `key` outlive the catalogs: either all stores apply the delete, or
/// the stores that have committed it keep its tombstone.
Task<void> WriteRouter::secure_delete(const Context& context, const Member& primary,
                                      const std::string& key, Mode mode, const Receipt& receipt) {
  const std::vector<std::string> rows = rows_of_delete(key, receipt);
  const bool is_journaled = journal_.is_needed();
  if (is_journaled) GODWIT_CO_CHECK(co_await save_all(context, journal_, rows));
  if (mode != Mode::semi_sync || !deletes_need_spares(node_)) co_return Result<void>();
  const bool is_everywhere = co_await delete_at_spares(context, node_, primary, rows, receipt);
  if (!is_everywhere && !is_journaled) GODWIT_CO_CHECK(co_await save_all(context, journal_, rows));
  co_await until_taken_over(context, node_);
  co_return Result<void>();
}

}  // namespace godwit::primary

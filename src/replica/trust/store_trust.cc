#include "replica/trust/store_trust.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::replica {
namespace {

using catalog::CatalogTables;
using catalog::ReplicaState;
using catalog::RowBatch;

/// How long a quorum read waits for a new replica to catch up, so that its response counts.
constexpr Duration kVoteTimeout = std::chrono::milliseconds(200);
/// How long a scan waits for the survey of a store that has lost its marker object.
constexpr Duration kSurveyTimeout = std::chrono::seconds(30);

}  // namespace

StoreTrust::StoreTrust(const ReplicaCore& core, LastMarkers& markers, Compare compare,
                       Recover recover)
    : core_(core),
      compare_(std::move(compare)),
      recover_(std::move(recover)),
      identity_(core_.store, markers, core_.options.group, core_.options.name),
      marked_(core_.catalog.self().last) {
  if (!core_.options.stored_name.empty()) identity_.set_stored_name(core_.options.stored_name);
  if (core_.options.remembers_state) identity_.keep_notes();
}

bool StoreTrust::is_outdated(Continuity continuity) const {
  // If `data_dir` has no record of the store's marker object, any sign of earlier use means the
  // catalog is outdated. `counter` restarts with each replica ID, so check `last` for writes too.
  const ReplicaState& self = core_.catalog.self();
  // A store that rejected its first marker may have received copies since this process opened it.
  const bool was_new = knowledge_ != Knowledge::none && !renewed_;
  const bool has_begun = self.counter > 0 || (self.last > 0 && !was_new) || identity_.has_marker();
  const bool is_copy = continuity == Continuity::unknown && has_begun;
  return continuity == Continuity::ahead || is_copy;
}

Task<bool> StoreTrust::is_outdated(const Context& context) {
  const Context probe = context.with_timeout(core_.options.probe_timeout);
  GODWIT_CO_TRY(const Continuity continuity, co_await identity_.check(probe));
  dumps_.observe(continuity);
  co_return is_outdated(continuity);
}

Task<void> StoreTrust::publish(const Context& context, const MarkerNote& note) {
  GODWIT_CO_CHECK(co_await until_open(context));
  // A first marker would vouch for an outdated catalog.
  if (copy_ && !identity_.has_marker()) co_return fail(Code::not_found, "the store has no marker");
  const Context bounded = context.with_timeout(core_.options.probe_timeout);
  Result<void> published = co_await identity_.publish(bounded, note);
  if (!published) report_failure();
  co_return published;
}

Task<void> StoreTrust::renew(Outdated outdated) {
  core_.world.mark("a catalog that is out of date gets another id");
  const catalog::ReplicaId id = catalog::random_id(core_.world);
  auto step = [id, outdated](CatalogTables& tables, RowBatch& /*changes*/) {
    tables.renew(id);
    if (outdated == Outdated::yes) tables.set(&ReplicaState::may_vote, false);
    return Result<void>();
  };
  GODWIT_CO_CHECK(co_await core_.catalog.write(step, kv::Durability::now));
  knowledge_ = Knowledge::none;
  needs_recovery_ = needs_recovery_ || outdated == Outdated::yes;
  renewed_ = core_.world.mono_now();
  co_return Result<void>();
}

Task<void> StoreTrust::forget_contents() {
  is_verify_stale_ = true;
  GODWIT_CO_CHECK(
      co_await core_.catalog.set(&ReplicaState::is_complete, false, kv::Durability::now));
  knowledge_ = Knowledge::none;
  co_return Result<void>();
}

Task<void> StoreTrust::verify(const Context& context) {
  if (has_failed_.token().cancelled()) has_failed_ = CancelSource();
  const Context probe = context.with_timeout(core_.options.probe_timeout);
  has_checked_marker_ = is_verify_stale_ = false;
  const auto checked = co_await identity_.check(probe);
  has_checked_marker_ = checked.has_value();
  refusal_.reset();
  marker_error_ = checked ? std::nullopt : std::optional(checked.error());
  if (!checked && checked.error().code() == Code::precondition_failed) refusal_ = checked.error();
  if (refusal_) readiness_changed_.notify_all();
  if (!checked) co_return std::unexpected(checked.error());
  const Continuity continuity = *checked;
  dumps_.observe(continuity);
  // A store that was rolled back is unsealed by the marker that flags it as a copy.
  if (dumps_.seal() != 0 && continuity != Continuity::rolled_back)
    GODWIT_CO_CHECK(co_await dumps_.unseal(context, continuity));
  const bool has_lost_marker = continuity == Continuity::rolled_back && !identity_.has_marker();
  if (has_lost_marker && surveys_on_marker_loss()) {
    GODWIT_CO_TRY(const bool needs_refill, co_await handle_marker_loss(context));
    ++surveys_;
    readiness_changed_.notify_all();
    if (!needs_refill) co_return Result<void>();
  }
  // Write a new numbered marker object to the store whenever the catalog has changed. A catalog
  // restored from an old snapshot is then detected, because the store's marker is newer.
  const catalog::FeedPosition last = core_.catalog.self().last;
  copy_ = identity_.copy();
  // If the store was restored from a backup, treat objects older than the catalog's last change as
  // part of the backup, so that objects deleted since then are not imported as new writes.
  const bool is_restored = continuity == Continuity::rolled_back && identity_.has_marker();
  if (is_restored) copy_->made = std::max(copy_->made, HybridTime{last}.wall());
  if (is_outdated(continuity)) {
    copy_ = RestoredStore();
    if (!renewed_) GODWIT_CO_CHECK(co_await renew(Outdated::yes));
  }
  if (needs_recovery_ && is_outdated(continuity))
    GODWIT_CO_CHECK(co_await dumps_.import_deletes(context));
  if (needs_recovery_) GODWIT_CO_CHECK(co_await recover_(context));
  needs_recovery_ = false;
  const bool is_same = continuity == Continuity::same && core_.catalog.self().is_complete;
  const bool is_unchanged = is_same && !copy_ && incomplete_.empty();
  const bool is_marked = last == marked_ && identity_.is_confirmed();
  if (is_unchanged && is_known() && is_marked) co_return Result<void>();
  // A restored store can serve requests, because each response is checked against the catalog.
  const Knowledge otherwise = core_.roles.has_primary ? Knowledge::per_key : Knowledge::none;
  raise(is_same || continuity == Continuity::rolled_back ? Knowledge::full : otherwise);
  const MonoTime begun = core_.world.mono_now();
  if (!is_unchanged) {
    GODWIT_CO_TRY(const bool is_complete, co_await compare_store(context, continuity));
    if (!is_complete || is_verify_stale_) co_return Result<void>();
  }
  newcomer_.record_comparison(core_.catalog.self());
  raise(Knowledge::full);
  incomplete_.clear();
  // The previous process's writes may still reach the store, and a tool that empties the store may
  // only have paused. Keep comparing until the store has been quiet for `late_write_window`.
  const std::optional<MonoTime> disturbed = std::max(renewed_, repaired_);
  if (disturbed && begun < *disturbed + core_.options.late_write_window) co_return Result<void>();
  GODWIT_CO_CHECK(
      co_await core_.catalog.set(&ReplicaState::is_complete, true, kv::Durability::now));
  const Context marking = context.with_timeout(core_.options.probe_timeout);
  GODWIT_CO_CHECK(co_await identity_.mark(marking, std::nullopt));
  copy_.reset();
  repaired_.reset();
  marked_ = last;
  renewed_.reset();
  co_return Result<void>();
}

/// Compares the store with its catalog, and returns true if the store is now complete. Someone may
/// have deleted the marker and still be emptying the store. A restored or emptied store therefore
/// counts as complete only if its new marker is intact both before and after a comparison that
/// finds nothing to repair.
Task<bool> StoreTrust::compare_store(const Context& context, Continuity continuity) {
  const bool is_rolled_back = continuity == Continuity::rolled_back;
  const bool resumes_refill = copy_ && !renewed_ && !repaired_;  // after a restart
  if (is_rolled_back || resumes_refill) {
    incomplete_ = "the store was emptied or rolled back, and is being compared with its catalog";
    lacks_objects_ = true;
  }
  if (is_rolled_back) {
    const Context probe = context.with_timeout(core_.options.probe_timeout);
    const std::optional<RestoredStore> copy = copy_;
    GODWIT_CO_CHECK(co_await identity_.mark(probe, copy));
  }
  if (continuity == Continuity::unknown && !copy_) {
    // Mark a new store before its first scan, or a store that vanishes during the scan would pass
    // for an empty one. A read-only store is still scanned: `verify` then reports the same error.
    const Context probe = context.with_timeout(core_.options.probe_timeout);
    const Result<void> marked = co_await identity_.mark(probe, std::nullopt);
    // One scan is enough until the store accepts a marker, because each listing may be billed.
    if (is_known() && core_.catalog.self().is_complete) GODWIT_CO_CHECK(marked);
    core_.report("write the first marker", marked);
  }
  GODWIT_CO_TRY(Comparison compared, co_await compare_(context, Remedy::refill));
  if (is_verify_stale_) co_return false;
  raise(Knowledge::full);
  if (copy_ && !renewed_ && (is_rolled_back || compared.restored > 0 || !repaired_)) {
    repaired_ = core_.world.mono_now();
  }
  if (!compared.missing_reason.empty()) {
    incomplete_ = std::move(compared.missing_reason);
    lacks_objects_ = true;
    co_return false;
  }
  lacks_objects_ = false;
  dumps_.record_comparison();
  if (continuity != Continuity::same || !copy_) co_return !is_rolled_back;
  const Context probe = context.with_timeout(core_.options.probe_timeout);
  GODWIT_CO_TRY(const Continuity now, co_await identity_.check(probe));
  const bool is_complete = now == Continuity::same && compared.restored == 0;
  co_return is_complete;
}

bool StoreTrust::surveys_on_marker_loss() const {
  const bool is_trusted = identity_.was_ever_marked() && !copy_ && !renewed_;
  return is_trusted && core_.options.detection.others_write && core_.is_source();
}

/// Surveys a store that has lost its marker object. Returns true if the store must be refilled.
/// Otherwise imports the changes and writes a new marker, or leaves both to the next `verify`.
Task<bool> StoreTrust::handle_marker_loss(const Context& context) {
  raise(Knowledge::full);
  GODWIT_CO_TRY(const std::optional<Remedy> remedy, co_await choose_remedy(context));
  if (!remedy || *remedy == Remedy::refill) co_return remedy.has_value();
  if (*remedy == Remedy::hold_removals) {
    // Record the deletes as held first: with a current marker, any scan or read would import them.
    GODWIT_CO_TRY(const Comparison held, co_await compare_(context, Remedy::hold_removals));
    if (!held.missing_reason.empty()) co_return false;
  }
  const catalog::FeedPosition last = core_.catalog.self().last;
  const Context marking = context.with_timeout(core_.options.probe_timeout);
  // A restore in progress may have brought an old marker back, which must not be overwritten.
  GODWIT_CO_TRY(const MarkerState marker, co_await identity_.marker_state(marking));
  if (marker != MarkerState::missing) co_return false;
  GODWIT_CO_CHECK(co_await identity_.mark(marking, std::nullopt));
  marked_ = last;
  incomplete_.clear();
  lacks_objects_ = false;
  newcomer_.record_comparison(core_.catalog.self());
  if (*remedy == Remedy::import_changes) {
    GODWIT_CO_CHECK(co_await compare_(context, Remedy::import_changes));
  }
  co_return false;
}

/// Surveys the store until the number of missing objects stays the same for `probe_timeout`,
/// because someone may still be emptying or restoring the store. Returns nullopt if the number
/// keeps changing.
Task<std::optional<Remedy>> StoreTrust::choose_remedy(const Context& context) {
  const SurveyBounds bounds{.marked = marked_, .lost = core_.catalog.self().last};
  std::optional<std::uint64_t> missing_before;
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    GODWIT_CO_TRY(const Survey survey, co_await survey_store(context, core_, bounds));
    const Remedy remedy = remedy_for(survey);
    if (remedy == Remedy::refill || missing_before == survey.missing) co_return remedy;
    missing_before = survey.missing;
    incomplete_ = "the store has lost its marker, and is being compared with its catalog";
    lacks_objects_ = survey.missing > 0;
    GODWIT_CO_CHECK(co_await context.sleep(core_.options.probe_timeout));
  }
  co_return std::nullopt;
}

Task<void> StoreTrust::until_surveyed(const Context& context) {
  if (!surveys_on_marker_loss()) co_return Result<void>();
  const std::uint64_t before = surveys_;
  GODWIT_CO_TRY(const MarkerState marker, co_await marker_state(context));
  if (marker != MarkerState::missing) co_return Result<void>();
  const Context bounded = context.with_timeout(kSurveyTimeout);
  const auto is_surveyed = [this, before] { return surveys_ != before || copy_; };
  if (co_await readiness_changed_.wait_until(bounded, is_surveyed)) co_return Result<void>();
  co_return fail(Error(Code::unavailable, "the store has lost its marker and is being compared")
                     .at(location_of(core_.store, "list", "")));
}

Task<void> StoreTrust::until_known(const Context& context) {
  return until(context, Knowledge::full);
}

Task<void> StoreTrust::until_open(const Context& context) {
  return until(context, Knowledge::per_key);
}

Task<void> StoreTrust::until(const Context& context, Knowledge wanted) {
  const auto is_decided = [&] { return knowledge_ >= wanted || refusal_; };
  if (!is_decided()) {
    const Context bounded = context.with_timeout(core_.options.probe_timeout);
    if (!co_await readiness_changed_.wait_until(bounded, is_decided)) {
      Error error(Code::unavailable,
                  "the store has not responded yet, or is being compared with its catalog");
      if (marker_error_) {
        error = Error(Code::unavailable, marker_error_->message())
                    .caused_by(*marker_error_)
                    .with_hint(marker_error_->hint());
      }
      co_return fail(std::move(error).at(location_of(core_.store, "open", "")));
    }
  }
  if (refusal_) co_return fail(Error(*refusal_));
  co_return Result<void>();
}

void StoreTrust::raise(Knowledge knowledge) {
  knowledge_ = std::max(knowledge_, knowledge);
  readiness_changed_.notify_all();
}

Task<bool> StoreTrust::is_intact(const Context& context) {
  GODWIT_CO_TRY(const MarkerState marker, co_await marker_state(context));
  co_return marker == MarkerState::current;
}

Task<MarkerState> StoreTrust::marker_state(const Context& context) {
  if (copy_) co_return MarkerState::outdated;
  GODWIT_CO_TRY(const MarkerState marker, co_await identity_.marker_state(context));
  if (marker != MarkerState::current) report_failure();
  co_return copy_ ? MarkerState::outdated : marker;
}

// Functions that load, combine and save the results of store comparisons.

std::optional<LastComparison> after_comparison(std::optional<LastComparison> previous,
                                               const LastComparison& found,
                                               const ComparisonCoverage& coverage) {
  if (!coverage.covers_all_keys && found.found_nothing()) return previous;
  if (!previous) return found;
  const bool covers_previous = coverage.covers_all_keys && coverage.level >= previous->level &&
                               previous->prefix.starts_with(found.prefix);
  if (covers_previous) return found;
  if (found.found_nothing()) return previous;
  if (previous->found_nothing()) return found;
  // Both comparisons may count the same objects, so take the larger counts instead of the sums.
  LastComparison both = found;
  both.differ = std::max(previous->differ, found.differ);
  both.extra = std::max(previous->extra, found.extra);
  both.level = std::max(previous->level, found.level);
  both.prefix.erase(std::ranges::mismatch(both.prefix, previous->prefix).in1, both.prefix.end());
  return both;
}

Task<void> StoreTrust::load() {
  const Context context(core_.world);
  GODWIT_CO_TRY(const auto row, co_await core_.catalog.raw_row(context, catalog::kComparisonKey));
  if (!row) co_return Result<void>();
  GODWIT_CO_TRY(last_, catalog::decode_comparison(*row));
  co_return Result<void>();
}

Task<void> StoreTrust::record_comparison(LastComparison found, ComparisonCoverage coverage) {
  found.when = core_.world.wall_now();
  last_ = after_comparison(std::move(last_), found, coverage);
  if (!last_) co_return Result<void>();
  auto step = [row = catalog::encode(*last_)](CatalogTables& /*tables*/, RowBatch& changes) {
    changes.put(catalog::kComparisonKey, row);
    return Result<void>();
  };
  co_return co_await core_.catalog.write(step, kv::Durability::later);
}

// Functions that decide whether the replica counts toward quorums ("votes").

std::string StoreTrust::missing_for_vote() {
  return core_.catalog.self().may_vote ? "" : newcomer_.missing(core_.catalog.self(), core_.peers);
}

Task<void> StoreTrust::begin_to_vote() {
  if (core_.catalog.self().may_vote) co_return Result<void>();
  const std::string missing = missing_for_vote();
  if (!missing.empty()) {
    co_return fail(Code::unavailable, fmt::format("{} is in initial sync and does not vote yet: {}",
                                                  core_.options.name, missing));
  }
  co_return co_await core_.catalog.set(&ReplicaState::may_vote, true, kv::Durability::now);
}

Task<void> StoreTrust::stop_voting() {
  return core_.catalog.set(&ReplicaState::may_vote, false, kv::Durability::later);
}

/// Waits briefly until the replica counts toward quorums, which suffices for new replicas that
/// start together. Polls, because the conditions depend on the reports of all peers.
Task<void> StoreTrust::until_voting(const Context& context) {
  const Context bounded = context.with_timeout(kVoteTimeout);
  while (true) {
    auto votes = co_await begin_to_vote();
    if (votes) co_return votes;
    if (!co_await bounded.sleep(kVoteTimeout / 20)) co_return votes;
  }
}

}  // namespace godwit::replica

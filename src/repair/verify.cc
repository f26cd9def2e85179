#include "repair/verify.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include <ranges>
#include "group/recovery_probe.h"
#include "repair/copy_back.h"
#include "transfer/checkpoint.h"
#include "transfer/comparison.h"
#include "transfer/content_check.h"
#include "transfer/spool.h"
#include "transfer/verify.h"

namespace godwit::repair {
namespace {

using group::Group;
using group::Member;
using group::ReplicaSet;

/// Number of keys that are examined or repaired concurrently.
constexpr std::size_t kConcurrency = 16;
constexpr Duration kReportInterval = std::chrono::milliseconds(200);

/// The result of comparing one key in the two stores.
struct Difference {
  std::string key;
  std::optional<FindingKind> kind = {};  ///< absent if the copies are equal
  std::optional<Error> error = {};       ///< set for `unreadable`
  bool is_in_flight = false;             ///< being written, or awaiting replication
  bool is_silent = false;                ///< silent corruption: both ETags match the catalogs
  bool is_unmanaged = false;             ///< an unmanaged object: the group has no such key
  bool is_hole = false;                  ///< at either store
  bool is_repaired = false;
};

/// Runs one verify or repair. `transfer::verify` reports the keys that may differ, and this class
/// checks each of them again against the catalogs.
class VerifyRun final : public transfer::Observer {
 public:
  /// `repair` is null for a verify. All arguments must outlive this object.
  VerifyRun(const Context& context, Group& stores, const ReplicaSet::Pair& pair,
            const VerifyOptions& options, const RepairOptions* repair, const FindingSink& sink)
      : context_(context),
        stores_(stores),
        source_(pair.source),
        target_(pair.target),
        options_(options),
        repair_(repair),
        sink_(sink),
        extras_(
            context.world(), stores.options().data_dir,
            "extras-" + transfer::pair_name(target_.name(), std::string(context.request_id()))) {}

  [[nodiscard]] Task<RepairReport> run();

  void on_start(const transfer::Progress& live) override { live_ = &live; }
  void on_event(const transfer::Event& event) override {
    using enum transfer::EventKind;
    constexpr std::array kFindings{missing, extra, different, doubtful, metadata_only, unreadable};
    const bool is_deleted =
        event.kind == note && event.error != nullptr && event.error->code() == Code::not_found;
    if (is_deleted) ++deleted_;
    if (is_deleted || std::ranges::count(kFindings, event.kind) > 0)
      suspects_.push_back({std::string(event.key)});
  }
  /// Examines the possibly differing keys collected so far. The listing waits in the meantime.
  Task<void> wait_for_capacity() override;

 private:
  [[nodiscard]] Task<void> compare_kind(const catalog::KeyKind& kind);
  [[nodiscard]] Task<transfer::VerifySummary> compare_stores(const catalog::KeyKind& kind);
  [[nodiscard]] Task<void> examine_unlisted_holes(const catalog::KeyKind& kind);
  [[nodiscard]] asio::awaitable<void> report_progress(Context until);
  [[nodiscard]] WorkProgress progress() const;
  [[nodiscard]] asio::awaitable<void> examine(Difference& diff);
  [[nodiscard]] bool will_be_removed(const Difference& diff) const;
  [[nodiscard]] Task<void> recheck_key(Difference& diff);
  [[nodiscard]] asio::awaitable<void> compare(Difference& diff,
                                              const catalog::FeedEntry& source_entry,
                                              const catalog::FeedEntry& target_entry);
  [[nodiscard]] Task<void> repair_key(const Difference& diff);
  [[nodiscard]] Task<void> replace_damaged(const Difference& diff);
  [[nodiscard]] Task<void> count(Difference diff);
  [[nodiscard]] Task<void> remove_extras();
  [[nodiscard]] Task<void> remove_extra(const std::string& key);

  const Context& context_;
  Group& stores_;
  replica::Peer& source_;
  Member& target_;
  group::Follower& follower_ = stores_.replicas().follower(target_, source_);
  const VerifyOptions& options_;
  const RepairOptions* repair_;
  const FindingSink& sink_;
  RepairReport report_;
  std::vector<Difference> suspects_;  ///< keys that may differ and are not examined yet
  /// The keys of the current kind that were deleted after their listing. The comparison counts
  /// them as unproven, but the catalogs can decide.
  std::uint64_t deleted_ = 0;
  std::set<std::string> counted_holes_;
  transfer::KeySpool extras_;                 ///< extra objects to delete
  const transfer::Progress* live_ = nullptr;  ///< set while the stores are being listed
  LastComparison remaining_;                  ///< the differences that remain after this run
};

Task<RepairReport> VerifyRun::run() {
  const MonoTime begun = context_.world().mono_now();
  VerifyReport& found = report_.found;
  found.target = target_.name();
  remaining_.by = repair_ == nullptr ? ComparedBy::verify : ComparedBy::repair;
  remaining_.prefix = options_.prefix;
  for (const catalog::KeyKind& kind : catalog::kKeyKinds | std::views::reverse) {
    // A prefix of user keys also selects their older versions, but no system records.
    const bool is_selected = options_.prefix.empty() || kind.is_user_data || kind.is_in_history;
    if (kind.is_scrubbed && is_selected && !found.error)
      GODWIT_CO_CHECK(co_await compare_kind(kind));
  }

  const Result<void> removed = co_await remove_extras();
  if (!removed) report_.error = removed.error();
  (void)co_await extras_.remove();
  if (options_.progress && !found.error) options_.progress({found.total, found.total});
  found.lag = follower_.lag(context_.world().wall_now());
  found.duration = context_.world().mono_now() - begun;
  const replica::ComparisonCoverage coverage{options_.level, !found.error && found.unproven == 0};
  GODWIT_CO_CHECK(co_await target_.replica->trust().record_comparison(remaining_, coverage));
  co_return std::move(report_);
}

/// Compares the keys of one kind, and adds the result to the report.
Task<void> VerifyRun::compare_kind(const catalog::KeyKind& kind) {
  GODWIT_CO_TRY(const transfer::VerifySummary compared, co_await compare_stores(kind));
  Result<void> examined = co_await wait_for_capacity();
  if (examined && !compared.listing_error) examined = co_await examine_unlisted_holes(kind);
  VerifyReport& found = report_.found;
  if (kind.is_user_data) {
    remaining_.compared = compared.total;
    found.primary_count = compared.total - compared.extra;
    found.target_count = compared.total - compared.missing;
  }
  found.total += compared.total;
  found.same += compared.same;
  found.unproven += compared.unproven - std::exchange(deleted_, 0);
  found.bytes_read += compared.bytes_read;
  found.error = compared.listing_error ? compared.listing_error : compared.interrupted;
  if (!found.error && !examined) found.error = examined.error();
  co_return Result<void>();
}

/// Examines the target's holes that neither store lists, because the source has the same hole.
Task<void> VerifyRun::examine_unlisted_holes(const catalog::KeyKind& kind) {
  const std::string prefix = std::string(kind.prefix) + options_.prefix;
  for (std::string after; target_.replica->self().holes > 0;) {
    GODWIT_CO_TRY(const auto rows, co_await target_.replica->holes(context_, after));
    if (rows.empty()) break;
    for (const auto& [key, entry, hole] : rows) {
      const bool is_selected = key.starts_with(prefix) && &catalog::kind_of(key) == &kind;
      if (!is_selected || !entry.stored.is_hole() || hole.leftover || counted_holes_.contains(key))
        continue;
      suspects_.push_back({key});
      ++report_.found.total;
    }
    GODWIT_CO_CHECK(co_await wait_for_capacity());
    after = rows.back().key;
  }
  co_return Result<void>();
}

Task<transfer::VerifySummary> VerifyRun::compare_stores(const catalog::KeyKind& kind) {
  transfer::VerifyOptions settings{.level = options_.level,
                                   .prefix = std::string(kind.prefix) + options_.prefix};
  if (kind.is_user_data) {
    GODWIT_CO_TRY(transfer::Glob internal, transfer::Glob::parse(fmt::format("/{}**", kOwnKeys)));
    settings.filter.rules.push_back(
        {.action = transfer::FilterAction::exclude, .glob = std::move(internal)});
  }
  CancelSource listed;
  TaskGroup reports(context_.world().executor());
  if (options_.progress && kind.is_user_data)
    reports.spawn(report_progress(context_.with_cancel(listed.token())));
  Store& target = target_.replica->store();
  auto compared = co_await transfer::verify(context_, source_.store(), target, settings, *this);
  live_ = nullptr;
  listed.cancel();
  co_await reports.join();
  co_return compared;
}

asio::awaitable<void> VerifyRun::report_progress(Context until) {
  do {
    if (live_ != nullptr) options_.progress(progress());
  } while (co_await until.sleep(kReportInterval));
}

WorkProgress VerifyRun::progress() const {
  const VerifyReport& found = report_.found;
  WorkProgress now{.done = live_->skipped + found.same + found.findings() + found.in_flight};
  const std::optional<LastComparison> last = target_.replica->status().last_comparison;
  if (live_->listing_done) {
    now.total = live_->total;
  } else if (last && last->prefix == options_.prefix && last->compared > 0) {
    now.total = std::max(last->compared, live_->total);
    now.total_is_estimate = true;
  }
  return now;
}

Task<void> VerifyRun::wait_for_capacity() {
  while (!suspects_.empty()) {
    GODWIT_CO_CHECK(context_.check());
    if (repair_ != nullptr) GODWIT_CO_CHECK(check_accepts_copies(target_));
    const auto pair = stores_.replicas().pair_of(target_.name());
    if (!pair || &pair->source != &source_) {
      co_return fail(Code::unavailable, "the primary has moved, or the target was removed");
    }
    std::vector<Difference> batch;
    for (; !suspects_.empty() && batch.size() < kConcurrency; suspects_.pop_back()) {
      batch.push_back(std::move(suspects_.back()));
    }
    TaskGroup examinations(context_.world().executor());
    for (Difference& diff : batch) examinations.spawn(examine(diff));
    co_await examinations.join();
    GODWIT_CO_CHECK(context_.check());
    for (Difference& diff : batch) GODWIT_CO_CHECK(co_await count(std::move(diff)));
  }
  co_return Result<void>();
}

asio::awaitable<void> VerifyRun::examine(Difference& diff) {
  const Result<void> checked = co_await recheck_key(diff);
  if (!checked)
    diff = {.key = diff.key,
            .kind = FindingKind::unreadable,
            .error = checked.error(),
            .is_hole = diff.is_hole};

  if (repair_ == nullptr || !diff.kind) co_return;
  if (repair_->copy_back) {
    const Result<bool> copied = co_await copy_back(context_, *target_.replica, source_, diff.key);
    if (!copied) {
      report_.error = copied.error();
      co_return;  // A repair would replace the target's object.
    }
    if (*copied) diff.is_unmanaged = false;
  }
  if (diff.is_unmanaged || will_be_removed(diff)) co_return;
  const Result<void> repaired = co_await repair_key(diff);
  Difference after{.key = diff.key};
  const Result<void> rechecked = co_await recheck_key(after);
  diff.is_repaired = repaired && rechecked && !after.kind;
}

/// Returns true for an extra object that this run deletes. The loss of an older version or of a
/// record at the primary is always damage, and is repaired instead.
bool VerifyRun::will_be_removed(const Difference& diff) const {
  return diff.kind == FindingKind::extra && repair_ != nullptr && repair_->extra == Extra::remove &&
         (diff.is_unmanaged || catalog::kind_of(diff.key).is_user_data);
}

/// Compares one key again. A difference counts only if both catalogs agree on the key's versions
/// and the key did not change during the comparison.
Task<void> VerifyRun::recheck_key(Difference& diff) {
  replica::Replica& target = *target_.replica;
  const auto writer = stores_.replicas().find(source_.name());
  const auto is_written = [&] {
    return target.status().pending.contains(diff.key) ||
           (writer && (*writer)->replica->status().pending.contains(diff.key));
  };
  GODWIT_CO_TRY(const catalog::FeedEntry source_entry,
                co_await source_.read_key(context_, diff.key));
  GODWIT_CO_TRY(const catalog::FeedEntry target_entry,
                co_await target.read_key(context_, diff.key));
  diff.is_hole = source_entry.stored.is_hole() || target_entry.stored.is_hole();
  const auto& versions = source_entry.record.versions;
  diff.is_in_flight = is_written() || versions != target_entry.record.versions;
  if (diff.is_in_flight) co_return Result<void>();
  for (const catalog::FeedEntry* const entry : {&source_entry, &target_entry}) {
    if (entry->stored.gap == catalog::Gap::skipped) co_return Result<void>();
  }
  // The target may have the only copy, which must count neither as extra nor as different.
  if (source_entry.stored.is_hole())
    co_return fail(Error(Code::unavailable, source_.name() + " has a hole").with(Reason::hole));
  co_await compare(diff, source_entry, target_entry);
  if (!diff.kind) co_return Result<void>();
  diff.is_in_flight = is_written();
  GODWIT_CO_TRY(const catalog::FeedEntry latest, co_await source_.read_key(context_, diff.key));
  diff.is_in_flight |= latest.position != source_entry.position;
  if (diff.is_in_flight) diff.kind.reset();
  diff.is_unmanaged = diff.kind == FindingKind::extra && versions.empty() && target.is_target();
  co_return Result<void>();
}

asio::awaitable<void> VerifyRun::compare(Difference& diff, const catalog::FeedEntry& source_entry,
                                         const catalog::FeedEntry& target_entry) {
  const transfer::StorePair stores{source_.store(), target_.replica->store()};
  const auto at_source = co_await head_if_exists(context_, stores.source, diff.key);
  const auto at_target = co_await head_if_exists(context_, stores.target, diff.key);
  if (!at_source || !at_target) {
    diff.kind = FindingKind::unreadable;
    diff.error = at_source ? at_target.error() : at_source.error();
    diff.is_silent = true;
    co_return;
  }
  if (*at_source && !*at_target) diff.kind = FindingKind::missing;
  if (*at_target && !*at_source) diff.kind = FindingKind::extra;
  if (!*at_source || !*at_target) co_return;
  diff.is_silent = (*at_source)->etag == source_entry.stored.etag &&
                   (*at_target)->etag == target_entry.stored.etag;
  const Capabilities& from = stores.source.capabilities();
  const Capabilities& to = stores.target.capabilities();
  if (options_.level == VerifyLevel::listing) {
    const auto verdict =
        transfer::Comparison(from, to).content(row_of(**at_source), row_of(**at_target));
    if (verdict == transfer::Verdict::different) diff.kind = FindingKind::different;
    co_return;
  }
  Bytes& read = report_.found.bytes_read;
  const auto pair =
      co_await transfer::check_objects(context_, stores, diff.key, options_.level, read);
  if (!pair) {
    diff.kind = FindingKind::unreadable;
    diff.error = pair.error();
  } else if (*pair == transfer::PairClass::different) {
    diff.kind = FindingKind::different;
  } else if (!transfer::same_metadata(from, to, replica::without_stamp((*at_source)->metadata),
                                      replica::without_stamp((*at_target)->metadata))) {
    // The metadata differs, ignoring godwit's write ID, which other programs' objects lack.
    diff.kind = FindingKind::metadata_only;
  }
}

/// Repairs one key, using the catalogs to decide which store is wrong where possible.
Task<void> VerifyRun::repair_key(const Difference& diff) {
  GODWIT_CO_CHECK(co_await source_.state_of(context_, diff.key));
  if (catalog::kind_of(diff.key).has_value_in_catalog) {
    // `state_of` checks every other kind of key at the source's store.
    const auto source = stores_.replicas().find(source_.name());
    if (source) GODWIT_CO_CHECK(co_await (*source)->replica->reconcile(context_, diff.key));
    if (!source) source_.recheck(diff.key);
  }
  GODWIT_CO_CHECK(co_await follower_.replicate_key(context_, diff.key));
  GODWIT_CO_CHECK(co_await target_.replica->filler().fill(context_, diff.key));
  if (diff.is_silent) co_return co_await replace_damaged(diff);
  GODWIT_CO_CHECK(co_await target_.replica->reconcile(context_, diff.key));
  GODWIT_CO_CHECK(co_await target_.replica->read_key(context_, diff.key));  // waits for the commit
  co_return Result<void>();
}

/// Replaces the copy that contradicts its checksum. Without checksums, replaces the target's copy,
/// or the source's copy if a third store agrees with the target.
Task<void> VerifyRun::replace_damaged(const Difference& diff) {
  replica::Replica& target = *target_.replica;
  using replica::Integrity;
  GODWIT_CO_TRY(const Integrity integrity, co_await target.scrubber().scrub(context_, diff.key));
  if (integrity == Integrity::damaged) co_return Result<void>();
  if (const auto source = stores_.replicas().find(source_.name())) {
    GODWIT_CO_TRY(const Integrity other,
                  co_await (*source)->replica->scrubber().scrub(context_, diff.key));
    if (other == Integrity::damaged) co_return Result<void>();
  } else if (integrity == Integrity::intact && diff.kind != FindingKind::metadata_only) {
    co_return fail(Code::corrupted,
                   "the damaged copy is on another node, and awaits a scrub there");
  }
  const std::vector<replica::Peer*> peers = stores_.replicas().peers();
  for (replica::Peer* const third : peers) {
    if (third == &source_ || third == &target || diff.kind != FindingKind::different) continue;
    const transfer::StorePair stores{third->store(), target.store()};
    const auto pair = co_await transfer::check_objects(context_, stores, diff.key, options_.level,
                                                       report_.found.bytes_read);
    if (!pair || *pair == transfer::PairClass::different) continue;
    GODWIT_CO_TRY(Member* const outvoted, stores_.replicas().find(source_.name()));
    co_return co_await outvoted->replica->repair_object(context_, diff.key, target);
  }
  co_return co_await target.repair_object(context_, diff.key, source_);
}

Task<void> VerifyRun::count(Difference diff) {
  VerifyReport& found = report_.found;
  if (diff.is_hole) counted_holes_.insert(diff.key);
  if (!diff.kind) {
    ++(diff.is_in_flight ? found.in_flight : found.same);
    co_return Result<void>();
  }
  const FindingKind kind = *diff.kind;
  const std::array counts{&found.missing, &found.extra, &found.different, &found.metadata_only,
                          &found.unreadable};
  ++*counts.at(static_cast<std::size_t>(kind));
  const bool is_extra = kind == FindingKind::extra;
  if (repair_ != nullptr) {
    ++(diff.is_repaired ? report_.repaired : is_extra ? report_.unchanged : report_.failed);
    if (will_be_removed(diff)) extras_.add(diff.key);
    GODWIT_CO_CHECK(co_await extras_.spill());
  }
  // An object deleted externally at the primary may be kept at the target by design.
  const bool is_intended = is_extra && !diff.is_unmanaged &&
                           catalog::kind_of(diff.key).is_user_data &&
                           stores_.options().detection.others_write;
  // The status reports a hole by itself, and only until the hole is filled.
  const bool remains = !diff.is_repaired && !diff.is_hole;
  if (remains && !is_intended) ++(diff.is_unmanaged ? remaining_.extra : remaining_.differ);
  if (remains && diff.is_silent) remaining_.level = options_.level;
  Finding finding{target_.name(), kind, std::move(diff.key), std::move(diff.error)};
  co_return co_await sink_(std::move(finding));
}

/// Deletes objects that only the target has, unless too many: the primary may have been emptied.
Task<void> VerifyRun::remove_extras() {
  if (extras_.size() == 0 || report_.found.error) co_return Result<void>();
  const std::uint64_t limit = repair_->max_delete.value_or(report_.found.target_count / 2);
  if (extras_.size() > limit) {
    const std::string message = fmt::format(
        "nothing was removed: {} of the {} objects of '{}' would be deleted, but the limit is {}",
        extras_.size(), report_.found.target_count, target_.name(), limit);
    const std::string hint =
        fmt::format("to delete these objects, run `godwit jobs repair {} --delete --max-delete {}`",
                    target_.name(), extras_.size());
    co_return fail(Error(Code::limit_exceeded, message).with_hint(hint));
  }
  while (true) {
    GODWIT_CO_TRY(const std::vector<std::string> keys, co_await extras_.next(kConcurrency));
    if (keys.empty()) co_return Result<void>();
    for (const std::string& key : keys) GODWIT_CO_CHECK(co_await remove_extra(key));
  }
}

Task<void> VerifyRun::remove_extra(const std::string& key) {
  Difference now{.key = key};
  GODWIT_CO_CHECK(co_await recheck_key(now));
  if (now.kind != FindingKind::extra) co_return Result<void>();
  if (now.is_unmanaged) {
    GODWIT_CO_CHECK(co_await target_.replica->repair_object(context_, key, source_));
    if (!now.is_hole) remaining_.extra -= std::min<std::uint64_t>(remaining_.extra, 1);
  } else {
    GODWIT_CO_TRY(Member* const primary, stores_.replicas().find(source_.name()));
    GODWIT_CO_CHECK(
        co_await primary->replica->resolve_removal(context_, key, replica::Removal::accept));
    GODWIT_CO_CHECK(co_await follower_.replicate_key(context_, key));
    if (!stores_.options().detection.others_write) {
      remaining_.differ -= std::min<std::uint64_t>(remaining_.differ, 1);
    }
  }
  --report_.unchanged;
  ++report_.repaired;
  co_return Result<void>();
}

/// Returns the stores to compare. Fails if the source was emptied and is still being refilled.
Task<ReplicaSet::Pair> pair_to_compare(const Context& context, Group& stores,
                                       const std::string& target) {
  GODWIT_CO_TRY(const ReplicaSet::Pair pair, stores.replicas().pair_of(target));
  const auto source = stores.replicas().find(pair.source.name());
  if (!source) co_return pair;
  replica::StoreTrust& trust = (*source)->replica->trust();
  const Context bounded = context.with_timeout(stores.options().health_check_timeout);
  GODWIT_CO_CHECK(co_await trust.until_known(bounded));
  GODWIT_CO_TRY(const bool is_intact, co_await trust.is_intact(bounded));
  // `is_renewed` means that only the catalog was lost; the store still has all its objects.
  if (is_intact || trust.is_renewed()) co_return pair;
  co_return fail(Error(Code::precondition_failed,
                       pair.source.name() + " was emptied or rolled back, and is being refilled")
                     .with_hint("wait for the refill to finish; see `godwit status`"));
}

}  // namespace

Task<RepairReport> verify(const Context& context, Group& stores, std::string target,
                          VerifyOptions options, const FindingSink& sink) {
  GODWIT_CO_TRY(const auto pair, co_await pair_to_compare(context, stores, target));
  VerifyRun run(context, stores, pair, options, nullptr, sink);
  co_return co_await run.run();
}

Task<RepairReport> repair(const Context& context, Group& stores, std::string target,
                          RepairOptions options, const FindingSink& sink) {
  GODWIT_CO_TRY(const auto pair, co_await pair_to_compare(context, stores, target));
  GODWIT_CO_CHECK(
      co_await probe_accepts_copies(context, pair.target, stores.options().health_check_timeout));
  if (options.copy_back) GODWIT_CO_CHECK(check_may_copy_back(stores, options));
  if (options.extra == Extra::remove && stores.options().topology != Topology::primary_replica) {
    co_return fail(
        Error(Code::unsupported, "extra objects cannot be identified in a group without a primary")
            .with_hint("repair without --delete; `godwit review` lists held removals"));
  }

  const VerifyOptions settings{
      .level = options.level, .prefix = options.prefix, .progress = options.progress};
  VerifyRun run(context, stores, pair, settings, &options, sink);
  co_return co_await run.run();
}

}  // namespace godwit::repair

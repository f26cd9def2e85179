#include "repair/comparison.h"

#include <algorithm>
#include <array>
#include <utility>

#include "transfer/checkpoint.h"
#include "transfer/comparison.h"
#include "transfer/content_check.h"
#include "transfer/spool.h"
#include "transfer/verify.h"

namespace godwit::repair {
namespace {

/// Number of keys that are examined or repaired concurrently.
constexpr std::size_t kAtOnce = 16;
constexpr Duration kBetweenReports = std::chrono::milliseconds(200);

/// The result of comparing one key in the two stores.
struct Difference {
  std::string key;
  std::optional<FindingKind> kind = {};  ///< absent if the copies are equal
  std::optional<Error> error = {};       ///< set for `unreadable`
  bool is_in_flight = false;             ///< being written, or awaiting replication
  bool is_hidden = false;                ///< silent corruption: both ETags match the catalogs
  bool is_unmanaged = false;             ///< an unmanaged object: the group has no such key
  bool is_repaired = false;
};

/// Runs one verify or repair. `transfer::verify` reports the keys that may differ, and this class
/// checks each of them again against the catalogs.
class VerifyRun final : public transfer::Observer {
 public:
  /// `repair` is null for a verify. All arguments must outlive this object.
  VerifyRun(const Context& context, Group& stores, const Group::Pair& pair,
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
    if (std::ranges::count(kFindings, event.kind) > 0) named_.push_back({std::string(event.key)});
  }
  Task<void> room() override;

 private:
  [[nodiscard]] Task<transfer::VerifySummary> compare_stores();
  [[nodiscard]] asio::awaitable<void> report_progress(Context until);
  [[nodiscard]] WorkProgress progress() const;
  [[nodiscard]] asio::awaitable<void> examine(Difference& one);
  [[nodiscard]] Task<void> recheck_key(Difference& one);
  [[nodiscard]] asio::awaitable<void> compare(Difference& one, const catalog::FeedEntry& ours,
                                              const catalog::FeedEntry& theirs);
  [[nodiscard]] Task<void> mend(const Difference& one);
  [[nodiscard]] Task<void> replace_damaged(const Difference& one);
  [[nodiscard]] Task<void> count(Difference one);
  [[nodiscard]] Task<void> remove_extras();
  [[nodiscard]] Task<void> remove_extra(const std::string& key);

  const Context& context_;
  Group& stores_;
  replica::Peer& source_;
  Member& target_;
  const VerifyOptions& options_;
  const RepairOptions* repair_;
  const FindingSink& sink_;
  RepairReport report_;
  std::vector<Difference> named_;
  transfer::KeySpool extras_;                 ///< extra objects to delete
  const transfer::Progress* live_ = nullptr;  ///< set while the stores are being listed
  LastComparison left_;
};

Task<RepairReport> VerifyRun::run() {
  const MonoTime begun = context_.world().mono_now();
  VerifyReport& found = report_.found;
  found.target = target_.name();
  left_.by = repair_ == nullptr ? ComparedBy::verify : ComparedBy::repair;
  left_.prefix = options_.prefix;
  GODWIT_CO_TRY(const transfer::VerifySummary compared, co_await compare_stores());
  const Result<void> examined = co_await room();
  found.total = left_.compared = compared.total;
  found.primary_count = compared.total - compared.extra;
  found.target_count = compared.total - compared.missing;
  found.same += compared.same;
  found.unproven = compared.unproven;
  found.bytes_read += compared.bytes_read;
  found.error = compared.listing_error ? compared.listing_error : compared.interrupted;
  if (!found.error && !examined) found.error = examined.error();
  const Result<void> removed = co_await remove_extras();
  if (!removed) report_.error = removed.error();
  (void)co_await extras_.remove();
  if (options_.progress && !found.error) options_.progress({found.total, found.total});
  found.lag = stores_.follower(target_, source_).lag(context_.world().wall_now());
  found.duration = context_.world().mono_now() - begun;
  const replica::ComparisonCoverage reach{options_.level, !found.error && found.unproven == 0};
  GODWIT_CO_CHECK(co_await target_.replica->verifier().note_comparison(left_, reach));
  co_return std::move(report_);
}

Task<transfer::VerifySummary> VerifyRun::compare_stores() {
  transfer::VerifyOptions how{.level = options_.level, .prefix = options_.prefix};
  GODWIT_CO_TRY(transfer::Glob own, transfer::Glob::parse("/" + std::string(kOwnKeys) + "**"));
  how.filter.rules.push_back({.action = transfer::FilterAction::exclude, .glob = std::move(own)});
  CancelSource listed;
  TaskGroup reports(context_.world().executor());
  if (options_.progress) reports.spawn(report_progress(context_.with_cancel(listed.token())));
  Store& theirs = target_.replica->store();
  auto compared = co_await transfer::verify(context_, source_.store(), theirs, how, *this);
  live_ = nullptr;
  listed.cancel();
  co_await reports.join();
  co_return compared;
}

asio::awaitable<void> VerifyRun::report_progress(Context until) {
  for (Result<void> slept; slept; slept = co_await until.sleep(kBetweenReports)) {
    if (live_ != nullptr) options_.progress(progress());
  }
}

WorkProgress VerifyRun::progress() const {
  const VerifyReport& found = report_.found;
  WorkProgress now{.done = live_->skipped + found.same + found.findings() + found.in_flight};
  const auto& last = target_.replica->verifier().last_comparison();
  if (live_->listing_done) {
    now.total = live_->total;
  } else if (last && last->prefix == options_.prefix && last->compared > 0) {
    now.total = std::max(last->compared, live_->total);
    now.total_is_estimate = true;
  }
  return now;
}

Task<void> VerifyRun::room() {
  while (!named_.empty()) {
    GODWIT_CO_CHECK(context_.check());
    if (repair_ != nullptr) GODWIT_CO_CHECK(check_takes_copies(target_));
    const auto pair = stores_.pair_of(target_.name());
    if (!pair || &pair->source != &source_) {
      co_return fail(Code::unavailable, "the primary has moved, or the target was removed");
    }
    std::vector<Difference> some;
    for (; !named_.empty() && some.size() < kAtOnce; named_.pop_back()) {
      some.push_back(std::move(named_.back()));
    }
    TaskGroup looks(context_.world().executor());
    for (Difference& each : some) looks.spawn(examine(each));
    co_await looks.join();
    GODWIT_CO_CHECK(context_.check());
    for (Difference& each : some) GODWIT_CO_CHECK(co_await count(std::move(each)));
  }
  co_return Result<void>();
}

asio::awaitable<void> VerifyRun::examine(Difference& one) {
  const Result<void> seen = co_await recheck_key(one);
  if (!seen) one = {.key = one.key, .kind = FindingKind::unreadable, .error = seen.error()};
  const bool is_to_go =
      one.kind == FindingKind::extra && repair_ != nullptr && repair_->extra == Extra::remove;
  if (repair_ == nullptr || !one.kind || one.is_unmanaged || is_to_go) co_return;
  const Result<void> mended = co_await mend(one);
  Difference after{.key = one.key};
  const Result<void> seen_again = co_await recheck_key(after);
  one.is_repaired = mended && seen_again && !after.kind;
}

/// Compares one key again. A difference counts only if both catalogs agree on the key's versions
/// and the key did not change during the comparison.
Task<void> VerifyRun::recheck_key(Difference& one) {
  replica::Replica& target = *target_.replica;
  const auto writer = stores_.find(source_.name());
  const auto is_written = [&] {
    return target.status().pending.contains(one.key) ||
           (writer && (*writer)->replica->status().pending.contains(one.key));
  };
  GODWIT_CO_TRY(const catalog::FeedEntry ours, co_await source_.read_key(context_, one.key));
  GODWIT_CO_TRY(const catalog::FeedEntry theirs, co_await target.read_key(context_, one.key));
  const auto& versions = ours.record.versions;
  one.is_in_flight = is_written() || versions != theirs.record.versions;
  if (one.is_in_flight) co_return Result<void>();
  co_await compare(one, ours, theirs);
  if (!one.kind) co_return Result<void>();
  one.is_in_flight = is_written();
  GODWIT_CO_TRY(const catalog::FeedEntry now, co_await source_.read_key(context_, one.key));
  one.is_in_flight |= now.position != ours.position;
  if (one.is_in_flight) one.kind.reset();
  one.is_unmanaged = one.kind == FindingKind::extra && versions.empty() && target.is_target();
  co_return Result<void>();
}

asio::awaitable<void> VerifyRun::compare(Difference& one, const catalog::FeedEntry& ours,
                                         const catalog::FeedEntry& theirs) {
  const transfer::StorePair stores{source_.store(), target_.replica->store()};
  const auto here = co_await look(context_, stores.source, one.key);
  const auto there = co_await look(context_, stores.target, one.key);
  if (!here || !there) {
    one.kind = FindingKind::unreadable;
    one.error = here ? there.error() : here.error();
    one.is_hidden = true;
    co_return;
  }
  if (*here && !*there) one.kind = FindingKind::missing;
  if (*there && !*here) one.kind = FindingKind::extra;
  if (!*here || !*there) co_return;
  one.is_hidden = (*here)->etag == ours.stored.etag && (*there)->etag == theirs.stored.etag;
  const Capabilities& from = stores.source.capabilities();
  const Capabilities& to = stores.target.capabilities();
  if (options_.level == VerifyLevel::listing) {
    const auto verdict = transfer::Comparison(from, to).content(row_of(**here), row_of(**there));
    if (verdict == transfer::Verdict::different) one.kind = FindingKind::different;
    co_return;
  }
  Bytes& read = report_.found.bytes_read;
  const auto pair =
      co_await transfer::check_objects(context_, stores, one.key, options_.level, read);
  if (!pair) {
    one.kind = FindingKind::unreadable;
    one.error = pair.error();
  } else if (*pair == transfer::PairClass::different) {
    one.kind = FindingKind::different;
  } else if (!transfer::same_metadata(from, to, replica::without_stamp((*here)->metadata),
                                      replica::without_stamp((*there)->metadata))) {
    // Stamps are ignored, because the copy of an external write has one and the original does not.
    one.kind = FindingKind::metadata_only;
  }
}

/// Repairs one key, using the catalogs to decide which store is wrong where possible.
Task<void> VerifyRun::mend(const Difference& one) {
  GODWIT_CO_CHECK(co_await source_.state_of(context_, one.key));
  GODWIT_CO_TRY(const catalog::FeedEntry known, co_await source_.read_key(context_, one.key));
  GODWIT_CO_CHECK(co_await stores_.follower(target_, source_).replicate_now(context_, known));
  if (one.is_hidden) co_return co_await replace_damaged(one);
  GODWIT_CO_CHECK(co_await target_.replica->reconciler().reconcile(context_, one.key));
  GODWIT_CO_CHECK(co_await target_.replica->read_key(context_, one.key));  // waits for the commit
  co_return Result<void>();
}

/// Replaces the target's copy, or the source's copy if a third store agrees with the target.
Task<void> VerifyRun::replace_damaged(const Difference& one) {
  replica::Replica& target = *target_.replica;
  const std::vector<replica::Peer*> peers = stores_.peers();
  for (replica::Peer* const third : peers) {
    if (third == &source_ || third == &target || one.kind != FindingKind::different) continue;
    const transfer::StorePair stores{third->store(), target.store()};
    const auto pair = co_await transfer::check_objects(context_, stores, one.key, options_.level,
                                                       report_.found.bytes_read);
    if (!pair || *pair == transfer::PairClass::different) continue;
    GODWIT_CO_TRY(Member* const outvoted, stores_.find(source_.name()));
    co_return co_await outvoted->replica->reconciler().repair_object(context_, one.key, target);
  }
  co_return co_await target.reconciler().repair_object(context_, one.key, source_);
}

Task<void> VerifyRun::count(Difference one) {
  VerifyReport& found = report_.found;
  if (!one.kind) {
    ++(one.is_in_flight ? found.in_flight : found.same);
    co_return Result<void>();
  }
  const FindingKind kind = *one.kind;
  const std::array counts{&found.missing, &found.extra, &found.different, &found.metadata_only,
                          &found.unreadable};
  ++*counts.at(static_cast<std::size_t>(kind));
  const bool is_extra = kind == FindingKind::extra;
  if (repair_ != nullptr) {
    ++(one.is_repaired ? report_.repaired : is_extra ? report_.unchanged : report_.failed);
    if (is_extra && repair_->extra == Extra::remove) extras_.add(one.key);
    GODWIT_CO_CHECK(co_await extras_.spill());
  }
  // An object deleted externally at the primary may be kept at the target by design.
  const bool is_meant = is_extra && !one.is_unmanaged && stores_.options().detection.others_write;
  if (!one.is_repaired && !is_meant) ++(one.is_unmanaged ? left_.extra : left_.differ);
  if (!one.is_repaired && one.is_hidden) left_.level = options_.level;
  Finding finding{target_.name(), kind, std::move(one.key), std::move(one.error)};
  co_return co_await sink_(std::move(finding));
}

/// Deletes extras last, once they are counted, so an emptied primary cannot empty its targets.
Task<void> VerifyRun::remove_extras() {
  if (extras_.size() == 0 || report_.found.error) co_return Result<void>();
  const std::uint64_t most = repair_->max_delete.value_or(report_.found.target_count / 2);
  if (extras_.size() > most) {
    const std::string count = std::to_string(extras_.size());
    const std::string& name = target_.name();
    co_return fail(Error(Code::limit_exceeded,
                         "nothing was removed: " + count + " of the " +
                             std::to_string(report_.found.target_count) + " objects of '" + name +
                             "' would be deleted, but the limit is " + std::to_string(most))
                       .with_hint("to delete these objects, run `godwit jobs repair " + name +
                                  " --delete --max-delete " + count + "`"));
  }
  while (true) {
    GODWIT_CO_TRY(const std::vector<std::string> keys, co_await extras_.next(kAtOnce));
    if (keys.empty()) co_return Result<void>();
    for (const std::string& key : keys) GODWIT_CO_CHECK(co_await remove_extra(key));
  }
}

Task<void> VerifyRun::remove_extra(const std::string& key) {
  Difference now{.key = key};
  GODWIT_CO_CHECK(co_await recheck_key(now));
  if (now.kind != FindingKind::extra) co_return Result<void>();
  if (now.is_unmanaged) {
    GODWIT_CO_CHECK(co_await target_.replica->reconciler().repair_object(context_, key, source_));
    left_.extra -= std::min<std::uint64_t>(left_.extra, 1);
  } else {
    GODWIT_CO_TRY(Member* const primary, stores_.find(source_.name()));
    GODWIT_CO_CHECK(co_await primary->replica->reconciler().accept_removal(context_, key));
    GODWIT_CO_TRY(const catalog::FeedEntry known, co_await source_.read_key(context_, key));
    GODWIT_CO_CHECK(co_await stores_.follower(target_, source_).replicate_now(context_, known));
    if (!stores_.options().detection.others_write) {
      left_.differ -= std::min<std::uint64_t>(left_.differ, 1);
    }
  }
  --report_.unchanged;
  ++report_.repaired;
  co_return Result<void>();
}

/// Returns the stores to compare. Rejects a refilling source, as every object would look extra.
Task<Group::Pair> pair_to_compare(const Context& context, Group& stores,
                                  const std::string& target) {
  GODWIT_CO_TRY(const Group::Pair pair, stores.pair_of(target));
  const auto source = stores.find(pair.source.name());
  if (!source) co_return pair;
  replica::StoreTrust& verifier = (*source)->replica->verifier();
  const Context patient = context.with_timeout(stores.options().health_check_timeout);
  GODWIT_CO_CHECK(co_await verifier.until_known(patient));
  GODWIT_CO_TRY(const bool is_whole, co_await verifier.is_whole(patient));
  // A store whose catalog was lost still has all its objects.
  if (is_whole || verifier.is_renewed()) co_return pair;
  co_return fail(Error(Code::precondition_failed,
                       pair.source.name() + " was emptied or rolled back, and is being refilled")
                     .with_hint("wait for the refill to finish; see `godwit status`"));
}

}  // namespace

Result<void> check_takes_copies(const Member& target) {
  const std::string name = "'" + target.name() + "'";
  if (target.is_removed) return fail(Code::not_found, name + " is no longer a target");
  if (target.is_paused()) {
    return fail(
        Error(Code::precondition_failed, name + " is paused").with_hint("resume the target first"));
  }
  if (target.health.health() != Health::unhealthy) return {};
  return fail(Code::unavailable, name + " is unreachable: " + target.health.last_error());
}

Task<RepairReport> verify(const Context& context, Group& stores, std::string target,
                          VerifyOptions options, const FindingSink& sink) {
  GODWIT_CO_TRY(const auto pair, co_await pair_to_compare(context, stores, target));
  VerifyRun examiner(context, stores, pair, options, nullptr, sink);
  co_return co_await examiner.run();
}

Task<RepairReport> repair(const Context& context, Group& stores, std::string target,
                          RepairOptions options, const FindingSink& sink) {
  GODWIT_CO_TRY(const auto pair, co_await pair_to_compare(context, stores, target));
  GODWIT_CO_CHECK(check_takes_copies(pair.target));
  if (options.extra == Extra::remove && stores.options().topology != Topology::primary_replica) {
    co_return fail(
        Error(Code::unsupported, "extra objects cannot be identified in a group without a primary")
            .with_hint("repair without --delete; `godwit review` lists held removals"));
  }
  const VerifyOptions how{
      .level = options.level, .prefix = options.prefix, .progress = options.progress};
  VerifyRun examiner(context, stores, pair, how, &options, sink);
  co_return co_await examiner.run();
}

}  // namespace godwit::repair

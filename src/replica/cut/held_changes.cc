#include "replica/cut/held_changes.h"

#include <utility>

#include "base/crc.h"
#include "replica/format/hole_record.h"
#include "replica/state/archive.h"
#include "transfer/modified.h"

namespace godwit::replica {
namespace {

/// A key that still fails after this many attempts to finish its cut becomes a hole.
constexpr int kMaxFailedRounds = 8;

/// Returns true if `error` says nothing about one key, and so never justifies a hole.
bool is_outage(const Error& error) {
  const Code code = error.code();
  const bool is_failed_commit = error.where().store.empty() && error.outcome() == Outcome::unknown;
  return is_failed_commit || code == Code::timed_out || code == Code::cancelled ||
         code == Code::throttled || code == Code::no_space;
}

/// Sets the body of `change` if `got` is `version`, with its stamp and its checksum.
/// Errors: also not_found for any other object.
Task<void> read_inline(const ReplicaCore& core, Result<GetResult> got,
                       const catalog::Version& version, HeldChange& change) {
  if (!got) co_return std::unexpected(std::move(got).error());
  const auto stamp = got->body ? core.stamp(got->info, change.offer.key) : std::nullopt;
  if (!stamp || stamp->dot != version.dot || got->info.size != change.offer.stored.size)
    co_return no_such_object();
  GODWIT_CO_TRY(std::string body, co_await read_all(*got->body, HeldChanges::kMaxInlineSize));
  if (crc32c(as_bytes(body)) != version.content->crc) co_return no_such_object();
  change.body = std::move(body);
  change.modified = transfer::modified_of(got->info);
  change.metadata = std::move(got->info.metadata);
  change.metadata.storage_class.clear();  // a copy gets the default class of its own store
  co_return Result<void>();
}

}  // namespace

Task<std::optional<Applied>> HeldChanges::admit(const Context& context, Peer& primary,
                                                const catalog::FeedEntry& offer,
                                                Admission admission, const Error* failure) {
  const std::string& key = offer.key;
  if (overtakes_cuts(offer) && failure == nullptr)
    co_return co_await applier_.apply(context, primary, offer, KeyHistory::applied);
  GODWIT_CO_TRY(const Held held, co_await locks_.acquire(context, key));
  std::optional<HeldChange> earlier;
  if (!is_empty()) {
    GODWIT_CO_TRY(earlier, co_await log_.find(context, key));
  }
  // An attempt from before a restart of the follower must not displace a later change.
  if (earlier && earlier->offer.position > offer.position) co_return Applied();
  if (core_.catalog.pending().contains(key)) GODWIT_CO_CHECK(co_await core_.catalog.drain(context));
  GODWIT_CO_TRY(const catalog::KeyState own, co_await core_.catalog.find(context, key));
  const catalog::ReplicaState& self = core_.catalog.self();
  if (!self.cut.timeline) co_return fail(Code::cancelled, "the store no longer follows cuts");
  const auto before = core_.winner(own.record.versions);
  const auto after =
      core_.winner(merge(own.record, seen(own.record, self.clock), offer.record).versions);
  const auto offered = core_.winner(offer.record.versions);
  const auto is_ahead = [&](const auto& version) {
    return version && is_ahead_of(*self.cut.timeline, key, *version);
  };
  // A copy that raced with an overwrite may have brought a version from beyond the cut.
  if (is_ahead(after) && offered && after->dot.replica == offered->dot.replica &&
      after->dot > offered->dot)
    co_return no_such_object();

  const bool has_version = before || (earlier && !earlier->offer.record.versions.empty());
  const bool is_new_key = !has_version && is_ahead(after);
  if ((is_new_key && failure == nullptr) || (after && after == before))
    co_return co_await applier_.apply(context, primary, offer, KeyHistory::applied);
  if (admission == Admission::ahead) co_return std::nullopt;

  const bool is_reusable =
      earlier && earlier->has_data() && earlier->offer.record.versions == offer.record.versions;
  HeldChange change = is_reusable ? *std::move(earlier) : HeldChange();
  change.offer = offer;
  change.primary = primary.self().id;
  change.epoch = core_.roles.epoch;
  change.changes_store = before || after || own.pending;
  if (after && after == offered && has_body(key, *after) && !is_reusable) {
    if (failure != nullptr) change.hole_cause = failure->to_string();
    if (failure == nullptr) GODWIT_CO_CHECK(co_await stage(context, held, primary, change));
  }
  GODWIT_CO_CHECK(context.check());
  count(change);
  GODWIT_CO_CHECK(co_await log_.add(change));
  co_return Applied();
}

void HeldChanges::count(const HeldChange& change) {
  totals_.is_empty = false;
  totals_.changes_store = totals_.changes_store || change.changes_store;
  totals_.has_hole = totals_.has_hole || !change.hole_cause.empty();
  totals_.inline_bytes += change.body ? change.body->size() : 0;
}

/// Copies the body of `change` into `change` itself, or below kHeldKeys.
Task<void> HeldChanges::stage(const Context& context, const Held& held, Peer& primary,
                              HeldChange& change) {
  const catalog::FeedEntry& offer = change.offer;
  const catalog::Version version = *core_.winner(offer.record.versions);
  const bool is_small = offer.stored.size <= kMaxInlineSize && totals_.inline_bytes < kInlineBudget;
  const bool is_plain = offer.stored.gap == catalog::Gap::none && offer.stored.part_sizes.empty() &&
                        version.content && version.content->crc;
  if (is_small && is_plain && fetcher_.bandwidth().unlimited()) {
    const GetOptions whole{.size_hint = offer.stored.size};
    const std::array names{offer.key, body_key(kKeptKeys, version.dot)};
    Result<GetResult> got = fetcher_.kept_bodies().take(offer.key, version.dot);
    Result<void> read = co_await read_inline(core_, std::move(got), version, change);
    const std::unique_ptr<Store> view = primary.view_for(version.dot);
    Store& store = view ? *view : primary.store();
    for (std::size_t i = 0; i < names.size() && is_not_found(read); ++i) {
      got = co_await store.get(context, names[i], whole);
      read = co_await read_inline(core_, std::move(got), version, change);
    }
    if (read || !(is_not_found(read) || is_refusal(read.error()))) co_return read;
  }
  log_.expect_objects();
  const Fetcher::CopyRequest request{offer.key, version, body_key(kHeldKeys, version.dot), {}};
  const Fetcher::Source source = Fetcher::Source::of(primary, offer);
  const auto attempt = [&] { return fetcher_.fetch(context, request, source); };
  // Even a version that the store has is staged, because the same cut may delete its other copy.
  auto staged = co_await fetcher_.copy_moved(context, request);
  if (!is_not_found(staged)) core_.report("stage a version within its store", staged);
  if (!staged) staged = co_await attempt();
  if (!staged) staged = co_await holes_.insist(context, held, std::move(staged), attempt, &primary);
  if (staged) {
    change.staged_etag = std::move(staged->etag);
    co_return Result<void>();
  }
  const Reason reason = staged.error().reason();
  const bool is_hole =
      reason == Reason::key_rejected || (reason == Reason::hole && offer.stored.is_hole());
  if (!is_hole) co_return std::unexpected(std::move(staged).error());
  change.hole_cause = staged.error().to_string();
  co_return Result<void>();
}

Task<void> HeldChanges::apply(const Context& context, std::string key,
                              const OnApplied& on_applied) {
  GODWIT_CO_TRY(const Held held, co_await locks_.acquire(context, key));
  GODWIT_CO_TRY(std::optional<HeldChange> change, co_await log_.find(context, key));
  if (!change || !core_.catalog.self().cut.is_sealed) co_return Result<void>();
  // The mark and the ETag are the primary's, and this replica is now the source.
  if (!core_.copies_marks()) change->offer.own.reset();
  if (!change->offer.stored.is_hole()) change->offer.stored.etag.clear();
  if (change->staged_etag) log_.expect_objects();
  const Result<Applied> applied = co_await install(context, *change);
  if (on_applied) on_applied(change->offer, applied);
  GODWIT_CO_CHECK(applied);
  co_return co_await log_.erase(key);
}

Task<Applied> HeldChanges::install(const Context& context, const HeldChange& change) {
  const catalog::FeedEntry& offer = change.offer;
  Error cause(Code::unavailable, change.hole_cause);
  if (change.hole_cause.empty()) {
    core_.report("keep the state before a hole", co_await keep_if_bucket_has_hole(context, offer));
    const Fetcher::Lent lent(fetcher_, change);
    Result<Applied> applied = co_await applier_.apply(context, self_, offer, KeyHistory::applied);
    // The hole of a promoted store may never be filled, so keep the only body for the operator.
    if (change.has_data() && !core_.is_target() &&
        (applied ? applied->hole.has_value() : failed_rounds_ >= kMaxFailedRounds)) {
      const catalog::Version version = *core_.winner(offer.record.versions);
      core_.report("archive the body of a hole",
                   co_await fetcher_.archive_version(context, offer.key, version,
                                                     archive_key(version.dot, offer.key)));
    }
    if (applied || catalog::is_protection(offer.key) || is_outage(applied.error()))
      co_return applied;
    const bool has_lost_body = is_not_found(applied) || is_damage(applied.error());
    if (!has_lost_body && failed_rounds_ < kMaxFailedRounds) co_return applied;
    cause = std::move(applied).error();
  }
  co_return co_await applier_.leave_hole(context, self_, offer, cause);
}

/// Archives the object that `offer` replaces if its bucket has a hole, so that an operator can
/// restore the last state without holes. A bucket with versioning keeps such objects anyway.
Task<void> HeldChanges::keep_if_bucket_has_hole(const Context& context,
                                                const catalog::FeedEntry& offer) {
  const std::string& key = offer.key;
  if (core_.catalog.self().holes == 0 || !kind_of(key).is_user_data) co_return Result<void>();
  GODWIT_CO_TRY(const bool is_versioned, co_await core_.policies.is_versioned(context, key));
  const std::string bucket(catalog::first_segment(key));
  GODWIT_CO_TRY(const auto holes, co_await core_.catalog.holes(context, bucket));
  const auto is_in_bucket = [&](const catalog::HoleRow& row) {
    return row.key.starts_with(bucket) && row.entry.stored.is_hole() &&
           !row.entry.record.versions.empty();
  };
  if (is_versioned || std::ranges::none_of(holes, is_in_bucket)) co_return Result<void>();
  GODWIT_CO_TRY(const catalog::Entry own, co_await core_.catalog.find_latest(context, key));
  const auto current = core_.winner(own.record.versions);
  if (!current || own.stored.gap != catalog::Gap::none ||
      holds(offer.record.versions, current->dot))
    co_return Result<void>();
  const Fetcher::CopyRequest request{key, *current, resolved_key(current->dot, key), {}};
  GODWIT_CO_CHECK(co_await fetcher_.copy_own(context, request, own.stored.etag));
  co_return Result<void>();
}

Task<void> HeldChanges::apply_below(const Context& context, std::string prefix,
                                    const OnApplied& on_applied) {
  const CutLog::Visitor visit = [&](const HeldChange& change) {
    return apply(context, change.offer.key, on_applied);
  };
  co_return co_await log_.for_each(context, std::move(prefix), visit);
}

Task<void> HeldChanges::apply_if_hole(const Context& context, const HeldChange& change,
                                      const OnApplied& on_applied) {
  if (change.hole_cause.empty()) co_return Result<void>();
  co_return co_await apply(context, change.offer.key, on_applied);
}

Task<void> HeldChanges::apply_all(const Context& context, const OnApplied& on_applied) {
  // A key follows its history and its bucket's settings. Holes precede what they make worth
  // keeping.
  Result<void> applied =
      co_await apply_below(context, std::string(catalog::kInternalKeys), on_applied);
  const CutLog::Visitor visit = [&](const HeldChange& change) {
    return apply_if_hole(context, change, on_applied);
  };
  if (applied && totals_.has_hole) applied = co_await log_.for_each(context, "", visit);
  if (applied) applied = co_await apply_below(context, "", on_applied);
  if (applied) {
    failed_rounds_ = 0;
    totals_ = {};
  } else if (!is_outage(applied.error())) {
    // A hole gives up the held body, so a round counts only if the store responds.
    const Context bounded = context.with_timeout(core_.options.probe_timeout);
    if (co_await head_if_exists(bounded, core_.store, kCutRecordKey)) ++failed_rounds_;
  }
  co_return applied;
}

Task<void> HeldChanges::drop_outdated(const Context& context, Peer& primary) {
  totals_ = {};
  const CutLog::Visitor visit = [&](const HeldChange& change) {
    return drop_if_outdated(context, primary, change);
  };
  co_return co_await log_.for_each(context, "", visit);
}

Task<void> HeldChanges::drop_if_outdated(const Context& context, Peer& primary,
                                         const HeldChange& change) {
  const catalog::FeedEntry& offer = change.offer;
  if (change.staged_etag) log_.expect_objects();
  if (change.primary == primary.self().id && change.epoch == core_.roles.epoch) {
    count(change);
    co_return Result<void>();
  }
  const auto version = core_.winner(offer.record.versions);
  if (version && change.has_data()) {
    // A tentative write has failed if a later primary lacks it, but had every commit before the
    // read.
    const bool has_commits = core_.options.mode != Mode::async && !core_.roles.may_lack_commits &&
                             change.epoch < core_.roles.epoch &&
                             (!core_.is_target() || primary.name() == core_.roles.primary);
    GODWIT_CO_TRY(const catalog::FeedEntry theirs, co_await primary.read_key(context, offer.key));
    if (!theirs.record.context.covers(version->dot)) {
      core_.world.mark("the body of an incomplete cut is set aside");
      const Fetcher::Lent lent(fetcher_, change);
      const bool has_failed =
          has_commits && offer.own && offer.own->id == version->dot && offer.own->is_tentative();
      const auto acknowledged = has_failed ? Acknowledged::never : Acknowledged::possibly;
      const Result<void> archived = co_await applier_.set_aside(context, offer, acknowledged);
      // The former primary has the body too, and one key must not keep this store from working.
      if (!archived && !is_refusal(archived.error()) && archived.error().code() != Code::no_space)
        co_return archived;
      core_.report("set aside the body of an incomplete cut", archived);
    }
  }
  co_return co_await log_.erase(offer.key);
}

Task<void> HeldChanges::drop_all(const Context& context) {
  const CutLog::Visitor visit = [this](const HeldChange& change) {
    if (change.staged_etag) log_.expect_objects();
    return log_.erase(change.offer.key);
  };
  GODWIT_CO_CHECK(co_await log_.for_each(context, "", visit));
  totals_ = {};
  co_return Result<void>();
}

}  // namespace godwit::replica

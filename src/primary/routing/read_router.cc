#include "primary/routing/read_router.h"

#include <fmt/format.h>

#include <algorithm>
#include <type_traits>
#include <utility>

#include "group/uncopied_reader.h"

namespace godwit::primary {
namespace {

constexpr int kMaxRepeatedReads = 2;

std::unexpected<Error> no_target() {
  return fail(Error(Code::unavailable, "no target can serve the read now").with(Retry::later));
}

/// Makes `body` own the source of the token that it was opened with, so that the caller can still
/// cancel the download.
void keep_cancellable(std::unique_ptr<Body>& body, CancelSource cancel) {
  struct Owner final : Body {
    Owner(std::unique_ptr<Body> body, CancelSource source)
        : cancel(std::move(source)), inner(std::move(body)) {}
    Task<std::size_t> read(MutableByteSpan into) override { return inner->read(into); }
    Result<void> rewind() override { return inner->rewind(); }

    CancelSource cancel;
    std::unique_ptr<Body> inner;
  };
  if (body) body = std::make_unique<Owner>(std::move(body), std::move(cancel));
}

asio::awaitable<void> cancel_when_slow(World& world, CancelSource& read, CancelToken ended) {
  if (co_await world.sleep_until(world.mono_now() + kUnresponsive, std::move(ended))) read.cancel();
}

/// Reads from `store`, and gives up if the store does not respond in time. A deadline would also
/// limit the download of the body.
template <class T, class Local>
Task<T> read_unless_slow(const Context& context, Member& store, const Local& local) {
  CancelSource cancel(context.cancel());
  CancelSource ended;
  TaskGroup timer(context.world().executor());
  timer.spawn(cancel_when_slow(context.world(), cancel, ended.token()));
  const Context call = context.with_cancel(cancel.token());
  Result<T> result = co_await local(call, store);
  ended.cancel();
  co_await timer.join();
  if (cancel.token().cancelled()) co_return fail(Code::timed_out, "the store is too slow");
  if constexpr (std::is_same_v<T, group::ReadResult>) {
    if (result) keep_cancellable(result->object.body, std::move(cancel));
  }
  co_return result;
}

/// Returns the primary's versions of `key`, or nullopt if its catalog may not match its store.
Task<NewestRecord> resolved_record(const Context& context, const replica::Replica& primary,
                                   const std::string& key) {
  const bool is_recorded = primary.self().is_complete && !primary.status().pending.contains(key);
  if (!is_recorded) co_return std::nullopt;
  co_return co_await primary.record_of(context, key, replica::Pending::left_out);
}

/// Returns the `stores` that hold `wanted`, the primary's current versions of `key`.
Task<std::vector<Member*>> fresh_stores(const Context& context, const std::vector<Member*>& stores,
                                        const std::string& key, const NewestRecord& wanted) {
  std::vector<Member*> fresh;
  if (!wanted) co_return fresh;
  for (Member* const store : stores) {
    GODWIT_CO_TRY(const auto own,
                  co_await store->replica->record_of(context, key, replica::Pending::left_out));
    if (!is_news(*wanted, own)) fresh.push_back(store);
  }
  co_return fresh;
}

/// Returns true if `primary` has read the change feed of `store` to its end at least once. A store
/// that has joined through another target can hold objects whose tombstones the primary has
/// collected. The primary repeats those deletes when it finds the objects in that feed.
bool has_examined(ReplicaSet& replicas, const Member& primary, const std::string& store) {
  const replica::Peer* const peer = replicas.peer(store);
  if (peer == nullptr || peer == primary.replica.get() || peer->self().id == 0) return false;
  const catalog::FeedPosition any = std::min<catalog::FeedPosition>(peer->self().last, 1);
  return replicas.follower(primary, *peer).has_all_up_to(any);
}

/// Returns the time of the version that a get or a head returned, if any.
template <class T>
std::optional<HybridTime> version_time(const Result<T>& result) {
  if constexpr (requires { result->version; }) {
    if (result) return result->version.time;
  }
  return std::nullopt;
}

/// Returns true if `result` is the state `wanted`, rather than a later write.
template <class T>
bool is_wanted(const Result<T>& result, const catalog::Record& wanted) {
  const std::optional<HybridTime> time = version_time(result);
  if (time) return std::ranges::count(wanted.versions, *time, &catalog::Version::time) > 0;
  return !replica::is_not_found(result) || wanted.versions.empty();
}

}  // namespace

/// Calls `local` with a local primary, or `remote` with its node. If the primary fails, waits for
/// it to recover or be replaced, and calls again.
template <class T, class Local, class Remote>
Task<T> ReadRouter::at_primary(const Context& context, const Local& local, const Remote& remote) {
  int repeats = 0;
  for (bool is_ready = lease_.may_read_primary();; is_ready = false) {
    if (!is_ready) GODWIT_CO_CHECK(co_await locator_.until_serving(context));
    const PrimaryLocation primary = lease_.locate_primary();
    // A call that only reads the catalog neither uses the store nor shows the store's health.
    constexpr bool kUsesStore = std::is_same_v<T, group::ReadResult> || std::is_same_v<T, Head> ||
                                std::is_same_v<T, NewestRecord>;
    if (kUsesStore && primary.local != nullptr)
      primary.local->idle.record_use(node_.world.mono_now());
    const std::uint32_t epoch = node_.role.epoch();
    CancelSource cancel(context.cancel());
    const CancelRegistration on_failover =
        node_.role.abandoned().on_cancel([&] { cancel.cancel(); });
    const Context call = context.with_cancel(cancel.token());
    auto reading =
        primary.local != nullptr ? local(call, *primary.local) : remote(call, *primary.remote);
    if (kUsesStore) node_.detector.client_reads().begin();
    Result<T> result = co_await std::move(reading);
    if (kUsesStore) node_.detector.client_reads().end(result);
    if constexpr (std::is_same_v<T, group::ReadResult>) {
      if (result) keep_cancellable(result->object.body, std::move(cancel));
    }
    if (is_final(result) || result.error().reason() == Reason::hole) co_return result;
    if (result.error().reason() == Reason::key_rejected) {
      // The read has seen a write that was then undone.
      if (primary.local == nullptr || ++repeats > kMaxRepeatedReads) co_return result;
      continue;
    }
    if (!co_await locator_.should_retry(context, result.error(), epoch)) {
      co_return fail(std::move(result).error().with(Outcome::not_applied));
    }
  }
}

/// Reads `key` at the local primary, once the primary has every version that other stores
/// acknowledged, and returns the result once it is committed.
template <class T, class Local>
Task<T> ReadRouter::read_committed(const Context& context, Member& primary, const std::string& key,
                                   const Local& local) {
  const std::uint32_t epoch = node_.role.epoch();
  const std::uint64_t undos = gate_.undos().count();
  // `local` tries to stream the large versions that remain uncopied.
  GODWIT_CO_TRY(const std::vector<catalog::Version> uncopied,
                co_await takeover_.ensure_key(context, primary, key, group::kMaxCopiedForRead));
  if constexpr (std::is_same_v<T, NewestRecord>) {
    if (!uncopied.empty()) co_return std::nullopt;  // the caller then reads at the primary
  }
  if (gate_.is_enabled()) GODWIT_CO_CHECK(co_await inherited_.secure(context, primary, key));
  Result<T> result = co_await local(context, primary);
  const auto was_read = [&result](const catalog::Version& version) {
    return version_time(result) == version.time;
  };
  if (!std::ranges::all_of(uncopied, was_read)) {
    GODWIT_CO_CHECK(co_await takeover_.ensure_key(context, primary, key));
    result = co_await local(context, primary);
  }
  if (!gate_.covers(key) || !is_final(result)) co_return result;
  // A returning store may have delivered the version during the read.
  GODWIT_CO_CHECK(co_await inherited_.secure(context, primary, key));
  const CommitGate::Observation observed{.epoch = epoch,
                                         .undos = undos,
                                         .time = version_time(result),
                                         .is_absent = replica::is_not_found(result)};
  GODWIT_CO_CHECK(co_await gate_.confirm_read(context, primary, key, observed));
  co_return result;
}

/// Reads `key` at the primary, on this node or another.
template <class T, class Local, class Remote>
Task<T> ReadRouter::read_primary(const Context& context, const std::string& key, const Local& local,
                                 const Remote& remote) {
  const auto committed = [&](const Context& call, Member& primary) {
    return read_committed<T>(call, primary, key, local);
  };
  co_return co_await at_primary<T>(context, committed, remote);
}

/// Routes a get or a head by ReadOptions::from and the read preference.
template <class T, class Local, class Remote>
Task<T> ReadRouter::read(const Context& context, const std::string& key, const ReadOptions& options,
                         const Local& local, const Remote& remote) {
  if (!options.from.empty()) {
    OtherNode* const node = lease_.node_of(options.from).remote;
    if (node == nullptr) {
      GODWIT_CO_TRY(const std::vector<Member*> named, named_store(options.from));
      co_return co_await local(context, *named.front());
    }
    if (options.from != node_.role.primary()) co_return co_await remote(context, *node);
    co_return co_await read_primary<T>(context, key, local, remote);
  }
  const auto own_store = [&] { return local_store(group::RequestKind::download, key, options); };
  if (Member* const store = own_store()) {
    const Result<NewestRecord> committed = co_await local_reads_.confirm_key(context, *store, key);
    if (committed && *committed) {
      Result<T> result = co_await read_unless_slow<T>(context, *store, local);
      const bool has_state = result || replica::is_not_found(result);
      if (has_state && is_wanted(result, **committed) && own_store() == store) {
        node_.world.mark(local_reads_.leased_store() ? "a target reads under its lease"
                                                     : "a target reads within max_staleness");
        co_return result;
      }
    }
  }
  const ReadPreference preference = options.preference.value_or(default_preference_);
  const bool avoids_primary = preference == ReadPreference::secondary_only;
  std::vector<Member*> order = preferred_stores(options);
  NewestRecord wanted;
  if (!order.empty()) {
    GODWIT_CO_TRY(wanted, co_await newest(context, key));
    GODWIT_CO_TRY(order, co_await fresh_stores(context, order, key, wanted));
  }
  if (!order.empty()) {
    Member* const primary = lease_.locate_primary().local;
    const bool lacks_primary = primary != nullptr && std::ranges::count(order, primary) == 0;
    if (lacks_primary && !avoids_primary) order.push_back(primary);
    HedgedRead<T, Local> hedged(context, order, local);
    Result<T> result = co_await hedged.run(hedge_delay(preference, order), hedges_);
    // If the primary has no such key, an object at a target is a deleted version. Discard it.
    const bool is_removed = result && wanted->versions.empty();
    // A write that arrived after `newest` may not be committed, and a failover voids the
    // additional writes of earlier epochs.
    const std::uint32_t epoch = result ? result->version.epoch : catalog::kFirstEpoch;
    const bool may_be_void = std::max(epoch, catalog::kFirstEpoch) < node_.role.epoch();
    const bool is_unconfirmed = (gate_.is_enabled() || may_be_void) && !is_wanted(result, *wanted);
    if (!is_removed && !is_unconfirmed && (is_final(result) || avoids_primary)) co_return result;
  }
  if (avoids_primary) co_return no_target();
  co_return co_await read_primary<T>(context, key, local, remote);
}

Task<group::ReadResult> ReadRouter::get(const Context& context, const std::string& key,
                                        const ReadOptions& options) {
  const auto local = [&](const Context& call, Member& store) {
    return node_.group.reads().get_from(call, {&store}, key, options);
  };
  const auto remote = [&](const Context& call, OtherNode& node) {
    return node.get(call, node_.role.state(), key, options);
  };
  auto got = co_await read<group::ReadResult>(context, key, options, local, remote);
  // The catalog can serve a record, which says nothing about the store.
  const Member* const primary = lease_.locate_primary().local;
  if (primary != nullptr && catalog::kind_of(key).is_user_data &&
      (got ? got->from == primary->name() : got.error().reason() != Reason::hole))
    node_.detector.record_download(*primary, got ? nullptr : &got.error());
  co_return got;
}

Task<Head> ReadRouter::head(const Context& context, const std::string& key,
                            const ReadOptions& options) {
  const auto local = [&](const Context& call, Member& store) {
    return node_.group.reads().head_from(call, {&store}, key, options);
  };
  const auto remote = [&](const Context& call, OtherNode& node) {
    return node.head(call, node_.role.state(), key, options);
  };
  co_return co_await read<Head>(context, key, options, local, remote);
}

Task<NewestRecord> ReadRouter::newest(const Context& context, const std::string& key) {
  const auto local = [&](const Context& /*call*/, Member& primary) {
    return resolved_record(context, *primary.replica, key);
  };
  const auto remote = [&](const Context& call, OtherNode& node) {
    return node.newest(call, node_.role.state(), key);
  };
  co_return co_await read_primary<NewestRecord>(context, key, local, remote);
}

Task<group::RecordChanges> ReadRouter::record_changes(const Context& context,
                                                      group::GroupInterface& group,
                                                      const group::RecordQuery& query) {
  const auto local = [&](const Context& call, Member& /*primary*/) {
    return node_.group.journal().read(call, group, query);
  };
  const auto remote = [&](const Context& call, OtherNode& node) {
    return node.record_changes(call, node_.role.state(), query);
  };
  co_return co_await at_primary<group::RecordChanges>(context, local, remote);
}

Task<FeedProgress> ReadRouter::progress(const Context& context, const std::string& holder) {
  const auto local = [&](const Context& call, Member& primary) {
    return progress_of(call, primary, holder);
  };
  const auto remote = [&](const Context& call, OtherNode& node) {
    return node.progress(call, node_.role.state(), holder);
  };
  co_return co_await at_primary<FeedProgress>(context, local, remote);
}

Task<FeedProgress> ReadRouter::progress_of(const Context& context, const Member& primary,
                                           const std::string& holder) {
  FeedProgress progress{.epoch = node_.role.epoch()};
  replica::Replica& source = *primary.replica;
  if (!takeover_.is_done() || primary.lacks_keys || !source.self().is_complete) co_return progress;
  if (!has_examined(node_.group.replicas(), primary, holder)) co_return progress;
  // Grant first, so that `end` includes all writes that can commit without the holder.
  const bool is_leased = members_.grant_read_lease(holder);
  if (source.uncommitted_writes() > 0) GODWIT_CO_CHECK(co_await source.catalog().drain(context));
  // Targets keep following a deposed primary's feed, so their progress counts only while it serves.
  if (node_.role.epoch() != progress.epoch || !lease_.check_serving()) co_return progress;
  progress.feed = source.self().id;
  progress.is_leased = is_leased;
  progress.end = progress.committed = source.self().last;
  if (gate_.is_enabled())
    progress.committed = node_.group.writes().commits().committed_position(primary);
  co_return progress;
}

/// Returns the target that may serve a request without asking the primary. A read lease does not
/// cover listings, because a target acknowledges a write before its catalog lists the write.
Member* ReadRouter::local_store(group::RequestKind kind) const {
  Member* const leased =
      kind == group::RequestKind::download ? local_reads_.leased_store() : nullptr;
  return leased != nullptr ? leased : local_reads_.recent_store();
}

/// Like the function above, for a read of `key` or a listing below `key`.
Member* ReadRouter::local_store(group::RequestKind kind, const std::string& key,
                                const ReadOptions& options) const {
  const bool may_be_local = options.may_be_local && options.preference != ReadPreference::primary &&
                            catalog::kind_of(key).is_user_data;
  return may_be_local ? local_store(kind) : nullptr;
}

/// Returns the local store that ReadOptions::from names, as a list of one.
Result<std::vector<Member*>> ReadRouter::named_store(const std::string& store) const {
  const auto member = node_.group.replicas().find(store);
  if (!member) {
    return fail(
        Error(Code::invalid_argument, member.error().message()).with_hint(member.error().hint()));
  }
  if (!(*member)->is_paused() || (*member)->is_held) return std::vector{*member};
  return fail(Error(Code::precondition_failed, fmt::format("'{}' is paused", store))
                  .with_hint("resume the store first"));
}

/// Returns the local stores that the read preference allows, in order of preference. Returns an
/// empty list if only the primary may serve the read.
std::vector<Member*> ReadRouter::preferred_stores(const ReadOptions& options) {
  const ReadPreference preference = options.preference.value_or(default_preference_);
  if (preference == ReadPreference::primary) return {};
  const PrimaryLocation primary = lease_.locate_primary();
  std::vector<Member*> order;
  for (Member* const store : node_.group.replicas().members()) {
    if (store != primary.local && is_readable(*store, primary.peer())) order.push_back(store);
  }
  if (order.empty()) return order;
  const auto first = static_cast<std::ptrdiff_t>(round_robin_++ % order.size());
  std::ranges::rotate(order, order.begin() + first);
  if (preference == ReadPreference::nearest || preference == ReadPreference::any) {
    if (primary.local != nullptr) order.push_back(primary.local);
    std::ranges::stable_sort(order, {}, [&](const Member* store) {
      return std::pair(store->replica->region() != options.region, store->round_trip.value);
    });
  }
  return order;
}

bool ReadRouter::may_serve_locally(group::RequestKind kind) const {
  return kind == group::RequestKind::download && default_preference_ != ReadPreference::primary;
}

/// Returns true if `target` works, may serve reads, and lags by at most `max_replication_lag`.
bool ReadRouter::is_readable(const Member& target, const replica::Peer& primary) const {
  const Health health = target.health.health();
  const bool works = health == Health::healthy || health == Health::degraded;
  const Duration lag = node_.group.replicas().follower(target, primary).lag(node_.world.wall_now());
  return works && !target.is_paused() && !target.reads_suspended &&
         lag <= node_.group.options().max_replication_lag;
}

/// A listing. It is served by the primary's node, which alone knows which stores are caught up,
/// unless the listing may be stale.
class ReadRouter::RoutedListing final : public Listing {
 public:
  using Entries = std::vector<ListEntry>;

  RoutedListing(ReadRouter& router, ListOptions range, ReadOptions options)
      : router_(router), range_(std::move(range)), options_(std::move(options)) {}

  Task<Entries> next(const Context& context) override {
    const auto local = [&](const Context& call, Member& primary) { return resume(call, primary); };
    const auto remote = [&](const Context& call, OtherNode& node) {
      return node.list(call, router_.node_.role.state(), range_);
    };
    std::optional<Entries> page;
    if (Member* const store = stale_store()) page = co_await stale_page(context, *store);
    if (!page) {
      GODWIT_CO_TRY(page, co_await router_.at_primary<Entries>(context, local, remote));
    }
    if (!page->empty()) range_.start_after = page->back().key;
    co_return *std::move(page);
  }

 private:
  [[nodiscard]] Member* stale_store() const {
    return router_.local_store(group::RequestKind::read, range_.prefix, options_);
  }

  /// Returns the next page from this node's target, or nullopt if the primary must serve the page.
  asio::awaitable<std::optional<Entries>> stale_page(const Context& context, Member& store) {
    local_.reset();
    const std::unique_ptr<Listing> listing = group::list_from(std::vector{&store}, range_);
    Result<Entries> page = co_await listing->next(context);
    const Result<bool> is_committed =
        co_await router_.local_reads_.confirm_range(context, store, range_);
    const bool is_recent = stale_store() == &store;
    if (!page || !is_committed.value_or(false) || !is_recent) co_return std::nullopt;
    co_return *std::move(page);
  }

  /// Returns the next page. Chooses the stores again after an error or a change of the primary.
  Task<Entries> resume(const Context& context, Member& primary) {
    const std::uint32_t epoch = router_.node_.role.epoch();
    if (std::exchange(epoch_, epoch) != epoch) local_.reset();
    const std::uint64_t undos = router_.gate_.undos().count();
    auto listing = local_ ? local_->next(context) : start(context, primary);
    Result<Entries> page = co_await std::move(listing);
    if (page) {
      Result<void> confirmed =
          co_await router_.gate_.confirm_listing(context, primary, range_, *page, undos);
      if (!confirmed) page = std::unexpected(std::move(confirmed).error());
    }
    if (!page) local_.reset();
    co_return page;
  }

  /// Returns true if `store` may have writes that `primary` may yet roll back.
  [[nodiscard]] bool may_have_leftovers(const Member& store, const Member& primary) const {
    if (!router_.node_.role.state().may_diverge(store.name())) return false;
    return !store.replica->status().pending.empty() ||
           !router_.node_.group.replicas().follower(primary, *store.replica).has_all();
  }

  /// Chooses the local stores that serve the rest of the listing, and returns the next page.
  Task<Entries> start(const Context& context, Member& primary) {
    GODWIT_CO_CHECK(co_await router_.takeover_.ensure_range(context, primary, range_));
    replica::Replica& source = *primary.replica;
    // If a mirror tool has deleted the marker, the targets lack that tool's latest changes.
    if (source.readiness().is_refilling) {
      GODWIT_CO_CHECK(co_await source.until(context, replica::Ready::surveyed));
    }
    const bool needs_target = primary.lacks_keys || source.readiness().is_refilling;
    if (needs_target) options_.preference = ReadPreference::secondary;
    std::vector<Member*> order = router_.preferred_stores(options_);
    std::erase_if(order, [&](const Member* store) {
      if (store == &primary) return false;
      if (!needs_target && may_have_leftovers(*store, primary)) return true;
      return source.uncommitted_writes() > 0 || !source.readiness().is_known ||
             !router_.node_.group.replicas().follower(*store, source).has_all();
    });
    // Remote targets cannot serve the listing, so allow the primary even for secondary_only.
    const bool has_remote_targets = !router_.node_.group.options().remote.empty();
    const auto preference = options_.preference.value_or(router_.default_preference_);
    if (preference != ReadPreference::secondary_only || has_remote_targets) {
      order.push_back(&primary);
    }
    if (order.empty()) co_return no_target();
    local_ = group::list_from(std::move(order), range_);
    co_return co_await local_->next(context);
  }

  ReadRouter& router_;
  ListOptions range_;  ///< the part that remains to be listed
  ReadOptions options_;
  std::unique_ptr<Listing> local_;  ///< set once a store of this node serves the listing
  std::uint32_t epoch_ = 0;         ///< the epoch in which `local_` was chosen
};

std::unique_ptr<Listing> ReadRouter::list(const ListOptions& range, const ReadOptions& options) {
  if (!options.from.empty()) return group::list_from(named_store(options.from), range);
  return std::make_unique<RoutedListing>(*this, range, options);
}

}  // namespace godwit::primary

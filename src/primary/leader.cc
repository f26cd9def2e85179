#include "primary/leader.h"

#include <fmt/core.h>

#include "primary/tee.h"
#include "replica/decide/decide.h"
#include "world/trace.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

constexpr Duration kFirstCommitPatience = 5s;
constexpr const char* kNotTaken = "a target has not taken the data";

/// Lets `entry` commit with `targets`, and lets those targets apply it without a large body.
void weaken(format::Entry& entry, std::size_t targets, bool has_large_body) {
  entry.set_needed_targets(static_cast<std::uint32_t>(targets));
  for (format::Row& row : *entry.mutable_rows()) {
    row.set_is_weak(true);
    if (targets == 0 && has_large_body && row.table() == format::OBJECT && row.has_body())
      row.set_is_body_optional(true);
  }
}

/// Completes the error of a committed write that too few targets have acknowledged.
Error lack_of_copies(Error error) {
  return std::move(error)
      .with(Reason::insufficient_acks)
      .with(Retry::never)
      .with(Outcome::applied)
      .with_hint("the write is kept and will be replicated when the other stores are reachable");
}

/// Adds the stages of a write that has waited for its commit since `begun`. The primary's log has
/// last advanced at `appended`. `index` is absent after a failure.
void trace_commit(Trace& trace, MonoTime begun, MonoTime now, const Peer& primary,
                  MonoTime appended, const Need& need, std::optional<std::uint64_t> index) {
  const auto add = [&trace](Stage stage, MonoTime from, MonoTime until) {
    stage.duration = until - from;
    trace.add(std::move(stage), from);
  };
  if (appended < begun) appended = index ? begun : now;
  add({StageKind::store, primary.name(), "append"}, begun, appended);
  add({StageKind::commit}, appended, now);
  for (const Feed* const feed : need.feeds) {
    const bool has_entry = index ? feed->complete_index() >= *index : feed->backlog() == 0;
    if (need.count == 0 || (index && !has_entry)) continue;
    add({StageKind::target, feed->target().name()}, begun,
        has_entry ? std::max(FeedReport(*feed).completed_at(), begun) : now);
  }
}

/// The write of a body to one store.
struct Copy {
  Feed* feed = nullptr;  ///< null for the primary
  std::unique_ptr<Body> stream = {};
  Result<std::shared_ptr<void>> result = {};
};

/// Returns the error of a put whose body a target has not taken, because of `cause`.
Error not_taken(const Error& cause) {
  return Error(Code::unavailable, kNotTaken).caused_by(cause).at(cause.where());
}

/// Sends the primary's copy of a body to the target of `feed`. Errors: as for Feed::stage.
Task<std::shared_ptr<void>> pass_on(const Context& context, Replica& primary,
                                    const StagedBody& body, const Destination& to, Feed& feed,
                                    std::function<bool()> is_futile) {
  context.world().mark("a body goes to a second target");
  GODWIT_CO_TRY(const GetResult copy, co_await primary.stager().open(context, body));
  const transfer::Incoming incoming{copy.body.get(), body.body.size(), /*s3_etag=*/true};
  GODWIT_CO_TRY(transfer::PrefetchedBody bytes, co_await transfer::prefetch_body(incoming));
  co_return co_await feed.stage(context, to, bytes, std::move(is_futile));
}

/// Applies `change` to the record of the epoch, and adds no row if that record stays the same.
Result<void> change_record(Draft& draft, const std::function<void(format::EpochRecord&)>& change) {
  const std::string key(kEpochKey);
  GODWIT_TRY(const OptionalRow row, draft.rows.find({format::RECORD, key}));
  format::EpochRecord record;
  if (row && !record.ParseFromString(row->value()))
    return fail(Code::corrupted, "the record of the epoch is damaged");
  const std::string before = record.SerializeAsString();
  change(record);
  if (record.SerializeAsString() != before) draft.put(record_row(key, record.SerializeAsString()));
  return {};
}

/// Repeats a failed `copy` if its target may have refused only the key's name, or may lack the
/// source of a client's copy. One client's key must not cost a target its standing.
asio::awaitable<void> offer_as_spare(const Context& context, Replica& primary,
                                     const StagedBody& body, const Destination& to, Copy& copy,
                                     std::function<bool(const Feed*)> gives_way) {
  if (copy.result || !to.is_current || !copy.feed->target().is_available() ||
      affects_any_write(copy.result.error()))
    co_return;
  const Destination spare{to.key, to.metadata, to.id, /*is_current=*/false};
  copy.result = co_await pass_on(context, primary, body, spare, *copy.feed,
                                 std::bind_front(gives_way, copy.feed));
}

std::size_t count_holders(const Need& need, const StagedBody& body) {
  return count_feeds(need.feeds, [&body](const Feed* feed) {
    return body.copies.contains(feed->target().name());
  });
}

/// The repetition of a failed completion succeeds without a write, and so relies on this entry.
bool completes_upload(const format::Entry& entry) {
  return std::ranges::any_of(entry.rows(), [](const format::Row& row) {
    return row.table() == format::PART && row.is_tombstone();
  });
}

Task<void> check_permit(World& world, WritePermit& permit) {
  GODWIT_CO_CHECK(co_await permit.ensure(kSuspicion));
  if (world.mono_now() < permit.deadline()) co_return Result<void>();
  co_return fail(Error(Code::unavailable, "the request has expired").with(Outcome::not_applied));
}

}  // namespace

Result<void> end_write_pause(Draft& draft) {
  return change_record(draft, &format::EpochRecord::clear_refuses_until);
}

Leader::Leader(World& world, Parts parts, const Policy& policy, format::EpochRecord record)
    : world_(world),
      parts_(std::move(parts)),
      policy_(policy),
      record_(std::move(record)),
      // A wrong clock must not prolong the pause.
      refuses_until_(world.mono_now() +
                     std::min(WallTime(Duration(record_.refuses_until())) - world.wall_now(),
                              policy.pause_after_loss)),
      roster_(world, {parts_.primary, policy_, feeds_, voters_, progress_, changed_,
                      [this] { update(); }, parts_.set_seat, parts_.naming}),
      loops_(world.executor()) {}

Task<void> Leader::start(const Context& context, const std::optional<Start>& start) {
  if (parts_.targets.empty()) {
    voters_.memberships.emplace_back();
    co_return co_await replica().lead_alone(context);
  }
  first_ = replica().journal().received().end();
  started_ = progress_.last_shipped = world_.mono_now();
  voters_.memberships.push_back(
      {first_.index, {record_.members().begin(), record_.members().end()}});
  for (Peer* const target : parts_.targets) {
    Feed& feed = add_feed(*target, start ? start->previous : first_);
    feed.status.is_counted = target->has_seat;
    if (start) feed.ship(start->entry, {});
  }
  GODWIT_CO_CHECK(
      co_await replica().lead(context, first_.epoch, std::bind_front(&Leader::ship, this)));
  for (Feed& feed : feeds_) loops_.spawn(feed.run(background_));
  loops_.spawn(supervise(background_));
  if (policy_.replays_writes() || policy_.on_conflict) replay_ = Replay::due;
  loops_.spawn(replay(background_));
  update();
  loops_.spawn(roster_.keep_names(background_));
  loops_.spawn(roster_.keep_seats(background_));
  co_return Result<void>();
}

Feed& Leader::add_feed(Peer& target, const Position& previous) {
  const Feed::Parts parts{parts_.primary, target, parts_.failures, [this] { update(); },
                          parts_.on_superseded};
  const Feed::Term term{first_, record_.last_unproven(), policy_.replays_writes()};
  return feeds_.emplace_back(world_, parts, term, previous);
}

void Leader::set_targets(std::span<Peer* const> targets) {
  if (stop_.token().cancelled()) return;
  GODWIT_ASSERT(!is_alone());
  std::map<std::string, Feed::Status> replaced;
  std::vector<Feed*> ended;
  std::vector<Feed*> begun;
  for (auto feed = feeds_.begin(); feed != feeds_.end();) {
    const auto each = feed++;
    if (std::ranges::count(targets, &each->target()) > 0) continue;
    const std::string& name = each->target().name();
    const bool is_needed = voters_.is_member(name) || has_name(roster_.may_be_named(), name);
    if (is_needed && std::ranges::count(targets, name, &Peer::name) == 0) continue;
    replaced[name] = each->status;
    ended.push_back(&*each);
    former_feeds_.splice(former_feeds_.end(), feeds_, each);
  }
  for (Peer* const target : targets) {
    if (std::ranges::any_of(feeds_, [target](auto& feed) { return &feed.target() == target; }))
      continue;
    begun.push_back(&add_feed(*target, replica().journal().received().end()));
    begun.back()->status = replaced[target->name()];
  }
  // The feeds call back, so the list has to be complete first.
  for (Feed* const feed : ended) feed->stop();
  for (Feed* const feed : begun) loops_.spawn(feed->run(background_));
  update();
}

asio::awaitable<void> Leader::stop() {
  stop_.cancel();
  if (!parts_.primary.is_available()) uploads_.cancel();
  changed_.notify_all();
  co_await replica().resign();
  co_await loops_.join();
}

void Leader::ship(const format::Entry& entry, std::span<StagedBody> bodies) {
  if (const format::Row& row = entry.rows(0); row.key() == kEpochKey) {
    const bool is_valid = record_.ParseFromString(row.value());
    GODWIT_ASSERT(is_valid);
    Names members(record_.members().begin(), record_.members().end());
    if (members != voters_.memberships.back().members)
      voters_.memberships.push_back({entry.position().index(), std::move(members)});
  }
  if (std::ranges::any_of(entry.rows(), &format::Row::awaits_replay)) replay_ = Replay::due;
  if (entry.has_needed_targets()) {
    progress_.last_weak = entry.position().index();
    weak_[progress_.last_weak] = entry.needed_targets();
  }
  if (policy_.mode == Mode::async && entry.kind() == format::Entry::PROTECTION &&
      std::ranges::count(entry.rows(), format::RECORD, &format::Row::table) > 0)
    settings_[entry.position().index()] = world_.mono_now();
  if (policy_.mode == Mode::async && entry.kind() == format::Entry::PROTECTION)
    unprotected_[entry.bucket()] = entry.position().index();
  progress_.last_shipped = world_.mono_now();
  for (Feed& feed : feeds_) feed.ship(entry, bodies);
  for (StagedBody& body : bodies) body.copies.clear();  // The remaining targets have left.
  changed_.notify_all();
}

void Leader::update() {
  if (is_alone() || stop_.token().cancelled() || std::exchange(is_updating_, true)) return;
  // A target may serve reads, so it must not get ahead of the primary's catalog.
  const auto update_feeds = [this] {
    const std::uint64_t commit = last_visible().index;
    std::erase_if(abandoned_, [commit](std::uint64_t index) { return index <= commit; });
    for (Feed& feed : feeds_)
      feed.update(commit, waiters_ > 0 || !settings_.empty() || voters_.counts_on(feed),
                  abandoned_);
  };
  update_feeds();
  for (Feed& feed : feeds_) {
    if (voters_.is_on_trial(feed)) feed.require_short_lag();
  }
  if (const Position own = replica().journal().complete(); std::exchange(appended_, own) != own)
    appended_at_ = world_.mono_now();
  const std::uint64_t before = progress_.commit;
  advance_commit();
  if (progress_.commit > before) {
    replica().journal().commit(progress_.commit);
    update_feeds();
  }
  is_updating_ = false;
  changed_.notify_all();
}

/// Returns the index up to which `settings_` lets entries commit. A primary that is cut off must
/// not act on a setting that its successor will lack, so the setting waits for the named targets.
std::uint64_t Leader::release_settings() {
  constexpr Duration kPatience = 2s;
  for (; !settings_.empty(); settings_.erase(settings_.begin())) {
    const auto [index, shipped] = *settings_.begin();
    bool is_held = false;
    for (const std::string& name : roster_.may_be_named()) {
      Feed& feed = voters_.feed_of(name);
      const bool is_late = world_.mono_now() >= shipped + kPatience;
      if (feed.received_index() >= index || (is_late && !feed.target().is_silent())) continue;
      is_held = true;
      if (is_late || !feed.target().is_available())
        feed.status.missed_protection = std::max(feed.status.missed_protection, index);
    }
    if (is_held) return index - 1;
  }
  return Journal::kEverything;
}

void Leader::advance_commit() {
  const std::uint64_t own = std::min(replica().journal().complete().index, release_settings());
  progress_.full_commit = std::max(progress_.full_commit, voters_.find_commit(own));
  while (voters_.memberships.size() > 1 && voters_.memberships[1].index <= progress_.full_commit)
    voters_.memberships.erase(voters_.memberships.begin());
  progress_.commit = std::max(progress_.commit, progress_.full_commit);
  weak_.erase(weak_.begin(), weak_.upper_bound(progress_.commit));
  for (; progress_.commit < own && weak_.contains(progress_.commit + 1);
       weak_.erase(++progress_.commit)) {
    const auto holders = std::ranges::count_if(feeds_, [this](const Feed& feed) {
      return voters_.counts_on(feed) && feed.complete_index() > progress_.commit;
    });
    if (std::cmp_less(holders, weak_.at(progress_.commit + 1))) break;
  }
}

LostPrimary Leader::as_lost() const {
  LostPrimary lost{parts_.primary.name()};
  if (progress_.commit == 0) return lost;
  lost.commit = {first_.epoch, progress_.commit};
  if (voters_.memberships.size() == 1) lost.members = voters_.memberships.front().members;
  return lost;
}

Result<void> Leader::check_loss() const {
  const auto left = std::chrono::ceil<std::chrono::seconds>(refuses_until_ - world_.mono_now());
  if (left <= 0s || record_.refuses_until() == 0) return {};
  return fail(Error(Code::unavailable,
                    fmt::format("a failover may have lost recent writes, so the existing buckets "
                                "refuse writes for {} more seconds",
                                left.count()))
                  .with(Reason::writes_lost)
                  .with(Retry::never)
                  .with(Outcome::not_applied)
                  .with_hint("restart the programs that were writing during the failover"));
}

Task<void> Leader::wait_until(const Context& context, std::function<bool()> is_met) {
  GODWIT_CO_CHECK(
      co_await changed_.wait_until(context, [&] { return is_met() || stop_.token().cancelled(); }));
  co_return is_met() ? Result<void>() : fail(primary_has_moved());
}

Task<void> Leader::wait_for_targets(const Context& context, Mode mode) {
  GODWIT_CO_CHECK(replica().sequencer().admit());
  if (stop_.token().cancelled()) co_return fail(primary_has_moved());
  const auto is_ready = [&] {
    const Need need = voters_.need_of(mode);
    return count_feeds(need.feeds, &Feed::is_in_sync) >= need.count;
  };
  if (is_ready()) co_return Result<void>();
  const Context limited = context.with_timeout(voters_.timeout_of(voters_.need_of(mode)));
  const Result<void> waited =
      co_await wait_until(limited, [&] { return is_ready() || !check_targets(mode); });
  if (waited) co_return is_ready() ? Result<void>() : check_targets(mode);
  const bool is_own_timeout = context.check() && !limited.check();
  Error error =
      is_own_timeout ? Error(Code::unavailable, "too few targets have caught up") : waited.error();
  co_return fail(std::move(error).with(Outcome::not_applied));
}

Task<StagedBody> Leader::stage(const Context& context, const std::string& key,
                               const Metadata& metadata, transfer::PrefetchedBody& bytes, Mode mode,
                               bool is_current) {
  GODWIT_CO_CHECK(co_await wait_for_targets(context, mode));
  const Destination to{key, metadata, replica().new_id(key), is_current};
  // The next leader stages a buffered body again, but can read a stream only from this copy.
  const CancelScope working(context, (bytes.is_stream() ? uploads_ : stop_).token());
  const bool may_need_target = voters_.need_of(mode).count > 0 ||
                               (policy_.degrades && policy_.has_members() && mode != Mode::async);
  const bool is_alone = !may_need_target || replica().stager().stays_inline(key, bytes);
  Task<StagedBody> staging = is_alone ? replica().stage(working.context(), to, bytes)
                                      : stage_at_once(working.context(), to, bytes, mode);
  Result<StagedBody> staged = co_await std::move(staging);
  // An empty segment shows whether the store is down, so that a retry waits for the failover.
  if (!staged && staged.error().code() == Code::unavailable && !feeds_.empty() &&
      !staged.error().where().store.empty()) {
    const Context brief = working.context().with_timeout(parts_.primary.options().check_timeout);
    if (const Result<Place> probe = replica().journal().note({}))
      std::ignore = co_await replica().run().wait(brief, *probe);  // `fault` has the error.
  }
  co_return !staged && stop_.token().cancelled() ? fail(primary_has_moved()) : std::move(staged);
}

Task<StagedBody> Leader::stage_at_once(const Context& context, const Destination& to,
                                       transfer::PrefetchedBody& bytes, Mode mode) {
  const auto gives_way = [this](const Feed* feed) { return voters_.should_give_way(*feed); };
  Need need = voters_.need_of(mode);
  std::vector<Copy> copies(1);
  for (Feed* const feed : need.feeds) {
    if (feed->is_in_sync() && !gives_way(feed) && copies.size() <= need.count)
      copies.push_back({feed});
  }
  std::optional<Tee> tee;
  if (bytes.is_stream()) tee.emplace(world_.executor(), *bytes.rest.body);
  for (Copy& copy : copies) copy.stream = tee ? tee->add_reader() : nullptr;

  Result<StagedBody> result;
  CancelSource has_failed(context.cancel());
  const Context together = context.with_cancel(has_failed.token());
  const auto write = [&](Copy& copy) -> asio::awaitable<void> {
    std::optional<transfer::PrefetchedBody> streamed;
    if (copy.stream) streamed.emplace(bytes).rest.body = copy.stream.get();
    transfer::PrefetchedBody& source = streamed ? *streamed : bytes;
    if (copy.feed != nullptr) {
      copy.result =
          co_await copy.feed->stage(together, to, source, std::bind_front(gives_way, copy.feed));
    } else if (result = co_await replica().stage(together, to, source); !result) {
      has_failed.cancel();
    }
    copy.stream.reset();
  };
  TaskGroup writers(world_.executor());
  for (Copy& copy : copies) writers.spawn(write(copy));
  changed_.notify_all();  // `supervise` watches the targets meanwhile.
  co_await writers.join();

  if (!result) co_return fail(std::move(result).error().with(Outcome::not_applied));

  for (Copy& copy : std::span(copies).subspan(1))
    co_await offer_as_spare(context, replica(), *result, to, copy, gives_way);
  Error lack(Code::unavailable, kNotTaken);
  const auto count = [&](const Copy& copy) {
    if (copy.result) {
      result->copies[copy.feed->target().name()] = *copy.result;
      return;
    }
    if (context.check() && !stop_.token().cancelled()) copy.feed->distrust();
    lack = not_taken(copy.result.error());
  };
  const auto suffices = [&] {
    return count_holders(need, *result) >= need.count || stop_.token().cancelled();
  };
  const auto is_untried = [&copies](Feed* feed) {
    return feed->is_in_sync() && std::ranges::count(copies, feed, &Copy::feed) == 0;
  };
  std::ranges::for_each(std::span(copies).subspan(1), count);
  // The whole log would wait while a target fetches the body, or fails to.
  while (true) {
    // A failed member is exchanged first. The write repeats this wait, and reports its error.
    if (policy_.degrades) {
      if (co_await wait_for_targets(context, mode)) need = voters_.need_of(mode);
    }
    const auto next = std::ranges::find_if(need.feeds, is_untried);
    if (suffices() || next == need.feeds.end()) break;
    Copy& copy = copies.emplace_back(Copy{*next});
    copy.result = co_await pass_on(context, replica(), *result, to, **next,
                                   std::bind_front(gives_way, *next));
    count(copy);
  }
  if (suffices() || policy_.degrades) co_return result;
  co_return fail(std::move(lack).with(Outcome::not_applied));
}

/// Slows a writer while a target that the mode lacks is catching up. The waiting writers together
/// get half of that target's speed, so that its backlog shrinks under any load.
Task<void> Leader::pace(const Context& context, std::span<const StagedBody> bodies) {
  constexpr Duration kMaxDelay = 10s;
  if (!policy_.has_members() || voters_.memberships.back().members.size() >= voters_.room())
    co_return Result<void>();
  const auto feed = std::ranges::find_if(feeds_, [this](const Feed& each) {
    return each.is_catching_up() && !voters_.counts_on(each) && voters_.may_vote(each.target());
  });
  if (feed == feeds_.end()) co_return Result<void>();
  world_.mark("a target that catches up slows a writer");
  Bytes cost = kCostOfEntry;
  for (const StagedBody& body : bodies) cost += body.is_inline() ? 0 : body.body.size();
  const Bytes begun = feed->progress();
  std::size_t writers = ++paced_;
  std::ignore = co_await wait_until(context.with_timeout(kMaxDelay), [&] {
    writers = std::max(writers, paced_);
    // The difference is also large once the target's process has restarted.
    return !feed->is_catching_up() || feed->progress() - begun >= 2 * cost * writers;
  });
  --paced_;
  co_return context.check();
}

Task<std::uint64_t> Leader::write(const Context& context, Decision decision,
                                  std::vector<StagedBody>& bodies, Mode mode) {
  Result<void> admitted = co_await pace(context, bodies);
  if (admitted && is_held_) admitted = co_await wait_until(context, [this] { return !is_held_; });
  if (!admitted) co_return fail(std::move(admitted).error().with(Outcome::not_applied));
  const std::shared_ptr<void> counted = count_write();
  const MonoTime begun = world_.mono_now();
  Result<std::uint64_t> index = co_await commit_write(context, std::move(decision), bodies, mode);
  if (Trace* const trace = context.trace().get(); trace != nullptr && trace->is_collecting()) {
    const MonoTime now = world_.mono_now();
    trace_commit(*trace, begun, now, parts_.primary, is_alone() ? now : appended_at_,
                 voters_.need_of(mode), index ? std::optional(*index) : std::nullopt);
  }
  co_return index;
}

/// Makes `hold_writes` wait until the result is destroyed.
std::shared_ptr<void> Leader::count_write() {
  ++writing_;
  return {this, [](Leader* leader) {
            if (--leader->writing_ == 0 && leader->is_held_) leader->changed_.notify_all();
          }};
}

Task<void> Leader::hold_writes(const Context& context) {
  is_held_ = true;
  co_return co_await wait_until(context, [this] { return writing_ == 0; });
}

void Leader::release_writes() {
  is_held_ = false;
  changed_.notify_all();
}

Task<std::uint64_t> Leader::commit_write(const Context& context, Decision decision,
                                         std::vector<StagedBody>& bodies, Mode mode) {
  Result<void> admitted = co_await wait_for_targets(context, mode);
  // Entries are decided in the order of their arrival, so no later write can overtake this one.
  if (admitted && context.permit() != nullptr)
    admitted = co_await check_permit(world_, *context.permit());
  std::uint64_t index = 0;
  bool is_protection = false;
  bool is_refused = false;
  bool may_abandon = false;
  std::string bucket;
  const std::size_t needed = voters_.need_of(mode).count;
  const bool has_large_body = !std::ranges::all_of(bodies, &StagedBody::is_inline);
  const auto decide = [&](Draft& draft) -> Result<void> {
    // This leader cannot tell whether a later epoch has committed, even at the same primary.
    if (!is_alone() && from_message(draft.entry.position()).epoch != first_.epoch)
      return fail(primary_has_moved());
    Result<void> decided = decision(draft);
    is_protection = draft.entry.kind() == format::Entry::PROTECTION;
    is_refused = !decided;
    if (is_refused) bucket = draft.entry.bucket();
    GODWIT_CHECK(std::move(decided));
    index = draft.entry.position().index() - (draft.entry.rows().empty() ? 1 : 0);
    may_abandon = !is_alone() && !completes_upload(draft.entry);
    // A successor is chosen by its complete position, so no bucket may pass such a write.
    if (is_stronger(mode, policy_.mode)) draft.entry.clear_bucket();
    if (is_stronger(policy_.mode, mode) && !is_protection && !is_alone())
      weaken(draft.entry, needed, has_large_body);
    if (!draft.entry.rows().empty()) bucket = draft.entry.bucket();
    return {};
  };
  const Need counted = voters_.need_of(policy_.mode);
  const Context limited =
      counted.count == 0 ? context : context.with_timeout(voters_.timeout_of(counted));
  Result<void> written = admitted;
  if (admitted) written = co_await replica().write(limited, decide, std::exchange(bodies, {}));
  if (!written && written.error().outcome() == Outcome::unknown && may_abandon) {
    abandoned_.push_back(index);
    update();
  }
  if (!written && context.check() && !limited.check()) {
    co_return fail(Error(Code::timed_out, "too few targets have acknowledged the log in time")
                       .with(written.error().outcome()));
  }
  const bool needs_protection = is_protection && policy_.mode == Mode::async;
  // A refusal such as "the bucket exists" confirms an earlier protection, so it must wait as well.
  // That protection can be among the inherited entries, which all precede the epoch's first one.
  if (needs_protection && is_refused) {
    const auto own = unprotected_.find(bucket);
    const std::uint64_t earlier = own != unprotected_.end() ? own->second : first_.index;
    if (auto safe = co_await protect(context, earlier, bucket); !safe)
      co_return fail(std::move(safe).error().with(Outcome::not_applied));
  }
  GODWIT_CO_CHECK(written);
  if (policy_.degrades && policy_.has_members() &&
      voters_.need_of(policy_.mode).count < voters_.room())
    ++degraded_writes_;

  if (is_stronger(mode, policy_.mode)) {
    if (auto copied = co_await wait_for_copies(context, voters_.need_of(mode), index, bucket);
        !copied)
      co_return fail(lack_of_copies(std::move(copied).error()));
  }
  if (needs_protection) {
    if (auto safe = co_await protect(context, index, bucket); !safe)
      co_return fail(std::move(safe).error().with(Outcome::unknown));
  }
  co_return index;
}

/// An automatic failover must not undo a protection, but a lost target must not prevent one.
Task<void> Leader::protect(const Context& context, std::uint64_t index, const std::string& bucket) {
  Need targets = voters_.need_of(Mode::sync);
  std::erase_if(targets.feeds, [this](const Feed* feed) {
    // At the start of an epoch, a named target has had no time to get in sync.
    const bool is_arriving = feed->complete_index() == 0 && feed->is_promising() &&
                             has_name(roster_.may_be_named(), feed->target().name());
    return !feed->is_in_sync() && !is_arriving;
  });
  targets.count = targets.feeds.size();
  std::ignore = co_await wait_for_copies(context, targets, index, bucket);
  for (Feed& feed : feeds_) {
    if (feed.has(index, bucket)) continue;
    // A failing primary must not disqualify the targets that are about to replace that primary.
    if (stop_.token().cancelled() || !parts_.primary.is_available())
      co_return fail(primary_has_moved());
    feed.status.missed_protection = std::max(feed.status.missed_protection, index);
  }
  changed_.notify_all();
  GODWIT_CO_CHECK(co_await wait_until(context, [&] {
    return std::ranges::all_of(roster_.may_be_named(), [&](const auto& name) {
      return voters_.feed_of(name).has(index, bucket);
    });
  }));
  if (const auto last = unprotected_.find(bucket);
      last != unprotected_.end() && last->second <= index)
    unprotected_.erase(last);
  co_return Result<void>();
}

Task<void> Leader::wait_for_copies(const Context& context, const Need& need, std::uint64_t index,
                                   const std::string& bucket) {
  const auto has_entry = [&](const Feed* feed) { return feed->has(index, bucket); };
  const auto may_get_entry = [&](const Feed* feed) {
    return has_entry(feed) || feed->is_promising();
  };
  if (count_feeds(need.feeds, has_entry) >= need.count) co_return Result<void>();
  ++waiters_;
  update();
  Result<void> waited = co_await wait_until(context.with_timeout(voters_.timeout_of(need)), [&] {
    return count_feeds(need.feeds, has_entry) >= need.count ||
           count_feeds(need.feeds, may_get_entry) < need.count;
  });
  --waiters_;
  if (count_feeds(need.feeds, has_entry) >= need.count) co_return Result<void>();
  co_return waited ? fail(Code::timed_out, "too few targets have acknowledged the write") : waited;
}

Task<void> Leader::wait_until_installed(const Context& context, const std::string& key,
                                        std::uint64_t index, Mode mode) {
  const Need need = voters_.need_of(mode);
  const std::shared_ptr<void> counted = count_write();
  const CancelScope in_epoch(context, stop_.token());
  GODWIT_CO_CHECK(co_await replica().installer().wait_until_installed(in_epoch.context(), key));
  const Context limited = in_epoch.context().with_timeout(voters_.timeout_of(need));
  for (std::size_t left = need.count; const Feed* const feed : need.feeds) {
    if (left == 0 || feed->complete_index() < index) continue;
    --left;
    const Result<void> installed = co_await feed->await_install(limited, key, index);
    if (!installed && !policy_.degrades && feed->status.is_counted) co_return installed;
  }
  co_return Result<void>();
}

Task<void> Leader::wait_for_first_commit(const Context& context) {
  if (has_committed()) co_return Result<void>();
  const Context limited = context.with_deadline(started_ + kFirstCommitPatience);
  std::ignore = co_await wait_until(
      limited, [this] { return progress_.commit > 0 || !check_targets(policy_.mode); });
  co_return context.check();
}

Task<void> Leader::wait_for(const Context& context, const Peer& target, std::uint64_t max_backlog,
                            std::uint64_t index) {
  const auto found = std::ranges::find(feeds_, &target, [](auto& each) { return &each.target(); });
  if (found == feeds_.end())
    co_return fail(Code::unavailable, fmt::format("'{}' has left the group", target.name()));
  const Feed& feed = *found;
  const auto is_near = [&] {
    return feed.complete_index() > 0 &&
           (feed.backlog() <= max_backlog || feed.complete_index() >= index) && !feed.is_filling();
  };
  ++waiters_;
  update();
  const Result<void> waited =
      co_await wait_until(context, [&] { return is_near() || !feed.is_promising(); });
  --waiters_;
  if (is_near() || !waited) co_return is_near() ? Result<void>() : waited;
  co_return fail(Code::unavailable, fmt::format("'{}' does not catch up", target.name()));
}

bool Leader::is_known_everywhere(const Position& change) const {
  return std::ranges::all_of(feeds_, [&](const Feed& feed) {
    return feed.complete_index() >= (change.epoch == first_.epoch ? change.index : first_.index);
  });
}

Task<void> Leader::wait_for_replay(const Context& context) {
  if (is_alone() || !(policy_.replays_writes() || policy_.on_conflict)) co_return Result<void>();
  co_return co_await wait_until(context, [this] {
    return replay_ == Replay::done && std::ranges::none_of(feeds_, &Feed::is_joining);
  });
}

asio::awaitable<void> Leader::replay(Context context) {
  constexpr Duration kMinPause = 20ms;
  const auto has_work = [this] {
    return replay_ != Replay::done && std::ranges::none_of(feeds_, &Feed::is_joining);
  };
  for (Duration pause = kMinPause; co_await changed_.wait_until(context, has_work);) {
    replay_ = Replay::running;
    const Result<void> drained = co_await replica().sequencer().drain(context);
    Result<bool> has_ended = drained ? Result<bool>() : fail(drained.error());
    if (drained) has_ended = co_await replay_set_aside(context, replica(), policy_);
    parts_.failures.record({"replay set-aside writes", ""}, has_ended);
    if (replay_ == Replay::running && has_ended == true) replay_ = Replay::done;
    changed_.notify_all();
    pause = replay_ == Replay::running ? std::min<Duration>(2 * pause, 10s) : kMinPause;
    if (replay_ == Replay::done) continue;
    if (!co_await context.sleep(pause)) break;
  }
}

Replication Leader::describe() const {
  Replication status{.degraded_writes = degraded_writes_};
  if (!check_loss()) status.write_pause = refuses_until_ - world_.mono_now();
  if (const Result<void> admitted = check_targets(policy_.mode); !admitted)
    status.refusal = admitted.error();
  refused_since_ =
      status.refusal ? std::optional(refused_since_.value_or(world_.mono_now())) : std::nullopt;
  if (refused_since_) status.refused_for = world_.mono_now() - *refused_since_;
  if (policy_.mode != Mode::async) {
    const Need need = voters_.need_of(policy_.mode);
    const auto is_sibling = [](const Feed* feed) { return feed->target().is_at_home(); };
    status.copies_written = 1 + need.count - count_feeds(need.feeds, is_sibling);
  }
  // Whoever waits for the targets expects the plain objects in every store that can take them.
  const Installer& installer = replica().installer();
  const bool is_installing =
      installer.backlog() > 0 && !installer.is_store_full() && parts_.primary.is_available();
  for (const Feed& feed : feeds_) {
    const std::string& name = feed.target().name();
    const FollowerState follower = feed.target().state();
    const std::uint64_t uninstalled = follower.uninstalled;
    Replication::Target& target = status.targets.emplace_back(
        name, Standing::joining, FeedReport(feed).write_lag(),
        FeedReport(feed).pending_writes() + uninstalled - follower.own_entries);
    target.has_all = feed.backlog() + uninstalled == 0 && !is_installing;
    if (status.refusal && voters_.counts_on(feed) && !feed.is_promising())
      status.missing_target = name;
    if (feed.is_filling() || !feed.target().has_seat) continue;
    const bool holds_commits =
        feed.complete_index() >= progress_.commit && feed.complete_index() > 0;
    const bool is_in_sync = feed.is_in_sync() || (holds_commits && voters_.counts_on(feed));
    const bool is_fit = is_in_sync && !roster_.awaits_name(name) && !feed.keeps_making_holes();
    target.standing = is_fit ? Standing::in_sync : Standing::behind;
    if (!feed.is_backlog_known()) continue;
    target.writes_at_risk = feed.holes() + (holds_commits ? 0 : FeedReport(feed).pending_writes());
  }
  return status;
}

/// Notices the targets that stall, and changes the members.
asio::awaitable<void> Leader::supervise(Context context) {
  MonoTime next_check = world_.mono_now() + kSuspicion;
  while (context.check()) {
    if (world_.mono_now() >= next_check) {
      next_check = world_.mono_now() + kSuspicion;
      for (const Feed& feed : feeds_) {
        if (feed.target().is_available() &&
            (feed.is_stuck_for(kSuspicion) || feed.is_staging_for(kSuspicion)))
          feed.target().check_soon();
      }
      update();
    }
    const Names members = policy_.has_members() ? voters_.wanted_members() : Names();
    const auto is_kept = [&members](const std::string& name) { return has_name(members, name); };
    if (policy_.has_members() && members != voters_.memberships.back().members &&
        std::ranges::all_of(roster_.may_be_named(), is_kept)) {
      progress_.is_changing_members = true;
      const auto set_members = [&members](format::EpochRecord& record) {
        record.mutable_members()->Assign(members.begin(), members.end());
      };
      const Result<void> changed = co_await replica().sequencer().submit(
          context, [&](Draft& draft) { return change_record(draft, set_members); });
      progress_.is_changing_members = false;
      if (changed) continue;
      std::ignore = co_await context.sleep(kSuspicion / 10);  // The primary's health shows why.
    }
    const bool is_quiet = std::ranges::none_of(feeds_, [](const Feed& feed) {
      return feed.target().is_available() &&
             (!feed.is_in_sync() || feed.backlog() > 0 || feed.is_staging_for({}));
    });
    std::ignore = co_await changed_.wait(context, is_quiet ? kNoDeadline : next_check);
  }
}

}  // namespace godwit::log

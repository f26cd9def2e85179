#include "primary/follower.h"

#include "replica/decide/attributes.h"
#include "transfer/bodies.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMaxFetches = 32;
/// A round may run this many fetches whatever the window, which then has no measure of their size.
constexpr std::size_t kMinFetches = 4;
constexpr Duration kAdvanceInterval = 200ms;
/// How long a message waits for an earlier one, which has another connection.
constexpr Duration kReorderPatience = 30s;
/// The time after the start of a session in which this node may not know that the primary is back.
constexpr Duration kContactTime = 5s;

/// Returns false for the errors of a full or busy store, which refuses no particular body.
bool may_make_hole(const Error& error) {
  const Code code = error.code();
  return code != Code::no_space && code != Code::throttled && code != Code::cancelled;
}

/// Returns true if `changes` delete a body of the applied rows, by the entry `commit`.
Result<bool> frees_space(const Rows& applied, const std::map<RowId, format::Row>& changes,
                         std::uint64_t commit) {
  std::set<std::string_view> kept;
  for (const auto& [id, row] : changes) kept.insert(row.body().id());
  for (const auto& [id, row] : changes) {
    if (!row.is_tombstone() || row.changed_at().index() > commit) continue;
    GODWIT_TRY(const OptionalRow old, applied.find(RowKey::of(row)));
    if (old && old->body().size() > 0 && !kept.contains(old->body().id())) return true;
  }
  return false;
}

/// Returns the number and the size of the bodies that the store has, and that its rows need.
Result<SyncProgress> count_bodies(const CatalogRows& rows) {
  GODWIT_TRY(const replica::Usage missing, rows.usage(std::string(kMissingUsage)));
  GODWIT_TRY(replica::Usage all, rows.usage(""));
  // Only the missing bodies include those of parts, review items and retained versions.
  all = {std::max(all.objects, missing.objects), std::max(all.bytes, missing.bytes)};
  return SyncProgress{all.objects - missing.objects, all.objects, all.bytes - missing.bytes,
                      all.bytes};
}

/// Extrapolates from the bytes that have arrived in `elapsed`, after the first `present` bytes.
std::optional<Duration> time_left(const SyncProgress& sync, Bytes present, Duration elapsed) {
  constexpr std::chrono::duration<double> kLongest = std::chrono::years(100);
  if (sync.bytes <= present) return std::nullopt;
  const double rest = static_cast<double>(sync.total_bytes - sync.bytes) /
                      static_cast<double>(sync.bytes - present);
  return std::chrono::duration_cast<Duration>(
      std::min<std::chrono::duration<double>>(elapsed * rest, kLongest));
}

}  // namespace

Epoch Follower::promised() const {
  const Epoch seen = journal().received().end().epoch;
  const Epoch noted = from_message(journal().notes().promised()).epoch;
  return noted.number >= seen.number ? noted : seen;
}

Task<LogState> Follower::describe(const Context& context) {
  GODWIT_CO_TRY(auto record, co_await read_record(context, parts_.replica));
  LogState log{promised(),        journal().complete(),           journal().received().messages(),
               std::move(record), journal().notes().is_filling(), journal().complete()};
  for (const auto& [bucket, end] : journal().ahead()) log.furthest = std::max(log.furthest, end);
  for (const auto& [key, refusal] : parts_.replica.installer().refusals()) {
    if (session_ && refusal.last_attempt >= joined_at_ + kContactTime)
      log.refused_bodies += refusal.missing_bodies;
  }
  co_return log;
}

FollowerState Follower::state() const {
  const Position complete = journal().complete();
  const Position applied = journal().applied().end();
  // A jump can lower the index.
  const std::uint64_t unapplied =
      complete == applied ? 0 : std::max(complete.index, applied.index + 1) - applied.index;
  constexpr std::uint64_t kFewEntries = 16;
  std::uint64_t own_entries = 0;
  if (unapplied > 0 && journal().unapplied() <= kFewEntries) {
    journal().visit_unapplied([&](const format::Entry& piece) {
      const bool is_own =
          std::ranges::count(piece.rows(), format::OBJECT, &format::Row::table) == 0;
      own_entries += is_own && !piece.continues() && from_message(piece.position()) <= complete;
      return true;
    });
  }
  return {.session = session_ ? last_session_ : SessionId(),
          .complete = journal().complete(),
          .ahead = journal().ahead(),
          .applied_time = {journal().applied().time()},
          .uninstalled = std::min<std::uint64_t>(unapplied, journal().unapplied()) +
                         parts_.replica.installer().backlog(),
          .fetched = fetched_,
          .missed_goals = missed_goals_,
          .is_filling = journal().notes().is_filling(),
          .failed_bodies = failed_bodies_,
          .own_entries = std::min(own_entries, unapplied)};
}

void Follower::add_counts(StoreReport& report) const {
  report.sync = sync_;
  report.is_full |= is_full_;
  report.failed_copies = failed_fetches_;
}

bool Follower::is_current() const {
  return session_ && journal().applied().end().epoch == last_session_.epoch;
}

bool Follower::has_caught_up() const {
  return is_current() && latest_.number > 0 && journal().applied().end().index >= first_commit_;
}

bool Follower::has_reached(const Position& commit) const {
  return promised() == commit.epoch && journal().applied().contains(commit) &&
         last_flushed_ <= commit && !journal().notes().is_filling();
}

Result<void> Follower::check_session(const SessionId& session) const {
  if (session_ && session == last_session_) return {};
  return fail(Code::unavailable, "the target has left the primary's session");
}

Task<void> Follower::flush(const Context& context) {
  last_flushed_ = journal().received().end();
  return journal().flush(context);
}

void Follower::interrupt() {
  if (auto session = std::exchange(session_, std::nullopt)) {
    session->cancel();
    journal().commit(0);
    changed_.notify_all();
  }
}

/// REQUIRES: the caller has the turn.
asio::awaitable<void> Follower::end_session() {
  interrupt();
  co_await tasks_.join();
  comparer_.reset();
  pieces_.clear();
}

asio::awaitable<void> Follower::stop() {
  interrupt();
  const Context unlimited(world_);
  const auto turn = co_await turn_.acquire(unlimited, {});
  co_await end_session();
  held_.clear();
}

/// Ends the session and promises `epoch`, or returns false. REQUIRES: the caller has the turn.
Task<bool> Follower::accept(const Context& context, const Epoch& epoch) {
  if (promised() != epoch && promised().number >= epoch.number) co_return false;
  co_await end_session();
  if (promised() != epoch) {
    held_.clear();
    format::Notes change;
    *change.mutable_promised() = to_message({epoch, 0});
    parts_.replica.run().set_lazy(false);
    GODWIT_CO_TRY(promised_in_, journal().note(change));
  }
  if (promised_in_) GODWIT_CO_CHECK(co_await parts_.replica.run().wait(context, *promised_in_));
  co_return true;
}

Task<LogState> Follower::promise(const Context& context, const Epoch& epoch) {
  // A late request must not disturb the sessions of its own epoch.
  if (epoch.number > promised().number) interrupt();
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (epoch != last_session_.epoch) {
    GODWIT_CO_TRY(const bool is_accepted, co_await accept(context, epoch));
    if (is_accepted) GODWIT_CO_CHECK(co_await flush(context));
  }
  co_return co_await describe(context);
}

Task<LogState> Follower::join(const Context& context, const Join& join) {
  if (join.session > last_session_) interrupt();
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (join.session <= last_session_) co_return co_await describe(context);
  GODWIT_CO_TRY(const bool is_accepted, co_await accept(context, join.session.epoch));
  if (!is_accepted) co_return co_await describe(context);
  // A store that has joined before an adoption has all rows, but few of the bodies.
  if ((journal().received().empty() || join.is_adopting) && !journal().notes().is_filling()) {
    format::Notes change;
    change.set_is_filling(true);
    GODWIT_CO_CHECK(journal().note(change));
  }
  last_session_ = join.session;
  latest_ = {};
  session_.emplace();
  joined_at_ = world_.mono_now();
  tasks_.spawn(watch_filling(Context(world_).with_cancel(session_->token())));
  co_return co_await describe(context);
}

Task<PageDifferences> Follower::compare(const Context& context, const RowPage& page) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  GODWIT_CO_CHECK(check_session(page.session));
  const CancelScope in_session(context, session_->token());
  if (!comparer_) {
    GODWIT_CO_CHECK(co_await flush(in_session.context()));
    GODWIT_CO_TRY(const auto record, co_await read_record(context, parts_.replica));
    comparer_.emplace(parts_.replica, record ? record->last_unproven() : 0);
  }
  co_return co_await comparer_->compare(in_session.context(), page);
}

Task<void> Follower::stage(const Context& context, const Staging& body,
                           transfer::PrefetchedBody& bytes) {
  const auto check_epoch = [&]() -> Result<void> {
    return promised() == body.epoch ? Result<void>() : fail(primary_has_moved());
  };
  GODWIT_CO_CHECK(check_epoch());
  const Destination to{body.key, body.metadata, body.id, body.is_current};
  GODWIT_CO_TRY(StagedBody staged, co_await parts_.replica.stage(context, to, bytes));
  GODWIT_CO_CHECK(check_epoch());
  held_.insert_or_assign(body.id, Held{body.ticket, std::move(staged)});
  drop_abandoned();  // The primary may have given up meanwhile.
  co_return Result<void>();
}

/// Drops the staged bodies for which no entry can follow.
void Follower::drop_abandoned() {
  std::erase_if(held_, [this](const auto& each) {
    const std::uint64_t ticket = each.second.ticket;
    return latest_.session.epoch == promised() && ticket < latest_.next_ticket &&
           std::ranges::count(latest_.live_tickets, ticket) == 0;
  });
}

Task<void> Follower::append(const Context& context, Append message) {
  const auto is_next = [&] {
    return !check_session(message.session) || message.number <= latest_.number + 1;
  };
  if (!is_next())
    GODWIT_CO_CHECK(co_await changed_.wait_until(context.with_timeout(kReorderPatience), is_next));
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  GODWIT_CO_CHECK(check_session(message.session));
  if (message.number <= latest_.number) co_return Result<void>();
  const CancelScope in_session(context, session_->token());
  // A new store's first copy waits for the segments of its rows.
  const auto is_bulk = [](const Shipment& each) {
    return each.entry.kind() == format::Entry::JUMP || each.entry.kind() == format::Entry::IMPORT;
  };
  const bool starts_copy =
      journal().notes().is_filling() && std::ranges::any_of(message.entries, is_bulk);
  parts_.replica.run().set_lazy(!message.is_awaited && !starts_copy);
  Result<void> received = co_await receive(in_session.context(), std::move(message.entries));
  if (received) received = check_session(message.session);
  if (!received) {
    interrupt();
    co_return received;
  }
  if (latest_.number == 0) first_commit_ = message.commit;
  latest_ = std::move(message);
  drop_abandoned();
  journal().commit(comparer_ ? 0 : latest_.commit);  // A jump may still be on its way.
  changed_.notify_all();
  if (pieces_.empty()) start_rounds();
  co_return Result<void>();
}

/// Adds the staged bodies of the shipment's rows. Damage on the way costs only a fetch.
Delivery Follower::unpack(Shipment shipment) {
  Delivery delivery{std::move(shipment.entry)};
  for (auto& [location, bytes] : shipment.bodies) {
    StagedBody& body = delivery.bodies.emplace_back();
    body.body.set_id(location.id());
    body.location = std::move(location);
    body.inline_bytes = std::move(bytes);
  }
  for (const format::Row& row : delivery.entry.rows()) {
    auto held = held_.extract(row.body().id());
    if (held && held.mapped().body.body.block_checksums() == row.body().block_checksums())
      delivery.bodies.push_back(std::move(held.mapped().body));
  }
  return delivery;
}

Task<void> Follower::receive(const Context& context, std::vector<Shipment> entries) {
  if (entries.empty()) co_return Result<void>();
  while (!parts_.replica.run().admit()) GODWIT_CO_CHECK(co_await context.sleep(50ms));
  for (Shipment& shipment : entries) {
    const bool ends_jump =
        shipment.entry.kind() == format::Entry::JUMP && !shipment.entry.continues();
    if (is_restoring(shipment.entry) && (!comparer_ || !shipment.entry.bucket().empty()))
      co_return fail(Code::corrupted, "the primary has sent a jump without comparing the rows");
    pieces_.push_back(unpack(std::move(shipment)));
    if (!ends_jump) continue;
    comparer_.reset();
    GODWIT_CO_CHECK(co_await journal().receive(context, pieces_));
    pieces_.clear();
  }
  if (pieces_.empty() || pieces_.back().entry.continues()) co_return Result<void>();
  GODWIT_CO_CHECK(co_await journal().receive(context, pieces_));
  pieces_.clear();
  co_return Result<void>();
}

Task<void> Follower::await_install(const Context& context, const std::string& key,
                                   const Position& entry) {
  // The commit would otherwise come with the next message.
  if (session_ && last_session_.epoch == entry.epoch && journal().received().contains(entry))
    journal().commit(std::max(latest_.commit, entry.index));
  GODWIT_CO_CHECK(
      co_await journal().wait_until(context, [&] { return journal().applied().contains(entry); }));
  co_return co_await parts_.replica.installer().wait_until_installed(context, key);
}

void Follower::start_rounds() {
  for (const std::string& stream : journal().incomplete_streams()) {
    if (session_ && running_.insert(stream).second)
      tasks_.spawn(fetch_stream(Context(world_).with_cancel(session_->token()), stream));
  }
}

/// Runs rounds until `stream` has no incomplete entry.
asio::awaitable<void> Follower::fetch_stream(Context context, std::string stream) {
  bool needs_goals = false;
  std::uint64_t last_goal = 0;
  const auto has_new_goal = [&] {
    const auto goal = latest_.goals.find(stream);
    return goal != latest_.goals.end() && goal->second > last_goal &&
           goal->second <= journal().received().end().index;
  };
  while (context.check() && std::ranges::count(journal().incomplete_streams(), stream) > 0) {
    if (needs_goals)
      std::ignore = co_await changed_.wait_until(context.with_timeout(1s), has_new_goal);
    const bool has_goal = needs_goals && has_new_goal();
    if (has_goal) last_goal = latest_.goals.at(stream);
    const std::vector<format::Row> rows =
        journal().awaited_rows(stream, has_goal ? last_goal : Journal::kEverything);
    const Result<void> fetched = co_await fetch_round(context, rows);
    parts_.failures.record({"copy objects", parts_.self.name()}, fetched);
    const bool is_gone = !fetched && fetched.error().code() == Code::not_found;
    if (is_gone && has_goal) {
      ++missed_goals_;
      parts_.on_change();
    }
    needs_goals |= is_gone;
    if (is_full_)
      parts_.failures.report({"make room", parts_.self.name()},
                             co_await refill_if_deletes_wait(context));
    if (!fetched || journal().fault() != nullptr)
      std::ignore = co_await context.sleep(is_gone ? 100ms : 1s);
    start_rounds();
  }
  running_.erase(stream);
  if (!running_.empty()) co_return;
  is_full_ = false;
  parts_.failures.record({"copy objects", parts_.self.name()}, Result<void>());
  if (context.check()) failed_copies_.clear();
}

Task<void> Follower::fetch_round(const Context& context, std::span<const format::Row> rows) {
  MonoTime next_advance = world_.mono_now() + kAdvanceInterval;
  Result<void> outcome;
  std::size_t running = 0;
  const auto copy = [&](std::size_t i) -> Task<void> {
    const std::string& id = rows[i].body().id();
    // An initial sync applies the rows of its jump first, and leaves the bodies to the installer.
    if (journal().notes().is_filling() && is_committed(rows[i])) journal().bodies().excuse(id);
    // After two streams have merged, both rounds may want the same body.
    // Many concurrent bodies would share a narrow link, and all arrive late.
    const auto has_room = [&] { return running < kMinFetches || bytes_in_flight_ < window_; };
    GODWIT_CO_CHECK(co_await changed_.wait_until(context, [&] {
      return !fetching_.contains(id) && (has_room() || !journal().bodies().awaits(id));
    }));
    if (!journal().bodies().awaits(id)) co_return context.check();
    fetching_.insert(id);
    ++running;
    const Bytes load = bytes_in_flight_ += rows[i].body().size();
    const MonoTime begun = world_.mono_now();
    const Result<void> copied = co_await fetch(context, rows[i]);
    if (copied) window_ = next_window(window_, load, world_.mono_now() - begun);
    bytes_in_flight_ -= rows[i].body().size();
    --running;
    fetching_.erase(id);
    changed_.notify_all();
    ++(copied ? fetched_ : failed_fetches_);
    if (!copied) outcome = copied;
    if (!copied) parts_.self.options().replica.installer.on_failure(rows[i].key());
    if (copied || copied.error().code() == Code::no_space) is_full_ = !copied;
    if (!copied && gives_up(rows[i], copied.error())) journal().bodies().excuse(id);
    if (world_.mono_now() >= next_advance) {
      journal().advance();
      next_advance = world_.mono_now() + kAdvanceInterval;
    }
    co_return context.check();
  };
  const std::size_t workers = std::min(parts_.self.options().workers, kMaxFetches);
  const std::size_t share = std::max(std::min<std::size_t>(2, workers), workers / running_.size());
  std::ignore = co_await for_each_index(world_, rows.size(), share, copy);
  journal().advance();
  co_return outcome;
}

Task<void> Follower::fetch(const Context& context, const format::Row& row) {
  const format::Body& body = row.body();
  const Metadata metadata = metadata_of(row.attributes());
  const Destination to{row.key(), metadata, body.id(), row.table() == format::OBJECT};
  // The entry that deletes the source of a rename is applied only after this one.
  if (!body.origin_id().empty() && !failed_copies_.contains(body.id())) {
    transfer::PrefetchedBody own{{.size = body.size(), .etag = row.attributes().etag()}};
    own.rest.origin = {.range = {body.origin_offset(), body.size()}, .body_id = body.origin_id()};
    Result<StagedBody> copy = co_await parts_.replica.stage(context, to, own);
    if (!copy && copy.error().code() != Code::unsupported) co_return fail(copy.error());
    if (copy && copy->body.block_checksums() == body.block_checksums()) {
      journal().add_body(*std::move(copy));
      co_return Result<void>();
    }
  }
  // The primary's verdict counts, so that a store that never returns cannot block the commits.
  Result<GetResult> found = co_await parts_.others.open(context, body, std::nullopt);
  if (!found && found.error().code() != Code::not_found)
    found = co_await parts_.primary().open_body(context, body, std::nullopt);
  GODWIT_CO_TRY(const GetResult source, std::move(found));
  const bool fits_one_put = body.size() <= parts_.replica.store().capabilities().max_put_size;
  // A copy that is repeated makes no progress, however many bytes it moves.
  const bool is_first = !failed_copies_.contains(body.id());
  Bytes repeated = 0;
  transfer::MeteredBody observed(*source.body, context, limiter_, is_first ? fetched_ : repeated);
  const transfer::Incoming incoming{.body = &observed,
                                    .size = body.size(),
                                    .s3_etag = true,
                                    .may_buffer = body.size() <= kMiB || !fits_one_put};
  GODWIT_CO_TRY(transfer::PrefetchedBody bytes, co_await transfer::prefetch_body(incoming));
  GODWIT_CO_TRY(StagedBody staged, co_await parts_.replica.stage(context, to, bytes));
  journal().add_body(std::move(staged));
  co_return Result<void>();
}

/// An uncommitted write may have moved the body to `row`, and must not wait for that body forever.
bool Follower::is_committed(const format::Row& row) const {
  if (!journal().bodies().awaits(row.body().id())) return false;
  const Position change = journal().bodies().origin_of(row.body().id());
  return change.epoch != last_session_.epoch || change.index <= latest_.commit;
}

/// Returns true if the body of `row` becomes a hole, because its copies keep failing while both
/// stores work. The installer keeps trying.
bool Follower::gives_up(const format::Row& row, const Error& error) {
  // All commits may be waiting. The first attempts give the health checks time to find an outage.
  const int max_attempts = is_lasting(error) ? 3 : 8;
  int& failures = failed_copies_[row.body().id()];
  if (!may_make_hole(error)) return false;
  for (Peer* const store : {&parts_.primary(), &parts_.self}) {
    if (!store->is_available()) return false;
    if (error.code() != Code::not_found) store->check_soon();
  }
  if (++failures < max_attempts) return false;
  if (is_committed(row)) return true;
  // No client relies on the copies of a failed write, which must not block all later commits.
  if (journal().bodies().awaits(row.body().id()) &&
      std::ranges::contains(latest_.abandoned, journal().bodies().origin_of(row.body().id()).index))
    return true;
  ++failed_bodies_;  // With `degrade`, the primary then commits without this target.
  parts_.on_change();
  return false;
}

/// A full store cannot apply the deletes that follow the writes for which it lacks room. Such a
/// store gives up its recovery point, and continues like a new one, which applies its rows first.
Task<void> Follower::refill_if_deletes_wait(const Context& context) {
  if (journal().notes().is_filling()) co_return Result<void>();
  const auto query = [changes = unapplied_rows(journal()), commit = latest_.commit](
                         const Rows& applied) { return frees_space(applied, changes, commit); };
  GODWIT_CO_TRY(const bool helps,
                co_await parts_.replica.catalog().read(context, std::cref(query)));
  GODWIT_CO_CHECK(context.check());
  std::vector<format::Row> rows = journal().awaited_rows();
  std::erase_if(rows, [this](const format::Row& row) { return !is_committed(row); });
  if (!helps || rows.empty() || journal().notes().is_filling()) co_return Result<void>();
  format::Notes change;
  change.set_is_filling(true);
  GODWIT_CO_CHECK(journal().note(change));
  for (const format::Row& row : rows) journal().bodies().excuse(row.body().id());
  journal().advance();
  tasks_.spawn(watch_filling(context));
  parts_.on_change();
  co_return Result<void>();
}

/// Ends the initial sync once the store has every body that any store has.
asio::awaitable<void> Follower::watch_filling(Context context) {
  Replica& replica = parts_.replica;
  if (!journal().notes().is_filling()) co_return;
  if (!co_await changed_.wait_until(context, [this] { return latest_.adopted > 0; })) co_return;
  const Position adopted{last_session_.epoch, latest_.adopted};
  const MonoTime begun = world_.mono_now();
  std::optional<Bytes> present_at_first;
  std::optional<WallTime> working_since;
  // As in `gives_up`, any error makes a hole if it lasts while both stores work. The installer has
  // already tried for several seconds.
  const auto is_hole = [&](const auto& refused) {
    const Installer::Refusal& refusal = refused.second;
    const Error& error = refusal.error;
    if (error.code() == Code::corrupted || error.reason() == Reason::hole) return true;
    if (!refusal.lacks_body || !may_make_hole(error) || !working_since) return false;
    parts_.primary().check_soon();
    return world_.wall_now() - std::max(refusal.since, *working_since) >= 500ms;
  };
  for (Duration pause = 10ms; co_await context.sleep(pause);
       pause = std::min<Duration>(2 * pause, 1s)) {
    if (!parts_.primary().is_available() || !parts_.self.is_available()) {
      working_since.reset();
    } else if (!working_since) {
      working_since = world_.wall_now();
      replica.installer().retry_refusals();
    }
    const bool has_rows = journal().applied().contains(adopted);
    const auto counted = co_await replica.catalog().read_atomically(context, count_bodies);
    if (!counted) continue;
    sync_ = *counted;
    sync_.is_total_known = has_rows;
    if (has_rows && !present_at_first) present_at_first = sync_.bytes;
    if (has_rows) sync_.time_left = time_left(sync_, *present_at_first, world_.mono_now() - begun);
    const std::uint64_t missing = sync_.total_objects - sync_.objects;
    const auto holes = std::ranges::count_if(replica.installer().refusals(), is_hole);
    if (!has_rows || std::cmp_greater(missing, holes)) continue;
    if (journal().bodies().has_excused()) continue;  // The catalog does not count that body yet.
    format::Notes change;
    change.set_is_filling(false);
    parts_.failures.report({"end the initial sync", parts_.self.name()}, journal().note(change));
    co_return parts_.on_change();
  }
}

}  // namespace godwit::log

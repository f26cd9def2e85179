#include "primary/member.h"

#include "base/described.h"
#include "replica/resuming_body.h"

namespace godwit::log {
namespace {

/// No key of the catalog starts with a capital.
constexpr std::string_view kLastEpoch = "E";
constexpr Duration kRetryInterval = std::chrono::seconds(2);

std::unexpected<Error> unavailable_store(const Peer& store) {
  return fail(Code::unavailable, "store '" + store.name() + "' is unavailable");
}

}  // namespace

Candidate candidate_of(const Peer& store, const std::optional<LogState>& log) {
  Candidate candidate{store.name(), log.has_value(), store.is_paused() || store.is_leaving};
  candidate.node = store.options().node;
  candidate.priority = store.options().priority;
  if (!log) return candidate;
  if (log->record) candidate.roles = {log->record->primary()};
  if (log->record && log->record->has_members())
    candidate.roles->members.emplace(log->record->members().begin(), log->record->members().end());
  candidate.is_filling = log->is_filling;
  candidate.promised = log->promised.number;
  candidate.complete = log->complete;
  candidate.furthest = log->furthest;
  candidate.received = log->received().end();
  return candidate;
}

/// The rest of the group, from the view of one member.
class Member::Others final : public OtherStores {
 public:
  explicit Others(Member& self) : self_(self) {}

  Task<bool> can_refill(const Context& context) override {
    const Context limited = context.with_timeout(self_.options_.check_timeout);
    for (Peer* const other : self_.group_.peers()) {
      if (other == &self_) continue;
      const Result<LogState> log = co_await other->describe(limited);
      if (log && !log->is_filling && log->record && log->record->primary() != self_.name())
        co_return true;
    }
    co_return false;
  }

  bool has_caught_up() const override {
    return self_.follower_ && self_.follower_->has_caught_up();
  }

  Task<GetResult> open(const Context& context, const format::Body& body,
                       const std::optional<ByteRange>& range) override {
    return open_except(context, body, {self_.name()}, range);
  }

  Task<void> add_review_item(const Context& context, const format::Row& item) override {
    return self_.group_.peers().front()->keep_for_review(context, item);
  }

 private:
  Task<GetResult> open_except(Context context, format::Body body, Names omitted,
                              std::optional<ByteRange> range) {
    Result<GetResult> result = no_such_object();
    for (Peer* const other : self_.group_.peers()) {
      if (has_name(omitted, other->name())) continue;
      Result<GetResult> object = unavailable_store(*other);
      if (other->is_readable()) object = co_await other->open_body(context, body, range);
      if (object && is_verified_before_release(body)) {
        omitted.push_back(other->name());
        const auto resume = [this, context, body, omitted](ByteRange rest,
                                                           Error damage) -> Task<GetResult> {
          Result<GetResult> next = co_await open_except(context, body, omitted, rest);
          co_return next ? std::move(next) : fail(std::move(damage));
        };
        const ByteRange part =
            resolve_range({.range = range}, body.size()).value_or(ByteRange{0, body.size()});
        object->body = std::make_unique<ResumingBody>(std::move(object->body), part, resume);
      }
      if (object) co_return object;
      if (object.error().code() != Code::not_found) result = std::move(object);
    }
    co_return result;
  }

  Member& self_;
};

Member::Member(World& world, Group& group, Replica::Resources resources, MemberOptions options)
    : world_(world),
      group_(group),
      others_(std::make_unique<Others>(*this)),
      resources_(resources),
      options_(std::move(options)) {
  options_.replica.patience = 2 * options_.check_timeout;
  options_.replica.installer.on_pass = [this](const std::string& key, MonoTime begun) {
    if (is_open_) arrivals_.end_pass(replica_->installer(), key, begun);
  };
  options_.replica.installer.on_failure = [this](const std::string& key) {
    arrivals_.add_failure(key);
    is_check_wanted_ = true;
  };
}

asio::awaitable<void> Member::run(Context context) {
  while (context.check()) {
    const MonoTime begun = world_.mono_now();
    const bool was_open = is_open_ && !sequel_;
    // The checks of a hung store pass until its segment is overdue, and then count as failed too.
    if (failed_checks_ == 0 && (!was_open || replica_->run().busy_since() > failing_since_))
      failing_since_ = begun;
    check_ = CancelSource(context.cancel());
    const Context until_sequel = context.with_cancel(check_.token());
    Result<void> checked = co_await check(until_sequel);
    if (!context.check() || (sequel_ == Sequel::leave && !is_open_)) break;
    if (!until_sequel.check()) continue;
    if (checked && was_open) latency_ = world_.mono_now() - begun;
    failed_checks_ = checked ? 0 : failed_checks_ + 1;
    const bool has_returned = checked && (!was_open || !last_check_);
    last_check_ = std::move(checked);
    for (Member* const other : group_.members()) {
      // This store may have the bodies that the others miss.
      if (has_returned && other != this && other->is_open_)
        other->replica_->installer().retry_refusals();
    }
    notify();
    co_await wait_for_next_check(context);
  }
  if (sequel_ != Sequel::leave) co_return;
  for (const std::string& subject : {name(), store().identity().url})
    resources_.failures.forget(subject);
  group_.on_change(*this);
}

/// A service bills each check, and a client's successful call shows as much. The frequent checks of
/// a service therefore begin only once a call fails or waits.
asio::awaitable<void> Member::wait_for_next_check(const Context& context) {
  const MonoTime regular = world_.mono_now() + options_.check_interval;
  const auto may_skip = [&] {
    return check_interval_ && is_available() && !store().capabilities().no_late_writes &&
           world_.mono_now() < regular && !replica_->needs_check() &&
           !(replica_->sequencer().is_leading() && options_.take_suspicion());
  };
  Duration pause = check_interval_.value_or(options_.check_interval);
  if (!last_check_) pause = check_interval_ ? *check_interval_ / 4 : kRetryInterval;
  while (co_await is_due_.wait(context, world_.mono_now() + pause)) {
    if (std::exchange(is_check_wanted_, false) || !may_skip()) break;
    pause = *check_interval_ / 4;  // Asking `may_skip` is free.
  }
}

void Member::check_soon() {
  is_check_wanted_ = true;
  is_due_.notify_all();
}

/// Checks the open store, or else closes and opens it as far as that is wanted.
Task<void> Member::check(const Context& context) {
  // An idle replica would not notice that the database of its catalog is gone.
  if (kv::Database& database = resources_.database; database.is_remote()) {
    const auto read = [&database] { return database.scan({.max_rows = 1}); };
    GODWIT_CO_CHECK(co_await run_blocking(world_, read));
  }
  if (is_open_ && !sequel_)
    co_return co_await replica_->check_store(context, options_.check_timeout);
  const Context limited = context.with_timeout(options_.check_timeout);
  co_await close(limited);
  if (sequel_ == Sequel::leave) co_return Result<void>();
  if (sequel_ == Sequel::refill) {
    if (MountPoint* const mount = store().mount_point()) mount->bind("");
    Catalog catalog(world_, resources_.database);
    const format::Manifest no_rows;
    GODWIT_CO_CHECK(co_await catalog.begin_load(context, no_rows));
  }
  GODWIT_CO_CHECK(context.check());
  sequel_.reset();
  co_return co_await open_replica(context);
}

void Member::close_soon(Sequel sequel) {
  sequel_ = sequel;
  last_check_ = {};
  check_.cancel();
  check_soon();
  notify();
}

asio::awaitable<void> Member::close(const Context& context) {
  if (!is_open_) co_return;
  const bool is_working = replica_->journal().fault() == nullptr && last_check_ &&
                          !replica_->run().is_hung(kRetryInterval);
  const Context limited = is_working ? context : context.with_timeout(kRetryInterval);
  co_await follower_->stop();
  // The next process continues from the log, so nothing is lost if the store fails now.
  resources_.failures.report({"close the log", name()}, co_await replica_->close(limited));
  is_open_ = false;
}

void Member::set_limits(const MemberOptions& options) {
  options_.priority = options.priority;
  options_.workers = options.workers;
  options_.sync_timeout = options.sync_timeout;
  options_.bandwidth = options.bandwidth;
  *options_.replica.installer.retries = *options.replica.installer.retries;
  if (follower_) follower_->set_bandwidth(options.bandwidth);
}

Task<void> Member::open_replica(const Context& context) {
  // Opening a store would displace the process that has taken over.
  if (std::ranges::any_of(group_.members(), &Member::is_displaced))
    co_return fail(Code::precondition_failed, "another process has opened the group for writing");
  resources_.others = group_.peers().size() > 1 ? others_.get() : nullptr;
  GODWIT_CO_TRY(auto opened, co_await Replica::open(context, resources_, options_.replica));
  if (replica_) earlier_.emplace_back(std::move(replica_), std::move(follower_));
  replica_ = std::move(opened);
  is_open_ = true;
  const auto primary = [this]() -> Peer& { return *group_.peers().front(); };
  const auto on_change = [this] { notify(); };
  follower_ = std::make_unique<Follower>(
      world_, Follower::Parts{*replica_, *this, *others_, resources_.failures, primary, on_change});
  replica_->journal().observe_progress(on_change);
  arrivals_.clear();
  observe_entries(nullptr);
  co_return Result<void>();
}

void Member::observe_entries(std::function<void(const format::Entry&)> observer) {
  if (!observer) observer = std::bind_front(&Arrivals::add, &arrivals_);
  replica_->journal().observe_entries(std::move(observer));
}

void Member::notify() {
  if (replica_) arrivals_.check_new(replica_->installer());
  if (std::exchange(reported_health_, health()) != health() && options_.on_health_change)
    options_.on_health_change();
  if (follower_ && !is_available()) follower_->interrupt();
  group_.on_change(*this);
}

void Member::set_check_interval(std::optional<Duration> interval) {
  if (std::exchange(check_interval_, interval) != interval && interval) check_soon();
}

void Member::set_paused(bool is_paused) {
  if (std::exchange(is_paused_, is_paused) != is_paused) notify();
}

const Error* Member::fault() const {
  const Error* const error = is_open_ && !sequel_ ? replica_->journal().fault() : nullptr;
  if (error != nullptr) return error;
  return last_check_ ? nullptr : &last_check_.error();
}

bool Member::is_readable() const {
  const Error* const error = fault();
  return is_open_ && !sequel_ && !is_paused_ &&
         (error == nullptr || error->code() == Code::no_space);
}

bool Member::is_down_for(Duration time) const {
  constexpr int kMinFailures = 3;
  return failed_checks_ >= kMinFailures && world_.mono_now() - failing_since_ >= time;
}

bool Member::is_filling() const { return replica_ && replica_->journal().notes().is_filling(); }

Health Member::health() const {
  if (is_opening()) return Health::unknown;
  if (fault() == nullptr) return Health::healthy;
  const bool is_new = is_open_ && replica_->journal().fault() == nullptr && !is_down_for({});
  return is_new ? Health::degraded : Health::unhealthy;
}

StoreReport Member::report() const {
  constexpr std::size_t kMaxKeys = 100;
  StoreReport report{.health = health(), .scrub = {name()}};
  report.is_full = fault() != nullptr && fault()->code() == Code::no_space;
  arrivals_.add_counts(report);
  if (!replica_) return report;
  const Installer& installer = replica_->installer();
  report.is_full |= installer.is_store_full();
  report.doubts = installer.doubts();
  report.put_back = installer.damage().put_back;
  report.refusals = installer.refusals().size();
  for (const auto& [key, refusal] : installer.refusals()) {
    if (report.refused_keys.size() < kMaxKeys) report.refused_keys.push_back(key);
    if (refusal.is_held) continue;
    if (refusal.lacks_body) {
      ++report.holes;
    } else if (!report.refused_name) {
      report.refused_name = {name(), "install " + key, refusal.since, refusal.error.to_string()};
    }
  }
  follower_->add_counts(report);
  report.last_comparison = replica_->journal().notes().last_comparison();
  const format::Scrub& last = replica_->journal().notes().last_scrub();
  report.scrub = {.store = name(),
                  .objects = last.objects(),
                  .bytes = last.bytes(),
                  .repaired = installer.damage().repaired,
                  .damaged = installer.damage().remaining.size()};
  if (last.has_finished()) report.scrub.finished = WallTime(Duration(last.finished()));
  return report;
}

Task<LogState> Member::describe(const Context& context) {
  if (!is_open_) co_return unavailable_store(*this);
  Replica& replica = *replica_;
  GODWIT_CO_TRY(LogState log, co_await follower_->describe(context));
  log.applied = replica.journal().applied().end();
  const std::string counter(kMissingUsage);
  GODWIT_CO_TRY(const replica::Usage missing, co_await replica.catalog().usage(context, counter));
  log.missing_bodies = missing.objects;
  co_return log;
}

Task<GetResult> Member::open_body(const Context& context, const format::Body& body,
                                  const std::optional<ByteRange>& range) {
  if (!replica_) co_return unavailable_store(*this);
  co_return co_await replica_->open_body(context, body, range);
}

Task<void> Member::keep_for_review(const Context& context, const format::Row& item) {
  if (!replica_) co_return fail(primary_has_moved());
  // A body is in at most one row.
  GODWIT_CO_TRY(const auto body, co_await replica_->catalog().locate(context, item.body().id()));
  const bool is_unused = !body || body->role() == format::Location::OBSOLETE;
  if (is_protection(item)) {
    co_return co_await replica_->sequencer().submit(context, [&](Draft& draft) {
      return tighten(draft, item, is_unused, options_.tighten_bucket);
    });
  }
  if (!is_unused) co_return Result<void>();
  co_return co_await replica_->sequencer().submit(context, [&item](Draft& draft) -> Result<void> {
    GODWIT_TRY(const OptionalRow existing, draft.rows.find(RowKey::of(item)));
    GODWIT_TRY(const OptionalRow current, draft.rows.find({.key = item.key()}));
    const bool is_replayed = current && current->body().id() == item.body().id();
    return existing || is_replayed ? Result<void>() : put_review_item(draft, item);
  });
}

Task<OptionalRow> Member::find_cached(const Context& context, const RowKey& key) {
  Catalog catalog(world_, resources_.database);
  co_return co_await catalog.find(context, key);
}

Task<std::optional<LastEpoch>> Member::read_last_epoch() {
  const auto read = [this] { return resources_.database.get(kLastEpoch); };
  GODWIT_CO_TRY(const auto value, co_await run_blocking(world_, read));
  if (!value) co_return std::nullopt;
  LastEpoch last;
  if (unpack(*value, last.epoch.number, last.epoch.id, last.primary)) co_return last;
  co_return fail(Code::corrupted, "the catalog's record of the last epoch is unreadable");
}

Task<void> Member::save_last_epoch(const LastEpoch& last) {
  // A start reads all catalogs, and the successor's has the record.
  if (resources_.database.is_remote() && fault() != nullptr) co_return Result<void>();
  kv::Batch batch;
  batch.put(std::string(kLastEpoch), pack(last.epoch.number, last.epoch.id, last.primary));
  co_return co_await run_blocking(
      world_, [&] { return resources_.database.write(batch, kv::Durability::now); });
}

}  // namespace godwit::log

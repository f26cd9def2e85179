#include "replica/installer.h"

#include <algorithm>

namespace godwit::log {
namespace {

using format::Location;

/// Lets one install skip the versions that are overwritten meanwhile. This is an average.
constexpr Duration kInstallDelay = std::chrono::milliseconds(100);
constexpr Duration kRetryPause = std::chrono::seconds(1);
constexpr Duration kRepairPause = std::chrono::minutes(1);

/// Installs begin in bursts, so that they share catalog transactions and syncs.
MonoTime next_burst(World& world) {
  const Duration latest = world.mono_now().time_since_epoch() + kInstallDelay * 3 / 2;
  return MonoTime(latest - latest % kInstallDelay);
}

}  // namespace

bool is_lasting(const Error& error) {
  return error.code() == Code::invalid_argument || error.code() == Code::permission_denied ||
         error.code() == Code::corrupted || error.code() == Code::unsupported;
}

Error lost_body() {
  return Error(Code::corrupted, "the store has lost the object's data")
      .with_hint("put the object back from a backup, or delete its key");
}

Error blame_store(Error error) {
  const Code code = error.code();
  const bool is_telling = code == Code::corrupted || code == Code::throttled ||
                          code == Code::timed_out || code == Code::cancelled;
  if (is_telling || code == Code::unavailable || error.where().store.empty()) return error;
  return Error(Code::unavailable, error.message()).caused_by(error).at(error.where());
}

Installer::Installer(World& world, Parts parts, const InstallerOptions& options,
                     MonoTime late_until)
    : world_(world),
      parts_(std::move(parts)),
      options_(options),
      first_late_until_(late_until),
      last_late_until_(late_until),
      names_(world) {}

asio::awaitable<void> Installer::run(Context context) {
  TaskGroup passes(world_.executor());
  passes.spawn(watch_tenure(context));
  MonoTime next_deletion{};
  // Many deletes take long, and must not delay the installs. The pause batches the deletes.
  const auto run_deletion = [&]() -> asio::awaitable<void> {
    parts_.failures.record({"delete replaced data", parts_.store.identity().url},
                           co_await delete_spares(context));
    --active_;
    next_deletion = world_.mono_now() + kRetryPause;
    has_work_.notify_all();
    changed_.notify_all();
  };
  while (context.check()) {
    const bool has_room = active_ < options_.max_concurrent_keys && !is_paused_;
    const MonoTime pass_due = has_room && !queue_.empty() ? queue_.begin()->first : kNoDeadline;
    const MonoTime deletion_due = std::max(next_deletion, parts_.bodies.next_deletion());
    if (deletion_due <= world_.mono_now()) {
      ++active_;
      next_deletion = kNoDeadline;
      passes.spawn(run_deletion());
    } else if (pass_due <= world_.mono_now()) {
      std::string key = std::move(queue_.extract(queue_.begin()).value().second);
      work_.at(key).due.reset();
      if (names_.held(key) && !inspected_.contains(key)) {
        // A slow upload has the name, and must not occupy a pass.
        set_due(key, work_.at(key), next_burst(world_));
        continue;
      }
      ++active_;
      passes.spawn(install(context, std::move(key)));
    } else {
      std::ignore = co_await has_work_.wait(context, std::min(pass_due, deletion_due));
    }
  }
  co_await passes.join();
  has_stopped_ = true;
  changed_.notify_all();
}

Task<KeyLocks::Held> Installer::take_turn(const Context& context, const std::string& key) {
  GODWIT_CO_TRY(KeyLocks::Held name, co_await names_.acquire(context, key));
  if (is_paused_)
    GODWIT_CO_CHECK(co_await changed_.wait_until(context, [this] { return !is_paused_; }));
  co_return name;
}

asio::awaitable<void> Installer::install(Context context, std::string key) {
  // An inspection can hold the name during a pause, so a pause must not wait for this pass yet.
  ++waiting_;
  if (is_paused_) changed_.notify_all();
  const auto name = co_await take_turn(context, key);
  --waiting_;
  Work& work = work_.at(key);
  const std::uint64_t change = work.changed;
  const MonoTime begun = world_.mono_now();
  Result<MonoTime> next = name ? Result<MonoTime>() : fail(name.error());
  if (name) next = co_await run_pass(context, key, change);
  parts_.failures.record({"install objects", parts_.store.identity().url}, next);
  if (next || next.error().code() == Code::no_space) is_store_full_ = !next;
  if (next && !refused_.contains(key)) {
    work.failures = 0;
    work.has_store_answered = false;
  }
  if (next) work.passed = change;
  if (next && options_.on_pass) options_.on_pass(key, begun);
  if (!next) {
    ++work.failures;
    if (options_.on_failure) options_.on_failure(key);
    // The catalog may have missed the effect of a request.
    doubt(key);
    // A copy that does not fit fills the store, so other writes need a long pause in between.
    const Duration spent =
        next.error().code() == Code::no_space ? world_.mono_now() - begun : Duration();
    const Duration pause = std::exchange(work.retry_delay, {}).value_or(kRetryPause);
    set_due(key, work, world_.mono_now() + std::max(pause, 10 * spent));
  } else if (work.changed != change) {
    refused_.erase(key);  // Any refusal concerns the previous state.
    set_due(key, work, next_burst(world_));
  } else if (!work.damaged.empty()) {
    set_due(key, work, std::min(*next, world_.mono_now() + kRepairPause));
  } else if (*next != kNoDeadline) {
    set_due(key, work, *next);
  } else {
    work_.erase(key);
  }
  --active_;
  has_work_.notify_all();
  changed_.notify_all();
}

void Installer::set_due(const std::string& key, Work& work, MonoTime due) {
  if (work.due) queue_.erase({*work.due, key});
  work.due = due;
  if (queue_.empty() || due < queue_.begin()->first) has_work_.notify_all();
  queue_.emplace(due, key);
}

void Installer::schedule(const std::string& key) {
  revisit(key);
  work_.at(key).written = changes_;
}

void Installer::suspect(const Location& body) {
  doubt(body.key(), world_.mono_now());
  revisit(body.key());
  work_.at(body.key()).suspects.insert(body.id());
}

void Installer::repair(const Location& body, Repair kind) {
  // Two damaged copies would otherwise keep starting each other's repairs.
  if (kind == Repair::automatic && damage_.remaining.contains(body.id())) return;
  suspect(body);
  if (kind == Repair::requested) work_.at(body.key()).requested.insert(body.id());
  damage_.remaining.insert(body.id());
  work_.at(body.key()).damaged.insert(body.id());
}

bool Installer::is_busy_with(const std::string& key) const {
  const auto work = work_.find(key);
  return work != work_.end() && work->second.passed < work->second.changed;
}

void Installer::inherit(const std::string& key) {
  doubt(key);
  // A store with other writers acknowledges a write only after the install.
  if (!options_.has_other_writers) schedule(key);
}

void Installer::revisit(const std::string& key, Start start) {
  const auto [entry, is_new] = work_.try_emplace(key);
  Work& work = entry->second;
  work.changed = ++changes_;
  not_installed_.insert(key);
  refused_.erase(key);
  const MonoTime due = start == Start::at_once ? world_.mono_now() : next_burst(world_);
  if (is_new || work.due > due) set_due(key, work, due);
}

void Installer::doubt(const std::string& key, MonoTime late_until) {
  doubts_[key] = std::max({doubts_[key], late_until, first_late_until_});
  if (!work_.contains(key)) revisit(key);
}

std::shared_ptr<void> Installer::pin(const std::string& id) {
  ++pins_[id].holders;
  return {this, [id](Installer* installer) {
            const auto pin = installer->pins_.find(id);
            if (--pin->second.holders > 0) return;
            for (const std::string& key : pin->second.keys) installer->revisit(key);
            installer->pins_.erase(pin);
          }};
}

Task<std::shared_ptr<void>> Installer::pause(const Context& context) {
  GODWIT_ASSERT(!is_paused_);
  is_paused_ = true;
  const std::shared_ptr<void> paused(this, [](Installer* installer) {
    installer->is_paused_ = false;
    installer->has_work_.notify_all();
    installer->changed_.notify_all();
  });
  GODWIT_CO_CHECK(
      co_await changed_.wait_until(context, [this] { return active_ + inspections_ == waiting_; }));
  co_return paused;
}

std::size_t Installer::doubts() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      doubts_, [this](const auto& doubt) { return !refused_.contains(doubt.first); }));
}

void Installer::retry_refusals() {
  while (!refused_.empty()) revisit(std::string(refused_.begin()->first));
}

void Installer::mark_installed(const std::string& key, std::uint64_t change) {
  Work& work = work_.at(key);
  installs_ += std::exchange(work.installed, change) != change ? 1 : 0;
  if (work.changed == change) not_installed_.erase(key);
  changed_.notify_all();
}

Task<PutResult> Installer::change_name(const Context& context, const std::string& key,
                                       NameRequest request) {
  GODWIT_CO_CHECK(co_await parts_.run.check_tenure(context));
  const CancelScope while_in_tenure(context, tenure_.token());
  if (name_requests_++ == 0) has_name_requests_.notify_all();
  // An earlier attempt could arrive late, so the store must not repeat the request by itself.
  const Context guarded = while_in_tenure.context().with_retry_budget(no_retries_);
  Result<PutResult> changed = co_await request(guarded);
  --name_requests_;
  if (!changed) doubt(key, record_failure(changed.error()));
  co_return changed;
}

/// Cancels the requests of `change_name` whenever the tenure is in question.
asio::awaitable<void> Installer::watch_tenure(Context context) {
  constexpr Duration kInterval = std::chrono::seconds(1);
  while (co_await has_name_requests_.wait_until(context, [this] { return name_requests_ > 0; })) {
    if (!co_await context.sleep(kInterval)) break;
    if (name_requests_ == 0) continue;
    if (!co_await parts_.run.check_tenure(context.with_timeout(kInstallCheckLifetime)))
      std::exchange(tenure_, {}).cancel();
  }
}

void Installer::abandon(const Location& body) {
  if (body.has_spare_object()) return discard(body.spare_object());
  schedule(body.key());
  work_.at(body.key()).abandoned = body;
}

void Installer::discard(std::string spare, MonoTime earliest) {
  parts_.bodies.discard(std::move(spare), earliest);
  has_work_.notify_all();
}

MonoTime Installer::record_failure(const Error& error) {
  if (error.outcome() == Outcome::not_applied) return {};
  ++unsure_requests_;
  if (parts_.store.capabilities().no_late_writes) return {};
  const MonoTime late_until = world_.mono_now() + options_.late_write_window;
  last_late_until_ = std::max(last_late_until_, late_until);
  return late_until;
}

Task<std::optional<KeyLocks::Held>> Installer::reserve_name(const Context& context,
                                                            const std::string& key) {
  // A crash would leave an object that looks like another program's copy of an older body.
  if (options_.has_other_writers || !replica::kind_of(key).is_user_data) co_return std::nullopt;
  if (names_.held(key) || work_.contains(key)) co_return std::nullopt;
  GODWIT_CO_TRY(KeyLocks::Held name, co_await names_.acquire(context, key));
  GODWIT_CO_TRY(const KeyState state, co_await parts_.catalog.state_of(context, key));
  const NameFacts facts{.has_current = state.row.has_value(),
                        .occupant = state.bodies.empty() ? Occupant::nothing : Occupant::unseen,
                        .is_settled = world_.mono_now() >= first_late_until_};
  if (!may_stage_in_place(facts)) co_return std::nullopt;
  co_return std::move(name);
}

Task<void> Installer::delete_spares(const Context& context) {
  GODWIT_CO_CHECK(co_await parts_.run.check_tenure(context));
  Result<void> deleted = co_await parts_.bodies.delete_discarded(context);
  if (!deleted) record_failure(deleted.error());
  co_return deleted;
}

Task<void> Installer::wait_until(const Context& context, std::function<bool()> is_met) {
  GODWIT_CO_CHECK(co_await changed_.wait_until(
      context, [&] { return is_met() || parts_.run.error() || has_stopped_; }));
  if (is_met()) co_return Result<void>();
  const Error stopped(Code::precondition_failed, "the installer has stopped");
  co_return fail(Error(parts_.run.error().value_or(stopped)).with(Outcome::not_applied));
}

Task<void> Installer::wait_until_installed(const Context& context, const std::string& key) {
  if (not_installed_.contains(key)) work_.at(key).is_awaited = true;
  if (not_installed_.contains(key) && work_.at(key).due)
    set_due(key, work_.at(key), world_.mono_now());
  const std::uint64_t change = not_installed_.contains(key) ? work_.at(key).changed : 0;
  co_return co_await wait_until(
      context, [&] { return !not_installed_.contains(key) || work_.at(key).installed >= change; });
}

Task<void> Installer::wait_until_done(const Context& context, const std::string& key) {
  const std::uint64_t change = changes_;
  co_return co_await wait_until(
      context, [&] { return !is_busy_with(key) || work_.at(key).passed >= change; });
}

Task<void> Installer::catch_up(const Context& context, Duration patience) {
  const std::uint64_t goal = changes_;
  const auto progress = [this] { return installs_ + parts_.bodies.streamed(); };
  for (const std::string& key : std::set(not_installed_)) {
    const auto is_installed = [&] {
      return !not_installed_.contains(key) || work_.at(key).installed >= goal;
    };
    while (!is_installed()) {
      // Other keys may be ahead in the queue, and one large copy may take long.
      const std::uint64_t before = progress();
      const Result<void> waited = co_await wait_until(context.with_timeout(patience), is_installed);
      if (!waited && (!context.check() || progress() == before)) co_return waited;
    }
  }
  co_return Result<void>();
}

Task<void> Installer::wait_for_backlog(const Context& context, std::size_t max_keys) {
  co_return co_await wait_until(context, [&] { return not_installed_.size() <= max_keys; });
}

Task<void> Installer::wait_until_idle(const Context& context) {
  const auto has_no_pass = [this] {
    const auto awaits_review = [this](const std::string& key) {
      return work_.at(key).awaits_review;
    };
    return std::ranges::all_of(not_installed_, awaits_review) && active_ == 0 &&
           (queue_.empty() || queue_.begin()->first > world_.mono_now());
  };
  const auto has_no_deletion = [this] { return parts_.bodies.next_deletion() > world_.mono_now(); };
  GODWIT_CO_CHECK(co_await wait_until(context, has_no_pass));
  // The catalog has forgotten these spares, so a stop must not end in the pause between two
  // batches.
  if (!has_no_deletion()) {
    ++active_;
    std::ignore = co_await delete_spares(context);  // `run` repeats and reports a failure.
    --active_;
    has_work_.notify_all();
    changed_.notify_all();
  }
  co_return co_await wait_until(context, [&] { return has_no_pass() && has_no_deletion(); });
}

}  // namespace godwit::log

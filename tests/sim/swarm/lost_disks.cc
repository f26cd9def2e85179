#include "sim/swarm/lost_disks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "sim/linearizability.h"
#include "sim/swarm/dice.h"
#include "sim/swarm/inspection.h"
#include "sim/swarm/programs.h"
#include "sim/swarm/store_checks.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// One run of the program.
struct Job {
  std::size_t number = 0;
  Duration pause = 2min;            ///< before the start
  std::set<std::string> down = {};  ///< at the start
  /// The stores that are down in the second half of the job, if they differ.
  std::optional<std::set<std::string>> down_later = {};
  std::size_t kill_at = 0;  ///< the number of a request; 0: never
  Duration drain_for = 2min;
  bool dies_before_close = false;
  bool is_last = false;

  /// Draws every choice, so that leaving an ingredient out changes no other choice.
  static Job draw(const Plan& plan, std::size_t number, const std::vector<std::string>& stores) {
    Dice dice{plan.seed, number, 1};
    const auto has = [&](Ingredient fault, std::size_t percent) {
      return dice.chance(percent) && plan.has(fault);
    };
    const auto outage = [&] {
      std::set<std::string> down{dice.any_of(stores)};
      if (stores.size() > 2 && dice.chance(25)) down.insert(dice.any_of(stores));
      return has(Ingredient::store_away, 45) && number > 0 ? down : std::set<std::string>();
    };
    Job job{
        .number = number, .pause = dice.between(0s, dice.chance(50) ? 3s : 2h), .down = outage()};
    if (auto later = outage(); has(Ingredient::mid_request, 30) && later != job.down)
      job.down_later = std::move(later);
    const std::size_t request = 1 + dice.below((dice.chance(60) ? 35 : 90) * stores.size());
    if (has(Ingredient::kill, 45)) job.kill_at = request;
    if (has(Ingredient::stop, 30)) job.drain_for = 0s;
    job.dies_before_close = has(Ingredient::kill, 25);
    return job;
  }
};

Programs::Options programs_of(const Plan& plan, Story& story) {
  Programs::Options options{.mode = plan.mode, .log = &story.log_of("job")};
  if (plan.stores == 3) options.stores.emplace_back("c");
  if (plan.has(Ingredient::degrade)) options.on_insufficient_acks = OnInsufficientAcks::degrade;
  if (plan.has(Ingredient::late_writes)) options.late = 0.02;
  if (plan.has(Ingredient::distance)) options.round_trip = 100ms;
  if (plan.has(Ingredient::clock_skew)) options.clock_skew = 20s;
  options.tuning = draw_tuning(plan);
  return options;
}

std::string digest_of(const std::string& value) { return to_hex(md5(as_bytes(value))); }

class JobSeries {
 public:
  JobSeries(const Plan& plan, Detail detail) : plan_(plan), story_(world_, detail) {}

  Report run() {
    if (!world_.run(play())) violate("the run never ends");
    return {std::move(violations_), story_.text(), world_.trace(), world_.marks(),
            story_.exemptions()};
  }

 private:
  using Call = sim::Operation;
  using Contents = std::map<std::string, std::string>;

  void violate(std::string rule, std::string details = {}) {
    violations_.push_back({std::move(rule), std::move(details)});
  }
  [[nodiscard]] Duration now() { return world_.mono_now().time_since_epoch(); }
  bool excuse(Exemption exemption) { return story_.exemptions().excuse(exemption); }

  asio::awaitable<void> play() {
    const std::size_t jobs = 4 + Dice(plan_.seed, "jobs").below(8);
    for (std::size_t number = 0; number < jobs; ++number)
      co_await run_job(Job::draw(plan_, number, programs_.options().stores));
    programs_.options().late = 0;
    co_await programs_.finish();
    const Job last{.number = jobs, .is_last = true};
    co_await run_job(last);
    co_await judge_stores();
  }

  asio::awaitable<void> run_job(Job job) {
    (co_await context_.sleep(job.pause)).value();
    job_ = std::move(job);
    story_.add(fmt::format("job {} starts without [{}]", job_.number, fmt::join(job_.down, " ")));
    programs_.set_down(job_.down);
    programs_.kill_at(job_.kill_at);
    job_deletes_.clear();
    job_writes_.clear();
    const Result<void> started = co_await programs_.start();
    require("start", started, must_read());
    if (started) {
      co_await work();
      if (job_.is_last) co_await read_review_items();
      if (job_.dies_before_close) programs_.kill();
      require("close", co_await programs_.close(job_.drain_for), must_read());
    }
    story_.add(fmt::format("job {} {} after {} requests", job_.number,
                           programs_.is_killed() ? "is killed" : "ends", programs_.requests()));
    const bool is_finished = started && is_undisturbed();
    if (is_finished) finished_deletes_.merge(job_deletes_);
    were_in_sync_ = is_finished && job_.down.empty() && job_.drain_for > 0s;
    is_founded_ |= were_in_sync_;
    if (were_in_sync_) co_await judge_closed_job();
  }

  asio::awaitable<void> work() {
    Dice dice{plan_.seed, job_.number, 2};
    story_.add(fmt::format("the primary is {} in epoch {}{}", programs_.state().primary,
                           programs_.state().epoch, is_held() ? ", on hold" : ""));
    if (is_held()) world_.mark("a job serves only reads");
    if (dice.chance(50) && plan_.has(Ingredient::forced_failover) && is_held()) {
      story_.add("the job fails over");
      was_forced_ = true;
      require("fail over", co_await programs_.fail_over(), must_read());
    }
    const bool saves_first = dice.chance(50);
    const std::string backup = fmt::format("backup-{:02}", job_.number);
    if (saves_first) co_await write(backup, backup);
    const std::set<std::string> listed = co_await list();
    if (!saves_first) co_await write(backup, backup);
    co_await use_shared_key(dice);
    if (job_.down_later) {
      story_.add(fmt::format("now without [{}]", fmt::join(*job_.down_later, " ")));
      programs_.set_down(*job_.down_later);
      (co_await context_.sleep(dice.between(0s, 10s))).value();
    }
    co_await use_shared_key(dice);
    for (const std::string& key : listed) {
      if (!key.starts_with("backup-") || key == backup || !dice.chance(25)) continue;
      co_await read(key);
      if (co_await write(key, "")) job_deletes_.insert(key);
    }
  }

  asio::awaitable<void> use_shared_key(Dice& dice) {
    const std::string key = fmt::format("shared-{}", dice.below(2));
    if (dice.chance(60)) co_await read(key);
    const std::string value = dice.chance(30) ? "" : fmt::format("v{}", ++values_);
    if (dice.chance(70)) co_await write(key, value);
  }

  // Which calls must succeed. This depends only on the faults.

  [[nodiscard]] bool is_undisturbed() {
    return !programs_.is_killed() && !job_.down_later && programs_.options().late == 0;
  }
  [[nodiscard]] bool must_read() { return is_undisturbed() && (job_.down.empty() || is_founded_); }
  [[nodiscard]] bool must_write() {
    if (!must_read()) return false;
    if (job_.down.empty() || plan_.mode == Mode::async) return true;
    // The other two stores can commit, and one of them took part in every commit.
    const bool has_majority = were_in_sync_ && plan_.stores == 3 && job_.down.size() == 1;
    return has_majority && plan_.mode == Mode::semi_sync && !plan_.has(Ingredient::degrade);
  }
  template <class T>
  void require(std::string_view action, const Result<T>& result, bool is_required) {
    if (result || !is_undisturbed() || (!is_required && excuse(Exemption::refusing_job))) return;
    violate(fmt::format("a job cannot {}", action),
            fmt::format("job {}: {}", job_.number, result.error().to_string()));
  }

  // The calls of a job.

  /// Returns true while the job refuses writes. Its reads may then be stale.
  [[nodiscard]] bool is_held() {
    const std::optional<Refusal> refusal = programs_.group().objects().status().refusal;
    return refusal && refusal->awaits_failover;
  }

  void record(const std::string& key, Call call) {
    call.details = fmt::format("job {} {}", job_.number, call.details);
    if (story_.tells_everything()) story_.add(key + ": " + call.to_string());
    history_[key].push_back(std::move(call));
  }

  /// Returns true if the write is acknowledged.
  asio::awaitable<bool> write(std::string key, std::string value) {
    (co_await context_.sleep(1ms)).value();
    if (programs_.is_killed()) co_return false;
    Call call{.kind = Call::Kind::write, .value = value, .start = now()};
    const Result<void> written = co_await programs_.write(key, value);
    require("write", written, must_write());
    if (!programs_.is_killed()) {
      call.end = now();
      if (written) call.status = Call::Status::ok;
      if (!written) call.details = written.error().to_string();
    }
    record(key, call);
    job_writes_.erase(key);
    if (call.is_acknowledged_write()) co_await judge_save(key, value);
    co_return call.is_acknowledged_write();
  }

  asio::awaitable<void> read(std::string key) {
    (co_await context_.sleep(1ms)).value();
    const Duration start = now();
    const bool may_be_stale = is_held();
    const Result<std::string> value = co_await programs_.read(key);
    require("read", value, may_be_stale ? must_read() : must_write());
    if (!value || programs_.is_killed()) co_return;
    const Call call{.value = *value, .start = start, .end = now(), .status = Call::Status::ok};
    if (may_be_stale) {
      stale_reads_[key].push_back(call);
    } else {
      record(key, call);
    }
  }

  asio::awaitable<std::set<std::string>> list() {
    const auto listed = co_await programs_.list();
    require("list", listed, is_held() ? must_read() : must_write());
    if (!listed || programs_.is_killed()) co_return std::set<std::string>();
    if (is_undisturbed()) judge_backups(*listed, "a listing");
    co_return *listed;
  }

  // The judge.

  /// Returns the number of stores in which a direct reader finds `value`. Checks every body that
  /// the reader sees.
  asio::awaitable<std::size_t> count_plain_copies(std::string key, std::string value) {
    std::size_t copies = 0;
    for (const std::string& store : programs_.options().stores) {
      Contents objects = (co_await programs_.contents(store)).value();
      for (const auto& [name, body] : objects) {
        const auto calls = history_.find(name);
        const auto has_sent = [&](const Call& call) {
          return call.is_write() && call.value == body;
        };
        if (calls == history_.end() || body.empty() ||
            std::ranges::none_of(calls->second, has_sent))
          violate("a plain object has a body that no job wrote to its key", name + " in " + store);
      }
      if (objects[key] == value) ++copies;
    }
    co_return copies;
  }

  /// Returns the fewest stores that a write can have waited for.
  [[nodiscard]] std::size_t counted_stores() {
    if (plan_.mode == Mode::async || plan_.has(Ingredient::degrade)) return 1;
    if (plan_.mode == Mode::semi_sync) return 2;
    // A `sync` write waits for the targets that are in sync, which an earlier fault may have
    // reduced.
    return were_in_sync_ && job_.down.empty() && is_undisturbed() ? plan_.stores : 1;
  }

  /// Checks that a write that has just returned is visible in the stores that the mode counts.
  asio::awaitable<void> judge_save(std::string key, std::string value) {
    job_writes_[key] = value;
    if (co_await count_plain_copies(key, value) < counted_stores())
      violate("a write has returned, but too few stores show it", key + " " + value);
  }

  asio::awaitable<void> judge_closed_job() {
    for (const auto& [key, value] : job_writes_) {
      if (co_await count_plain_copies(key, value) < plan_.stores)
        violate("a job has closed, but a store does not show its write", key + " " + value);
    }
  }

  /// Checks the keys that `source` shows.
  void judge_backups(const std::set<std::string>& keys, std::string_view source) {
    const auto is_excused = [this] {
      if (!job_.down.empty()) return excuse(Exemption::stale_job);
      return was_forced_ && plan_.mode != Mode::async && excuse(Exemption::forced_job);
    };
    for (const auto& [key, calls] : history_) {
      if (!key.starts_with("backup-")) continue;
      const std::string details = fmt::format("{} in job {}", key, job_.number);
      const bool is_kept = calls.front().is_acknowledged_write() &&
                           std::ranges::count_if(calls, &Call::is_write) == 1;
      if (is_kept && !keys.contains(key) && !is_excused())
        violate(fmt::format("{} lacks a backup", source), details);
      if (finished_deletes_.contains(key) && keys.contains(key) && !is_excused())
        violate(fmt::format("{} has a backup that a finished job deleted", source), details);
    }
  }

  asio::awaitable<void> read_review_items() {
    const auto items = co_await review_items_of(context_, programs_.group().objects());
    for (const auto& [key, digest] : items) archived_.insert(digest);
  }

  void judge_key(const std::string& key, const std::string& value) {
    sim::KeyHistory calls = history_[key];
    const auto last = std::find_if(calls.rbegin(), calls.rend(), std::mem_fn(&Call::is_write));
    const bool must_exist =
        last != calls.rend() && last->is_acknowledged_write() && !last->value.empty();
    if (must_exist && last->value != value && !archived_.contains(digest_of(last->value)))
      violate("an acknowledged put is neither current nor archived",
              key + ": " + last->to_string());
    calls.push_back({.value = value, .start = now(), .end = now(), .status = Call::Status::ok});
    const auto g1 = sim::check_linearizable(calls);
    const auto g2 = sim::check_failed_writes(calls);
    if ((g1 || g2) && plan_.mode == Mode::async && excuse(Exemption::merged_jobs)) return;
    if ((g1 || g2) && was_forced_ && excuse(Exemption::forced_job)) return;
    if (g1) violate("a key is not linearizable", key + ": " + g1->to_string());
    if (g2) violate("a failed write overtakes a later write", key + ": " + g2->to_string());
    std::ranges::copy(stale_reads_[key], std::back_inserter(calls));
    if (!g1 && sim::check_linearizable(calls)) excuse(Exemption::stale_job);
  }

  asio::awaitable<void> judge_stores() {
    Contents objects = (co_await programs_.contents("a")).value();
    for (const std::string& store : programs_.options().stores) {
      const Contents other = (co_await programs_.contents(store)).value();
      if (other != objects)
        violate("the stores differ", fmt::format("a has {}; {} has {}", objects, store, other));
    }
    std::set<std::string> keys;
    for (const auto& [key, value] : objects) keys.insert(key);
    judge_backups(keys, "the final state");
    for (const auto& [key, calls] : history_) judge_key(key, objects[key]);
  }

  const Plan& plan_;
  SimWorld world_{Dice{plan_.seed, plan_.timing, 0, 0}.next()};
  const Context context_{world_};
  Story story_;
  Programs programs_{world_, programs_of(plan_, story_)};
  Job job_;
  std::size_t values_ = 0;
  std::map<std::string, sim::KeyHistory> history_;
  std::map<std::string, sim::KeyHistory> stale_reads_;  ///< of the jobs that refuse writes
  Contents job_writes_;  ///< the last write of each key in the current job, if acknowledged
  std::set<std::string> job_deletes_;       ///< the backups that the current job has deleted
  std::set<std::string> finished_deletes_;  ///< the same for all finished jobs
  std::set<std::string> archived_;          ///< digests
  bool were_in_sync_ = false;               ///< the previous job finished its copies to all stores
  bool is_founded_ = false;                 ///< any job did
  bool was_forced_ = false;
  std::vector<Violation> violations_;
};

}  // namespace

Report run_with_lost_disks(const Plan& plan, Detail detail) {
  return JobSeries(plan, detail).run();
}

}  // namespace godwit::swarm

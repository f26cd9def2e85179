#include "sim/swarm/second_writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/linearizability.h"
#include "sim/swarm/dice.h"
#include "sim/swarm/programs.h"
#include "sim/swarm/store_checks.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class TwoWriters {
 public:
  TwoWriters(const Plan& plan, Detail detail) : plan_(plan), story_(world_, detail) {}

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
  asio::awaitable<void> sleep(Duration duration) { (co_await context_.sleep(duration)).value(); }

  Programs::Options options_for(const std::string& name) {
    Programs::Options options{.machine = name, .mode = plan_.mode, .log = &story_.log_of(name)};
    if (plan_.stores == 3) options.stores.emplace_back("c");
    if (plan_.has(Ingredient::degrade)) options.on_insufficient_acks = OnInsufficientAcks::degrade;
    if (plan_.has(Ingredient::distance)) options.round_trip = 100ms;
    if (plan_.has(Ingredient::clock_skew)) options.clock_skew = 20s;
    options.tuning = draw_tuning(plan_);
    return options;
  }

  asio::awaitable<void> play() {
    Dice dice(plan_.seed, "writers");
    TaskGroup first(world_.executor());
    Duration first_ends = Duration::max();
    first.spawn(run_program(first_, first_ends));
    // Some programs start together, so that neither finds a trace of the other.
    co_await sleep(dice.between(1ms, dice.chance(25) ? 1s : 40s));
    const Duration pause = dice.between(1s, dice.chance(50) ? 30s : 3min);
    const Duration resumes = now() + (plan_.has(Ingredient::freeze) ? pause : 0s);
    if (plan_.has(Ingredient::freeze)) {
      story_.add(fmt::format("first freezes until {}", seconds_of(resumes)));
      first_.freeze(pause);
    }
    const std::string unreachable = dice.any_of(second_.options().stores);
    if (plan_.has(Ingredient::store_away)) {
      story_.add("second cannot reach " + unreachable);
      second_.set_down({unreachable});
    }
    const Duration second_ends = now() + dice.between(6s, 50s);
    co_await run_program(second_, second_ends);
    first_ends = std::max(now(), resumes) + dice.between(1s, 40s);
    co_await first.join();
    co_await sleep(dice.between(0s, 2min));
    co_await judge(dice.chance(50) ? Programs::Disk::kept : Programs::Disk::empty);
  }

  /// Starts a program, writes until `end`, which may change meanwhile, and ends the program.
  asio::awaitable<void> run_program(Programs& program, const Duration& end) {
    const std::string& name = program.options().machine;
    const Result<void> started = co_await program.start();
    story_.add(name + " starts: " + (started ? "ok" : started.error().to_string()));
    world_.mark(fmt::format("the {} writer {}", name, started ? "opens the stores" : "is refused"));
    if (!started) co_return;
    Dice dice(plan_.seed, name);
    const bool is_killed = dice.chance(50) && plan_.has(Ingredient::kill);
    while (now() < end) {
      co_await write(program, dice);
      co_await sleep(dice.between(1ms, 2s));
    }
    if (is_killed) program.kill();
    const Result<void> closed = co_await program.close();
    story_.add(fmt::format("{} {}{}", name, is_killed ? "is killed" : "closes",
                           closed ? "" : ": " + closed.error().to_string()));
  }

  /// Puts a new key, or overwrites or deletes a recent key of either program. Most keys thus get
  /// few writes, because a later write would hide the loss of an earlier one.
  asio::awaitable<void> write(Programs& program, Dice& dice) {
    constexpr std::size_t kRecentKeys = 8;
    const std::string& name = program.options().machine;
    const bool is_new = dice.chance(50) || keys_ == 0;
    const std::size_t number = is_new ? ++keys_ : keys_ - dice.below(std::min(keys_, kRecentKeys));
    const std::string key = fmt::format("k{:03}", number);
    // A review item tells only the key and the size of its write, so each put has its own size.
    const std::string value = dice.chance(30) && !is_new ? "" : std::string(++puts_, name.front());
    Call call{.kind = Call::Kind::write, .value = value, .start = now()};
    const Result<void> written = co_await program.write(key, value);
    call.end = now();
    if (written) call.status = Call::Status::ok;
    call.details = fmt::format("{} to {}: {} {} -> {}", seconds_of(call.start), seconds_of(now()),
                               name, value.empty() ? "deletes" : "puts " + size_of(value),
                               written ? "ok" : written.error().message());
    if (story_.tells_everything()) story_.add(key + ": " + call.details);
    if (written && &program == &second_) has_second_written_ = true;
    if (&program == &first_ && has_second_written_) {
      world_.mark(written ? "the first writer writes after the second"
                          : "the first writer is displaced");
    }
    history_[key].push_back(std::move(call));
  }

  static std::string size_of(const std::string& value) {
    return value.empty() ? "nothing" : fmt::format("{} bytes", value.size());
  }

  asio::awaitable<void> judge(Programs::Disk disk) {
    story_.add(disk == Programs::Disk::kept ? "first starts again" : "a new machine starts");
    if (const Result<void> started = co_await first_.start(disk); !started)
      co_return violate("a single program cannot start", started.error().to_string());
    co_await sleep(2min);
    if (const Result<void> written = co_await first_.write("last", "last"); !written)
      violate("a single program cannot write", written.error().to_string());
    Contents objects;
    const ReviewQuery everything;
    const auto review = co_await first_.group().archive().review(context_, everything);
    for (const auto& [key, calls] : history_) {
      const Result<std::string> value = co_await first_.read(key);
      if (!value) violate("a single program cannot read", value.error().to_string());
      if (value) judge_key(key, *value, review.value().items);
      if (value && !value->empty()) objects[key] = *value;
    }
    if (const Result<void> closed = co_await first_.close(); !closed)
      violate("a single program cannot close", closed.error().to_string());
    for (const std::string& store : first_.options().stores)
      judge_store(store, (co_await first_.contents(store)).value(), objects);
  }

  /// Checks that no acknowledged write of `key` has followed the write of its final `value`.
  void judge_key(const std::string& key, const std::string& value,
                 const std::vector<ReviewItem>& review) {
    const sim::KeyHistory& calls = history_[key];
    std::string evidence = fmt::format("{} has {}", key, size_of(value));
    for (const Call& call : calls) evidence += "\n    " + call.details;
    if (!value.empty() && std::ranges::count(calls, value, &Call::value) == 0)
      return violate("a key has a value that no program wrote", evidence);
    for (const Call& write : calls) {
      const auto explains = [&](const Call& other) {
        return (other.value == value && other.end >= write.start) ||
               (other.is_acknowledged_write() && other.start > write.end);
      };
      const auto holds = [&](const ReviewItem& item) {
        return item.key == key &&
               (write.value.empty() ? item.operation == "delete" : item.size == write.value.size());
      };
      if (!write.is_acknowledged_write() || std::ranges::any_of(calls, explains)) continue;
      if (std::ranges::any_of(review, holds)) {
        world_.mark("a write of two writers awaits review");
      } else {
        violate(fmt::format("an acknowledged {} is neither in effect nor awaits review",
                            write.value.empty() ? "delete" : "put"),
                evidence);
      }
    }
  }

  void judge_store(const std::string& store, Contents held, Contents read) {
    for (const auto& [key, calls] : history_) {
      if (held[key] == read[key]) continue;
      return violate("a store differs from what a program reads",
                     fmt::format("{} has {} in {}, and a read returns {}", key, size_of(held[key]),
                                 store, size_of(read[key])));
    }
  }

  const Plan& plan_;
  SimWorld world_{Dice{plan_.seed, plan_.timing, 0, 0}.next()};
  const Context context_{world_};
  Story story_;
  Programs first_{world_, options_for("first")};
  Programs second_{world_, options_for("second"), &first_};
  std::size_t keys_ = 0;
  std::size_t puts_ = 0;
  bool has_second_written_ = false;
  std::map<std::string, sim::KeyHistory> history_;
  std::vector<Violation> violations_;
};

}  // namespace

Report run_with_second_writer(const Plan& plan, Detail detail) {
  return TwoWriters(plan, detail).run();
}

}  // namespace godwit::swarm

// Runs random writes against a replica whose processes crash and whose requests arrive late.
#include "replica/replica_test.h"

namespace godwit::log::replica_test {

/// Clients write through a series of processes, which die at random.
class Workload {
 public:
  explicit Workload(std::uint64_t seed) : machine_(seed) {
    machine_.options.installer.has_other_writers = has_other_writers_;
  }

  std::size_t run() {
    for (int life = 0; life < 8 && !testing::Test::HasFailure(); ++life)
      EXPECT_TRUE(machine_.world.run(live()));
    Node& last = add_node();
    if (!machine_.finish(machine_.start(last))) machine_.finish(machine_.start(last)).value();
    for (const auto& [key, states] : possible_) EXPECT_TRUE(machine_.world.run(check(last, key)));
    machine_.finish(machine_.context.sleep(5min)).value();
    const std::size_t spares = machine_.objects(kSpareKeys).size();
    machine_.finish(last.replica->sweep_spares(last.context)).value();
    machine_.finish(last.replica->installer().wait_until_idle(last.context)).value();
    EXPECT_LE(spares - machine_.objects(kSpareKeys).size(), 3) << "only a crash may leave a spare";
    expect_tidy_store(last);
    return acknowledged_;
  }

 private:
  std::uint64_t below(std::uint64_t limit) { return machine_.world.random() % limit; }

  Node& add_node() {
    Node& node = machine_.add_node();
    Capabilities& claims = node.store.claims;
    claims.server_side_copy = has_copies_;
    claims.put_if_match = claims.remove_if_match = has_conditions_;
    claims.put_if_absent = has_conditions_;
    return node;
  }

  /// Reads a key, whose state must be a possible one, and is certain from then on.
  asio::awaitable<void> check(Node& node, std::string key) {
    const Result<Versions> found = co_await node.versions(key);
    if (!found) {
      EXPECT_TRUE(node.store.conditions.is_dead) << key << ": " << found.error().to_string();
      co_return;
    }
    EXPECT_THAT(possible_[key], testing::Contains(*found)) << key;
    possible_[key] = {*found};
    seen_.insert(found->front());
  }

  asio::awaitable<void> use(Node& node, std::string key) {
    co_await check(node, key);
    while (!node.store.conditions.is_dead && !testing::Test::HasFailure() && below(12) != 0) {
      const auto verb = static_cast<Verb>(below(5));
      const std::string content = (below(2) == 0 ? kLarge : "") + std::to_string(++writes_);
      const Versions next = after(possible_[key].front(), verb, content);
      const Result<void> written = co_await node.write(key, verb, content);
      if (!written && written.error().outcome() != Outcome::not_applied) {
        possible_[key].push_back(next);
        co_return;
      }
      if (written) possible_[key] = {next};
      acknowledged_ += written ? 1U : 0U;
      co_await check(node, key);
      std::ignore = co_await node.context.sleep(kPauses[below(kPauses.size())]);
    }
  }

  asio::awaitable<void> die_later(Node& node, Context until_done) {
    if (co_await until_done.sleep(kPauses[below(kPauses.size())] * below(100) / 10))
      node.store.conditions.is_dead = true;
  }

  asio::awaitable<void> live() {
    Node& node = add_node();
    node.store.conditions.timeouts_per_mille = below(2) == 0 ? 30 : 0;
    if (auto started = co_await machine_.start(node); !started) {
      // The late claim of a failed start can displace the next process.
      EXPECT_THAT(started.error().code(),
                  testing::AnyOf(Code::timed_out, Code::precondition_failed))
          << started.error().to_string();
      co_return;
    }
    CancelSource done;
    TaskGroup killer(machine_.world.executor());
    if (below(2) == 0) killer.spawn(die_later(node, node.context.with_cancel(done.token())));
    TaskGroup clients(machine_.world.executor());
    for (const auto& [key, states] : possible_) clients.spawn(use(node, key));
    co_await clients.join();
    done.cancel();
    co_await killer.join();
    if (node.store.conditions.is_dead) {
      std::ignore = co_await Machine::kill(node);
    } else {
      std::ignore = co_await Machine::close(node);
    }
    if (below(3) == 0) ++machine_.disk;
    machine_.engine.crash(below(2) == 0 ? Crash::power : Crash::process);
    machine_.engine.restart();
  }

  /// Expects the current bodies under their names, and one spare for each other body.
  void expect_tidy_store(Node& node) {
    Objects plain;
    std::multiset<std::string> older;
    for (const auto& [key, states] : possible_) {
      if (!states[0][0].empty()) plain[key] = states[0][0];
      older.insert(states[0].begin() + 1, states[0].end());
    }
    const auto items =
        machine_.finish(node.replica->catalog().scan(node.context, "", {format::REVIEW, ""}, 1000));
    Objects found = machine_.objects();
    // Only a scan will find a body that a dead process has staged under a name without a row.
    std::erase_if(found, [&](const auto& object) {
      return !plain.contains(object.first) && !seen_.contains(object.second);
    });
    EXPECT_EQ(found, plain);
    std::multiset<std::string> spares;
    for (const auto& [name, content] : machine_.objects(kSpareKeys)) spares.insert(content);
    EXPECT_TRUE(std::ranges::includes(spares, older));
    EXPECT_LE(spares.size(), older.size() + items->size());
  }

  static constexpr std::array<Duration, 6> kPauses{0ms, 0ms, 5ms, 50ms, 2s, 40s};

  Machine machine_;
  const bool has_other_writers_ = below(3) == 0;
  const bool has_copies_ = below(4) != 0;
  const bool has_conditions_ = below(2) == 0;
  std::map<std::string, std::vector<Versions>> possible_{
      {"k1", {{""}}}, {"k2", {{""}}}, {"k3", {{""}}}};
  std::set<std::string> seen_;  ///< the contents that a read has returned
  std::size_t writes_ = 0;
  std::size_t acknowledged_ = 0;
};

TEST(ReplicaSimulation, no_crash_or_late_request_loses_a_version_and_the_store_ends_tidy) {
  const char* const wanted = std::getenv("GODWIT_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::stoul(wanted) : 10;
  std::size_t acknowledged = 0;
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    acknowledged += Workload(seed).run();
  }
  EXPECT_TRUE(HasFailure() || acknowledged > 50 * seeds);
}

}  // namespace godwit::log::replica_test

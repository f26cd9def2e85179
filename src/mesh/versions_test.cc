#include "mesh/versions.h"

#include <gtest/gtest.h>

#include <set>

namespace godwit::mesh {
namespace {

using States = std::array<KeyVersions, 3>;

std::vector<Dot> dots_of(const KeyVersions& state) {
  std::vector<Dot> dots;
  for (const Sibling& version : state.versions) dots.push_back(version.dot);
  return dots;
}

/// Explores all orders of puts, deletes and merges at three stores.
struct Explorer {
  /// `survivors` has the puts that no write has seen.
  void explore(const States& stores, const std::set<Dot>& survivors, int writes, int merges) {
    check(stores, survivors);
    for (std::size_t at = 0; at < stores.size(); ++at) {
      for (const bool is_put : {true, false}) {
        if (writes > 0) write(stores, survivors, at, is_put, writes, merges);
      }
      for (const KeyVersions& source : stores) {
        if (merges == 0) break;
        States next = stores;
        next[at] = join(stores[at], source, policy);
        const bool has_changed =
            dots_of(next[at]) != dots_of(stores[at]) || next[at].context != stores[at].context;
        ASSERT_EQ(is_news(source, stores[at]), has_changed);
        if (has_changed) explore(next, survivors, writes, merges - 1);
      }
    }
  }

  void write(States stores, std::set<Dot> survivors, std::size_t at, bool is_put, int writes,
             int merges) {
    KeyVersions& state = stores[at];
    std::erase_if(survivors, [&state](const Dot& dot) { return covers(state.context, dot); });
    const std::string writer(1, static_cast<char>('a' + at));
    Sibling version{{writer, ++state.context[writer]}, {}};
    version.row.set_time(static_cast<std::uint64_t>(writes % 2));  // The clocks prove nothing.
    state.versions.clear();
    if (is_put) survivors.insert(state.versions.emplace_back(version).dot);
    explore(stores, survivors, writes - 1, merges);
  }

  void check(const States& stores, const std::set<Dot>& survivors) {
    ++states;
    const auto& [a, b, c] = stores;
    const std::vector<Dot> dots = dots_of(join(join(a, b, policy), c, policy));
    ASSERT_EQ(std::set(dots.begin(), dots.end()), survivors);
    ASSERT_EQ(dots, dots_of(join(c, join(b, a, policy), policy)));
    ASSERT_EQ(dots, dots_of(join(join(c, a, policy), join(b, c, policy), policy)));
  }

  ConflictPolicy policy;
  std::size_t states = 0;
};

TEST(Versions, converge_on_exactly_the_puts_that_no_write_has_seen) {
  for (const ConflictPolicy policy :
       {ConflictPolicy::last_write_wins, ConflictPolicy::first_write_wins}) {
    Explorer explorer{policy};
    explorer.explore({}, {}, /*writes=*/3, /*merges=*/2);
    EXPECT_GT(explorer.states, 5'000U);
  }
}

}  // namespace
}  // namespace godwit::mesh

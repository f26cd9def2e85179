#pragma once

#include <cstdint>

#include "model/log/search.h"
#include "primary/policy.h"

// The real functions of succession.h and policy.h, on three stores. See README.md.
namespace godwit::log::model::succession {

/// A planted mistake in the arguments or the result of a real function.
enum class Mutant : std::uint8_t {
  none,
  commits_without_a_quorum,
  ignores_an_added_member,
  commits_only_the_first_entry,
  ranks_by_received_entries,
  filling_store_vouches,
  hides_promises,
  trusts_uncommitted_members,
  names_every_target,
  forgets_the_risk_of_a_move,
  proves_every_plan,
  misses_a_reachable_target
};

/// `one_process` follows local_set.cc, and `nodes` follows moves.cc.
enum class Layout : std::uint8_t { one_process, nodes };

/// How often each event may happen in one history. A flag permits any number.
struct Budget {
  std::uint8_t epochs = 3;  ///< failovers, starts and failed attempts, after the first epoch
  std::uint8_t drops = 0;   ///< of members, by `degrade` or after a pause
  std::uint8_t emptyings = 0;
  bool delays_bodies = false;  ///< A target can receive an entry without being complete up to it.
  bool pauses = false;
  bool forces = false;
  bool switches_over = false;
  bool loses_data_dir = false;

  // The remaining fields concern the known counterexamples in README.md.
  bool starts_anew = false;  ///< A process without a LastEpoch can reach only emptied stores.
  bool may_diverge = false;  ///< The only rule on losses is that a lost write gets a review.
};

/// Visits every state within `budget`. Checks that only `async` mode, an operator or the loss of
/// all copies costs an acknowledged write, that no such plan is proven, that a store with the
/// acknowledged writes can take over (G4), and that an undisturbed epoch commits all its entries.
[[nodiscard]] Exploration explore(Layout layout, const Policy& policy, Budget budget,
                                  Mutant mutant = Mutant::none);

}  // namespace godwit::log::model::succession

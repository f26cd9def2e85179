#include "sim/linearizability.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace godwit::sim {
namespace {

using enum Operation::Status;
constexpr const char* kAbsent = "";

Operation write_of(std::string value, int start, int end, Operation::Status status = ok) {
  return {.kind = Operation::Kind::write,
          .value = std::move(value),
          .start = std::chrono::seconds(start),
          .end = std::chrono::seconds(end),
          .status = status};
}

Operation read_of(std::string value, int start, int end) {
  Operation read = write_of(std::move(value), start, end);
  read.kind = Operation::Kind::read;
  return read;
}

Operation only_if(std::string expected, Operation write) {
  write.expected = std::move(expected);
  return write;
}

bool is_linearizable(const KeyHistory& history) { return !check_linearizable(history); }

TEST(Linearizability, a_read_returns_the_last_acknowledged_write) {
  EXPECT_TRUE(is_linearizable({read_of(kAbsent, 0, 1), write_of("x", 2, 3), read_of("x", 4, 5)}));
  EXPECT_FALSE(is_linearizable({write_of("x", 0, 1), write_of("y", 2, 3), read_of("x", 4, 5)}));
  EXPECT_FALSE(is_linearizable({write_of("x", 0, 1), read_of(kAbsent, 2, 3)}));
  EXPECT_FALSE(is_linearizable({write_of("x", 0, 1), write_of(kAbsent, 2, 3), read_of("x", 4, 5)}));
  EXPECT_FALSE(is_linearizable({read_of("x", 0, 1), write_of("x", 2, 3)}));
}

TEST(Linearizability, concurrent_writes_take_effect_in_either_order_but_only_once) {
  const Operation x = write_of("x", 0, 3);
  const Operation y = write_of("y", 1, 2);
  EXPECT_TRUE(is_linearizable({x, y, read_of("x", 4, 5)}));
  EXPECT_TRUE(is_linearizable({x, y, read_of("y", 4, 5)}));
  EXPECT_FALSE(is_linearizable({x, y, read_of("y", 4, 5), read_of("x", 6, 7)}));
}

TEST(Linearizability, a_write_of_unknown_outcome_may_take_effect_late_or_never_but_is_not_undone) {
  const Operation x = write_of("x", 0, 1);
  const Operation y = write_of("y", 2, 3, unknown);
  EXPECT_TRUE(is_linearizable({x, y, read_of("x", 4, 5)}));
  EXPECT_TRUE(is_linearizable({x, y, read_of("x", 4, 5), read_of("y", 6, 7)}));
  EXPECT_FALSE(is_linearizable({x, y, read_of("y", 4, 5), read_of("x", 6, 7)}));
}

TEST(Linearizability, a_refused_write_has_no_effect) {
  EXPECT_FALSE(is_linearizable({write_of("x", 0, 1, not_applied), read_of("x", 2, 3)}));
}

TEST(Linearizability, only_one_of_two_writes_with_the_same_condition_succeeds) {
  const Operation x = only_if(kAbsent, write_of("x", 0, 2));
  EXPECT_FALSE(is_linearizable({x, only_if(kAbsent, write_of("y", 1, 3))}));
  EXPECT_TRUE(is_linearizable({x, only_if(kAbsent, write_of("y", 1, 3, condition_failed))}));
}

TEST(Linearizability, a_failed_condition_is_a_read) {
  const Operation x = write_of("x", 0, 1);
  const Operation y = write_of("y", 2, 3, unknown);
  const Operation refused = only_if("x", write_of("z", 4, 5, condition_failed));
  EXPECT_FALSE(is_linearizable({x, refused}));
  EXPECT_TRUE(is_linearizable({x, y, refused}));
  EXPECT_FALSE(is_linearizable({x, y, refused, read_of("x", 6, 7)}));
}

TEST(Linearizability, a_violation_shows_only_the_operations_that_prove_it) {
  KeyHistory history;
  for (int i = 0; i < 20; ++i) {
    history.push_back(write_of("v" + std::to_string(i), 4 * i, 4 * i + 1));
    history.push_back(read_of("v" + std::to_string(i == 10 ? 9 : i), 4 * i + 2, 4 * i + 3));
  }
  for (Operation& operation : history) operation.details = "node a";
  EXPECT_EQ(check_linearizable(history).value().to_string(),
            "G1: no order of these operations explains their results\n"
            "     36.000 to  37.000 s  put v9                   ok               node a\n"
            "     40.000 to  41.000 s  put v10                  ok               node a\n"
            "     42.000 to  43.000 s  get -> v9                ok               node a");
}

TEST(Linearizability, a_history_that_exceeds_the_search_limit_does_not_pass) {
  const KeyHistory history{write_of("x", 0, 1), write_of("y", 2, 3), read_of("y", 4, 5)};
  EXPECT_TRUE(check_linearizable(history, 1).value().reason.contains("unchecked"));
}

/// Decides linearizability by trying every order, without the reductions of the real search.
bool has_linearization(const KeyHistory& pending, const std::string& value) {
  const auto is_required = [](const Operation& each) { return each.status != unknown; };
  if (std::ranges::none_of(pending, is_required)) return true;
  for (std::size_t i = 0; i < pending.size(); ++i) {
    const Operation& next = pending[i];
    const auto precedes = [&](const Operation& o) { return is_required(o) && o.end < next.start; };
    const bool is_refused = next.status == condition_failed;
    const bool fits = next.is_write() ? next.accepts(value) != is_refused : next.value == value;
    if (!fits || std::ranges::any_of(pending, precedes)) continue;
    KeyHistory rest = pending;
    rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(i));
    if (has_linearization(rest, is_refused ? value : next.value)) return true;
  }
  return false;
}

TEST(Linearizability, the_search_agrees_with_brute_force_on_random_histories) {
  std::mt19937 random(1);
  const auto below = [&](unsigned limit) { return static_cast<int>(random() % limit); };
  const auto any_value = [&] { return std::string(random() % 3, 'x'); };
  for (int round = 0; round < 1000; ++round) {
    KeyHistory history;
    for (int i = 0; i < 6; ++i) {
      const int start = below(10);
      Operation operation = write_of(any_value(), start, start + below(4));
      const int shape = below(7);
      if (shape < 2) operation.kind = Operation::Kind::read;
      if (shape == 2 || shape == 3) operation.expected = any_value();
      if (shape >= 2 && below(3) == 0) operation.status = unknown;
      if (shape == 3) operation.status = condition_failed;
      history.push_back(operation);
    }
    ASSERT_EQ(is_linearizable(history), has_linearization(history, kAbsent))
        << Violation{"the history:", history}.to_string();
  }
}

TEST(FailedWrites, a_failed_write_must_not_replace_a_later_acknowledged_write) {
  const Operation failed = write_of("x", 0, 1, unknown);
  const KeyHistory late{failed, write_of("y", 2, 3), read_of("x", 4, 5)};
  EXPECT_TRUE(is_linearizable(late));
  EXPECT_EQ(check_failed_writes(late).value().evidence.size(), 3U);
  EXPECT_TRUE(
      check_failed_writes({failed, write_of("y", 2, 3), only_if("x", write_of("z", 4, 5))}));
  EXPECT_TRUE(check_failed_writes(
      {write_of(kAbsent, 0, 1, unknown), write_of("y", 2, 3), read_of(kAbsent, 4, 5)}));
}

TEST(FailedWrites, a_failed_write_may_take_effect_until_the_next_acknowledged_write) {
  const Operation failed = write_of("x", 0, 2, unknown);
  EXPECT_FALSE(check_failed_writes({failed, read_of("x", 3, 4), write_of("y", 5, 6)}));
  EXPECT_FALSE(check_failed_writes({failed, write_of("y", 1, 3), read_of("x", 4, 5)}));
  EXPECT_FALSE(check_failed_writes({failed, write_of("y", 3, 5), read_of("x", 4, 6)}));
}

TEST(FailedWrites, a_write_without_a_response_is_not_covered) {
  Operation unanswered = write_of("x", 0, 0, unknown);
  unanswered.end = Operation::kNoResponse;
  EXPECT_FALSE(check_failed_writes({unanswered, write_of("y", 2, 3), read_of("x", 4, 5)}));
}

}  // namespace
}  // namespace godwit::sim

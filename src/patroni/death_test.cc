#include "patroni/death.h"

#include <gtest/gtest.h>

#include <vector>

namespace godwit::patroni {
namespace {

constexpr Evidence kDead{
    .postgres = Port::refused, .patroni = Port::refused, .others = 2, .answering = 2};

template <class Change>
std::string with(Change change) {
  Evidence evidence = kDead;
  change(evidence);
  return what_speaks_for_life(evidence);
}

TEST(Death, is_proven_by_ports_that_refuse_and_standbys_that_hear_nothing) {
  EXPECT_EQ(what_speaks_for_life(kDead), "");
  EXPECT_EQ(with([](Evidence& e) {
              e.patroni = Port::open;
              e.patroni_says_stopped = true;
            }),
            "");
}

TEST(Death, is_not_proven_by_less) {
  EXPECT_NE(with([](Evidence& e) { e.postgres = Port::silent; }), "");
  EXPECT_NE(with([](Evidence& e) { e.postgres = Port::open; }), "");
  EXPECT_NE(with([](Evidence& e) { e.patroni = Port::silent; }), "");
  EXPECT_NE(with([](Evidence& e) { e.patroni = Port::open; }), "");
  EXPECT_NE(with([](Evidence& e) { e.streaming = 1; }), "");
  EXPECT_NE(with([](Evidence& e) { e.answering = 1; }), "");
  EXPECT_NE(with([](Evidence& e) { e.is_paused = true; }), "");
}

TEST(Death, of_a_silent_machine_is_possible_while_others_answer_and_none_hears_it) {
  const Evidence silent{.others = 2, .answering = 2, .streaming = 2};
  EXPECT_TRUE(is_silent(silent));
  const auto is_silent_with = [&](auto change) {
    Evidence evidence = silent;
    change(evidence);
    return is_silent(evidence);
  };
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.postgres = Port::refused; }));
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.patroni = Port::open; }));
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.hearing = 1; }));
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.answering = 1; }));
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.is_paused = true; }));
}

}  // namespace
}  // namespace godwit::patroni

#include "patroni/death.h"

#include <gtest/gtest.h>

namespace godwit::patroni {
namespace {

const Evidence kDead{
    .postgres = Port::refused, .patroni = Port::refused, .others = 2, .responding = 2};

template <class Change>
std::string with(Change change) {
  Evidence evidence = kDead;
  change(evidence);
  return why_not_proven_dead(evidence);
}

TEST(Death, is_proven_by_refused_ports_and_standbys_that_receive_no_wal) {
  EXPECT_EQ(why_not_proven_dead(kDead), "");
  EXPECT_EQ(with([](Evidence& e) {
              e.patroni = Port::open;
              e.patroni_reports_stopped = true;
            }),
            "");
}

TEST(Death, is_not_proven_by_partial_evidence) {
  EXPECT_NE(with([](Evidence& e) { e.postgres = Port::silent; }), "");
  EXPECT_NE(with([](Evidence& e) { e.postgres = Port::open; }), "");
  EXPECT_NE(with([](Evidence& e) { e.patroni = Port::silent; }), "");
  EXPECT_NE(with([](Evidence& e) { e.patroni = Port::open; }), "");
  EXPECT_NE(with([](Evidence& e) { e.streaming = 1; }), "");
  EXPECT_NE(with([](Evidence& e) { e.responding = 1; }), "");
  EXPECT_NE(with([](Evidence& e) { e.veto = "paused"; }), "");
}

TEST(Death, is_suspected_if_no_reachable_member_receives_wal_from_the_leader) {
  const Evidence silent{.others = 2, .responding = 2, .streaming = 2};
  EXPECT_TRUE(is_silent(silent));
  const auto is_silent_with = [&](auto change) {
    Evidence evidence = silent;
    change(evidence);
    return is_silent(evidence);
  };
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.postgres = Port::refused; }));
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.patroni = Port::open; }));
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.recently_contacted = 1; }));
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.responding = 1; }));
  EXPECT_FALSE(is_silent_with([](Evidence& e) { e.veto = "paused"; }));
}

}  // namespace
}  // namespace godwit::patroni

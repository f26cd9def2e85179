#include "daemon/monitoring/node_state.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "http/certificates.h"

namespace godwit::daemon {
namespace {

using std::chrono::days;

const WallTime kNodeTestTime{days(20'000)};

std::vector<std::string> node_problems(const NodeState& node) {
  std::vector<std::string> lines;
  for (const Attention& each : attention_of(node, {.name = "g", .at = kNodeTestTime})) {
    lines.push_back(each.kind + "|" + each.subject.target);
  }
  return lines;
}

TEST(NodeState, warns_two_weeks_before_a_certificate_of_the_group_expires) {
  const auto expiring_in = [](Duration left, const std::string& group) {
    return node_problems({.certificates = {{group, "key", "/c.pem", kNodeTestTime + left}}});
  };
  EXPECT_THAT(expiring_in(days(15), ""), testing::IsEmpty());
  EXPECT_THAT(expiring_in(days(13), ""), testing::ElementsAre("certificate_expiring|"));
  EXPECT_THAT(expiring_in(days(-1), "g"), testing::ElementsAre("certificate_expired|"));
  EXPECT_THAT(expiring_in(days(-1), "other"), testing::IsEmpty());
}

TEST(NodeState, reports_the_disks_of_the_group_that_are_nearly_full) {
  const DiskSpace low{.free = 4 * kGiB, .total = 100 * kGiB};
  const DiskSpace enough{.free = 6 * kGiB, .total = 100 * kGiB};
  const NodeState node{.disks = {{"", "", "/data", low},
                                 {"g", "a", "/a", low},
                                 {"g", "b", "/b", enough},
                                 {"other", "c", "/c", low}}};
  EXPECT_THAT(node_problems(node), testing::ElementsAre("low_space|", "low_space|a"));
}

TEST(NodeState, only_the_ca_that_issued_a_certificate_counts_in_a_bundle) {
  const auto ca = [](const std::string& name, int years_ago) {
    return http::make_ca(name, kNodeTestTime - days(365 * years_ago)).value();
  };
  const http::Identity issuer = ca("issuer", 25);
  const http::Identity own = http::issue_certificate(issuer, "node", {}, kNodeTestTime).value();
  const auto chain = http::parse_certificates(own.key + own.certificate + issuer.certificate);
  const auto bundle = http::parse_certificates(ca("unused", 40).certificate + issuer.certificate +
                                               ca("next", 0).certificate);
  EXPECT_EQ(http::expiry_of_chain(chain), kNodeTestTime + days(365 * 5));
  EXPECT_EQ(http::expiry_of_cas(bundle, chain), kNodeTestTime + days(365 * 5));
  EXPECT_EQ(http::expiry_of_cas(bundle, {}), kNodeTestTime + days(365 * 30));
  EXPECT_THAT(http::parse_certificates("no certificate"), testing::IsEmpty());
}

}  // namespace
}  // namespace godwit::daemon

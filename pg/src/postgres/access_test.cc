#include "postgres/access.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace godwit::postgres {
namespace {

using Json = nlohmann::json;
using testing::ElementsAre;
using testing::IsEmpty;

Json rule(int line, const char* address, const char* netmask, const char* method,
          const char* database = "all") {
  Json made{{"line", line},     {"type", "host"},     {"databases", {database}},
            {"users", {"all"}}, {"address", address}, {"netmask", nullptr},
            {"method", method}};
  if (*netmask != '\0') made["netmask"] = netmask;
  return made;
}

TEST(TrustingLines, match_the_source_address_of_a_proxy) {
  const Json rules{rule(1, "127.0.0.1", "255.255.255.255", "trust"),
                   rule(2, "10.0.0.0", "255.0.0.0", "trust"), rule(3, "::", "::", "trust")};
  EXPECT_THAT(trusting_lines(rules, {"10.1.2.3", "10.9.9.9"}),
              ElementsAre("line 2: host all all 10.0.0.0 255.0.0.0 trust"));
  EXPECT_THAT(trusting_lines(rules, {"192.168.0.1"}), IsEmpty());
  EXPECT_THAT(trusting_lines(rules, {"fd00::1"}), ElementsAre("line 3: host all all :: :: trust"));
}

TEST(TrustingLines, are_ignored_after_a_catch_all_rule) {
  const Json rules{rule(1, "all", "", "scram-sha-256"), rule(2, "samenet", "", "trust"),
                   rule(3, "samenet", "", "trust", "replication")};
  EXPECT_THAT(trusting_lines(rules, {"10.1.2.3"}),
              ElementsAre("line 3: host replication all samenet trust"));
}

TEST(TrustingLines, with_a_host_name_may_match_any_address) {
  EXPECT_THAT(trusting_lines(Json::array({rule(4, ".example.com", "", "trust")}), {"10.1.2.3"}),
              ElementsAre("line 4: host all all .example.com trust"));
}

}  // namespace
}  // namespace godwit::postgres

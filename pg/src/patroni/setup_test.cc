#include "patroni/setup.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace godwit::patroni {
namespace {

using testing::HasSubstr;
using testing::Not;

Plan sample() { return {.scope = "shop", .machines = {"10.0.0.1", "10.0.0.2", "10.0.0.3"}}; }

TEST(Setup, takes_three_addresses) {
  EXPECT_TRUE(check(sample()));
  Plan plan = sample();
  plan.machines.pop_back();
  EXPECT_FALSE(check(plan));
  plan.machines.emplace_back("10.0.0.1");
  EXPECT_THAT(check(plan).error().message(), HasSubstr("twice"));
  plan.machines.back() = "db3";
  EXPECT_THAT(check(plan).error().message(), HasSubstr("'db3' is not an IP address"));
  plan = sample();
  plan.scope = "a b";
  EXPECT_FALSE(check(plan));
}

TEST(Setup, gives_each_machine_files_of_its_own_with_the_same_passwords) {
  const Passwords passwords{{kSuperuser, "s1"}, {kReplicator, "r1"}, {kMonitor, "m1"}};
  const std::vector<SetupFile> files = files_of(sample(), 1, passwords);
  ASSERT_EQ(files.size(), 4U);
  EXPECT_THAT(files[0].text, HasSubstr("ETCD_NAME=\"shop-2\"\n"));
  EXPECT_THAT(files[0].text, HasSubstr("shop-1=https://10.0.0.1:2380,shop-2="));
  const std::string& patroni = files[1].text;
  EXPECT_THAT(patroni, HasSubstr("\nname: \"shop-2\"\n"));
  EXPECT_THAT(patroni, HasSubstr("      username: \"postgres\"\n      password: \"s1\"\n"));
  EXPECT_THAT(patroni, HasSubstr("    - \"10.0.0.3:2379\"\n"));
  EXPECT_THAT(patroni, HasSubstr("    synchronous_mode: true\n"));
  EXPECT_THAT(config_section(sample(), 1), HasSubstr("read_write = \"10.0.0.2:5000\"\n"));
  for (const SetupFile& file : files) {
    const bool has_secret = file.text.contains("s1") || file.text.contains("m1");
    EXPECT_EQ(has_secret, !file.owner.empty()) << file.path;
  }
}

TEST(Setup, waits_for_a_quorum_where_patroni_can) {
  Plan plan = sample();
  plan.patroni = 4;
  EXPECT_EQ(dynamic_settings(plan)["synchronous_mode"], "quorum");
}

TEST(Setup, reads_the_secrets_that_it_has_written_and_rejects_a_damaged_copy) {
  const Secrets secrets{.passwords = {{kSuperuser, "s"}, {kReplicator, "r"}, {kMonitor, "m"}},
                        .ca = http::make_ca("shop CA", WallTime()).value()};
  const std::string text = secrets_file(secrets);
  Secrets parsed = parse_secrets(text).value();
  EXPECT_EQ(secrets_file(parsed), text);
  EXPECT_EQ(parse_secrets("*:*:*:postgres:s\n").error().code(), Code::corrupted);
  EXPECT_EQ(parse_secrets(text.substr(0, text.size() - 9)).error().code(), Code::corrupted);

  const auto files = certificate_files(sample(), 0, parsed.ca, WallTime());
  for (const SetupFile& file : files.value()) {
    EXPECT_EQ(file.text.contains("PRIVATE KEY"), !file.owner.empty()) << file.path;
    EXPECT_THAT(file.text, Not(HasSubstr(secrets.ca.key)));
  }
  parsed.ca.key = http::make_ca("another CA", WallTime()).value().key;
  EXPECT_EQ(certificate_files(sample(), 0, parsed.ca, WallTime()).error().code(), Code::corrupted);
}

}  // namespace
}  // namespace godwit::patroni

#include "coordination/group_file.h"

#include <gtest/gtest.h>

namespace godwit {
namespace {

using namespace std::chrono_literals;

GroupRecord full_record() {
  GroupRecord record{.group = "backups"};
  record.snapshot.revision = 7;
  record.snapshot.state = {
      .epoch = 4'000'000'000,
      .primary = "sgp1",
      .members = {{.name = "ams3", .standing = Standing::behind, .is_paused = true},
                  {.name = "nyc3", .is_leaving = true, .is_displaced = true},
                  {.name = "sgp1", .standing = Standing::in_sync}},
      .failovers = {.last = WallTime(123ns), .day = WallTime(-24h), .that_day = 2},
      .failover_is_paused = true,
      .lease = 5,
      .changes = 9,
      .successor = "fra1",
      .is_forced = true,
      .inherits_commits = true,
      .forced_epoch = 3,
      .may_lack_commits = true,
      .failbacks = {.last = WallTime(456ns), .relapses = 2},
      .veto = {.changes = 3, .is_set = true}};
  return record;
}

TEST(GroupFile, decodes_what_was_encoded) {
  EXPECT_EQ(decode_group(encode_group(full_record())).value(), full_record());
  EXPECT_EQ(decode_group(encode_group({})).value(), GroupRecord());
}

TEST(GroupFile, is_rejected_when_truncated_or_corrupted) {
  const std::string text = encode_group(full_record());
  for (std::size_t i = 0; i < text.size(); ++i) {
    EXPECT_FALSE(decode_group(std::string_view(text).substr(0, i))) << "truncated at " << i;
    for (const int bit : {1, 4, 16, 64}) {
      std::string changed = text;
      changed[i] = static_cast<char>(changed[i] ^ bit);
      EXPECT_FALSE(decode_group(changed)) << "changed at " << i;
    }
  }
  const auto damaged = decode_group(text + " ");
  ASSERT_FALSE(damaged);
  EXPECT_EQ(damaged.error().code(), Code::corrupted);
  EXPECT_NE(damaged.error().hint().find("backup"), std::string::npos);
}

TEST(GroupFile, another_format_is_reported_before_the_checksum_is_checked) {
  const auto newer = decode_group("godwit-group 99 whatever comes here\n");
  ASSERT_FALSE(newer);
  EXPECT_EQ(newer.error().code(), Code::unsupported);
  EXPECT_NE(newer.error().message().find("format 9"), std::string::npos);
  EXPECT_EQ(decode_group("godwit-group 2 00000000\n").error().code(), Code::unsupported);
}

}  // namespace
}  // namespace godwit

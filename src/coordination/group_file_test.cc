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
      .fenced = {"ams3", "nyc3"},
      .failovers = {.last = WallTime(123ns), .day = WallTime(-24h), .that_day = 2},
      .failover_is_paused = true,
      .lease = 5,
      .changes = 9,
      .paused = {"ams3"},
      .successor = "fra1"};
  return record;
}

TEST(GroupFile, decodes_what_was_encoded) {
  EXPECT_EQ(decode_group(encode_group(full_record())).value(), full_record());
  EXPECT_EQ(decode_group(encode_group({})).value(), GroupRecord());
}

TEST(GroupFile, format_1_is_read_without_its_leases) {
  const auto record = decode_group(R"(godwit-group 1 10a82bd9
{
  "group": "backups",
  "last_token": 9,
  "leases": {
    "primary": {
      "holder": "node-a",
      "token": 9,
      "ttl_ns": 10000000000
    }
  },
  "revision": 7,
  "state": {
    "epoch": 3,
    "failovers": {
      "day_ns": 0,
      "last_ns": 0,
      "that_day": 0
    },
    "fenced": [],
    "primary": "sgp1",
    "primary_region": "singapore"
  }
}
)");
  ASSERT_TRUE(record) << record.error().message();
  EXPECT_EQ(record->group, "backups");
  EXPECT_EQ(record->snapshot.revision, 7U);
  const GroupState state{.epoch = 3, .primary = "sgp1"};
  EXPECT_EQ(record->snapshot.state, state);
}

TEST(GroupFile, format_2_is_read_without_its_holder) {
  const auto record = decode_group(R"(godwit-group 2 0e8fc821
{
  "group": "backups",
  "revision": 7,
  "state": {
    "changes": 0,
    "epoch": 3,
    "failover_is_paused": true,
    "failovers": {
      "day_ns": 0,
      "last_ns": 123,
      "that_day": 1
    },
    "fenced": [
      "ams3"
    ],
    "holder": {
      "node": "node-a",
      "term": 4
    },
    "lease": 0,
    "marked": true,
    "primary": "sgp1",
    "primary_region": "singapore"
  }
}
)");
  ASSERT_TRUE(record) << record.error().message();
  const GroupState state{.epoch = 3,
                         .primary = "sgp1",
                         .fenced = {"ams3"},
                         .failovers = {.last = WallTime(123ns), .that_day = 1},
                         .failover_is_paused = true};
  EXPECT_EQ(record->snapshot, (GroupSnapshot{.state = state, .revision = 7}));
}

TEST(GroupFile, is_rejected_when_truncated_or_corrupted) {
  const std::string text = encode_group(full_record());
  for (std::size_t i = 0; i < text.size(); ++i) {
    EXPECT_FALSE(decode_group(std::string_view(text).substr(0, i))) << "truncated at " << i;
    for (const int bit : {1, 4, 16, 64}) {
      std::string changed = text;
      changed[i] = static_cast<char>(changed[i] ^ bit);
      // The checksum does not cover the format number, and the older format parses identically.
      if (changed.starts_with("godwit-group 2")) continue;
      EXPECT_FALSE(decode_group(changed)) << "changed at " << i;
    }
  }
  const auto damaged = decode_group(text + " ");
  ASSERT_FALSE(damaged);
  EXPECT_EQ(damaged.error().code(), Code::corrupted);
  EXPECT_NE(damaged.error().hint().find("backup"), std::string::npos);
}

TEST(GroupFile, a_newer_format_is_reported_before_the_checksum_is_checked) {
  const auto newer = decode_group("godwit-group 4 whatever comes here\n");
  ASSERT_FALSE(newer);
  EXPECT_EQ(newer.error().code(), Code::unsupported);
  EXPECT_NE(newer.error().message().find("format 4"), std::string::npos);
  EXPECT_EQ(decode_group("godwit-group 0 00000000\n").error().code(), Code::corrupted);
}

}  // namespace
}  // namespace godwit

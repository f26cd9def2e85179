#include "codec/codec.h"

#include <gtest/gtest.h>

#include "godwit/replicated_store.h"

namespace godwit::codec {
namespace {

TEST(CallCodec, a_status_survives_and_every_truncation_is_rejected) {
  GroupStatus status{.name = "g", .epoch = 7, .refusal = Refusal{.why = "full"}};
  status.targets.push_back({.name = "t", .state = State::paused, .lag = Duration(-5)});
  status.targets[0].counts.replication_time.add(std::chrono::seconds(2));
  const std::string bytes = encode(status);
  const GroupStatus copy = decode<GroupStatus>(bytes).value();
  EXPECT_EQ(to_json(copy), to_json(status));
  EXPECT_EQ(copy.targets.at(0).counts.replication_time.sum(), std::chrono::seconds(2));
  // An empty message is valid. The size in its frame reveals that truncation.
  for (std::size_t size = 1; size < bytes.size(); ++size)
    EXPECT_FALSE(decode<GroupStatus>(bytes.substr(0, size))) << size;
  EXPECT_FALSE(decode<GroupStatus>(bytes + "x"));
}

TEST(CallCodec, an_error_keeps_all_its_properties) {
  const std::optional error = Error(Code::timed_out, "late")
                                  .with(Outcome::applied)
                                  .with(Reason::insufficient_acks)
                                  .with_hint("wait")
                                  .with_retry_after(std::chrono::seconds(1))
                                  .at({.store = "s", .key = "k"});
  EXPECT_EQ(decode<std::optional<Error>>(encode(error)).value(), error);
}

TEST(CallCodec, a_condition_travels_and_a_pointer_does_not) {
  Receipt receipt;
  const WriteOptions options{.expected = Expected{Version{.epoch = 3}}, .receipt = &receipt};
  const WriteOptions copy = decode<WriteOptions>(encode(options)).value();
  EXPECT_EQ(copy.expected.value().version.value().epoch, 3U);
  EXPECT_EQ(copy.receipt, nullptr);
}

TEST(CallCodec, the_bytes_are_those_of_the_protocol_buffers_specification) {
  EXPECT_EQ(encode(150, std::string("testing"), std::tuple(150), std::vector{1, 2}),
            "\x08\x96\x01\x12\x07testing\x1a\x03\x08\x96\x01\x20\x01\x20\x02");
}

struct OlderOptions {
  std::string key;
  std::size_t most = 1000;
};
struct NewerOptions {
  std::string key;
  std::size_t most = 1000;
  bool dry_run = false;
};

TEST(CallCodec, a_release_can_add_a_field_to_a_result) {
  const std::vector newer{NewerOptions{"a", 1, true}, NewerOptions{"b", 2, true}};
  EXPECT_EQ(decode<std::vector<OlderOptions>>(encode(newer)).value().at(1).key, "b");
  EXPECT_EQ(decode<NewerOptions>(encode(OlderOptions{"a", 5})).value().most, 5U);
}

TEST(CallCodec, an_older_server_rejects_a_new_option_only_if_it_is_set) {
  const auto serve = decode_arguments<std::tuple<OlderOptions>>;
  EXPECT_TRUE(serve(encode(NewerOptions{.key = "a"})));
  EXPECT_EQ(serve(encode(NewerOptions{.dry_run = true})).error().code(), Code::unsupported);
}

TEST(CallCodec, zero_differs_from_a_default_and_from_an_absent_value) {
  EXPECT_EQ(decode<OlderOptions>(encode(OlderOptions{.most = 0})).value().most, 0U);
  EXPECT_EQ(decode<std::optional<int>>(encode(std::optional(0))).value(), 0);
  EXPECT_TRUE(decode<WriteOptions>(encode(WriteOptions{.expected = Expected()}))->expected);
}

TEST(CallCodec, a_value_that_does_not_fit_its_type_is_rejected) {
  EXPECT_EQ(decode<Mode>(encode(99)).error().code(), Code::unsupported);
  EXPECT_EQ(decode<std::uint8_t>(encode(256)).error().code(), Code::corrupted);
  EXPECT_EQ(decode<std::string>(encode(1)).error().code(), Code::corrupted);
}

TEST(CallCodec, a_short_message_cannot_demand_much_memory) {
  // Each of these elements takes two bytes in the message.
  const std::string empty_statuses = encode(std::vector<std::string>(100'000));
  ASSERT_GT(100'000 * sizeof(GroupStatus), Decoder::memory_for(empty_statuses.size()));
  EXPECT_EQ(decode<std::vector<GroupStatus>>(empty_statuses).error().code(), Code::corrupted);
  EXPECT_EQ(decode<std::vector<std::string>>(empty_statuses).value().size(), 100'000U);
}

}  // namespace
}  // namespace godwit::codec

#include "node/calls/call_codec.h"

#include <gtest/gtest.h>

#include "godwit/replicated_store.h"

namespace godwit::node::codec {
namespace {

TEST(CallCodec, a_status_survives_and_every_truncation_is_rejected) {
  GroupStatus status{.name = "g", .epoch = 7, .refusal = Refusal{.why = "full"}};
  status.targets.push_back({.name = "t", .state = State::paused, .lag = Duration(-5)});
  status.targets[0].counts.replication_time.add(std::chrono::seconds(2));
  const std::string bytes = encode(status);
  const GroupStatus copy = decode<GroupStatus>(bytes).value();
  EXPECT_EQ(to_json(copy), to_json(status));
  EXPECT_EQ(copy.targets.at(0).counts.replication_time.sum(), std::chrono::seconds(2));
  for (std::size_t size = 0; size < bytes.size(); ++size)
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

TEST(CallCodec, the_layout_changes_with_a_nested_field_or_an_enum) {
  EXPECT_NE((layout<std::vector<std::tuple<bool>>>()),
            (layout<std::vector<std::tuple<bool, bool>>>()));
  EXPECT_NE(layout<Mode>(), layout<Standing>());
}

}  // namespace
}  // namespace godwit::node::codec

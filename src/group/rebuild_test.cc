// What clients see after a catalog has been rebuilt from one store.
#include "support/group_fixture.h"
#include "transfer/attributes.h"

namespace godwit::group {
namespace {

using RebuildTest = GroupFixture;

TEST_F(RebuildTest, a_copy_keeps_a_checksum_that_followed_the_body) {
  open({"sgp1", "nyc3"});
  transfer::Attributes checksum{.kind = transfer::ChecksumKind::crc32};
  MemoryBody body("data");
  const transfer::Incoming streamed{
      .body = &body, .size = 4, .s3_etag = true, .may_buffer = false, .digest = [] {
        return "1234";
      }};
  ASSERT_TRUE(run(group_->put(context_, "k", streamed, {.attributes = checksum.encode()})));
  wait(5s);
  close();

  options_.data_dir = "/new";
  open({"nyc3"});
  wait(1min);
  const Result<Head> head = run(group_->head(context_, "k", {}));
  ASSERT_TRUE(head) << head.error().to_string();
  checksum.digest = "1234";
  EXPECT_EQ(head->info.attributes, checksum.encode());
  EXPECT_TRUE(head->info.metadata.user.empty());
}

}  // namespace
}  // namespace godwit::group

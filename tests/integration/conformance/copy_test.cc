// Contract of server-side copies.
#include "integration/conformance/fixture.h"

namespace godwit::conformance {
namespace {

class NoCopy : public Conformance {
 protected:
  void expect_copies_to_be_rejected() {
    ASSERT_TRUE(put("from", "bytes"));
    ASSERT_EQ(copy("from", "to").error().code(), Code::unsupported);
    ASSERT_EQ(get("to").error().code(), Code::not_found);
  }
};
INSTANTIATE_TEST_SUITE_P(Local, NoCopy, testing::ValuesIn(local_kinds(is_coded)), name_of);

TEST_P(NoCopy, a_store_that_compresses_or_encrypts_offers_no_copies_or_client_uploads) {
  EXPECT_FALSE(can().server_side_copy);
  EXPECT_FALSE(can().s3_uploads);
  expect_copies_to_be_rejected();
}

class Copy : public NoCopy {
 protected:
  void SetUp() override {
    if (can().server_side_copy) return;
    expect_copies_to_be_rejected();
    GTEST_SKIP() << "the server has no server-side copy";
  }
};
GODWIT_CONFORMANCE_IF(Copy, std::not_fn(is_coded));

TEST_P(Copy, keeps_or_replaces_metadata) {
  PutOptions options;
  options.metadata.content_type = "text/plain";
  options.metadata.user["a"] = "1";
  options.metadata.tags["t"] = "2";
  ASSERT_TRUE(put("from", "bytes", options));
  ASSERT_TRUE(copy("from", "d/kept"));
  EXPECT_EQ(get("d/kept").value(), "bytes");
  const Metadata kept = head("d/kept")->metadata;
  EXPECT_EQ(kept.user, options.metadata.user);
  EXPECT_EQ(kept.tags, options.metadata.tags);
  EXPECT_EQ(kept.content_type, "text/plain");
  CopySource from = source("from");
  from.metadata = MetadataFrom::options;
  PutOptions replaced;
  replaced.metadata.user["b"] = "2";
  ASSERT_TRUE(copy(from, "replaced", replaced));
  EXPECT_EQ(head("replaced")->metadata.user, replaced.metadata.user);
  EXPECT_EQ(head("from")->metadata.user, options.metadata.user);
}

TEST_P(Copy, keeps_the_etag_where_etags_are_md5s) {
  const std::string bytes = random_bytes(300'000, 1);
  const std::string etag = put("from", bytes)->etag;
  const auto copied = copy("from", "to");
  ASSERT_TRUE(copied) << copied.error().to_string();
  if (can().put_returns_md5) {
    EXPECT_EQ(copied->etag, etag);
  }
  EXPECT_EQ(head("to")->etag, copied->etag);
  EXPECT_TRUE(get("to").value() == bytes);
}

TEST_P(Copy, a_missing_source_is_not_found_and_creates_nothing) {
  const auto copied = copy("nothing", "to");
  ASSERT_FALSE(copied);
  EXPECT_EQ(copied.error().code(), Code::not_found);
  EXPECT_TRUE(keys().empty());
}

TEST_P(Copy, replaces_an_existing_object) {
  ASSERT_TRUE(put("from", "new"));
  ASSERT_TRUE(put("to", "something longer, of old"));
  ASSERT_TRUE(copy("from", "to"));
  EXPECT_EQ(get("to").value(), "new");
  EXPECT_EQ(get("from").value(), "new");
}

TEST_P(Copy, onto_itself_changes_metadata_and_no_byte) {
  PutOptions options;
  options.metadata.user["a"] = "1";
  const std::string bytes = random_bytes(300'000, 1);
  ASSERT_TRUE(put("k", bytes, options));
  CopySource from = source("k");
  from.metadata = MetadataFrom::options;
  PutOptions replaced;
  replaced.metadata.user["b"] = "2";
  const auto copied = copy(from, "k", replaced);
  ASSERT_TRUE(copied) << copied.error().to_string();
  EXPECT_TRUE(get("k").value() == bytes);
  EXPECT_EQ(head("k")->metadata.user, replaced.metadata.user);
}

TEST_P(Copy, onto_itself_without_a_change_loses_nothing) {
  PutOptions options;
  options.metadata.user["a"] = "1";
  ASSERT_TRUE(put("k", "bytes", options));
  // S3 rejects a copy that changes nothing; other stores may accept the copy.
  const auto copied = copy("k", "k");
  if (!copied) {
    EXPECT_EQ(copied.error().code(), Code::invalid_argument) << copied.error().to_string();
  }
  EXPECT_EQ(get("k").value(), "bytes");
  EXPECT_EQ(head("k")->metadata.user, options.metadata.user);
}

}  // namespace
}  // namespace godwit::conformance

#include "replica/format/stored_attributes.h"

#include <gtest/gtest.h>

#include "transfer/attributes.h"

namespace godwit::replica {
namespace {

/// Returns the content of an upload whose parts all differ in size.
catalog::Content uploaded_content(std::uint32_t parts) {
  transfer::Attributes attributes{.kind = transfer::ChecksumKind::sha256,
                                  .digest = std::string(32, 'w'),
                                  .is_composite = true,
                                  .part_count = parts};
  for (Bytes i = 0; i < parts; ++i) attributes.parts.push_back({i + 1, std::string(32, 'p')});
  return {.etag = std::string(32, 'a') + "-" + std::to_string(parts),
          .attributes = attributes.encode()};
}

catalog::Content rebuilt_content(const catalog::Content& written, Metadata metadata = {},
                                 Bytes size_when_read = 100) {
  store_attributes(metadata, "k", 100, written);
  catalog::Content content;
  restore_attributes({.size = size_when_read, .metadata = metadata}, content);
  return content;
}

TEST(StoredAttributes, restore_the_etag_and_all_checksums) {
  EXPECT_EQ(rebuilt_content(uploaded_content(20)), uploaded_content(20));
}

TEST(StoredAttributes, do_not_apply_to_other_bytes) {
  EXPECT_EQ(rebuilt_content(uploaded_content(3), {}, 101), catalog::Content());
}

TEST(StoredAttributes, give_way_to_the_limit_on_metadata) {
  for (const std::uint32_t parts : {100U, 1000U}) {
    const catalog::Content content = rebuilt_content(uploaded_content(parts));
    const auto attributes = transfer::Attributes::decode(content.attributes);
    EXPECT_EQ(content.etag, uploaded_content(parts).etag);
    EXPECT_EQ(attributes.digest, std::string(32, 'w'));
    EXPECT_EQ(attributes.parts.size(), parts == 100 ? parts : 0);
  }
  const Metadata full{.user = {{"note", std::string(1900, 'x')}}};
  EXPECT_EQ(rebuilt_content(uploaded_content(3), full), catalog::Content());
}

TEST(StoredAttributes, merge_the_block_checksums_until_they_fit) {
  using transfer::BlockChecksums;
  BlockChecksums written;
  for (std::uint32_t crc = 0; crc < 1000; ++crc)
    written.append(BlockChecksums::of_whole(BlockChecksums::kBlockSize, crc));
  catalog::Content content;
  set_checksums(content, written);
  for (const auto& [note_size, blocks] : {std::pair(0U, 125U), std::pair(1400U, 16U)}) {
    ObjectInfo object{.size = written.size(),
                      .metadata = {.user = {{"note", std::string(note_size, 'x')}}}};
    store_attributes(object.metadata, "k", object.size, content);
    catalog::Content rebuilt;
    restore_attributes(object, rebuilt);
    const BlockChecksums restored = checksums_in(&rebuilt, object.size);
    EXPECT_EQ(restored.blocks().size(), blocks);
    EXPECT_EQ(restored.crc(), written.crc());
  }
}

TEST(StoredAttributes, add_nothing_to_a_small_object_without_a_checksum) {
  Metadata metadata;
  store_attributes(metadata, "k", 100, {.etag = std::string(32, 'a')});
  EXPECT_EQ(metadata, Metadata());
}

}  // namespace
}  // namespace godwit::replica

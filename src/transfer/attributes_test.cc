#include "transfer/attributes.h"

#include <gtest/gtest.h>

#include "base/checksum.h"

namespace godwit::transfer {
namespace {

std::string checksum_of_text(ChecksumKind kind, std::string_view text) {
  Checksummer checksum(kind);
  checksum.update(as_bytes(text));
  return checksum.digest();
}

TEST(Attributes, combined_crcs_equal_the_published_check_values) {
  for (const auto& [kind, check] : {std::pair{ChecksumKind::crc32, "cbf43926"},
                                    {ChecksumKind::crc32c, "e3069283"},
                                    {ChecksumKind::crc64nvme, "ae8b14860a799888"}}) {
    std::vector<Attributes::Part> parts;
    for (const std::string_view text : {"12", "34", "56789", ""}) {
      parts.push_back({text.size(), checksum_of_text(kind, text)});
    }
    EXPECT_EQ(to_hex(as_bytes(combined_crc(kind, parts))), check);
  }
}

TEST(Attributes, survive_encoding_and_truncated_text_decodes_as_empty) {
  const Attributes attributes{.kind = ChecksumKind::crc32,
                              .digest = "abcd",
                              .is_composite = true,
                              .part_count = 3,
                              .parts = {{7, "1111"}, {7, "2222"}, {0, "3333"}},
                              .request = "r"};
  const std::string text = attributes.encode();
  EXPECT_EQ(Attributes::decode(text + "a later field"), attributes);
  for (std::size_t size = 0; size < text.size(); ++size) {
    EXPECT_EQ(Attributes::decode(text.substr(0, size)), Attributes());
  }
  EXPECT_EQ(Attributes().encode(), "");
}

TEST(Attributes, too_many_parts_lose_their_digests_and_then_their_sizes) {
  Attributes attributes{.kind = ChecksumKind::crc32, .digest = "abcd", .part_count = 10'000};
  attributes.parts.assign(10'000, {8 * kMiB, "1234"});
  EXPECT_EQ(Attributes::decode(attributes.encode()).parts.at(9'999), Attributes::Part{8 * kMiB});
  for (std::size_t i = 0; i < attributes.parts.size(); ++i) attributes.parts[i].size += i;
  const std::string text = attributes.encode();
  attributes.parts.clear();
  EXPECT_EQ(Attributes::decode(text), attributes);
}

}  // namespace
}  // namespace godwit::transfer

#include "transfer/verified_body.h"

#include <gtest/gtest.h>

#include <utility>

#include "base/checksum.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"

namespace godwit::transfer {
namespace {

constexpr Bytes kBlock = BlockChecksums::kBlockSize;

std::string numbered_bytes(Bytes size) {
  std::string bytes;
  while (bytes.size() < size) bytes += std::to_string(bytes.size()) + std::string(500, ' ');
  return bytes.substr(0, size);
}

BlockChecksums blocks_in(std::string_view bytes) {
  BlockChecksums checksums;
  checksums.update(as_bytes(bytes));
  return checksums;
}

void expect_describes(const BlockChecksums& checksums, std::string_view bytes) {
  EXPECT_EQ(checksums.size(), bytes.size());
  EXPECT_EQ(checksums.crc(), crc32c(as_bytes(bytes)));
  for (const auto& [offset, size, crc] : checksums.blocks())
    EXPECT_EQ(crc, crc32c(as_bytes(bytes.substr(offset, size)))) << offset;
}

TEST(BlockChecksums, do_not_depend_on_how_the_bytes_arrive) {
  const std::string bytes = numbered_bytes(2 * kBlock + 5);
  BlockChecksums in_pieces;
  for (Bytes at = 0; at < bytes.size(); at += 70'001)
    in_pieces.update(as_bytes(std::string_view(bytes).substr(at, 70'001)));
  EXPECT_EQ(in_pieces.encode(), blocks_in(bytes).encode());
  EXPECT_EQ(in_pieces.blocks().size(), 3U);
  expect_describes(in_pieces, bytes);
}

TEST(BlockChecksums, of_parts_of_any_size_describe_the_upload_however_coarsely) {
  std::string upload;
  BlockChecksums checksums;
  for (const Bytes size : {kBlock + 1, Bytes{0}, 2 * kBlock, Bytes{7}, Bytes{9}}) {
    upload += numbered_bytes(size);
    checksums.append(blocks_in(numbered_bytes(size)));
  }
  for (const std::size_t limit : {9U, 3U, 1U}) {
    checksums.coarsen(limit);
    EXPECT_LE(checksums.blocks().size(), limit);
    expect_describes(BlockChecksums::decode(checksums.encode()), upload);
  }
}

TEST(BlockChecksums, of_a_huge_body_are_bounded) {
  BlockChecksums checksums;
  for (std::size_t i = 0; i <= BlockChecksums::kMaxBlocks; ++i)
    checksums.append(BlockChecksums::of_whole(kBlock, 1));
  EXPECT_EQ(checksums.blocks().front().size, 2 * kBlock);
  EXPECT_EQ(BlockChecksums::decode(checksums.encode()).size(), 16 * kGiB + kBlock);
}

TEST(BlockChecksums, that_are_truncated_are_unknown) {
  std::string text = blocks_in(numbered_bytes(kBlock + 1)).encode();
  text.pop_back();
  EXPECT_TRUE(BlockChecksums::decode(text).blocks().empty());
}

/// The parameter is the size of the reader's buffer.
class VerifiedBodyTest : public testing::TestWithParam<Bytes> {
 protected:
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  std::string damaged_at(std::initializer_list<Bytes> offsets) const {
    std::string bytes = good_;
    for (const Bytes offset : offsets) bytes[offset] ^= 1;
    return bytes;
  }
  Verification verification() { return {expected_, release_}; }
  /// Reads `body` into `received_`. Returns false after an error, which must be corrupted.
  bool drain(Body& body) {
    received_.clear();
    std::vector<std::byte> buffer(GetParam());
    while (true) {
      const Result<std::size_t> count = run(body.read(buffer));
      if (!count) {
        EXPECT_EQ(count.error().code(), Code::corrupted);
      }
      if (count.value_or(0) == 0) return count.has_value();
      received_ += as_text(std::span(buffer).first(*count));
    }
  }
  /// Like `drain`, for a store that holds `stored`. The first GET is not widened.
  bool read(const std::string& stored, std::optional<ByteRange> range = {}) {
    run(test::put_object(context_, *store_, key_, stored)).value();
    const GetOptions wanted{.range = range};
    GetResult got = run(store_->get(context_, key_, wanted)).value();
    run(verify_range(context_, {*store_, key_, wanted, got.info.etag}, got, wanted, verification()))
        .value();
    return drain(*got.body);
  }

  SimWorld world_{1};
  const Context context_{world_};
  const std::unique_ptr<Store> store_ = make_memory_store(world_, "a");
  const std::string key_ = "k";
  const std::string good_ = numbered_bytes(3 * kBlock + 100);
  Checksums expected_{blocks_in(good_)};
  Release release_ = Release::after_check;
  std::string received_;
};

INSTANTIATE_TEST_SUITE_P(Buffers, VerifiedBodyTest, testing::Values(50'000, kBlock));

TEST_P(VerifiedBodyTest, a_range_fails_only_if_one_of_its_blocks_is_damaged) {
  for (const Bytes flip : {kBlock - 1, kBlock, good_.size() - 1}) {
    for (const Bytes offset : {Bytes{0}, kBlock - 1, kBlock, good_.size() - 1}) {
      for (const Bytes size : {Bytes{2}, kBlock, ~Bytes{0}}) {
        const std::string wanted = good_.substr(offset, size);
        const bool is_hit = offset / kBlock <= flip / kBlock &&
                            flip / kBlock <= (offset + wanted.size() - 1) / kBlock;
        ASSERT_EQ(read(damaged_at({flip}), ByteRange{offset, size}), !is_hit);
        ASSERT_TRUE(is_hit ? wanted.starts_with(received_) : received_ == wanted)
            << flip << ' ' << offset << ' ' << size;
      }
    }
  }
}

TEST_P(VerifiedBodyTest, a_small_range_needs_at_most_two_blocks) {
  EXPECT_EQ(widened({ByteRange{kBlock, 4 * kKiB}}, expected_.crcs).range->size, kBlock);
  EXPECT_EQ(widened({ByteRange{kBlock - 1, 4 * kKiB}}, expected_.crcs).range->size, 2 * kBlock);
  EXPECT_TRUE(read(damaged_at({0, 2 * kBlock}), ByteRange{kBlock, 4 * kKiB}));
}

TEST_P(VerifiedBodyTest, a_source_that_ends_early_is_damaged) {
  GetResult got{{.size = good_.size()}, std::make_unique<MemoryBody>(good_.substr(0, kBlock + 9))};
  verify_whole(world_, got, verification());
  EXPECT_FALSE(drain(*got.body));
}

TEST_P(VerifiedBodyTest, no_byte_of_a_damaged_block_is_returned) {
  EXPECT_FALSE(read(damaged_at({2 * kBlock - 1})));
  EXPECT_TRUE(received_ == good_.substr(0, kBlock));
}

TEST_P(VerifiedBodyTest, a_copy_never_receives_the_end_of_a_damaged_block) {
  release_ = Release::at_once;
  EXPECT_FALSE(read(damaged_at({0})));
  EXPECT_LT(received_.size(), kBlock);
  EXPECT_TRUE(read(good_) && received_ == good_);
}

TEST_P(VerifiedBodyTest, an_object_of_the_wrong_size_is_damaged) {
  for (const std::string& stored : {std::string(), good_.substr(0, kBlock), good_ + "x"})
    EXPECT_FALSE(read(stored)) << stored.size();
}

TEST_P(VerifiedBodyTest, an_md5_verifies_a_range_too) {
  expected_ = {.md5 = to_hex(md5(as_bytes(good_)))};
  EXPECT_FALSE(read(damaged_at({0}), ByteRange{kBlock, 9}));
  EXPECT_TRUE(read(good_, ByteRange{kBlock, 9}));
  EXPECT_EQ(received_, good_.substr(kBlock, 9));
}

TEST_P(VerifiedBodyTest, an_object_that_is_replaced_between_two_gets_is_not_damaged) {
  run(test::put_object(context_, *store_, key_, good_)).value();
  const GetOptions wanted{.range = ByteRange{1, 1}};
  GetResult got = run(store_->get(context_, key_, wanted)).value();
  run(test::put_object(context_, *store_, key_, "new")).value();
  const auto opened = run(
      verify_range(context_, {*store_, key_, wanted, got.info.etag}, got, wanted, verification()));
  EXPECT_EQ(opened.error().code(), Code::precondition_failed);
}

}  // namespace
}  // namespace godwit::transfer

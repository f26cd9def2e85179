#include "transfer/verified_body.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "world/io_threads.h"

namespace godwit::transfer {
namespace {

using Block = BlockChecksums::Block;

/// The most bytes of one block that a body keeps in memory until the block is verified.
constexpr Bytes kMaxHeldBytes = 8 * kMiB;

std::unexpected<Error> checksum_mismatch() {
  return fail(Error(Code::corrupted, "the stored object does not match its checksum")
                  .with(Outcome::not_applied)
                  .with_hint("retry: godwit replaces the object if another store has a good copy"));
}

/// Returns true if `error` lasts, like that of a bad sector or of a frame that cannot be decrypted.
bool is_unreadable(const Error& error) {
  return error.retry() == Retry::never &&
         (error.code() == Code::corrupted || error.code() == Code::unavailable);
}

/// Reads one block from a body, and returns only its bytes within a range.
class BlockReader {
 public:
  /// `md5` replaces the block's CRC, unless it is empty.
  BlockReader(World& world, Body& body, const Block& block, ByteRange range, std::string_view md5)
      : world_(world),
        body_(body),
        before_(std::max(range.offset, block.offset) - block.offset),
        after_(block.end() - std::min(range.offset + range.size, block.end())),
        wanted_(block.size - before_ - after_),
        expected_crc_(block.crc),
        expected_md5_(md5) {
    if (!md5.empty()) md5_.emplace();
  }

  /// Returns the number of bytes that `read` has yet to return.
  [[nodiscard]] Bytes wanted() const { return wanted_; }

  /// Reads at least `min_size` bytes. The call that would return the last bytes checks the block.
  /// REQUIRES: `min_size` <= `into.size()` <= `wanted()`.
  Task<std::size_t> read(MutableByteSpan into, std::size_t min_size) {
    GODWIT_ASSERT(min_size <= into.size() && into.size() <= wanted_);
    std::size_t filled = 0;
    while (filled < min_size || (wanted_ == 0 && after_ > 0)) {
      const bool is_wanted = before_ == 0 && wanted_ > 0;
      Bytes& left = is_wanted ? wanted_ : (before_ > 0 ? before_ : after_);
      const MutableByteSpan space = is_wanted ? into.subspan(filled) : scratch(left);
      GODWIT_CO_TRY(const std::size_t count, co_await body_.read(space));
      if (count == 0) co_return checksum_mismatch();
      if (md5_) {
        co_await run_on_io_thread(world_, count, [&] { md5_->update(space.first(count)); });
      } else {
        crc_.update(space.first(count));  // costs less than two thread switches
      }
      left -= count;
      if (is_wanted) filled += count;
    }
    if (wanted_ == 0 && !matches()) co_return checksum_mismatch();
    co_return filled;
  }

 private:
  MutableByteSpan scratch(Bytes size) {
    constexpr Bytes kCapacity = BlockChecksums::kBlockSize;
    if (!scratch_) scratch_ = std::make_unique_for_overwrite<std::byte[]>(kCapacity);
    return {scratch_.get(), std::min(size, kCapacity)};
  }
  bool matches() {
    return md5_ ? to_hex(md5_->finish()) == expected_md5_ : crc_.value() == expected_crc_;
  }

  World& world_;
  Body& body_;
  Bytes before_;
  Bytes after_;
  Bytes wanted_;
  const std::uint32_t expected_crc_;
  const std::string_view expected_md5_;
  Crc32c crc_;
  std::optional<Md5> md5_;
  std::unique_ptr<std::byte[]> scratch_;
};

/// Returns the bytes `range` of an object from `source`, which has exactly `blocks`.
class VerifiedBody final : public Body {
 public:
  VerifiedBody(World& world, std::unique_ptr<Body> source, std::vector<Block> blocks,
               ByteRange range, Verification verification)
      : world_(world),
        source_(std::move(source)),
        blocks_(std::move(blocks)),
        range_(range),
        md5_(std::move(verification.expected.md5)),
        release_(verification.release) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    // A store can report a file that has changed only at the end of its body.
    const bool is_intact = next_ == blocks_.size() && held_.empty();
    return is_intact ? source_->read(into) : read_verified(into);
  }

  Result<void> rewind() override {
    if (!source_) return Body::rewind();
    next_ = 0;
    held_ = {};
    reader_.reset();
    return source_->rewind();
  }

 private:
  Task<std::size_t> read_verified(MutableByteSpan into) {
    if (!source_) co_return checksum_mismatch();
    if (!held_.empty() || next_ == blocks_.size()) co_return take_held(into);

    const bool is_new_block = !reader_;
    if (is_new_block) reader_.emplace(world_, *source_, blocks_[next_], range_, md5_);
    const Bytes wanted = reader_->wanted();
    const bool is_whole =
        is_new_block && release_ == Release::after_check && wanted <= kMaxHeldBytes;
    const bool must_hold = is_whole && into.size() < wanted;
    if (must_hold) buffer_.resize(wanted);
    const MutableByteSpan space =
        must_hold ? MutableByteSpan(buffer_) : into.first(std::min<Bytes>(into.size(), wanted));

    const Bytes limit = is_whole ? wanted : std::min<Bytes>(wanted, 1);
    Result<std::size_t> count = co_await reader_->read(space, limit);
    if (!count) {
      if (is_unreadable(count.error())) {
        reader_.reset();
        source_.reset();
      }
      co_return count;
    }
    if (*count == wanted) {
      reader_.reset();
      ++next_;
    }
    if (!must_hold) co_return count;
    held_ = space;
    co_return take_held(into);
  }

  std::size_t take_held(MutableByteSpan into) {
    const std::size_t count = std::min(into.size(), held_.size());
    std::ranges::copy(held_.first(count), into.begin());
    held_ = held_.subspan(count);
    return count;
  }

  World& world_;
  std::unique_ptr<Body> source_;  ///< null after a damaged block
  const std::vector<Block> blocks_;
  const ByteRange range_;
  const std::string md5_;
  const Release release_;
  std::size_t next_ = 0;               ///< the index of the first block that is not verified yet
  std::optional<BlockReader> reader_;  ///< of that block, once its reading has begun
  std::vector<std::byte> buffer_;
  ByteSpan held_;  ///< the verified bytes in `buffer_` that have yet to be returned
};

/// Returns the blocks that verify `range` of an object of `size` bytes, or none if they are
/// unknown.
std::vector<Block> blocks_for(const Checksums& expected, ByteRange range, Bytes size) {
  if (!expected.is_known()) return {};
  // An object of the wrong size also counts as one block, which then fails its check.
  if (size == 0 || expected.crcs.size() != size) return {{0, size, expected.crcs.crc()}};
  const std::span<const Block> blocks = expected.crcs.blocks_of(range);
  return {blocks.begin(), blocks.end()};
}

ByteRange range_of(std::span<const Block> blocks) {
  return {blocks.front().offset, blocks.back().end() - blocks.front().offset};
}

}  // namespace

Bytes Checksums::block_size(Bytes size) const {
  return size / std::max<std::size_t>(crcs.blocks().size(), 1);
}

bool Checksums::is_coarse(Bytes size) const {
  return is_known() && block_size(size) > kMaxHeldBytes &&
         crcs.blocks().size() < BlockChecksums::kMaxBlocks / 4;
}

void verify_whole(World& world, GetResult& object, Verification verification) {
  const ByteRange all{0, object.info.size};
  std::vector<Block> blocks = blocks_for(verification.expected, all, all.size);
  if (blocks.empty()) return;
  object.body = std::make_unique<VerifiedBody>(world, std::move(object.body), std::move(blocks),
                                               all, std::move(verification));
}

GetOptions widened(GetOptions wanted, const BlockChecksums& likely) {
  if (!wanted.range) return wanted;
  const std::span<const Block> blocks = likely.blocks_of(*wanted.range);
  if (blocks.empty()) return wanted;
  wanted.range = range_of(blocks);
  // The last block is rounded up, so that the GET also suits a larger version of a busy key.
  const Block& last = blocks.back();
  if (last.end() == likely.size())
    wanted.range->size += std::max(last.size, BlockChecksums::kBlockSize) - last.size;
  return wanted;
}

Task<void> verify_range(const Context& context, AnsweredGet get, GetResult& object,
                        const GetOptions& wanted, Verification verification) {
  const Bytes size = object.info.size;
  GODWIT_CO_TRY(const ByteRange range, resolve_range(wanted, size));
  GODWIT_CO_TRY(const ByteRange opened, resolve_range(get.sent, size));
  std::vector<Block> blocks = blocks_for(verification.expected, range, size);
  const ByteRange needed = blocks.empty() ? range : range_of(blocks);
  if (opened.offset != needed.offset || opened.size != needed.size) {
    object.body.reset();  // releases the connection
    const GetOptions exact{.range = needed};
    Result<GetResult> again = co_await get.store.get(context, get.key, exact);
    if (again ? again->info.etag != get.etag : again.error().code() == Code::invalid_argument) {
      co_return fail(Error(Code::precondition_failed, "the object was replaced while it was read")
                         .at(location_of(get.store, "get", get.key)));
    }
    if (!again) co_return fail(std::move(again).error());
    object.body = std::move(again->body);
  }
  if (blocks.empty()) co_return Result<void>();
  object.body = std::make_unique<VerifiedBody>(context.world(), std::move(object.body),
                                               std::move(blocks), range, std::move(verification));
  co_return Result<void>();
}

}  // namespace godwit::transfer

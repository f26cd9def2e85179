#include "transfer/block_checksums.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/packing.h"
#include "transfer/attributes.h"

namespace godwit::transfer {
namespace {

static_assert(std::endian::native == std::endian::little);
constexpr std::size_t kCrcSize = sizeof(std::uint32_t);
/// Exceeds every object, and keeps the sum of all decoded blocks from overflowing.
constexpr Bytes kLargestBlock = Bytes{1} << 46U;

}  // namespace

BlockChecksums BlockChecksums::of_whole(Bytes size, std::uint32_t crc) {
  BlockChecksums whole;
  whole.add(size, crc);
  return whole;
}

// Each run of equally large blocks is encoded as that size and a string of the blocks' CRCs.
std::string BlockChecksums::encode() const {
  Packer packer;
  for (auto block = blocks_.begin(); block != blocks_.end();) {
    const Bytes size = block->size;
    std::string crcs;
    for (; block != blocks_.end() && block->size == size; ++block)
      crcs += as_text(std::as_bytes(std::span(&block->crc, 1)));
    packer.add(size);
    packer.add(std::string_view(crcs));
  }
  return packer.take();
}

BlockChecksums BlockChecksums::decode(std::string_view text) {
  BlockChecksums decoded;
  for (Unpacker runs(text); !runs.is_complete();) {
    const Bytes size = runs.number();
    const std::string crcs = runs.text();
    if (runs.is_broken() || size == 0 || size > kLargestBlock || crcs.size() % kCrcSize != 0 ||
        decoded.blocks_.size() + crcs.size() / kCrcSize > kMaxBlocks)
      return {};
    for (std::size_t at = 0; at < crcs.size(); at += kCrcSize) {
      Block& block = decoded.blocks_.emplace_back(decoded.size(), size);
      std::memcpy(&block.crc, &crcs[at], kCrcSize);
    }
  }
  return decoded;
}

void BlockChecksums::update(ByteSpan bytes) {
  while (!bytes.empty()) {
    const Bytes filled = blocks_.empty() ? 0 : blocks_.back().size % block_size_;
    const ByteSpan piece = bytes.first(std::min<Bytes>(bytes.size(), block_size_ - filled));
    add(piece.size(), crc32c(piece));
    coarsen(kMaxBlocks);
    bytes = bytes.subspan(piece.size());
  }
}

void BlockChecksums::append(const BlockChecksums& next) {
  for (const Block& block : next.blocks_) {
    if (block.size > 0) add(block.size, block.crc);
  }
  coarsen(kMaxBlocks);
}

void BlockChecksums::coarsen(std::size_t max_blocks) {
  GODWIT_ASSERT(max_blocks > 0);
  while (blocks_.size() > max_blocks) {
    block_size_ *= 2;
    for (const Block& block : std::exchange(blocks_, {})) add(block.size, block.crc);
  }
}

void BlockChecksums::add(Bytes size, std::uint32_t crc) {
  if (blocks_.empty() || blocks_.back().size + size > block_size_) {
    blocks_.push_back({this->size(), size, crc});
    return;
  }
  Block& last = blocks_.back();
  last.crc = concatenated_crc32c(last.crc, crc, size);
  last.size += size;
}

std::span<const BlockChecksums::Block> BlockChecksums::blocks_of(ByteRange range) const {
  if (range.offset >= size()) return {};
  const Bytes end = range.offset + std::min(range.size, size() - range.offset);
  return {std::ranges::upper_bound(blocks_, range.offset, {}, &Block::end),
          std::ranges::lower_bound(blocks_, end, {}, &Block::offset)};
}

std::optional<BlockChecksums> BlockChecksums::slice(ByteRange range) const {
  const std::span<const Block> blocks = blocks_of(range);
  if (blocks.empty() || blocks.front().offset != range.offset ||
      blocks.back().end() - range.offset != range.size)
    return std::nullopt;
  BlockChecksums sliced;
  for (const Block& block : blocks)
    sliced.blocks_.push_back({block.offset - range.offset, block.size, block.crc});
  return sliced;
}

std::uint32_t BlockChecksums::crc() const {
  std::uint32_t whole = 0;
  for (const Block& block : blocks_) whole = concatenated_crc32c(whole, block.crc, block.size);
  return whole;
}

Task<std::size_t> BlockHashingBody::read(MutableByteSpan into) {
  GODWIT_CO_TRY(const std::size_t count, co_await source_.read(into));
  checksums_.update(into.first(count));  // costs less than two thread switches
  co_return count;
}

}  // namespace godwit::transfer

#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/crc.h"
#include "godwit/object.h"
#include "world/body.h"

namespace godwit::transfer {

/// The CRC-32C of each block of a body, so that a range can be verified without the rest.
///
/// Blocks can differ in size. The checksums of an upload are those of its parts, one after the
/// other, and two neighbours merge into one larger block by arithmetic. Neither step reads the data
/// again, so neither can give damaged bytes a new checksum. See decision 0081.
class BlockChecksums {
 public:
  /// The size of a download's buffer, so that a block is verified where it lies.
  static constexpr Bytes kBlockSize = 256 * kKiB;
  /// Bounds the encoding to about 256 KiB. A body above 16 GiB therefore has larger blocks.
  static constexpr std::size_t kMaxBlocks = 65'536;

  struct Block {
    Bytes offset = 0;
    Bytes size = 0;
    std::uint32_t crc = 0;

    [[nodiscard]] Bytes end() const { return offset + size; }
    bool operator==(const Block&) const = default;
  };

  /// Returns the checksums of a body that is one block.
  [[nodiscard]] static BlockChecksums of_whole(Bytes size, std::uint32_t crc);
  /// Parses the result of `encode`. Returns no blocks if `text` is malformed.
  [[nodiscard]] static BlockChecksums decode(std::string_view text);
  /// Takes four bytes per block, and a few more wherever the size of the blocks changes.
  [[nodiscard]] std::string encode() const;

  /// Extends the body by `bytes`.
  void update(ByteSpan bytes);
  /// Extends the body by the body that `next` describes.
  void append(const BlockChecksums& next);
  /// Merges neighbours until at most `max_blocks` are left. REQUIRES: `max_blocks` > 0.
  void coarsen(std::size_t max_blocks);

  [[nodiscard]] std::span<const Block> blocks() const { return blocks_; }
  /// Returns the blocks that have a byte in `range`.
  [[nodiscard]] std::span<const Block> blocks_of(ByteRange range) const;
  /// Returns the checksums of `range`, unless that range begins or ends inside a block.
  [[nodiscard]] std::optional<BlockChecksums> slice(ByteRange range) const;
  /// Returns the size of the body.
  [[nodiscard]] Bytes size() const { return blocks_.empty() ? 0 : blocks_.back().end(); }
  /// Returns the CRC-32C of the whole body.
  [[nodiscard]] std::uint32_t crc() const;

 private:
  void add(Bytes size, std::uint32_t crc);

  std::vector<Block> blocks_;
  Bytes block_size_ = kBlockSize;  ///< the last block grows up to this size
};

/// Passes a body through, and appends its bytes to `checksums`. Both must outlive this object.
class BlockHashingBody final : public Body {
 public:
  BlockHashingBody(Body& source, BlockChecksums& checksums)
      : source_(source), checksums_(checksums) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;

 private:
  Body& source_;
  BlockChecksums& checksums_;
};

}  // namespace godwit::transfer

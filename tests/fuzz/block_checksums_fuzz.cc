#include <algorithm>
#include <cstdint>

#include "support/must.h"
#include "transfer/block_checksums.h"

using namespace godwit;
using transfer::BlockChecksums;

/// Checks that accepted checksums survive a round trip, and describe the same body once merged.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const BlockChecksums decoded = BlockChecksums::decode(std::string(data, data + size));
  BlockChecksums again = BlockChecksums::decode(decoded.encode());
  must(std::ranges::equal(again.blocks(), decoded.blocks()));
  again.coarsen(1);
  must(again.size() == decoded.size() && again.crc() == decoded.crc());
  return 0;
}

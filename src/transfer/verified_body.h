#pragma once

#include <memory>
#include <string>

#include "store/store.h"
#include "transfer/block_checksums.h"

/// Verifies the bytes that leave a store (G5).
///
/// A read of a range is widened to whole blocks. Each block is checked before its bytes are
/// returned, and a block that is damaged or unreadable comes from another copy:
///
///   wanted            [=====================)
///   this store   | block 4 | block 5 X | block 6 |
///   other store            | block 5   |
///
/// If no copy has the block, the read fails with corrupted. Thread safety: engine executor only.
namespace godwit::transfer {

/// The checksums that the bytes of an object must have. At most one field is set.
struct Checksums {
  BlockChecksums crcs = {};
  std::string md5 = {};  ///< in hex; makes the whole object one block

  [[nodiscard]] bool is_known() const { return !crcs.blocks().empty() || !md5.empty(); }
  /// Returns the average size of the blocks of an object of `size` bytes.
  [[nodiscard]] Bytes block_size(Bytes size) const;
  /// Returns true if an object of `size` bytes has far larger blocks than a write would give it.
  [[nodiscard]] bool is_coarse(Bytes size) const;
};

enum class Release : std::uint8_t {
  /// Returns only verified bytes. Falls back to `at_once` for over 8 MiB of one block.
  after_check,
  /// Holds back only the last bytes of each block. Suits a copy to a
  /// store, which discards a failed body, and must see steady progress on a slow link.
  at_once
};

struct Verification {
  Checksums expected;
  Release release = Release::after_check;
};

/// Makes the body of `object`, which must be the whole object, verify its bytes. Does nothing if
/// the checksums are unknown.
void verify_whole(World& world, GetResult& object, Verification verification);

/// Returns the options of a GET that has all blocks of the range in `wanted`.
[[nodiscard]] GetOptions widened(GetOptions wanted, const BlockChecksums& likely);

/// A GET that a store has answered.
struct AnsweredGet {
  Store& store;
  const std::string& key;
  const GetOptions& sent;
  const std::string& etag;  ///< in the response
};

/// Makes the body of `object`, the response to `get`, return and verify the range in `wanted`.
/// Repeats the GET unless that had exactly the range's blocks. Leaves the range unverified if the
/// checksums are unknown.
/// Errors: invalid_argument for a range outside the object; precondition_failed or not_found if the
/// object has been replaced or deleted since; store errors.
[[nodiscard]] Task<void> verify_range(const Context& context, AnsweredGet get, GetResult& object,
                                      const GetOptions& wanted, Verification verification);

}  // namespace godwit::transfer

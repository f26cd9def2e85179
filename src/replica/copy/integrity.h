#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/crc.h"
#include "catalog/rules.h"
#include "replica/format/stamp.h"
#include "store/store.h"

/// Detects silent corruption. A client's write records the CRC-32C of its data in the version
/// (catalog::Content), and every read of a whole object compares the bytes with that CRC. The MD5
/// in an ETag would serve too, but costs 16 times as much CPU, so it is only the fallback.
namespace godwit::replica {

/// The CRC-32C of `size` consecutive bytes of an object.
struct PartCrc {
  Bytes size = 0;
  std::uint32_t crc = 0;
};

/// Returns the CRC-32C of `bytes`. Uses an I/O thread unless they are few.
[[nodiscard]] asio::awaitable<std::uint32_t> crc_of(World& world, std::string_view bytes);
/// Derives the CRC-32C of the concatenation of `parts`.
[[nodiscard]] std::uint32_t concatenated_crc(std::span<const PartCrc> parts);

/// Passes a body through, and computes its CRC-32C. `source` must outlive this object.
class CrcBody final : public Body {
 public:
  explicit CrcBody(Body& source) : source_(source) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  /// Describes the bytes that have been read.
  [[nodiscard]] PartCrc result() const { return {size_, crc_.value()}; }

 private:
  Body& source_;
  Crc32c crc_;
  Bytes size_ = 0;
};

/// The checksum that the bytes of an object must have. At most one field is set.
struct Checksum {
  std::optional<std::uint32_t> crc = {};
  std::string md5 = {};  ///< in hex

  [[nodiscard]] bool is_known() const { return crc || !md5.empty(); }
};

/// Returns the checksum that godwit recorded for `object`, which holds `version` in `store`. An
/// object that another program wrote has none, but godwit's copies of that object may have an MD5.
[[nodiscard]] Checksum recorded_checksum(const Store& store, const Owner& owner,
                                         const catalog::Version& version, const ObjectInfo& object);

/// Returns true if a GET with `options` returns all bytes of `object`.
[[nodiscard]] inline bool selects_all(const GetOptions& options, const ObjectInfo& object) {
  return !options.range || (options.range->offset == 0 && options.range->size >= object.size);
}

/// Makes the body of `object`, which must be the whole object, verify `expected`. If the bytes
/// differ, the read of the last bytes calls `on_damage` and fails with corrupted, so a reader never
/// receives all bytes of a damaged object. Does nothing if the checksum is unknown.
void verify_on_read(World& world, GetResult& object, Checksum expected,
                    std::function<void()> on_damage = {});

}  // namespace godwit::replica

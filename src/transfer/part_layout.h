#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "store/capabilities.h"

namespace godwit::transfer {

/// The division of an object into parts: optionally some parts of arbitrary sizes, then parts of
/// `part_size`, of which the last may be shorter.
struct PartLayout {
  Bytes size = 0;                       ///< object size
  Bytes part_size = 0;                  ///< > 0
  std::vector<Bytes> uneven_ends = {};  ///< end offsets of the leading arbitrary parts

  [[nodiscard]] std::uint32_t count() const;
  [[nodiscard]] Bytes offset(std::uint32_t number) const;
  /// Returns the size of the part `number`, which is from 1 to `count()`.
  [[nodiscard]] Bytes part(std::uint32_t number) const;
};

/// Shortens a list of part sizes to the compact form, in which the last size repeats until the
/// object ends.
[[nodiscard]] std::vector<Bytes> part_sizes_of(std::vector<Bytes> sizes);
/// Expands compact part sizes for an object of `size` bytes. Returns nullopt if the part sizes
/// cannot add up to `size`.
[[nodiscard]] std::optional<PartLayout> layout_from_part_sizes(
    Bytes size, const std::vector<Bytes>& part_sizes);

inline constexpr std::size_t kMaxGuesses = 6;

/// Returns up to `kMaxGuesses` part sizes, in whole MiB, that divide `size` bytes into `parts`
/// parts. The defaults of common uploaders come first. The result may be empty.
[[nodiscard]] std::vector<Bytes> guess_part_sizes(Bytes size, std::uint32_t parts);

/// Returns the layout with the smallest parts of at least `wanted` bytes that `target` accepts, or
/// nullopt if the object is too large.
[[nodiscard]] std::optional<PartLayout> choose_layout(Bytes size, Bytes wanted,
                                                      const Capabilities& target);

/// Returns true if every known service accepts `layout`: Cloudflare R2 requires equal parts, and
/// Scaleway allows only 1,000.
[[nodiscard]] bool is_portable(const PartLayout& layout);
/// Like `choose_layout`, but returns a portable layout, for a store that has refused another.
/// The layout does not have `source_parts` parts, because ETags with equal part counts are assumed
/// to be comparable.
[[nodiscard]] std::optional<PartLayout> portable_layout(Bytes size, std::uint32_t source_parts,
                                                        Capabilities target);
/// Returns true if a store has refused a request in this form, and may accept the data in another.
[[nodiscard]] bool is_refusal(const Error& error);

/// The default part size for incoming bodies.
inline constexpr Bytes kDefaultPartSize = 16 * kMiB;

/// Returns the size of part `number` for a body of unknown length. The first half of the store's
/// `max_parts` have `first` bytes; then the size doubles every twentieth of `max_parts`. With
/// 10,000 parts starting at 16 MiB, parts grow after 78 GiB and hold 8 TiB in total.
[[nodiscard]] Bytes part_of_unknown_body(Bytes first, std::uint32_t number,
                                         const Capabilities& target);

/// Returns true if `target` accepts an upload with this layout.
[[nodiscard]] bool fits(const PartLayout& layout, const Capabilities& target);

}  // namespace godwit::transfer

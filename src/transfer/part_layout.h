#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "store/capabilities.h"

namespace godwit::transfer {

/// How an object is cut: all parts of one size but the last, which is not larger. Parts of other
/// sizes may come before those.
struct PartLayout {
  Bytes size = 0;                       ///< of the object
  Bytes part_size = 0;                  ///< > 0
  std::vector<Bytes> uneven_ends = {};  ///< where each of those others ends

  [[nodiscard]] std::uint32_t count() const;
  [[nodiscard]] Bytes offset(std::uint32_t number) const;
  [[nodiscard]] Bytes part(std::uint32_t number) const;  ///< number from 1 to count()
};

/// The sizes of an object's parts, in short: the last one repeats until the object ends.
[[nodiscard]] std::vector<Bytes> cuts_of(std::vector<Bytes> sizes);
/// What `cuts_of` has said of an object of `size` bytes; nothing where that cannot be.
[[nodiscard]] std::optional<PartLayout> layout_of_cuts(Bytes size, const std::vector<Bytes>& cuts);

/// The part sizes that cut `size` bytes into `parts` parts and that uploaders use, the likeliest
/// first: sizes of whole MiB, those that are common defaults before the others. At most
/// kMostGuesses. Empty when none fits.
inline constexpr std::size_t kMostGuesses = 6;
[[nodiscard]] std::vector<Bytes> guess_part_sizes(Bytes size, std::uint32_t parts);

/// The smallest layout with parts of at least `wanted` that a store takes; nothing if none does.
[[nodiscard]] std::optional<PartLayout> choose_layout(Bytes size, Bytes wanted,
                                                      const Capabilities& target);

/// The size of most parts of bodies that come in.
inline constexpr Bytes kUsualPart = 16 * kMiB;

/// The size of part `number` of a body that comes in, and whose length nobody knows. The first half
/// of the parts that a store takes have `first` bytes; then the size doubles with each further
/// twentieth. So 10,000 parts that begin with 16 MiB hold 78 GiB before they grow, and 8 TiB in
/// all.
[[nodiscard]] Bytes part_of_unknown_body(Bytes first, std::uint32_t number,
                                         const Capabilities& target);

/// Whether a store takes an upload of this layout.
[[nodiscard]] bool fits(const PartLayout& layout, const Capabilities& target);

}  // namespace godwit::transfer

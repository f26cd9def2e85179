#include "transfer/part_layout.h"

#include <algorithm>
#include <array>

namespace godwit::transfer {
namespace {

// Default part sizes in MiB of rclone (5), aws (8), s3cmd (15), godwit (16); then common choices.
constexpr std::array<Bytes, 13> kCommonMiB = {5,   8,   15,  16,  10,   32, 64,
                                              100, 128, 256, 512, 1024, 20};

constexpr std::uint32_t kMaxPortableParts = 1000;

Bytes divide_up(Bytes value, Bytes by) { return (value + by - 1) / by; }

}  // namespace

std::uint32_t PartLayout::count() const {
  const Bytes even = size - (uneven_ends.empty() ? 0 : uneven_ends.back());
  return static_cast<std::uint32_t>(uneven_ends.size() +
                                    std::max<Bytes>(1, divide_up(even, part_size)));
}

Bytes PartLayout::offset(std::uint32_t number) const {
  const std::size_t uneven = std::min<std::size_t>(number - 1, uneven_ends.size());
  return (uneven == 0 ? 0 : uneven_ends[uneven - 1]) + (number - 1 - uneven) * part_size;
}

Bytes PartLayout::part(std::uint32_t number) const {
  return std::min(offset(number + 1), size) - offset(number);
}

std::vector<Bytes> part_sizes_of(std::vector<Bytes> sizes) {
  const auto before_last = [&sizes] { return sizes[sizes.size() - 2]; };
  if (!sizes.empty() && sizes.back() == 0) return sizes;
  if (sizes.size() > 1 && sizes.back() <= before_last()) sizes.pop_back();
  while (sizes.size() > 1 && sizes.back() == before_last()) sizes.pop_back();
  return sizes;
}

std::optional<PartLayout> layout_from_part_sizes(Bytes size, const std::vector<Bytes>& part_sizes) {
  if (part_sizes.empty()) return std::nullopt;
  PartLayout layout{size, std::max<Bytes>(part_sizes.back(), 1)};
  Bytes end = 0;
  for (std::size_t i = 0; i + 1 < part_sizes.size(); ++i) {
    if (part_sizes[i] > size - end) return std::nullopt;
    end += part_sizes[i];
    layout.uneven_ends.push_back(end);
  }
  // The last listed size repeats to the object's end, so must be 0 exactly if no bytes remain.
  if ((part_sizes.back() == 0) != (end == size)) return std::nullopt;
  return layout;
}

std::vector<Bytes> guess_part_sizes(Bytes size, std::uint32_t parts) {
  if (size == 0 || parts == 0) return {};
  if (parts == 1) return {size};
  const auto fits_count = [&](Bytes part_size) {
    return part_size > 0 && divide_up(size, part_size) == parts;
  };
  std::vector<Bytes> guesses;
  for (const Bytes mib : kCommonMiB) {
    if (fits_count(mib * kMiB)) guesses.push_back(mib * kMiB);
  }
  const Bytes smallest = divide_up(divide_up(size, parts), kMiB) * kMiB;
  for (Bytes part_size = smallest; fits_count(part_size); part_size += kMiB) {
    if (guesses.size() >= kMaxGuesses) break;
    if (std::ranges::find(guesses, part_size) == guesses.end()) guesses.push_back(part_size);
  }
  if (guesses.size() > kMaxGuesses) guesses.resize(kMaxGuesses);
  return guesses;
}

std::optional<PartLayout> choose_layout(Bytes size, Bytes wanted, const Capabilities& target) {
  const Bytes needed = divide_up(size, target.max_parts);
  PartLayout layout{size, std::max({wanted, target.min_part_size, needed, Bytes{1}})};
  // Round an increased part size up to whole MiB, so that it can later be guessed from the ETag.
  if (layout.part_size > wanted) layout.part_size = divide_up(layout.part_size, kMiB) * kMiB;
  layout.part_size = std::min(layout.part_size, target.max_part_size);
  if (!fits(layout, target)) return std::nullopt;
  return layout;
}

bool is_portable(const PartLayout& layout) {
  return layout.uneven_ends.empty() && layout.count() <= kMaxPortableParts;
}

std::optional<PartLayout> portable_layout(Bytes size, std::uint32_t source_parts,
                                          Capabilities target) {
  target.max_parts = std::min(target.max_parts, kMaxPortableParts);
  auto layout = choose_layout(size, kDefaultPartSize, target);
  if (!layout || layout->count() != source_parts) return layout;
  return choose_layout(size, 2 * layout->part_size, target);
}

bool is_refusal(const Error& error) {
  return error.outcome() == Outcome::not_applied &&
         (error.code() == Code::invalid_argument || error.code() == Code::unsupported);
}

Bytes part_of_unknown_body(Bytes first, std::uint32_t number, const Capabilities& target) {
  const std::uint32_t even = target.max_parts / 2;
  const std::uint32_t step = std::max(1U, target.max_parts / 20);
  Bytes size = first;
  for (std::uint32_t grown = even; grown < number && size < target.max_part_size; grown += step) {
    size *= 2;
  }
  return std::min(size, target.max_part_size);
}

bool fits(const PartLayout& layout, const Capabilities& target) {
  const std::uint32_t count = layout.count();
  const auto uneven = static_cast<std::uint32_t>(layout.uneven_ends.size());
  for (std::uint32_t number = 1; number <= uneven; ++number) {
    const Bytes size = layout.part(number);
    if (size < target.min_part_size || size > target.max_part_size) return false;
  }
  return count <= target.max_parts && layout.part_size <= target.max_part_size &&
         (count == uneven + 1 || layout.part_size >= target.min_part_size);
}

}  // namespace godwit::transfer

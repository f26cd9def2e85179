#include "replica/stamp.h"

#include <array>
#include <charconv>
#include <cstdio>
#include <utility>

#include "base/crc.h"

namespace godwit::replica {
namespace {

/// Maximum number of context dots in a stamp. S3 limits an object's user metadata to 2 KiB.
constexpr std::size_t kMaxDots = 16;

std::uint32_t check_of(const Owner& owner) {
  Crc32c crc;
  crc.update(as_bytes(owner.group));
  crc.update(as_bytes(std::string_view("\0", 1)));
  crc.update(as_bytes(owner.key));
  return crc.value();
}

void add(std::string& text, char before, const catalog::Dot& dot) {
  std::array<char, 40> numbers{};
  std::snprintf(numbers.data(), numbers.size(), "%c%llx.%llx", before,
                static_cast<unsigned long long>(dot.replica),
                static_cast<unsigned long long>(dot.counter));
  text += numbers.data();
}

/// Parses hexadecimal numbers and separators from the front of a string.
class Reader {
 public:
  explicit Reader(std::string_view text) : rest_(text) {}

  std::uint64_t number() {
    std::uint64_t number = 0;
    const auto [end, error] =
        std::from_chars(rest_.data(), rest_.data() + rest_.size(), number, 16);
    is_whole_ &= error == std::errc();
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    return number;
  }
  bool take(char expected) {
    if (!rest_.starts_with(expected)) return false;
    rest_.remove_prefix(1);
    return true;
  }
  catalog::Dot dot() {
    catalog::Dot dot{.replica = number()};
    is_whole_ &= take('.');
    dot.counter = number();
    return dot;
  }
  [[nodiscard]] bool is_whole() const { return is_whole_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool is_whole_ = true;
};

}  // namespace

void put_stamp(Metadata& metadata, const Owner& owner, const Stamp& stamp) {
  std::array<char, 16> check{};
  std::snprintf(check.data(), check.size(), "%08x", check_of(owner));
  std::string text = check.data();
  add(text, '-', stamp.dot);
  if (stamp.context.dots().size() <= kMaxDots) {
    for (const catalog::Dot& dot : stamp.context.dots()) add(text, ',', dot);
  }
  metadata.user[kStampMetadata] = std::move(text);
  metadata.user[kVersionMetadata] = stamp.version.to_text();
}

Metadata without_stamp(Metadata metadata) {
  metadata.user.erase(kStampMetadata);
  metadata.user.erase(kVersionMetadata);
  metadata.user.erase("godwit-source");  // written by earlier releases
  return metadata;
}

std::optional<Stamp> stamp_of(const Metadata& metadata, const Owner& owner) {
  const auto text = metadata.user.find(kStampMetadata);
  const auto version_text = metadata.user.find(kVersionMetadata);
  if (text == metadata.user.end() || version_text == metadata.user.end()) return std::nullopt;
  auto version = Version::parse(version_text->second);
  Reader reader(text->second);
  const bool is_owner = reader.number() == check_of(owner) && reader.take('-');
  if (!version || !is_owner) return std::nullopt;
  Stamp stamp{.dot = reader.dot(), .version = *std::move(version)};
  while (reader.take(',')) stamp.context.raise(reader.dot());
  if (!reader.is_whole() || stamp.dot.counter == 0) return std::nullopt;
  return stamp;
}

}  // namespace godwit::replica

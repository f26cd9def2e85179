#include "replica/format/stamp.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

#include "base/crc.h"
#include "catalog/key_kind.h"
#include "store/object.h"

namespace godwit::replica {
namespace {

/// Maximum number of replaced write IDs in an object's metadata, which S3 limits to 2 KiB.
constexpr std::size_t kMaxDots = 16;

std::uint32_t checksum_of(const Owner& owner) {
  Crc32c crc;
  crc.update(as_bytes(owner.group));
  crc.update(as_bytes(std::string_view("\0", 1)));
  crc.update(as_bytes(owner.key));
  return crc.value();
}

/// Parses hexadecimal numbers and separators from the front of a string.
class StampParser {
 public:
  explicit StampParser(std::string_view text) : rest_(text) {}

  std::uint64_t number() {
    std::uint64_t number = 0;
    const auto [end, error] =
        std::from_chars(rest_.data(), rest_.data() + rest_.size(), number, 16);
    is_valid_ &= error == std::errc();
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
    is_valid_ &= take('.');
    dot.counter = number();
    return dot;
  }
  [[nodiscard]] bool is_complete() const { return is_valid_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool is_valid_ = true;
};

}  // namespace

void put_stamp(Metadata& metadata, const Owner& owner, const Stamp& stamp) {
  std::string text =
      fmt::format("{:08x}-{:x}.{:x}", checksum_of(owner), stamp.dot.replica, stamp.dot.counter);
  if (stamp.context.dots().size() <= kMaxDots) {
    for (const catalog::Dot& dot : stamp.context.dots()) {
      text += fmt::format(",{:x}.{:x}", dot.replica, dot.counter);
    }
  }
  metadata.user.erase(kPartListMetadata);  // these two describe an earlier write
  metadata.user.erase(kAttributesMetadata);
  metadata.user[kStampMetadata] = std::move(text);
  metadata.user[kVersionMetadata] = stamp.version.to_text();
  metadata.user.erase(kLabelMetadata);
  if (!stamp.label.empty()) metadata.user[kLabelMetadata] = stamp.label;
}

Metadata without_stamp(Metadata metadata) {
  metadata.user.erase(kStampMetadata);
  metadata.user.erase(kPartListMetadata);
  metadata.user.erase(kVersionMetadata);
  metadata.user.erase(kLabelMetadata);
  metadata.user.erase(kAttributesMetadata);
  return metadata;
}

std::optional<Stamp> stamp_of(const Metadata& metadata, const Owner& owner) {
  const auto text = metadata.user.find(kStampMetadata);
  const auto version_text = metadata.user.find(kVersionMetadata);
  if (text == metadata.user.end() || version_text == metadata.user.end()) return std::nullopt;
  auto version = Version::parse(version_text->second);
  StampParser parser(text->second);
  const bool is_owner = parser.number() == checksum_of(owner) && parser.take('-');
  if (!version || !is_owner) return std::nullopt;
  Stamp stamp{.dot = parser.dot(), .version = *std::move(version)};
  while (parser.take(',')) stamp.context.raise(parser.dot());
  if (!parser.is_complete() || stamp.dot.counter == 0) return std::nullopt;
  const auto label = metadata.user.find(kLabelMetadata);
  if (label != metadata.user.end()) stamp.label = Label::parse(label->second).to_text();
  return stamp;
}

Result<void> check_protection_stamped(std::string_view key, const ObjectInfo& record) {
  if (!catalog::is_protection(key) || record.metadata.user.contains(kStampMetadata)) return {};
  return fail(
      Error(Code::corrupted, fmt::format("the store has lost the metadata of {}", key))
          .with(Reason::metadata_lost)
          .with(Retry::never)
          .with_hint("copy the whole store again (cp -a, tar --xattrs), or use another store"));
}

}  // namespace godwit::replica

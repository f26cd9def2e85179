#include "store/escaping/escaped_name.h"

#include "base/checksum.h"

namespace godwit::escaping {
namespace {

/// Leaves room for the hash within the 255 bytes of a file name.
constexpr std::size_t kBytesPerSegment = 80;
/// Sorts before '/' and all digits, so that a key sorts before the keys that extend it.
constexpr char kTerminator = '-';
/// The value is in base64, because HTTP headers cannot carry every key.
constexpr const char* kTailMetadata = "godwit-key-tail";

}  // namespace

std::string escaped_prefix(std::string_view prefix) {
  std::string name(kEscapedNames);
  for (std::string_view rest = prefix.substr(0, kMaxSpelledBytes); !rest.empty();) {
    std::string_view segment = rest.substr(0, kBytesPerSegment);
    if (segment.contains('/')) segment = segment.substr(0, segment.find('/') + 1);
    name += to_hex(as_bytes(segment));
    rest.remove_prefix(segment.size());
    if (!rest.empty()) name += '/';
  }
  return name;
}

std::string escaped_name(std::string_view key) {
  std::string name = escaped_prefix(key) + kTerminator;
  if (key.size() > kMaxSpelledBytes) name += to_hex(sha256(as_bytes(key)));
  return name;
}

std::optional<SpelledKey> parse_escaped_name(std::string_view name) {
  const std::size_t end = name.find(kTerminator);
  if (!is_escaped_name(name) || end == std::string_view::npos) return std::nullopt;
  SpelledKey key{.text = {}, .is_truncated = end + 1 < name.size()};
  for (std::size_t at = kEscapedNames.size(); at + 1 < end; at += 2) {
    if (name[at] == '/') ++at;
    key.text += static_cast<char>(hex_value(name[at]) * 16 + hex_value(name[at + 1]));
  }
  // Encoding the result again detects invalid digits and misplaced slashes.
  if (key.text.empty() || escaped_prefix(key.text) != name.substr(0, end)) return std::nullopt;
  if (key.is_truncated && key.text.size() != kMaxSpelledBytes) return std::nullopt;
  return key;
}

void add_tail(std::string_view key, Metadata& metadata) {
  if (key.size() <= kMaxSpelledBytes) return;
  metadata.user[kTailMetadata] = to_base64(as_bytes(key.substr(kMaxSpelledBytes)));
}

void remove_tail(Metadata& metadata) { metadata.user.erase(kTailMetadata); }

std::optional<std::string> key_of_truncated(const ObjectInfo& object) {
  const auto spelled = parse_escaped_name(object.key);
  const auto tail = object.metadata.user.find(kTailMetadata);
  if (!spelled || tail == object.metadata.user.end()) return std::nullopt;
  std::string key = spelled->text + from_base64(tail->second).value_or("");
  if (escaped_name(key) != object.key) return std::nullopt;
  return key;
}

}  // namespace godwit::escaping

#include "replica/format/key_kind.h"

namespace godwit::replica {

std::vector<std::string_view> overhead_prefixes(std::string_view key) {
  const KeyKind& kind = kind_of(key);
  if (!kind.is_part && !kind.is_in_history) return {};
  const std::size_t start = kind.prefix.size();
  const std::string_view outer = key.substr(0, start + (kind.is_part ? kUploadIdPrefixLength : 0));
  const std::string_view inner = key.substr(
      0, kind.is_part ? key.find('.', start) : start + first_segment(client_key_of(key)).size());
  if (inner.size() <= outer.size()) return {outer};
  return {outer, inner};
}

std::string history_name(std::string_view key, std::string_view id) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string name = std::string(key) + '\0';
  for (const char digit : id) {
    const std::size_t value = kDigits.find(digit);
    name += value == std::string_view::npos ? digit : kDigits[kDigits.size() - 1 - value];
  }
  return name;
}

}  // namespace godwit::replica

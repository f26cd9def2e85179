#include "store/file/file_name.h"

#include "base/utf8.h"

namespace godwit::file {
namespace {

// In UTF-8, the stand-in of the byte 1Hxxxxxx is EE 1011111H 10xxxxxx.
constexpr char kStandInLead = '\xee';
constexpr std::size_t kStandInSize = 3;
constexpr std::size_t kLongestCharacter = 4;

bool starts_with_stand_in(std::string_view text) {
  return text.size() >= kStandInSize && text[0] == kStandInLead && (text[1] & 0xfe) == 0xbe &&
         (text[2] & 0xc0) == 0x80;
}

std::string stand_in_for(unsigned char byte) {
  return {kStandInLead, static_cast<char>(0xbc | (byte >> 6)), static_cast<char>(byte & 0xbf)};
}

char byte_of_stand_in(std::string_view text) {
  return static_cast<char>(((text[1] & 0x03) << 6) | (text[2] & 0x3f));
}

/// Returns the size of the first character of `name`, or 0 if the first byte needs a stand-in.
std::size_t plain_character_size(std::string_view name) {
  if (starts_with_stand_in(name)) return 0;
  for (std::size_t size = 1; size <= kLongestCharacter; ++size) {
    if (is_utf8(name.substr(0, size))) return size;
  }
  return 0;
}

}  // namespace

std::string key_of_name(std::string_view name) {
  if (!name.contains(kStandInLead) && is_utf8(name)) return std::string(name);
  std::string key;
  while (!name.empty()) {
    if (const std::size_t size = plain_character_size(name); size > 0) {
      key += name.substr(0, size);
      name.remove_prefix(size);
    } else {
      key += stand_in_for(static_cast<unsigned char>(name.front()));
      name.remove_prefix(1);
    }
  }
  return key;
}

std::string name_of_key(std::string_view key) {
  if (!key.contains(kStandInLead)) return std::string(key);
  std::string name;
  while (!key.empty()) {
    const bool is_stand_in = starts_with_stand_in(key);
    name += is_stand_in ? byte_of_stand_in(key) : key.front();
    key.remove_prefix(is_stand_in ? kStandInSize : 1);
  }
  return name;
}

}  // namespace godwit::file
